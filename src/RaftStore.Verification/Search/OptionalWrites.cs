using RaftStore.Verification.Keys;

namespace RaftStore.Verification.Search;

/// <summary>A write that may take effect once, at any time after it was sent, or never.</summary>
internal enum OptionalWriteKind
{
    Delete,
    Put,
    PutIfAbsent,
    PutIfExists,
}

/// <summary>
/// The optional writes of one key that the search may need. A write is optional if its outcome is unknown and no client
/// saw its value. Immutable.
/// </summary>
/// <remarks>
/// <para>
/// <b>The search can safely omit some writes.</b> It applies an optional write only if the very next operation depends
/// on it; otherwise the order stays valid without that write. So a write is left out if every operation that could
/// depend on it ended before the write was sent.
/// </para>
/// <para>
/// <b>Optional writes of one kind are interchangeable</b>: every deletion removes the key, and every put writes a value
/// that no client saw. They differ only in their send times, so the search misses no valid order if it uses them in the
/// order they were sent. There is one queue for each kind, and the search remembers only how many writes it has taken
/// from each queue.
/// </para>
/// <para>
/// <b>Writes that expect a revision need no counting.</b> Such a write can take effect only while the key is at that
/// revision. A key never returns to an earlier revision, so the write cannot be applied twice.
/// </para>
/// </remarks>
internal sealed class OptionalWrites
{
    // Indexed by OptionalWriteKind.
    private readonly KeyEvent[][] _queues;

    // The writes that expect a revision, by the number of the value that was written at that revision.
    private readonly Dictionary<int, KeyEvent[]> _conditional;

    /// <param name="candidates">All optional writes of the key.</param>
    /// <param name="valueNumbers">The number of each value that was certainly written.</param>
    public OptionalWrites(
        KeyEvent[] candidates,
        RequiredOperation[] required,
        KeyObservations facts,
        Dictionary<string, int> valueNumbers
    )
    {
        KeyEvent[] needed = [.. Needed(candidates, required).OrderBy(write => write.From)];
        _queues =
        [
            .. Enum.GetValues<OptionalWriteKind>()
                .Select(kind => Array.FindAll(needed, write => KindOf(write, facts) == kind)),
        ];
        _conditional = needed
            .Where(write => write.Requirement == RequiredKeyState.Revision)
            .Select(write => (Write: write, Expected: facts.ValueOf(write.SeenRevision)))
            .Where(pair => pair.Expected is not null && valueNumbers.ContainsKey(pair.Expected))
            .GroupBy(pair => valueNumbers[pair.Expected!], pair => pair.Write)
            .ToDictionary(group => group.Key, group => group.ToArray());

        KeyEvent[] kept = [.. _queues.Concat(_conditional.Values).SelectMany(writes => writes)];
        Count = kept.Length;
        HasPut = Array.Exists(kept, write => write.Effect == KeyWriteEffect.Write);
    }

    /// <summary>The number of writes that were not left out.</summary>
    public int Count { get; }

    /// <summary>True if any of those writes is a put.</summary>
    public bool HasPut { get; }

    /// <summary>The writes of one kind, in the order they were sent.</summary>
    public KeyEvent[] QueueOf(OptionalWriteKind kind) => _queues[(int)kind];

    /// <summary>The first put or deletion that expects the revision of a value; null if there is none.</summary>
    public KeyEvent? FindConditional(int value, KeyWriteEffect effect) =>
        _conditional.TryGetValue(value, out KeyEvent[]? writes)
            ? Array.Find(writes, write => write.Effect == effect)
            : null;

    /// <summary>The writes that were sent early enough for an operation to depend on them.</summary>
    private static IEnumerable<KeyEvent> Needed(KeyEvent[] candidates, RequiredOperation[] required)
    {
        // No client saw the value of an optional put. So an operation can depend on it only if it requires the key to
        // exist, to have changed, or to have a revision that no known write created.
        long putsUntil = LastEnd(
            required,
            RequiredKeyState.Present,
            RequiredKeyState.NotRevision,
            RequiredKeyState.Revision
        );

        // A deletion is needed only before an operation that found the key absent or changed, or before an optional
        // put-if-absent.
        long deletesUntil = LastEnd(required, RequiredKeyState.Absent, RequiredKeyState.NotRevision);
        if (Array.Exists(candidates, write => IsPutIfAbsent(write) && write.From <= putsUntil))
        {
            deletesUntil = Math.Max(deletesUntil, putsUntil);
        }

        return candidates.Where(write =>
            write.From <= (write.Effect == KeyWriteEffect.Write ? putsUntil : deletesUntil)
        );
    }

    /// <summary>When the last operation with one of these requirements ends.</summary>
    private static long LastEnd(RequiredOperation[] operations, params RequiredKeyState[] requirements) =>
        operations
            .Where(operation => requirements.Contains(operation.Requirement))
            .Select(operation => operation.To)
            .DefaultIfEmpty(long.MinValue)
            .Max();

    private static bool IsPutIfAbsent(KeyEvent write) =>
        write is { Effect: KeyWriteEffect.Write, Requirement: RequiredKeyState.Absent };

    /// <summary>
    /// The queue that a put or a deletion belongs in; null for a put that expects a revision, or a deletion that
    /// expects a known one. <see cref="FindConditional"/> looks those up instead.
    /// </summary>
    private static OptionalWriteKind? KindOf(KeyEvent write, KeyObservations facts)
    {
        if (write.Effect == KeyWriteEffect.Delete)
        {
            // A conditional deletion may expect the revision of a put whose value no client saw. Treating a deletion
            // that expects an unknown revision as unconditional can only make the check more lenient.
            bool expectsKnownRevision =
                write.Requirement == RequiredKeyState.Revision && facts.ValueOf(write.SeenRevision) is not null;
            return expectsKnownRevision ? null : OptionalWriteKind.Delete;
        }

        return write.Requirement switch
        {
            RequiredKeyState.Any => OptionalWriteKind.Put,
            RequiredKeyState.Absent => OptionalWriteKind.PutIfAbsent,
            RequiredKeyState.Present => OptionalWriteKind.PutIfExists,
            _ => null,
        };
    }
}
