using RaftStore.Kv.Tables;
using RaftStore.Services.Errors;

namespace RaftStore.Server.Api.Http.Leases;

/// <summary>The error for a time to live that no lease can have.</summary>
internal static class TimeToLive
{
    /// <summary>Says which ones are allowed.</summary>
    /// <param name="name">What the client calls it.</param>
    public static Problem Invalid(string name, ProblemType type) => new(type,
        $"'{name}' must be a whole number with ms, s, m or h, from 1s to {KvLease.MaxTtlMs / 1000}s.");
}
