using System.Text.Json.Serialization;

namespace RaftStore.Contracts;

/// <summary>
/// The response to <c>GET /v1/cluster</c>: the leader's view of the cluster. Without a leader, the responding node
/// returns its own view.
/// </summary>
/// <param name="ClusterId">The cluster id: 16 hexadecimal digits, chosen at random at bootstrap.</param>
/// <param name="Leader">The leader's name; null if none is known.</param>
public sealed record ClusterStatus(
    string? ClusterId = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.Never)] string? Leader = null,
    long Term = 0,
    long CommitIndex = 0
)
{
    /// <summary>All voters and learners.</summary>
    public IReadOnlyList<ClusterMember> Members { get; init; } = [];

    /// <summary>The zones that have a voter, sorted by name; absent if no voter has a zone.</summary>
    public IReadOnlyList<ZoneStatus>? Zones { get; init; }

    /// <summary>
    /// Text that says which zone outages the cluster survives; absent if no voter has a zone. Programs should read
    /// <see cref="Zones"/>.
    /// </summary>
    public string? ZoneSummary { get; init; }
}

/// <summary>
/// Whether the cluster keeps a quorum if it loses one zone. Voters that have no zone are assumed to fail together with
/// the lost zone.
/// </summary>
/// <param name="Voters">The number of voters in the zone.</param>
/// <param name="SurvivesLoss">
/// Whether the voters in the other zones would form a quorum, if all of them were healthy.
/// </param>
/// <param name="SurvivesLossNow">
/// Whether a quorum remains without this zone, counting only the voters that are healthy now; absent without a leader.
/// </param>
public sealed record ZoneStatus(string Name, int Voters, bool SurvivesLoss, bool? SurvivesLossNow = null);

/// <summary>
/// A member and its replication state. Without a leader, the replication fields are null and no member is reported as
/// healthy.
/// </summary>
/// <param name="Id">The member's id, a decimal number that is never reused.</param>
/// <param name="Role">Either <c>voter</c> or <c>learner</c>.</param>
/// <param name="Peer">The HOST:PORT that other members connect to.</param>
/// <param name="Client">The URL for clients; empty if unknown.</param>
/// <param name="MatchIndex">The last entry known to be on the member's disk.</param>
/// <param name="AppliedIndex">The last entry known to be applied on the member.</param>
/// <param name="Lag">How many committed entries the member lacks.</param>
/// <param name="Healthy">Whether the member responded to the leader within the minimum election timeout.</param>
/// <param name="LastContactMs">Milliseconds since the member's last response.</param>
/// <param name="HasLogSpace">False while the member's disk is full.</param>
/// <param name="HasMemory">False while the member's memory is nearly full.</param>
/// <param name="Snapshot">Present only while the leader sends the member a snapshot.</param>
/// <param name="CaughtUp">Only for a learner: whether it has caught up, so that it could be promoted.</param>
/// <param name="AutoPromote">Only for a learner: whether the leader promotes it once it has caught up.</param>
/// <param name="Replaces">
/// Only for a learner: the id of the member to remove when the learner is promoted, or null.
/// </param>
/// <param name="Version">
/// The program version that the member last reported to the responding node; absent if unknown.
/// </param>
/// <param name="Zone">The member's <c>--zone</c>; absent if it has none.</param>
/// <param name="LeaderPriority">The member's <c>--leader-priority</c>; absent if it is 0.</param>
/// <param name="ReadReplica">
/// True for a learner that serves clients and never votes (<c>--read-replica</c>); otherwise absent.
/// </param>
/// <param name="Stalled">
/// True if the member responds and lacks entries, but has made no progress for seconds; otherwise absent.
/// </param>
/// <param name="TooSmall">True if the member has too little memory for the store; otherwise absent.</param>
/// <param name="WaitsFor">
/// Why a learner has no vote yet: <c>memory</c>, <c>catch-up</c>, <c>promote</c> (by an operator), or for a spare
/// <c>vacancy</c>. Absent for a read replica, and without a leader.
/// </param>
/// <param name="Spare">True for a learner that votes only if the leader needs it; otherwise absent.</param>
public sealed record ClusterMember(
    string Id,
    string Name,
    string? Role = null,
    string? Peer = null,
    string? Client = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.Never)] long? MatchIndex = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.Never)] long? AppliedIndex = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.Never)] long? Lag = null,
    bool? Healthy = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.Never)] long? LastContactMs = null,
    bool? HasLogSpace = null,
    bool? HasMemory = null,
    SnapshotTransfer? Snapshot = null,
    bool? CaughtUp = null,
    bool? AutoPromote = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.Never)] string? Replaces = null,
    string? Version = null,
    string? Zone = null,
    int? LeaderPriority = null,
    bool? ReadReplica = null,
    bool? Stalled = null,
    bool? TooSmall = null,
    string? WaitsFor = null,
    bool? Spare = null
);

