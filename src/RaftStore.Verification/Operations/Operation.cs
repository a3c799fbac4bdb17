namespace RaftStore.Verification.Operations;

/// <summary>The kind of request.</summary>
public enum OperationKind
{
    /// <summary>Reads one key, now or at a past revision.</summary>
    Get,

    /// <summary>Writes one key.</summary>
    Put,

    /// <summary>Deletes one key.</summary>
    Delete,

    /// <summary>Reads every key of a range, now or at a past revision.</summary>
    Range,

    /// <summary>Deletes every key of a range in one revision.</summary>
    DeleteRange,
}

/// <summary>What the client knows about an operation's outcome.</summary>
public enum OperationOutcome
{
    /// <summary>
    /// The operation got a response. A write whose condition failed also counts as <c>Ok</c>, since the response shows
    /// the key's state.
    /// </summary>
    Ok,

    /// <summary>The operation certainly changed nothing, and its response proves nothing.</summary>
    NotApplied,

    /// <summary>
    /// The operation may have taken effect, may take effect later, or may never take effect. Requests still in progress
    /// at the end count as unknown.
    /// </summary>
    Unknown,
}

/// <summary>A key-value pair that a range read returned.</summary>
/// <param name="Key">The key.</param>
/// <param name="Value">Its value.</param>
/// <param name="ModRevision">The revision that wrote the value; -1 if the response did not say.</param>
public readonly record struct RangeReadItem(string Key, string Value, long ModRevision);

/// <summary>A client's request and its outcome. Immutable.</summary>
/// <remarks>
/// Keys and values are compared ordinally. Every write to a key must use a new value, so that a read identifies the
/// write it saw. All revisions are those that the store reported. An unknown revision is recorded as -1, and makes the
/// linearizability check less strict.
/// </remarks>
public sealed record Operation
{
    /// <summary>
    /// The client. A client has one request in progress at a time, but the checker does not rely on this.
    /// </summary>
    public required int Client { get; init; }

    /// <summary>The kind of request.</summary>
    public required OperationKind Kind { get; init; }

    /// <summary>The key, or the inclusive start of a range.</summary>
    public required string Key { get; init; }

    /// <summary>
    /// The exclusive end of a range; null if the range is unbounded. If a range read returned only its first page, the
    /// range ends right after the last returned key.
    /// </summary>
    public string? End { get; init; }

    /// <summary>When the request was sent, in any unit of a monotonic clock.</summary>
    public required long InvokedAt { get; init; }

    /// <summary>
    /// The time when the response arrived, on the history's clock; meaningless if the outcome is unknown.
    /// </summary>
    public long CompletedAt { get; init; } = long.MaxValue;

    /// <summary>The outcome.</summary>
    public required OperationOutcome Outcome { get; init; }

    /// <summary>The value that a put wrote or a get returned; null if the key did not exist.</summary>
    public string? Value { get; init; }

    /// <summary>The condition of a write.</summary>
    public Precondition Condition { get; init; }

    /// <summary>
    /// For a completed write: whether it changed the store. False if the condition failed or a deletion found no key.
    /// </summary>
    public bool Changed { get; init; }

    /// <summary>
    /// The revision that a write created; for other operations, the store's revision in the response. -1 if unknown.
    /// </summary>
    public long Revision { get; init; } = -1;

    /// <summary>
    /// The revision that last wrote the key, as returned by a get or by a write whose condition failed. The revision is
    /// 0 if the key did not exist, and -1 if it is unknown.
    /// </summary>
    public long ModRevision { get; init; } = -1;

    /// <summary>The revision that a historical read asked for; -1 for a read of the latest revision.</summary>
    public long AtRevision { get; init; } = -1;

    /// <summary>For a range read: the keys it returned, in any order.</summary>
    public IReadOnlyList<RangeReadItem> Items { get; init; } = [];

    /// <summary>True if the operation can change the store.</summary>
    public bool IsWrite => Kind is OperationKind.Put or OperationKind.Delete or OperationKind.DeleteRange;

    /// <summary>True if the operation can involve more than one key.</summary>
    public bool IsRange => Kind is OperationKind.Range or OperationKind.DeleteRange;

    /// <summary>True if the operation involves this key.</summary>
    public bool Covers(string key) =>
        IsRange
            ? string.CompareOrdinal(key, Key) >= 0 && (End is null || string.CompareOrdinal(key, End) < 0)
            : key == Key;
}
