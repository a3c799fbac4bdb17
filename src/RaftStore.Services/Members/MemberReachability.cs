using RaftStore.Cluster.Transport;
using RaftStore.Kv;
using RaftStore.Node.Bootstrap;
using RaftStore.Node.Messages;
using RaftStore.Raft;
using RaftStore.Raft.Membership;
using RaftStore.Services.Errors;

namespace RaftStore.Services.Members;

/// <summary>
/// Checks which node is at a member's peer address before a membership change. With a mistyped address, the member
/// would never catch up, or the cluster would keep dialling the wrong node.
/// </summary>
internal sealed class MemberReachability(LocalNode host)
{
    /// <summary>
    /// Timeout for the whole check, in milliseconds. This timeout must be shorter than the request timeout, which is a
    /// few seconds.
    /// </summary>
    private const int TimeoutMs = 2000;

    /// <summary>
    /// Checks a new member: it must respond, must have no data yet, and must support the cluster's rules version.
    /// </summary>
    public async ValueTask<Problem?> CheckNewAsync(NewMember added)
    {
        PeerProbeResult probe = await host.ProbeAsync(added.Peer, TimeoutMs);
        if (probe.IsOtherVersion)
        {
            return MemberProblems.Conflict($"The node at {added.Peer} {probe.Error}.");
        }

        if (probe.Node is not { } found)
        {
            return NameTaken(added) ?? Unreachable(added, probe.Error);
        }

        if (WaitsForThisCluster(found, added))
        {
            return NameTaken(added) ?? TooOld(found, host.StartedReplica.View?.Rules);
        }

        if (EvaluateNew(found, added.Name, added.Instance, host.Cluster) is { } reason)
        {
            return NameTaken(added) ?? Refusal(reason, added.Peer);
        }

        return TooOld(found, host.StartedReplica.View?.Rules);
    }

    /// <summary>
    /// Checks that a new member may replace an existing member. The old member must be down. The new node need not be
    /// running yet, because it cannot join while the old member still uses its name. If a node responds at the new
    /// address, that node must be the new member.
    /// </summary>
    public async ValueTask<Problem?> CheckReplacementAsync(NewMember added, NodeId replaced)
    {
        Configuration members = host.StartedReplica.Status.Configuration;
        string old = members.Find(replaced)?.PeerAddress ?? added.Peer;
        Task<PeerProbeResult> asking = host.ProbeAsync(added.Peer, TimeoutMs);
        bool isAlive = replaced == host.Id;
        if (!isAlive)
        {
            PeerProbeResult atOldAddress = old == added.Peer ? await asking : await host.ProbeAsync(old, TimeoutMs);
            isAlive = atOldAddress.Node is { } node && IsMember(node, replaced);
        }

        if (isAlive)
        {
            return Alive(members.Find(replaced)?.Name ?? added.Name, members);
        }

        PeerProbeResult probe = await asking;
        return probe.Node is null || WaitsForThisCluster(probe.Node, added)
            ? null
            : Refusal(EvaluateNew(probe.Node, added.Name, added.Instance, host.Cluster), added.Peer);
    }

    /// <summary>
    /// Checks that a joining node may evict a read replica. The joining node must respond, and the replica must be
    /// down.
    /// </summary>
    public async ValueTask<Problem?> CheckEvictionAsync(NewMember added, Member replica)
    {
        Task<PeerProbeResult>? asking =
            replica.PeerAddress == added.Peer ? null : host.ProbeAsync(replica.PeerAddress, TimeoutMs);
        if (await CheckNewAsync(added) is { } refused)
        {
            return refused;
        }

        // If both have the same address, the joining node has just responded there, so the replica is gone.
        bool isAlive = asking is not null && (await asking).Node is { } node && IsMember(node, replica.Id);
        return isAlive
            ? MemberProblems.Conflict(
                $"The read replica {replica.Name} is alive at {replica.PeerAddress}. Stop it, or choose another name."
            )
            : null;
    }

