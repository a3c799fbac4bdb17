using RaftStore.Node.Membership;
using RaftStore.Raft.Core;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Invariants;

/// <summary>Invariants of the membership.</summary>
internal sealed class ConfigurationInvariants(SimulatedWorld world, ClusterInvariants invariants)
{
    private readonly SortedList<long, Configuration> _committed = [];
    private readonly Dictionary<NodeId, string> _names = [];
    private readonly Dictionary<NodeId, ObservedMembership> _seen = [];
    private readonly SortedSet<string> _neverAdded = new(StringComparer.Ordinal);
    private readonly HashSet<string> _told = [];
    private long _committedTerm;

    /// <summary>Called when the cluster has bootstrapped.</summary>
    public void Bootstrapped() => Commit(0, world.InitialMembers);

    /// <summary>The newest configuration that any node has committed, and the index of its entry.</summary>
    public (long Index, Configuration Configuration) Committed { get; private set; }

    /// <summary>
    /// The configuration that was last active on the given member's machine, even if the machine is now down.
    /// </summary>
    public (long Index, Configuration Configuration)? LastOf(NodeId id) =>
        _seen.TryGetValue(id, out ObservedMembership? seen) ? (seen.Index, seen.Configuration) : null;

    /// <summary>
    /// Called when a batch with a configuration is committed. The batch was committed in the given term or in an
    /// earlier term.
    /// </summary>
    public void Commit(EntryBatch batch, long term)
    {
        foreach (Entry entry in batch)
        {
            Configuration? configuration = ConfigurationCodec.TryDecode(entry.Payload);
            SimAssert.That(
                configuration is not null,
                $"entry {entry.Id} is committed as a configuration, but is not one"
            );
            Commit(entry.Id.Index, configuration!);
            _committedTerm = term;
        }
    }

    /// <summary>Called when a process has started.</summary>
    public void Started(SimulatedMachine machine)
    {
        _seen.Remove(machine.Id);
        CheckApplied(machine.Id, machine);
        _seen[machine.Id] = Look(machine);
    }

    /// <summary>Called after an iteration of a machine's event loop.</summary>
    public void AfterIteration(SimulatedMachine machine)
    {
        RaftNode core = machine.Replica!.Core;
        ObservedMembership before = _seen[machine.Id];
        bool isSame =
            before.Role == core.Role
            && before.Term == core.Term
            && before.Commit == core.CommitIndex
            && before.Index == core.ConfigurationIndex
            && before.AppliedIndex == core.AppliedIndex
            && ReferenceEquals(before.Applied, core.AppliedConfiguration);
        if (isSame)
        {
            return;
        }

        ObservedMembership now = Look(machine);
        _seen[machine.Id] = now;
        if (now.Role == RaftRole.Leader)
        {
            CheckLeader(machine, before, now);
        }

        NoteCoverage(machine.Id, before, now);
        if (
            !ReferenceEquals(now.Applied, before.Applied)
            || !ReferenceEquals(At(now.AppliedIndex), At(before.AppliedIndex))
        )
        {
            CheckApplied(machine.Id, machine);
        }
    }

    /// <summary>
    /// Checks that a new leader has the votes of a majority of its voters (of both sets, in a joint configuration), and
    /// that the leader's removal is not committed.
    /// </summary>
    /// <param name="hasVoted">Whether a voter gave the leader its vote in the leader's term.</param>
    public void BecameLeader(SimulatedMachine machine, Func<NodeId, bool> hasVoted)
    {
        RaftNode core = machine.Replica!.Core;
        invariants.Coverage.Hit("learner led until a voter could", core.Configuration.IsLearner(machine.Id) ? 1 : 0);
        bool isRemoved = core.Term > _committedTerm && Committed.Configuration.WasRemoved(machine.Id);
        SimAssert.That(
            !isRemoved,
            $"{machine.Id} leads term {core.Term}, although entry {Committed.Index}, which removed it, is committed"
        );
        CheckMajorities(
            core.Configuration,
            id => id == machine.Id || hasVoted(id),
            () => $"{machine.Id} leads term {core.Term} without the votes of a majority"
        );
    }

