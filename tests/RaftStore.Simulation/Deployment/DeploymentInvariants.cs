using RaftStore.Node.Runtime;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Deployment;

/// <summary>
/// What a cluster promises its operator, whatever happens to disks and addresses. The promises end when an older copy
/// takes part that no node could have recognized. This class also decides when that has happened.
/// </summary>
internal sealed class DeploymentInvariants(DeployedCluster cluster)
{
    private readonly List<byte[]> _acknowledged = [];
    private readonly Dictionary<SimulatedMachine, LostState> _rolledBack = [];
    private readonly HashSet<SimulatedMachine> _refused = [];
    private readonly HashSet<(ulong By, ulong Process)> _duplicates = [];
    private bool _isCopyWronglyAdmitted;

    /// <summary>Why nothing is promised anymore; null while the promises hold.</summary>
    public string? Exclusion { get; private set; }

    /// <summary>True while a member's disk lacks something that it once had.</summary>
    public bool IsDiskBehind => _rolledBack.Keys.Any(machine => !machine.IsWiped);

    /// <summary>How many writes the originals have acknowledged.</summary>
    public int AcknowledgedCount => _acknowledged.Count;

    /// <summary>
    /// Records a write that an original has applied. That node must also have every write that was acknowledged before
    /// this one was sent.
    /// </summary>
    public void Acknowledged(DeployedNode node, byte[] key, int earlierCount)
    {
        CheckWrites(node, earlierCount);
        _acknowledged.Add(key);
    }

    /// <summary>Call this while the machine still runs, just before its disk is rolled back.</summary>
    public void RollsBack(SimulatedMachine machine) =>
        _rolledBack[machine] = new LostState(
            machine.Replica!.Core.Term,
            machine.Replica.Core.LastEntry.Index,
            VoteAtStart: default
        );

    /// <summary>Called when a node has learned that its directory is an older copy.</summary>
    /// <param name="hasDiskFailed">
    /// True if a fault of the disk may have kept the node from marking its directory.
    /// </param>
    public void Refused(DeployedNode node, Exception finding, bool hasDiskFailed)
    {
        SimAssert.That(
            node.IsCopy || _rolledBack.ContainsKey(node.Machine),
            $"{node} stops although nobody touched its disk: {finding.Message}"
        );
        if (!hasDiskFailed)
        {
            _refused.Add(node.Machine);
        }

        cluster.World.Coverage.Hit("rolled-back disk refused", node.IsCopy ? 0 : 1);
    }

    public void Started(DeployedNode node)
    {
        SimAssert.That(
            !_refused.Contains(node.Machine),
            $"{node} runs with a directory that was refused as an older copy"
        );
        if (_rolledBack.TryGetValue(node.Machine, out LostState lost))
        {
            _rolledBack[node.Machine] = lost with { VoteAtStart = node.Machine.Replica!.Core.HardState };
        }
    }

    /// <summary>
    /// A node that has forgotten entries and votes breaks Raft's assumptions as soon as it votes, or follows a leader
    /// of a term that it had left.
    /// </summary>
    public void AfterIteration(DeployedNode node)
    {
        // Clones, swapped addresses and new machines all belong to the one cluster.
        if (
            Exclusion is null
            && node.Process?.Node.ForeignNodes.Nodes.FirstOrDefault(other => !other.IsRelative) is { } foreign
        )
        {
            SimAssert.That(false, $"{node} takes {foreign.Name} at {foreign.Address} for a node of another cluster");
        }

        if (!_rolledBack.TryGetValue(node.Machine, out LostState lost))
        {
            return;
        }

        Replica replica = node.Machine.Replica!;
        HardState vote = replica.Core.HardState;
        if (
            (vote != lost.VoteAtStart && !vote.VotedFor.IsNone)
            || (!replica.Core.Leader.IsNone && vote.Term < lost.Term)
        )
        {
            Exclusion ??= $"{node} takes part with an older copy of its disk, which no leader has noticed";
        }
        else if (
            vote.Term >= lost.Term
            && Math.Min(replica.Core.CommitIndex, replica.Core.DurableIndex) >= lost.LastIndex
        )
        {
            _rolledBack.Remove(node.Machine);
        }
    }

    public void RefusedAsDuplicate(SimulatedProcess by, ulong process)
    {
        _duplicates.Add((by.Incarnation, process));
        cluster.World.Coverage.Hit("second process of a member refused");
    }

    /// <summary>
    /// Called when a process has accepted another. A copy looks like a move if its original does not respond, unless
    /// the copy was refused before.
    /// </summary>
    /// <param name="listed">The other's entry in the member list; null if it has none.</param>
    public void Admitted(SimulatedProcess by, ulong process, Member? listed)
    {
        DeployedNode node = by.Machine.Deployed!;
        if (
            node.IsCopy
            || _isCopyWronglyAdmitted
            || cluster.Nodes.First(node => node.Process?.Incarnation == process) is not { IsCopy: true } copy
        )
        {
            return;
        }

        // If the copy should have been refused, the run goes on, and the other rules show the harm.
        _isCopyWronglyAdmitted =
            _duplicates.Contains((by.Incarnation, process))
            || (
                listed is not null
                && cluster.ResponderAt(node, listed.PeerAddress) is { Machine.Deployed.IsCopy: false } original
                && original.Node.Id == listed.Id
            );
        Exclusion ??= _isCopyWronglyAdmitted ? null : $"{node} takes {copy} for a member that has moved";
    }

    /// <summary>
    /// What the cluster lacks, in a few words; empty if every node is a voter, is listed with its real addresses, and
    /// has the same state.
    /// </summary>
    public string FindUnsettled()
    {
        KvView? first = null;
        foreach (DeployedNode node in cluster.Originals)
        {
            if (
                node.Machine.Replica
                is not { View: { } view, Status: { Divergence: null, Leader.IsNone: false } status }
            )
            {
                return $"{node} does not serve";
            }

            Configuration members = status.AppliedConfiguration;
            if (members.Members.Length != cluster.Originals.Count || members.IsJoint || !members.IsVoter(status.Id))
            {
                return $"{node} is not one of {cluster.Originals.Count} voters";
            }

            Member entry = members.Find(status.Id)!;
            if (
                entry.PeerAddress != node.Address
                || (entry.ClientAddress.Length > 0 && entry.ClientAddress != node.ClientAddress)
            )
            {
                return $"{node} is listed with the addresses {entry.PeerAddress} and '{entry.ClientAddress}'";
            }

            first ??= view;
            if (
                view.AppliedIndex != first.AppliedIndex
                || view.Hash != first.Hash
                || view.AppliedIndex < status.DurableIndex
            )
            {
                return $"{node} differs from the first node";
            }
        }

        return "";
    }

    /// <summary>Checks that a node has the first acknowledged writes, unless it is loading a snapshot.</summary>
    public void CheckWrites(DeployedNode node, int count)
    {
        using KvReader? reader = node.Machine.Replica!.OpenReader();
        foreach (byte[] key in _acknowledged.Take(count))
        {
            SimAssert.That(
                reader?.TryGet(key, reader.View.Revision, out _) != false,
                $"{node} has lost the acknowledged write of {Encoding.ASCII.GetString(key)}"
            );
        }
    }

    /// <summary>How far a node was before its disk was rolled back.</summary>
    private readonly record struct LostState(long Term, long LastIndex, HardState VoteAtStart);
}