/// <summary>The progress of a snapshot that is sent to a member.</summary>
/// <param name="HeldBytes">Bytes that the member has received.</param>
/// <param name="Bytes">The size of the snapshot.</param>
public sealed record SnapshotTransfer(long HeldBytes, long Bytes);

/// <summary>The body of a request that adds a member, or replaces one. The new member starts as a learner.</summary>
/// <param name="Name">
/// The member's name: 1 to 63 letters, digits, <c>.</c>, <c>_</c> or <c>-</c>, starting with a letter or a digit.
/// </param>
/// <param name="Peer">The HOST:PORT that other members connect to.</param>
/// <param name="Client">The URL for clients, if known.</param>
/// <param name="Promote">If false, the new member stays a learner after it has caught up; absent means true.</param>
/// <param name="Instance">
/// The id of the new node's data directory, as 16 hexadecimal digits. Present only if the node itself asks to join.
/// </param>
/// <param name="Rejoin">Only with <paramref name="Instance"/>. True if the node is rejoining with a new data directory.
/// The node then replaces the member that has the same name and peer address.</param>
/// <param name="Zone">
/// The zone, in the same format as a member name. When the new node starts, its <c>--zone</c> flag overrides this
/// field.
/// </param>
/// <param name="LeaderPriority">
/// The leader priority, from -1,000,000 to 1,000,000. When the new node starts, its <c>--leader-priority</c> flag
/// overrides this field.
/// </param>
/// <param name="ReadReplica">If true, the member is a read replica and is never promoted.</param>
/// <param name="Spare">If true, the member votes only if the leader needs it for the best set of voters.</param>
/// <param name="BootstrapExpect">
/// A spare's <c>--bootstrap-expect</c>, from 0 to 15. A cluster that wants only one voter adopts this number.
/// </param>
public sealed record AddMemberRequest(
    string Name,
    string Peer,
    string? Client = null,
    bool? Promote = null,
    string? Instance = null,
    bool? Rejoin = null,
    string? Zone = null,
    int? LeaderPriority = null,
    bool? ReadReplica = null,
    bool? Spare = null,
    int? BootstrapExpect = null
);

/// <summary>
/// The body of <c>PATCH /v1/cluster/members/{member}</c>: a new peer address, a new client URL, or both.
/// </summary>
public sealed record UpdateMemberRequest(string? Peer = null, string? Client = null);

/// <summary>The response to a membership change, sent once the change is complete.</summary>
/// <param name="Id">The id of the member that was added, changed or removed.</param>
/// <param name="Name">The member's name; null if it was removed.</param>
/// <param name="Members">All members after the change.</param>
/// <param name="Configuration">
/// The member list, encoded as in the Raft log. A joining node needs the encoded member list to start.
/// </param>
/// <param name="Warning">
/// Present if this change leaves the cluster unable to survive the loss of a zone. The membership change takes effect
/// despite the warning.
/// </param>
public sealed record MemberChangeResponse(
    string Id,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.Never)] string? Name = null,
    string? ClusterId = null,
    IReadOnlyList<MemberInfo>? Members = null,
    byte[]? Configuration = null,
    string? Warning = null
);

/// <summary>A member without its replication state; see <see cref="ClusterMember"/>.</summary>
public sealed record MemberInfo(
    string Id,
    string Name,
    string? Role = null,
    string? Peer = null,
    string? Client = null,
    string? Zone = null,
    bool? ReadReplica = null
);

/// <summary>The body of <c>POST /v1/cluster/transfer</c>.</summary>
/// <param name="To">The id or name of the next leader; absent for the best candidate.</param>
public sealed record TransferLeadershipRequest(string? To = null);

/// <summary>Names the leader after a leadership transfer.</summary>
public sealed record TransferLeadershipResponse(
    [property: JsonIgnore(Condition = JsonIgnoreCondition.Never)] string? Leader
);

/// <summary>
/// The body of <c>POST /v1/cluster/finalize</c>: an empty object. A JSON body is required to prevent cross-site request
/// forgery.
/// </summary>
public sealed record FinalizeUpgradeRequest;

/// <summary>
/// The response to <c>POST /v1/cluster/finalize</c>. If there was no upgrade to finalize, the previous and the current
/// rules version are equal.
/// </summary>
/// <param name="RulesVersion">The rules version that the cluster uses now.</param>
/// <param name="PreviousRulesVersion">The rules version that the cluster used before this request.</param>
public sealed record FinalizeUpgradeResponse(int RulesVersion, int PreviousRulesVersion);
