namespace RaftStore.Contracts;

/// <summary>
/// The body of <c>PUT /v1/quotas</c>. The request replaces both limits. At least one limit must be given.
/// </summary>
/// <param name="MaxBytes">The limit on the bytes of the prefix's current keys and values; absent for none.</param>
/// <param name="MaxKeys">The limit on the number of keys with the prefix; absent for none.</param>
public sealed record SetQuotaRequest(long? MaxBytes = null, long? MaxKeys = null);

/// <summary>
/// The quota of a prefix, and its usage. A prefix can be over its quota only if it already held too much when the quota
/// was set.
/// </summary>
/// <param name="UsedBytes">The bytes of the prefix's current keys and values. History does not count.</param>
/// <param name="UsedKeys">The number of keys with the prefix.</param>
/// <param name="MaxBytes">Absent if bytes are not limited.</param>
/// <param name="MaxKeys">Absent if keys are not limited.</param>
/// <param name="Prefix">The prefix, if it is UTF-8.</param>
/// <param name="Prefix64">The prefix in base64url, if it is not UTF-8.</param>
public sealed record PrefixQuotaInfo(
    long UsedBytes,
    long UsedKeys,
    long? MaxBytes = null,
    long? MaxKeys = null,
    string? Prefix = null,
    string? Prefix64 = null
);

/// <summary>The response to <c>GET /v1/quotas</c>: the quotas that the caller may see, ordered by prefix.</summary>
/// <param name="Revision">The revision at which the usage was measured.</param>
public sealed record PrefixQuotaList(long Revision, IReadOnlyList<PrefixQuotaInfo> Quotas);
