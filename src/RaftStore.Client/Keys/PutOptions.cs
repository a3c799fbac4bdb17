namespace RaftStore.Client;

/// <summary>Options of a put.</summary>
public sealed class PutOptions
{
    /// <summary>The condition under which the value is written.</summary>
    public WriteCondition Condition { get; init; }

    /// <summary>Whether to return the replaced version.</summary>
    public bool WithPrevious { get; init; }

    /// <summary>
    /// Makes your own retries safe, even from another process: for 10 minutes, a write with the same idempotency key
    /// returns the first result. An idempotency key has 1 to 64 visible ASCII characters. The client's automatic
    /// retries do not require you to set an idempotency key.
    /// </summary>
    public string? IdempotencyKey { get; init; }

    /// <summary>
    /// The lock that must still be held when the write is applied; null for none. If the lock is no longer held, the
    /// write fails with <see cref="RaftStoreErrorCode.FenceFailed"/>.
    /// </summary>
    public Fence? Fence { get; init; }

    /// <summary>
    /// The id of the key's lease; null or 0 for none. The key is deleted when the lease ends. To keep a key's remaining
    /// TTL, pass its <see cref="StoreEntry.Lease"/>.
    /// </summary>
    public long? Lease { get; init; }

    /// <summary>
    /// How long the key lives, at least a second; null for no limit. Cannot be combined with <see cref="Lease"/>.
    /// </summary>
    public TimeSpan? Ttl { get; init; }
}

/// <summary>Options of a deletion.</summary>
public sealed class DeleteOptions
{
    /// <summary>The condition under which the key is deleted. A range deletion cannot have a condition.</summary>
    public WriteCondition Condition { get; init; }

    /// <inheritdoc cref="PutOptions.IdempotencyKey"/>
    public string? IdempotencyKey { get; init; }

    /// <inheritdoc cref="PutOptions.Fence"/>
    public Fence? Fence { get; init; }
}

/// <summary>The response to a write of one key.</summary>
public sealed class PutResult
{
    /// <summary>Whether the value was written. False only if a condition did not hold.</summary>
    public required bool Applied { get; init; }

    /// <summary>
    /// The revision of this write. If the condition failed: the store's revision at that time, 0 if unknown.
    /// </summary>
    public required long Revision { get; init; }

    /// <summary>The key's version after this write; 0 if it was not applied.</summary>
    public long Version { get; init; }

    /// <summary>The replaced entry; null if there was none or it was not requested.</summary>
    public StoreEntry? Previous { get; init; }

    /// <summary>
    /// The key's current mod revision after a failed condition, or 0 if the key does not exist. Null if the server did
    /// not report the revision.
    /// </summary>
    public long? CurrentModRevision { get; init; }
}

/// <summary>The response to a deletion of one key or of a range.</summary>
public sealed class DeleteResult
{
    /// <summary>False only if a condition did not hold.</summary>
    public required bool Applied { get; init; }

    /// <summary>
    /// The store's revision after the deletion; if nothing was deleted, the revision does not increase.
    /// </summary>
    public required long Revision { get; init; }

    /// <summary>How many keys were deleted.</summary>
    public long Deleted { get; init; }

    /// <summary>
    /// The key's current mod revision after a failed condition, or 0 if the key does not exist. Null if the server did
    /// not report the revision.
    /// </summary>
    public long? CurrentModRevision { get; init; }
}
