namespace RaftStore.Contracts;

/// <summary>The body of <c>PUT /v1/retentions</c>.</summary>
/// <param name="Prefix">The start of the keys; at most 256 bytes.</param>
/// <param name="AgeMs">How long to keep the changes, in milliseconds; at most 100 years.</param>
/// <param name="MaxBytes">The size to reserve in the quota. If absent, it stays as it is, or is 8 MiB.</param>
public sealed record SetRetentionRequest(string Prefix, long AgeMs, long? MaxBytes = null);

/// <summary>A prefix that keeps its own history.</summary>
/// <param name="UsedBytes">The size of the changes that the shared history no longer has.</param>
/// <param name="OldestRevision">The oldest revision at which the prefix can be read, except for erased parts.</param>
/// <param name="IsShortened">True if changes are dropped before their age, because the size has run out.</param>
/// <param name="OldestTime">From when the prefix can be read; absent if that is always, or unknown.</param>
public sealed record RetentionInfo(
    string Prefix,
    long AgeMs,
    long MaxBytes,
    long UsedBytes,
    long OldestRevision,
    bool IsShortened,
    DateTimeOffset? OldestTime = null
);

/// <summary>The response to <c>/v1/retentions</c>: the retentions that the caller may see, ordered by prefix.</summary>
public sealed record RetentionList(long Revision, IReadOnlyList<RetentionInfo> Retentions);
