using RaftStore.Node.Codec;
using RaftStore.Node.Messages;
using RaftStore.Raft.Core;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Model;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Invariants;

/// <summary>
/// Invariants that are checked after every step. Messages are checked by <see cref="MessageInvariants"/>,
/// <see cref="ResendInvariants"/> and <see cref="ReadInvariants"/>. <see cref="LogInvariants"/> checks logs, and
/// <see cref="DurabilityInvariants"/> checks disks. <see cref="ResourceLimitInvariants"/> checks limits, and
/// <see cref="ProgressInvariants"/> checks the durable and match indexes.
/// </summary>
internal sealed class ClusterInvariants
{
    private readonly SimulatedWorld _world;
    private readonly MessageInvariants _messages;
    private readonly ReadInvariants _reads = new();
    private readonly ResendInvariants _resends;
    private readonly LogInvariants _logs;
    private readonly ProgressInvariants _progress = new();
    private readonly DurabilityInvariants _durability;
    private readonly ConfigurationInvariants _configurations;
    private readonly Dictionary<long, NodeId> _leaders = [];
    private readonly Dictionary<long, UInt128> _hashes = [];
    private readonly Dictionary<long, long> _usedBytes = [];
    private readonly Dictionary<NodeId, ObservedStatus> _last = [];
    private readonly Dictionary<NodeId, (long Taken, long Installed, DamagedSnapshot? Damaged)> _snapshots = [];

    public ClusterInvariants(SimulatedWorld world)
    {
        _world = world;
        Corruption = new InjectedCorruption(world);
        _messages = new MessageInvariants(this);
        _resends = new ResendInvariants(world, this);
        _configurations = new ConfigurationInvariants(world, this);

        // The cost of a request is an estimate, and its entry also drops the history that it displaces. In these runs,
        // that takes up to three more steps for each deleted key.
        Model = new ModelInvariants(this)
        {
            Reference = world.Profile.Services is null ? null : new ReferenceStore(4 * ServiceProfile.MaxRequestCost),
        };
        _logs = new LogInvariants(this, _configurations, Model);
        _durability = new DurabilityInvariants(world, _configurations);
    }

    /// <summary>Checks the nodes against a reference model that applies the committed log.</summary>
    public ModelInvariants Model { get; }

    /// <summary>The corruption that was injected into a machine's state, which some invariants must tolerate.</summary>
    public InjectedCorruption Corruption { get; }

    /// <summary>The run's coverage points.</summary>
    public CoverageCounters Coverage => _world.Coverage;

    /// <summary>The newest configuration that any node has committed, and the index of its entry.</summary>
    public (long Index, Configuration Configuration) CommittedConfiguration => _configurations.Committed;

    /// <summary>The configuration that was last active on the given member's machine.</summary>
    public (long Index, Configuration Configuration)? LastConfigurationOf(NodeId id) => _configurations.LastOf(id);

    /// <summary>Called when the cluster has bootstrapped.</summary>
    public void Bootstrapped() => _configurations.Bootstrapped();

    public void FrameSent(NodeId from, NodeId to, PeerChannel channel, byte[] frame)
    {
        string? error = new FrameDecoder(_world.Cluster, to).TryDecode(from, channel, frame, out Message? message);
        SimAssert.That(error is null, $"{from} sends {to} a frame that it cannot read: {error}");
        _world.Trace.Note(Crc32C.Compute(frame));
        Coverage.Hit(
            "response to a forwarded write sent again",
            message is ForwardResponse && channel == PeerChannel.Control ? 1 : 0
        );
        _messages.Sent(_world.Machine(from)!, message!);
        _reads.Sent(_world.Machine(from)!, message!);
        _resends.Sent(message!);
        if (message is InstallSnapshot chunk)
        {
            _configurations.CheckSnapshot(from, chunk.Snapshot);
        }
    }

    /// <summary>Called when an operator received the result of a membership change.</summary>
    public void Told(MembershipChange change, AdminOutcome outcome) => _configurations.Told(change, outcome);

    /// <summary>Called when a member received a frame from a removed member.</summary>
    public void HeardRemoved(NodeId to, NodeId from, PeerChannel channel, byte[] frame)
    {
        bool isCampaign =
            new FrameDecoder(_world.Cluster, to).TryDecode(from, channel, frame, out Message? message) is null
            && message is PreVoteRequest or VoteRequest;
        Coverage.Hit("removed node ignored", isCampaign ? 1 : 0);
    }

    /// <summary>Whether the entry at the given index would survive the worst possible power cut on a machine.</summary>
    public bool IsEntryDurable(SimulatedMachine machine, long index) => _durability.IsEntryDurable(machine, index);

    /// <summary>
    /// The term of the entry at the given index after a worst-case power cut on the machine; -1 if the entry would be
    /// lost.
    /// </summary>
    public long DurableTermAt(SimulatedMachine machine, long index) => _durability.DurableTermAt(machine, index);

    /// <summary>The term and the vote that would survive a power cut on the given machine.</summary>
    public HardState DurableHardState(SimulatedMachine machine) => _durability.DurableHardState(machine);

