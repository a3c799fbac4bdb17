using System.Collections;
using RaftStore.Kv.Auth;
using RaftStore.Kv.State;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Commands;

/// <summary>
/// Revokes expired leases and deletes their keys in one revision. Also evicts old idempotency results. Only the leader
/// proposes this command.
/// </summary>
/// <param name="Term">
/// The leader's term. In each term, the first of these commands extends all leases instead of expiring any. A new
/// leader must extend the leases because clients could not renew them while there was no leader. Including the term in
/// the command also prevents a deposed leader from expiring leases when it wakes from a process pause.
/// </param>
/// <param name="Work">Stop after about this many leases and keys; from 1 to <see cref="MaxWork"/>.</param>
/// <param name="CutoffMs">Leases that end after this cluster time stay, even if the entry's own time is later.</param>
/// <remarks>
/// <code>
///  0  kind 11, format 1, flags 0, 0
///  4  u32  how many numbers follow
///  8  i64  the term
/// 16  i64  the work
/// 24  i64  the cutoff
/// </code>
/// </remarks>
public readonly record struct ExpireLeasesCommand(
    long Term,
    long Work = ExpireLeasesCommand.MaxWork,
    long CutoffMs = long.MaxValue
) : ICommand<ExpireLeasesCommand>, IKvCommand
{
    /// <summary>
    /// Maximum number of leases and keys that one entry processes. Processing this many leases and keys blocks other
    /// writes for a few milliseconds.
    /// </summary>
    public const int MaxWork = 1000;

    /// <inheritdoc/>
    public static byte Kind => 11;

    /// <inheritdoc/>
    public static bool IsRequest => false;

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Encode() => CommandLayout.EncodeNumbers(Kind, Term, Work, CutoffMs);

    /// <inheritdoc/>
    public static bool MayGrow(ReadOnlySpan<byte> bytes) => false;

    /// <inheritdoc/>
    public static bool MayBeExpensive(ReadOnlySpan<byte> bytes) => true;

    /// <inheritdoc/>
    public static string? Read(ReadOnlySpan<byte> bytes, out ExpireLeasesCommand command)
    {
        command = default;
        if (CommandLayout.CheckNumbers(bytes, count: 3) is { } error)
        {
            return error;
        }

        command = new ExpireLeasesCommand(
            Term: CommandLayout.NumberAt(bytes, 0),
            Work: CommandLayout.NumberAt(bytes, 1),
            CutoffMs: CommandLayout.NumberAt(bytes, 2)
        );
        return command is { Term: > 0, Work: >= 1 and <= MaxWork, CutoffMs: >= 0 }
            ? null
            : "an expiry of leases has an impossible term, work or cutoff";
    }

    bool ICommand<ExpireLeasesCommand>.IsAllowed(AccountPermissions permissions, KvState? state) => true;

    KvResult ICommand<ExpireLeasesCommand>.Apply(ApplyContext entry)
    {
        KvState state = entry.State;
        state.Results.ForgetUpTo(state.ClusterTimeMs - Idempotency.RememberedMs, MaxWork);
        state.Attribute(Attribution.LeaseExpiry);
        if (state.Leases.Term == Term)
        {
            entry.ContinueWith(Expire(entry, Work, Math.Min(state.ClusterTimeMs, CutoffMs)));
        }
        else if (state.Leases.Count > 0)
        {
            state.Leases.ExtendAll(new LeaseExtension(Term, state.ClusterTimeMs));
        }

        return entry.Unchanged(KvStatus.Done);
    }

    /// <summary>
    /// Revokes expired leases, up to the work limit. If expired leases remain, the leader proposes another command.
    /// </summary>
    private static IEnumerator Expire(ApplyContext entry, long work, long cutoffMs)
    {
        KvState state = entry.State;
        int done = 0;
        while (done < work && state.Leases.TryFindExpired(cutoffMs, out KvLease? ended))
        {
            // Moving a lease within the expiry queue does not count as work. Counting these moves would make the nodes
            // diverge, because a node that has loaded a snapshot makes fewer of them.
            if (ended is not null)
            {
                done += 1 + ended.KeySet.Count;
                entry.ContinueWith(RevokeLeaseCommand.End(entry, ended, hasExpired: true));
            }

            yield return null;
        }
    }
}