    /// <summary>
    /// Checks a member's new address. The member may be down, but its address must not belong to another node.
    /// </summary>
    public async ValueTask<Problem?> CheckMovedAsync(NodeId member, string peer)
    {
        PeerProbeResult probe = await host.ProbeAsync(peer, TimeoutMs);
        return probe.Node is null || IsMember(probe.Node, member) ? null : Refusal(Describe(probe.Node), peer);
    }

    /// <summary>Why the probed node cannot join, worded as the end of a sentence; null if it can join.</summary>
    public static string? EvaluateNew(PeerInfo found, string name, ulong instance, ClusterId cluster) =>
        found switch
        {
            _ when found.Name != name => Describe(found),
            { Stage: NodeStage.Formed } when found.Cluster == cluster =>
                $"{name} responds and still has its old data. Start it with an empty data directory",
            { Stage: NodeStage.Formed } =>
                $"{Describe(found)}: stop it, and start {name} with an empty data directory and --join",
            { Stage: NodeStage.Forming } =>
                $"{name} is bootstrapping its own cluster there: start it with an empty data directory and --join instead",
            { Instance: var other } when instance != 0 && other != 0 && other != instance =>
                $"a different {name} responds there: correct --peer-advertise of the new one, or stop the other",
            _ => null,
        };

    /// <summary>
    /// The error for an operator who adds a member whose name is taken. Returns null for a node's own join request. A
    /// node that joins under an existing member's name is usually that member, restarted. A restarted member is better
    /// served by an error about its address than by a "name is taken" error.
    /// </summary>
    private Problem? NameTaken(NewMember added) =>
        added.Instance == 0
        && host.StartedReplica.Status.Configuration.Members.FirstOrDefault(member => member.Name == added.Name)
            is { } present
            ? MemberProblems.Conflict(
                $"The name {added.Name} is taken by the member with the id {present.Id}, at {present.PeerAddress}. Choose another name, or remove or replace "
                    + "that member."
            )
            : null;

    /// <summary>The error for a node whose build is too old to apply the cluster's log.</summary>
    internal static Problem? TooOld(PeerInfo found, RulesVersion? active) =>
        found.MaxRulesVersion < active
            ? MemberProblems.Conflict(
                $"The build of {found.Name} is too old: the cluster uses rules version {active:D}. Install the members' version of RaftStore on {found.Name}."
            )
            : null;

    /// <summary>
    /// The error for replacing a live member. In a cluster of one or two voters, the member being replaced must keep
    /// running, because there is no quorum without it.
    /// </summary>
    private static Problem Alive(string name, Configuration members) =>
        new(
            ProblemType.MemberConflict,
            members.Voters.Length > 2
                ? $"{name} is alive: stop it first. ?force=true replaces it anyway."
                : $"{name} is alive, and the new member needs its data. Leave it running, and use ?force=true with another address."
        );

    private static Problem Unreachable(NewMember added, string error) =>
        new(
            ProblemType.MemberUnreachable,
            $"No node responds at {added.Peer} ({error.TrimEnd('.')}). Start {added.Name} with --join, or correct the address."
        );

    private static Problem? Refusal(string? reason, string peer) =>
        reason is null ? null : MemberProblems.Conflict($"{peer} is in use: {reason}. ?force=true does it anyway.");

    private static string Describe(PeerInfo found) =>
        found.Stage == NodeStage.Formed
            ? $"{found.Name} (id {found.Id} of cluster {found.Cluster}) responds"
            : $"{found.Name} responds";

    /// <summary>
    /// True if the node is waiting to be added: it is still bootstrapping, and its <c>--cluster</c> names a member of
    /// this cluster.
    /// </summary>
    private bool WaitsForThisCluster(PeerInfo found, NewMember added) =>
        found is { Stage: NodeStage.Forming, InitialMembers: { } initial }
        && found.Name == added.Name
        && initial.Voters.Any(voter =>
            voter.Name != found.Name
            && host.StartedReplica.Status.Configuration.FindByName(voter.Name)?.PeerAddress == voter.PeerAddress
        );

    private bool IsMember(PeerInfo found, NodeId member) =>
        found.Stage == NodeStage.Formed && found.Cluster == host.Cluster && found.Id == member;
}
