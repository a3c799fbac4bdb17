namespace RaftStore.Verification.Search;

/// <summary>The key's state after some of the operations have been linearized.</summary>
/// <param name="Value">
/// Identifies the key's value. Values are numbered from 1; 0 means that the key does not exist. All values that no
/// client saw share the special number <see cref="Unseen"/>.
/// </param>
/// <param name="MinRevision">The revision of the last write or, if that is unknown, a lower bound for it.</param>
/// <param name="CompletedAt">
/// The highest revision of any response linearized so far; a later write must have a higher revision.
/// </param>
/// <param name="IsBound">
/// True if <c>MinRevision</c> is exact rather than a lower bound. A lower bound becomes exact when the search
/// linearizes an operation that expects a specific revision.
/// </param>
internal readonly record struct SearchState(int Value, long MinRevision, long CompletedAt, bool IsBound)
{
    public const int Absent = 0;

    public const int Unseen = -1;
}

/// <summary>
/// How many optional writes (writes that may or may not have happened) of each kind the search has applied. Optional
/// writes of the same kind are applied in the order they were sent.
/// </summary>
internal readonly record struct OptionalWriteCounts(int Deletes, int Puts, int PutsIfAbsent, int PutsIfExists)
{
    public int Of(OptionalWriteKind kind) =>
        kind switch
        {
            OptionalWriteKind.Delete => Deletes,
            OptionalWriteKind.Put => Puts,
            OptionalWriteKind.PutIfAbsent => PutsIfAbsent,
            OptionalWriteKind.PutIfExists => PutsIfExists,
            _ => throw new ArgumentOutOfRangeException(nameof(kind), kind, null),
        };

    public OptionalWriteCounts Plus(OptionalWriteKind kind) =>
        kind switch
        {
            OptionalWriteKind.Delete => this with { Deletes = Deletes + 1 },
            OptionalWriteKind.Put => this with { Puts = Puts + 1 },
            OptionalWriteKind.PutIfAbsent => this with { PutsIfAbsent = PutsIfAbsent + 1 },
            OptionalWriteKind.PutIfExists => this with { PutsIfExists = PutsIfExists + 1 },
            _ => throw new ArgumentOutOfRangeException(nameof(kind), kind, null),
        };
}