    /// <summary>
    /// Checks the reported result of a change: a completed change must be committed, and a rejected change must never
    /// take effect.
    /// </summary>
    public void Told(MembershipChange change, AdminOutcome outcome)
    {
        Configuration now = Committed.Configuration;
        bool isGone = now.WasRemoved(outcome.Member);
        switch (change)
        {
            case LearnerAddition add when outcome.Result == AdminResult.Done:
                SimAssert.That(
                    isGone || now.Find(outcome.Member)?.Name == add.Name,
                    $"{add.Name} was reported added as member {outcome.Member}, but {Describe(now)} is committed"
                );
                break;
            case LearnerAddition { Instance: 0 } add
                when outcome.Result is not (AdminResult.Done or AdminResult.Unknown):
                _neverAdded.Add(add.Name);
                break;
            case MemberRemoval when outcome.Result == AdminResult.Done:
                SimAssert.That(isGone, $"{outcome.Member} was reported removed, but {Describe(now)} is committed");
                break;
            case LearnerPromotion when outcome.Result == AdminResult.Done:
                SimAssert.That(
                    isGone || now.IsVoter(outcome.Member),
                    $"{outcome.Member} was reported promoted, but {Describe(now)} is committed"
                );
                break;
        }
    }

    /// <summary>Checks that a snapshot contains the configuration as of its last entry.</summary>
    public void CheckSnapshot(NodeId holder, SnapshotMetadata snapshot)
    {
        SimAssert.That(
            IsOf(snapshot.LastIncluded.Index, snapshot.Configuration, holder),
            $"{holder} has a snapshot of entry {snapshot.LastIncluded} with {Describe(snapshot.Configuration)}, but "
                + $"{Describe(At(snapshot.LastIncluded.Index))} was in force"
        );
    }

    /// <summary>True if a machine's newly installed snapshot changed its applied configuration.</summary>
    public bool HasNewMembers(SimulatedMachine machine) =>
        _seen.TryGetValue(machine.Id, out ObservedMembership? before)
        && !AreEqual(before.Applied, machine.Replica!.Core.AppliedConfiguration);

    /// <summary>
    /// True if the configuration in the machine's new snapshot came from an installed snapshot, not from the machine's
    /// log.
    /// </summary>
    public bool IsOfSecondGeneration(SimulatedMachine machine) =>
        machine.Replica!.Core is var core
        && core.ConfigurationIndex > 0
        && core.ConfigurationIndex <= core.AppliedIndex
        && !_committed.ContainsKey(core.ConfigurationIndex);

    public static string Describe(Configuration configuration) =>
        $"voters {string.Join(',', configuration.VoterIds)}{(configuration.IsJoint ? $" and {string.Join(',', configuration.OutgoingIds)}" : "")}, "
        + $"{(configuration.Learners.IsEmpty ? "no learners" : $"learners {string.Join(',', configuration.Learners.Select(learner => learner.Id))}")}, "
        + $"next id {configuration.NextId}";

    private static ObservedMembership Look(SimulatedMachine machine)
    {
        RaftNode core = machine.Replica!.Core;
        return new ObservedMembership(
            core.Role,
            core.Term,
            core.CommitIndex,
            core.ConfigurationIndex,
            core.Configuration,
            core.AppliedIndex,
            core.AppliedConfiguration
        );
    }

    private void Commit(long index, Configuration configuration)
    {
        if (!_committed.TryAdd(index, configuration))
        {
            return;
        }

        foreach (Member member in configuration.Members)
        {
            // Ids are never reused: a committed id always stands for the same name.
            string first = _names.GetValueOrDefault(member.Id, member.Name);
            SimAssert.That(
                first == member.Name,
                $"entry {index} gives the id {member.Id} to {member.Name}, although it belonged to {first}"
            );
            _names[member.Id] = member.Name;
            SimAssert.That(
                !_neverAdded.Contains(member.Name),
                $"entry {index} adds {member.Name}, although the caller was told that it was not added"
            );
            bool isVoter = configuration.IsVoter(member.Id) && index > 0;
            SimAssert.That(
                !isVoter || world.Machine(member.Id) is not null || world.InitialMembers.IsVoter(member.Id),
                $"entry {index} makes {member.Id} a voter, although it was never started"
            );
        }

        if (index > Committed.Index || index == 0)
        {
            Configuration before = Committed.Configuration ?? configuration;
            Committed = (index, configuration);
            NoteCommitted(before, configuration);
            CheckZones(before, configuration);
        }
    }

    // ZoneFailureTolerance must agree with the simulator's own quorum rule on whether the cluster survives the loss of
    // each zone.
    private void CheckZones(Configuration before, Configuration now)
    {
        invariants.Coverage.Hit(
            "member moved to another zone",
            now.Members.Count(member => before.Find(member.Id) is { Zone: not "" } old && old.Zone != member.Zone)
        );
        var tolerance = ZoneFailureTolerance.Of(now);
        foreach (string zone in tolerance.Zones)
        {
            bool remains = Decides(now, id => IsUp(id) && now.Find(id)!.Zone is { Length: > 0 } own && own != zone);
            SimAssert.That(
                tolerance.Survives(zone, IsUp) == remains,
                $"{Describe(now)} {(remains ? "keeps" : "loses")} its quorum without zone {zone}, but the opposite is reported"
            );
        }

        bool IsUp(NodeId id) => world.Machine(id) is { IsUp: true };
    }

