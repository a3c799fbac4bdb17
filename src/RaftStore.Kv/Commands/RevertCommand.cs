using System.Collections;
using RaftStore.Kv.Auth;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.State;

namespace RaftStore.Kv.Commands;

/// <summary>Which keys a <see cref="RevertCommand"/> takes back.</summary>
public enum RevertScope
{
    /// <summary>All keys with the prefix.</summary>
    Prefix,

    /// <summary>Only the key that equals the prefix.</summary>
    Key,

    /// <summary>The keys with the prefix that one revision wrote; see <see cref="RevertCommand.Undo"/>.</summary>
    Revision,
}

/// <summary>
/// Gives the keys of a prefix the values that they had at an earlier revision, in one new revision. A key is left alone
/// if it has a lease, or had one at that revision. The values come from the history, so the entry is small however many
/// keys it restores.
/// </summary>
/// <param name="Prefix">Empty for all keys.</param>
/// <param name="To">The revision to return to; at least 0.</param>
/// <param name="UnchangedSince">The command fails if a key in its scope has changed after this revision, apart from
/// keys with a lease. At least <paramref name="To"/>; <see cref="long.MaxValue"/> for no condition.</param>
/// <remarks>The result counts the puts in <see cref="KvResult.Version"/>, and the deletes in
/// <see cref="KvResult.Deleted"/>.
/// <code>
///  0  kind 24, format 1, flags 0, 0
///  4  u32  bytes of the prefix
///  8  i64  the revision to return to
/// 16  i64  the revision of the condition
/// 24  i64  the scope
/// 32  the prefix
/// </code>
/// </remarks>
public readonly record struct RevertCommand(
    ReadOnlyMemory<byte> Prefix,
    long To,
    long UnchangedSince = long.MaxValue,
    RevertScope Scope = RevertScope.Prefix
) : ICommand<RevertCommand>, IKvCommand
{
    /// <summary>Copying and hashing this many bytes takes about as long as writing a small version.</summary>
    private const int BytesPerStep = 16 << 10;

    private const int KeysPerStep = RangeScan.KeysPerStep / 4;

    /// <inheritdoc/>
    public static byte Kind => 24;

    /// <inheritdoc/>
    public bool HasValidKeys => Prefix.Length <= HardLimits.MaxKeyBytes;

    /// <summary>The keys that the command may change.</summary>
    public KvRange Range => Scope == RevertScope.Key ? KvRange.Only(Prefix) : KvRange.Prefix(Prefix);

    /// <summary>True for an undo without a prefix.</summary>
    public bool IsWholeRevision => Scope == RevertScope.Revision && Prefix.IsEmpty;

    private bool IsValid =>
        HasValidKeys && To >= 0 && UnchangedSince >= To && (Scope != RevertScope.Revision || UnchangedSince - To == 1);

    /// <summary>
    /// A command that takes back one revision's changes of a prefix, unless one of those keys has changed since.
    /// </summary>
    /// <param name="revision">At least 1.</param>
    public static RevertCommand Undo(ReadOnlyMemory<byte> prefix, long revision) =>
        new(prefix, revision - 1, revision, RevertScope.Revision);

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Encode()
    {
        if (!IsValid)
        {
            throw new ArgumentException("The revert's prefix is too long, or a revision is out of range.");
        }

        return CommandLayout.EncodeKeyed(Kind, Prefix.Span, To, UnchangedSince, (long)Scope);
    }

    /// <inheritdoc/>
    public static bool MayBeExpensive(ReadOnlySpan<byte> bytes) => true;

    /// <inheritdoc/>
    public static string? Read(ReadOnlySpan<byte> bytes, out RevertCommand command)
    {
        command = default;
        if (
            CommandLayout.ReadKeyed(bytes, count: 3) is not { } prefix
            || CommandLayout.NumberAt(bytes, 2) is < 0 or > (long)RevertScope.Revision
        )
        {
            return $"{bytes.Length} bytes with flags {bytes[2]} and condition {bytes[3]} do not revert a prefix";
        }

        command = new RevertCommand(
            prefix,
            To: CommandLayout.NumberAt(bytes, 0),
            UnchangedSince: CommandLayout.NumberAt(bytes, 1),
            (RevertScope)CommandLayout.NumberAt(bytes, 2)
        );
        return command.IsValid ? null : "a revert's prefix is too long, or its revision is out of range";
    }

    /// <summary>Begins a scan of the keys in the command's scope that were written after <see cref="To"/>.</summary>
    /// <param name="cost">What the scan costs beside the keys that it visits; see <see cref="CostMeter"/>.</param>
    /// <returns>Null if history lacks those changes. For a whole revision, check <see cref="Reaches"/> too.</returns>
    internal IChangeScan? Scan(VersionStore store, HistoryBounds past, out long cost)
    {
        cost = 0;
        if (
            IsWholeRevision
                ? To < past.Compacted && past.Retentions.Count == 0
                : past.Of(Range, To) == RevisionAvailability.Compacted
        )
        {
            return null;
        }

        if (Scope != RevertScope.Revision)
        {
            return new DiffScan(store, Range, To, past.Revision);
        }

        if (past.FindLog(store, Range, UnchangedSince) is not { } log)
        {
            return null;
        }

        // Every change of the revision is compared with the prefix, which costs 1, and 1 more for each KiB.
        RevisionScan scan = new(store, log, Range, UnchangedSince, past.Revision);
        cost = scan.CountChanges() * (1 + (Prefix.Length >> 10));

        // A revision that a restore has skipped has no key that could fail the check.
        return IsWholeRevision && cost == 0 && To < past.Compacted ? null : scan;
    }

    /// <summary>
    /// True if a key that the scan visits can be read at <see cref="To"/>. Each key of a whole revision may have
    /// another history.
    /// </summary>
    internal bool Reaches(HistoryBounds past, ReadOnlySpan<byte> key) =>
        !IsWholeRevision || past.Retentions.Count == 0 || To >= past.Oldest(KvRange.Only(key.ToArray()));

    /// <remarks>
    /// The outcome reveals changes anywhere in the prefix, so the caller must be able to read all of it. Otherwise it
    /// could guess a key letter by letter. The undo of a whole revision names no prefix. <see cref="RevertCheck"/>
    /// checks the permissions for each key.
    /// </remarks>
    bool ICommand<RevertCommand>.IsAllowed(AccountPermissions permissions, KvState? state)
    {
        bool mayWriteSome = permissions.Writable.Within(Range).Any();

        // MayWrite also reports the range as written to the permissions' observer, which mayWriteSome does not.
        return IsWholeRevision
            ? mayWriteSome
            : permissions.MayRead(Range) && (permissions.MayWrite(Range) || mayWriteSome);
    }

    KvResult ICommand<RevertCommand>.Apply(ApplyContext entry)
    {
        KvState state = entry.State;
        IChangeScan? scan = Scan(state.Versions, state.Past, out long cost);
        if (scan is null || To > state.Revision || (UnchangedSince > state.Revision && UnchangedSince != long.MaxValue))
        {
            return entry.Unchanged(scan is null ? KvStatus.AlreadyCompacted : KvStatus.FutureRevision);
        }

        // CheckAndExecute runs later, and replaces the result that is returned here.
        entry.ContinueWith(CheckAndExecute(entry, scan, cost));
        return entry.Result;
    }

    /// <summary>
    /// Scans the changed keys twice: first to check the revert, then to write it. The apply thread may pause at each
    /// yield.
    /// </summary>
    private IEnumerator CheckAndExecute(ApplyContext entry, IChangeScan scan, long cost)
    {
        KvState state = entry.State;
        RevertCheck check = new(entry, this);
        DiffVisitor add = check.Add;
        long countedKiB = 0;
        bool isAffordable = check.Charge(cost);
        while (isAffordable && !scan.IsOver && scan.VisitBatch(add, KeysPerStep))
        {
            // Count a step for each KiB of old values, which are compared twice and copied. The entry itself is short,
            // so only its steps can make a snapshot due.
            long steps = 1 + (check.TargetBytes >> 10) - countedKiB;
            countedKiB = check.TargetBytes >> 10;
            for (; steps > 0; steps--)
            {
                state.Steps++;
                yield return null;
            }
        }

        if (!IsWholeRevision)
        {
            foreach (object? step in check.CheckLostHistory(Range, To))
            {
                yield return step;
            }
        }

        if (check.Finish() is { } refusal)
        {
            entry.Result = refusal;
            yield break;
        }

        if (state.Rules >= RulesVersion.V20)
        {
            string? message = state.Note?.Message;

            // A retention's log lacks the changes of other keys.
            bool mayLackKeys =
                UnchangedSince <= Math.Min(state.DroppedRevision, state.Past.RetentionOf(Range)?.MixedRevision ?? 0);

            // Revision 0 is the empty store, and so is revision 1.
            state.Note = scan is RevisionScan undo
                ? new(message, Undid: UnchangedSince, IsPartial: undo.HasSkipped || mayLackKeys)
                : new(message, RevertedTo: Math.Max(1, To));
        }

        foreach (object? step in RestoreAll(entry, check))
        {
            yield return step;
        }

        entry.Result = new KvResult(KvStatus.Done, state.Revision, Version: check.Puts, Deleted: check.Deletes);
    }

    /// <summary>Writes a revert that has passed its check.</summary>
    private IEnumerable RestoreAll(ApplyContext entry, RevertCheck check)
    {
        // Versions stay where they are until the entry ends, so they can be used after the visitor has returned.
        List<(KeyVersion? Target, KeyVersion Current)> changes = [];
        DiffVisitor collect = (target, current) =>
        {
            if (RevertCheck.IsReverted(target, current))
            {
                changes.Add((target, current));
            }

            return true;
        };

        IChangeScan scan = Scan(entry.State.Versions, entry.State.Past, out _)!;
        while (!scan.IsOver && check.Puts + check.Deletes > 0)
        {
            changes.Clear();
            scan.VisitBatch(collect, KeysPerStep);
            yield return null;
            foreach ((KeyVersion? target, KeyVersion current) in changes)
            {
                Restore(entry, target, current);

                // One step, and more for a long value.
                for (int bytes = target?.StoredBytes ?? 0; bytes >= 0; bytes -= BytesPerStep)
                {
                    yield return null;
                }
            }
        }
    }

    private static void Restore(ApplyContext entry, KeyVersion? target, KeyVersion current)
    {
        KvState state = entry.State;
        KeyLookupResult was = state.Versions.Find(current.Key, entry.LikelyLeaf);
        entry.LikelyLeaf = was.After.Leaf;
        if (target is { } old)
        {
            state.Put(was, old.Key, old.AsSpan().StoredValue);
        }
        else
        {
            state.Delete(was);
        }
    }
}