    /// <summary>Called when a starting node has read its disk.</summary>
    public void Recovered(NodeId id, RecoveredNode recovered)
    {
        ResourceLimitInvariants.CheckStart(id, recovered);
        long snapshotIndex = recovered.Start.Snapshots.Latest?.Metadata.LastIncluded.Index ?? 0;
        Coverage.Hit(
            "start applied entries while reading them",
            recovered.Start.Initial.Applied.Index > snapshotIndex ? 1 : 0
        );
        Coverage.Hit("torn tail recovered", recovered.Found.TornBytes > 0 ? 1 : 0);
    }

    /// <summary>Called when a process has started from the contents of its disk.</summary>
    public void Started(SimulatedMachine machine)
    {
        bool isBehind =
            _last.Remove(machine.Id, out ObservedStatus before)
            && before.Applied > machine.Replica!.Core.LastEntry.Index;
        Coverage.Hit("node restarted without entries it had applied", isBehind ? 1 : 0);
        _snapshots.Remove(machine.Id);
        _messages.Started(machine);
        _durability.Started(machine);
        _logs.Look(machine, everything: true);
        _progress.Started(machine);
        _configurations.Started(machine);
    }

    /// <summary>Called after an iteration of a machine's event loop.</summary>
    public void AfterIteration(SimulatedMachine machine)
    {
        RaftNode core = machine.Replica!.Core;
        ObservedStatus before = _last.GetValueOrDefault(machine.Id);
        Kv.Reads.KvView? view = machine.Replica.View;
        SimAssert.That(
            view is not null || core.Role == RaftRole.Follower,
            $"{machine.Id} is {core.Role} of term {core.Term} while it has no state"
        );

        // While a snapshot is loading, the node has no state to observe. Keep the indexes and revisions that were
        // observed before the load, for the next check.
        ObservedStatus now = view is null
            ? before with
            {
                Role = core.Role,
                Term = core.Term,
                Commit = core.CommitIndex,
            }
            : new(
                core.Role,
                core.Term,
                core.CommitIndex,
                core.AppliedIndex,
                view.AppliedIndex,
                view.Revision,
                view.CompactedRevision
            );
        NoteSnapshots(machine);
        ResourceLimitInvariants.Check(machine, _world.Profile);
        _progress.AfterIteration(machine);
        if (core.IsInContactWithLeader && core.Leader.IsNone)
        {
            throw new SimulationFailureException(
                $"{machine.Id} is in contact with a leader in term {core.Term}, but does not know which"
            );
        }

        if (now == before)
        {
            _logs.Look(machine, everything: false);
            _configurations.AfterIteration(machine);
            return;
        }

        _last[machine.Id] = now;
        _reads.Committed(now.Commit);
        _world.Trace.Note((now.Term << 32) ^ now.Commit);
        CheckMonotony(machine.Id, before, now);
        CheckOrder(machine.Id, core, now);
        if (now.Applied > before.Applied && now.Applied > core.DurableIndex)
        {
            Coverage.Hit("entry applied before it was durable there");
            _durability.AppliedEarly(machine.Id, now.Applied);
        }

        _logs.Look(machine, everything: false);
        _configurations.AfterIteration(machine);
        if (now.Role != before.Role)
        {
            ChangedRole(machine, before.Role, now);
        }

        if (view is not null && now.ViewIndex != before.ViewIndex)
        {
            CheckHash(machine.Id, now.ViewIndex, view);
            _durability.Shows(now.Revision, now.ViewIndex);
        }
    }

    /// <summary>Called when a client's write is acknowledged as applied.</summary>
    public void Acknowledged(long revision) => _durability.Acknowledged(revision);

    /// <summary>
    /// Checks every disk, and tests recovery from one disk. Call this method only after the cluster has converged.
    /// </summary>
    public void CheckDisks()
    {
        foreach (
            SimulatedMachine machine in _world.Machines.Where(machine =>
                !machine.Id.IsNone && !machine.IsWiped && !machine.IsDamaged
            )
        )
        {
            _durability.Inspect(machine);
        }

        new RecoveryInvariants(_world).AtEnd();
    }

    // I5: the term, commit index, applied index, revision and compacted revision never decrease while a process runs. A
    // restart may lower the commit index and the values derived from it, but only down to what is on disk. The values
    // after a restart are checked in Started().
    private static void CheckMonotony(NodeId id, ObservedStatus before, ObservedStatus now)
    {
        SimAssert.That(now.Term >= before.Term, $"{id} goes back from term {before.Term} to {now.Term}");
        SimAssert.That(
            now.Commit >= before.Commit,
            $"{id} goes back from commit index {before.Commit} to {now.Commit}"
        );
        SimAssert.That(
            now.Applied >= before.Applied && now.ViewIndex >= before.ViewIndex,
            $"{id} goes back from applied index {before.Applied}/{before.ViewIndex} to {now.Applied}/{now.ViewIndex}"
        );
        SimAssert.That(
            now.Revision >= before.Revision,
            $"{id} goes back from revision {before.Revision} to {now.Revision}"
        );
        SimAssert.That(
            now.Compacted >= before.Compacted,
            $"{id} goes back from compacted revision {before.Compacted} to {now.Compacted}"
        );
    }

