using RaftStore.Client;
using RaftStore.Contracts;

namespace RaftStore.Kvctl.Sessions;

/// <summary>One row of <c>status</c>.</summary>
/// <param name="Name">The member's name; null for an endpoint that did not answer and belongs to no known member.</param>
/// <param name="Endpoint">Its client address.</param>
/// <param name="Status">What the member reports; null if it did not answer.</param>
/// <param name="Member">What the cluster reports about it; null if unknown.</param>
/// <param name="IsLeadersWord">Whether the leader reported that. Only the leader knows the health of the others.</param>
internal sealed record MemberRow(string? Name, Uri? Endpoint, NodeStatus? Status, ClusterMember? Member, bool IsLeadersWord)
{
    /// <summary>Its client address, without the scheme.</summary>
    public string? Address => Endpoint?.Authority;

    /// <summary>The member's health, in a word or two.</summary>
    public string Health => (Status, Member) switch
    {
        (null, _) => "unreachable",
        ({ Phase: { } phase and not "running" }, _) => phase,
        ({ Leader: null or "" }, _) => "no leader",
        ({ HasLogSpace: false }, _) => "disk full",
        ({ HasMemory: false }, _) => "memory full",
        (_, { Healthy: false }) when IsLeadersWord => "cut off from leader",
        (_, { Snapshot: { } snapshot }) => Describe(snapshot),
        _ => "healthy",
    };

    /// <summary>The text for a member that is too far behind for the leader's log, and gets a snapshot instead.</summary>
    public static string Describe(SnapshotTransfer snapshot) => $"receiving snapshot, {snapshot.HeldBytes * 100 / Math.Max(1, snapshot.Bytes)} %";

    /// <summary>How many committed entries the member still lacks; null if it does not answer, because the number is unknown then.</summary>
    public long? LagBehind(long commitIndex) =>
        Status is { Role: not null } status ? Member?.Lag ?? Math.Max(0, commitIndex - status.AppliedIndex) : null;
}
