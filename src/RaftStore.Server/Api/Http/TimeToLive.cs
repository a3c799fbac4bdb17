using RaftStore.Contracts;

namespace RaftStore.Server.Api.Http;

/// <summary>Parses the <c>ttl</c> of a lease, a lock or a key.</summary>
internal static class TimeToLive
{
    /// <param name="type">The type of the error.</param>
    /// <returns>An error that gives the allowed range, or null.</returns>
    public static Problem? Parse(ReadOnlySpan<char> text, ProblemType type, out long ttlMs) => ApiDuration.TryParse(text, out ttlMs) && KvLease.IsTtl(ttlMs)
        ? null : new Problem(type, $"'ttl' must be a whole number with ms, s, m or h, from 1s to {KvLease.MaxTtlMs / 1000}s.");
}