    // A node applies only committed entries, and commits only entries that it has. Applied entries may not be durable
    // on this node yet: see DurabilityInvariants.AppliedEarly.
    private static void CheckOrder(NodeId id, RaftNode core, ObservedStatus now)
    {
        SimAssert.That(
            now.Commit <= core.LastEntry.Index,
            $"{id} has commit index {now.Commit} in a log that ends in {core.LastEntry}"
        );
        SimAssert.That(now.Applied <= now.Commit, $"{id} applied {now.Applied} with commit index {now.Commit}");
        SimAssert.That(
            core.DurableIndex <= core.LastEntry.Index,
            $"{id} has {core.DurableIndex} durable of a log that ends in {core.LastEntry}"
        );
        SimAssert.That(now.ViewIndex == now.Applied, $"{id} shows index {now.ViewIndex}, but handed out {now.Applied}");
    }

    private void NoteSnapshots(SimulatedMachine machine)
    {
        NodeCounters counters = machine.Replica!.Counters;
        (long Taken, long Installed, DamagedSnapshot? Damaged) now = (
            counters.SnapshotsTaken,
            counters.SnapshotsInstalled,
            machine.Replica.Status.DamagedSnapshot
        );
        (long Taken, long Installed, DamagedSnapshot? Damaged) before = _snapshots.GetValueOrDefault(machine.Id);
        if (now == before)
        {
            return;
        }

        if (now.Damaged is not null && now.Damaged != before.Damaged)
        {
            SimAssert.That(
                machine.IsDamaged,
                $"{machine.Id} finds snapshot {now.Damaged.LastIncluded} damaged, although nothing damaged it: {now.Damaged.Reason}"
            );
            Coverage.Hit("snapshot rotted in use and is replaced");
        }

        if (now.Installed > before.Installed)
        {
            Coverage.Hit("snapshot installed");
            _world.Trace.Print(
                $"{machine.Id} has installed a snapshot up to entry {machine.Replica.Core.AppliedIndex}"
            );
            Coverage.Hit("snapshot carrying a configuration installed", _configurations.HasNewMembers(machine) ? 1 : 0);
        }

        if (now.Taken > before.Taken)
        {
            Coverage.Hit("snapshot taken");
            _world.Trace.Print($"{machine.Id} has saved a snapshot");
            if (!machine.IsDamaged)
            {
                _durability.CheckSnapshot(machine);
            }

            Coverage.Hit(
                "snapshot taken with members from an installed one",
                _configurations.IsOfSecondGeneration(machine) ? 1 : 0
            );
        }

        _snapshots[machine.Id] = now;
    }

    private void ChangedRole(SimulatedMachine machine, RaftRole before, ObservedStatus now)
    {
        _world.Trace.Print(
            now.Role switch
            {
                RaftRole.PreCandidate => $"{machine.Id} has no leader, and requests pre-votes for term {now.Term + 1}",
                RaftRole.Candidate => $"{machine.Id} campaigns in term {now.Term}",
                RaftRole.Leader => $"{machine.Id} leads term {now.Term}",
                _ => $"{machine.Id} {(before == RaftRole.Leader ? "steps down" : "follows")} in term {now.Term}",
            }
        );
        Coverage.Hit($"became {now.Role}");
        if (before == RaftRole.Leader)
        {
            Coverage.Hit("leader stepped down");
        }

        if (now.Role == RaftRole.Leader)
        {
            // I1: at most one leader per term, ever.
            SimAssert.That(
                _leaders.TryAdd(now.Term, machine.Id) || _leaders[now.Term] == machine.Id,
                $"{_leaders[now.Term]} and {machine.Id} both lead term {now.Term}"
            );
            Coverage.Hit($"leader elected among {machine.Replica!.Core.Configuration.VoterIds.Length} voters");
            _logs.BecameLeader(machine);
            _configurations.BecameLeader(machine, voter => _messages.HasVoted(voter, now.Term, machine.Id));
        }
    }

    // I4 and I10: all nodes apply the same entries, in order and exactly once. At a given log index, all nodes must
    // have the same state.
    private void CheckHash(NodeId id, long index, Kv.Reads.KvView view)
    {
        if (Corruption.IsIn(view))
        {
            return;
        }

        // The hash does not cover how the values are compressed, but the quota depends on that.
        _usedBytes.TryAdd(index, view.UsedBytes);
        SimAssert.That(
            _usedBytes[index] == view.UsedBytes,
            $"{id} counts {view.UsedBytes} bytes at index {index}, but another node had {_usedBytes[index]}"
        );

        UInt128 hash = view.Summary.Hash();
        if (_hashes.TryAdd(index, hash))
        {
            Model.CheckState(id, view);
        }
        else
        {
            SimAssert.That(
                _hashes[index] == hash,
                $"{id} has state hash {view.Hash} at index {index}, but another node had {_hashes[index].ToString("x32")}"
            );
        }
    }

    private readonly record struct ObservedStatus(
        RaftRole Role,
        long Term,
        long Commit,
        long Applied,
        long ViewIndex,
        long Revision,
        long Compacted
    );
}
