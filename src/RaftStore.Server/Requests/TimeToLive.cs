using RaftStore.Contracts;

namespace RaftStore.Server.Requests;

/// <summary>Parses the <c>ttl</c> of a lease, a lock or a key.</summary>
internal static class TimeToLive
{
    /// <summary>Follows the name <c>ttl</c> in the error for a malformed value.</summary>
    public static readonly string Complaint =
        $"must be a whole number with ms, s, m or h, from 1s to {KvLease.MaxTtlMs / 1000}s.";

    /// <summary>Parses the field of a JSON body.</summary>
    /// <returns>An error that gives the allowed range, or null.</returns>
    public static Problem? Parse(ReadOnlySpan<char> text, out long ttlMs) =>
        ApiDuration.TryParse(text, out ttlMs) && KvLease.IsTtl(ttlMs)
            ? null
            : new Problem(ProblemType.InvalidRequest, $"'ttl' {Complaint}");
}