    private void NoteCommitted(Configuration before, Configuration now)
    {
        SimAssert.That(
            !now.Members.Any(member => before.IsReadReplica(member.Id) && !member.IsReadReplica),
            $"a read replica loses its role in {Describe(now)}"
        );
        invariants.Coverage.Hit(
            "read replica added",
            now.Learners.Count(learner => learner.IsReadReplica && !before.IsMember(learner.Id))
        );
        invariants.Coverage.Hit(
            "read replica removed",
            before.Learners.Count(learner => learner.IsReadReplica && !now.IsMember(learner.Id))
        );
        invariants.Coverage.Hit("learner promoted", now.Voters.Count(voter => before.IsLearner(voter.Id)));
        if (before.IsJoint && !now.IsJoint)
        {
            invariants.Coverage.Hit("joint configuration left");
            bool isReplacement =
                before.VoterIds.Any(id => !before.OutgoingIds.Contains(id))
                && before.OutgoingIds.Any(id => !before.KeepsVote(id));
            invariants.Coverage.Hit("replacement finished", isReplacement ? 1 : 0);
        }
    }

    // Checks that the leader's commits and membership changes since the last check were allowed.
    private void CheckLeader(SimulatedMachine machine, ObservedMembership before, ObservedMembership now)
    {
        NodeId id = machine.Id;
        RaftNode core = machine.Replica!.Core;
        bool mayLead =
            now.Configuration.IsVoter(id) || now.Index > now.Commit || core.Log.TermAt(now.Commit) != now.Term;
        SimAssert.That(
            mayLead,
            $"{id} leads term {now.Term} without a vote, although entry {now.Commit} of that term is committed, as are the members of entry {now.Index}"
        );
        if (before.Role != RaftRole.Leader || before.Term != now.Term)
        {
            return;
        }

        if (now.Commit > before.Commit)
        {
            // A leader advances its commit index before it appends a new configuration. The new commit index therefore
            // needs a quorum of the previous configuration.
            EntryId last = new(now.Commit, now.Term);
            CheckMajorities(
                before.Configuration,
                voter => IsDurableOn(voter, last),
                () => $"{id} commits {last} without a majority that holds it durably"
            );
        }

        if (now.Index > before.Index)
        {
            SimAssert.That(
                core.Log.TermAt(now.Commit) == now.Term,
                $"{id} appends the configuration of entry {now.Index} with {now.Commit} committed, which is not of its term {now.Term}"
            );
            SimAssert.That(
                before.Index <= now.Commit,
                $"{id} appends the configuration of entry {now.Index} while that of entry {before.Index} is not committed"
            );
            CheckStep(id, now.Index, before.Configuration, now.Configuration);
        }
    }

    // Every voter change uses a joint configuration, member ids only increase, and the quorums of successive
    // configurations overlap.
    private static void CheckStep(NodeId id, long index, Configuration before, Configuration now)
    {
        bool isStep =
            before.IsJoint ? !now.IsJoint && now.VoterIds.SequenceEqual(before.VoterIds)
            : now.IsJoint ? now.OutgoingIds.SequenceEqual(before.VoterIds)
            : now.VoterIds.SequenceEqual(before.VoterIds);
        SimAssert.That(
            isStep,
            $"entry {index} at {id} changes {Describe(before)} to {Describe(now)}, which is not a step of joint consensus"
        );
        SimAssert.That(
            now.NextId >= before.NextId,
            $"entry {index} at {id} lowers the next id from {before.NextId} to {now.NextId}"
        );
        foreach (Member member in now.Members)
        {
            SimAssert.That(
                before.IsMember(member.Id) || member.Id >= before.NextId,
                $"{id} reuses the id {member.Id} in entry {index}, although the next one is {before.NextId}"
            );
        }

        SimAssert.That(
            DoQuorumsMeet(before, now),
            $"entry {index} at {id} changes {Describe(before)} to {Describe(now)}: each can decide without the other"
        );
    }

    // Brute force: for every quorum of one configuration, the remaining voters must not be a quorum of the other
    // configuration.
    private static bool DoQuorumsMeet(Configuration one, Configuration other)
    {
        NodeId[] all = [.. one.AllVoterIds.Union(other.AllVoterIds)];
        for (int chosen = 0; chosen < 1 << all.Length; chosen++)
        {
            bool IsChosen(NodeId id) => (chosen & (1 << Array.IndexOf(all, id))) != 0;
            if (Decides(one, IsChosen) && Decides(other, id => !IsChosen(id)))
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>
    /// Whether a majority of the voters agrees. A joint configuration needs a majority of both voter sets.
    /// </summary>
    public static bool Decides(Configuration configuration, Func<NodeId, bool> agrees) =>
        IsMajority(configuration.VoterIds, agrees)
        && (!configuration.IsJoint || IsMajority(configuration.OutgoingIds, agrees));

    // Stops as soon as a majority agrees, because asking a voter may require reading its disk.
    private static bool IsMajority(IReadOnlyCollection<NodeId> voters, Func<NodeId, bool> agrees)
    {
        int missing = (voters.Count / 2) + 1;
        foreach (NodeId voter in voters)
        {
            missing -= agrees(voter) ? 1 : 0;
            if (missing == 0)
            {
                return true;
            }
        }

        return false;
    }

    private static void CheckMajorities(Configuration configuration, Func<NodeId, bool> agrees, Func<string> broken) =>
        SimAssert.That(
            Decides(configuration, agrees),
            $"{broken()}: of {Describe(configuration)} only {string.Join(',', configuration.AllVoterIds.Where(agrees))}"
        );

    // If the machine is down, look for the entry in the durable data on its disk. If the machine's disk was wiped or
    // damaged, assume that the log entry was durable before that fault.
    private bool IsDurableOn(NodeId id, EntryId entry)
    {
        SimulatedMachine? machine = world.Machine(id);
        if (machine is null)
        {
            return false;
        }

        if (machine.Replica is not { } replica)
        {
            return machine.IsWiped || machine.IsDamaged || invariants.IsEntryDurable(machine, entry.Index);
        }

        long term = replica.Core.Log.TermAt(entry.Index);
        return replica.Core.DurableIndex >= entry.Index
            && (term == entry.Term || entry.Index < replica.Core.Log.Base.Index);
    }

    // A node's applied configuration must be the configuration that was committed as of its applied index.
    private void CheckApplied(NodeId id, SimulatedMachine machine)
    {
        RaftNode core = machine.Replica!.Core;
        SimAssert.That(
            IsOf(core.AppliedIndex, core.AppliedConfiguration, id),
            $"{id} has {Describe(core.AppliedConfiguration)} at index {core.AppliedIndex}, but {Describe(At(core.AppliedIndex))} was committed"
        );
    }

    private Configuration At(long index)
    {
        // Search from the newest configuration, which is nearly always the one needed.
        int place = _committed.Count - 1;
        while (place >= 0 && _committed.GetKeyAtIndex(place) > index)
        {
            place--;
        }

        return place < 0 ? world.InitialMembers : _committed.GetValueAtIndex(place);
    }

    // A new member may use the configuration from its join response even before it has applied that configuration's
    // entry.
    private bool IsOf(long index, Configuration configuration, NodeId holder)
    {
        Configuration told = world.Machine(holder)!.Identity!.InitialMembers;
        return AreEqual(configuration, At(index))
            || (AreEqual(configuration, told) && _committed.Any(one => one.Key > index && AreEqual(one.Value, told)));
    }

    private static bool AreEqual(Configuration one, Configuration other) =>
        ReferenceEquals(one, other)
        || ConfigurationCodec.Encode(one).AsSpan().SequenceEqual(ConfigurationCodec.Encode(other));

    private void NoteCoverage(NodeId id, ObservedMembership before, ObservedMembership now)
    {
        invariants.Coverage.Hit(
            "joint configuration entered",
            now.Configuration.IsJoint && !before.Configuration.IsJoint ? 1 : 0
        );
        invariants.Coverage.Hit("uncommitted change reverted", now.Index < before.Index ? 1 : 0);
        invariants.Coverage.Hit(
            "leader removed itself",
            before.Role == RaftRole.Leader && now.Role != RaftRole.Leader && now.Configuration.WasRemoved(id) ? 1 : 0
        );
        if (now.Index < before.Index)
        {
            world.Trace.Print(
                $"{id} drops the members of entry {before.Index} and returns to those of entry {now.Index}"
            );
        }
        else if (
            !ReferenceEquals(now.Configuration, before.Configuration)
            && _told.Add($"{now.Index} {Describe(now.Configuration)}")
        )
        {
            world.Trace.Print($"entry {now.Index} changes the members, first on {id}: {Describe(now.Configuration)}");
        }
    }

    private sealed record ObservedMembership(
        RaftRole Role,
        long Term,
        long Commit,
        long Index,
        Configuration Configuration,
        long AppliedIndex,
        Configuration Applied
    );
}
