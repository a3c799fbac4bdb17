using RaftStore.Raft.Membership;
using RaftStore.Raft.Quorum;
using RaftStore.Raft.Replication;
using RaftStore.Raft.State;

namespace RaftStore.Raft.Roles;

/// <summary>
/// The leader's side of membership changes (thesis ch. 4). This class validates requests, leaves joint configurations,
/// promotes learners that have caught up, and moves votes between voters and spares as <see cref="VoterLayout"/> says.
/// </summary>
/// <remarks>
/// Every new member starts as a learner. Every change of the voters goes through a joint configuration, and only one
/// change is in progress at a time. A read replica is a learner that is never promoted. This class only computes the
/// next configuration, and the leader appends it.
/// </remarks>
internal sealed class MembershipChanger(CoreState state, Replicator replicator)
{
    /// <summary>
    /// A silent spare stays for at least this many milliseconds, even if <see cref="RaftOptions.DeadMemberTimeoutMs"/>
    /// is shorter. A node is added before it runs, and on an overloaded machine it has taken seven seconds to start.
    /// </summary>
    private const long MinSpareSilenceMs = 10_000;

    /// <summary>
    /// The instance of an initial member that has become a spare. With 0, an empty directory could claim its id, and
    /// would have forgotten its votes.
    /// </summary>
    private const ulong InitialMemberInstance = ulong.MaxValue;

    private long _tickMs = state.NowMs;

    // A read replica that the last tick found to be silent for too long; null if there is none.
    private Progress? _expired;

    private Configuration Current => state.Configuration;

    /// <summary>True if no change is in progress: the active configuration is committed and not joint.</summary>
    private bool IsSettled => !Current.IsJoint && state.ConfigurationIndex <= state.CommitIndex;

    private bool HasMaxReadReplicas =>
        Current.Learners.Count(learner => learner.IsReadReplica) >= Configuration.MaxReadReplicas;

    /// <summary>Computes the configuration that results from a requested change.</summary>
    /// <param name="hasCommittedInTerm">Whether an entry of the leader's term is committed.</param>
    /// <returns>
    /// The status, the new configuration (null if there is nothing to append), and the affected member.
    /// </returns>
    public (MembershipStatus Status, Configuration? Next, NodeId Member) Decide(
        MembershipChange change,
        bool hasCommittedInTerm
    )
    {
        if (!hasCommittedInTerm)
        {
            return (MembershipStatus.TermNotCommitted, null, NodeId.None);
        }

        if (!IsSettled)
        {
            return (MembershipStatus.ChangePending, null, NodeId.None);
        }

        return change switch
        {
            LearnerAddition add => Decide(add),
            LearnerPromotion promote => Decide(promote),
            MemberRemoval remove => Decide(remove),
            MemberUpdate update => Decide(update),
            WantedVotersChange wanted when wanted.Count == Current.WantedVoters => (
                MembershipStatus.Unchanged,
                null,
                NodeId.None
            ),
            WantedVotersChange wanted => (
                MembershipStatus.Appended,
                Current.WithWantedVoters(wanted.Count),
                NodeId.None
            ),
            _ => throw new InvalidOperationException($"unknown change {change}"),
        };
    }

    /// <summary>
    /// The next automatic change: leaving a committed joint configuration, promoting a learner, or removing a dead
    /// spare or a silent read replica. Null if no change is due.
    /// </summary>
    public Configuration? NextAutomaticChange(bool hasCommittedInTerm)
    {
        if (!hasCommittedInTerm || state.ConfigurationIndex > state.CommitIndex)
        {
            return null;
        }

        if (Current.IsJoint)
        {
            return Current.Leave();
        }

        foreach (Member learner in Current.Learners)
        {
            if (NextChangeFor(learner) is { } next)
            {
                return next;
            }
        }

        return _expired is { } silent && Current.IsMember(silent.Id) ? Current.WithoutLearner(silent.Id) : null;
    }

    /// <summary>Called at every tick: measures whether learners keep up, and how long they have been silent.</summary>
    public void Tick()
    {
        // Cap the elapsed time, so that a pause of this process does not make learners look silent.
        long elapsedMs = Math.Min(state.NowMs - _tickMs, state.Options.HeartbeatIntervalMs);
        _tickMs = state.NowMs;
        _expired = null;
        foreach (Progress follower in replicator.Followers)
        {
            follower.CatchUp?.Tick(follower, state.Log.Last.Index, state.NowMs);
            if (Current.IsLearner(follower.Id))
            {
                follower.SilentMs = replicator.IsResponsive(follower) ? 0 : follower.SilentMs + elapsedMs;
                if (follower.IsReadReplica && follower.SilentMs >= state.Options.ReadReplicaTimeoutMs)
                {
                    _expired ??= follower;
                }
            }
        }
    }

    /// <summary>True if the learner responds and has caught up, so that promoting it would not delay commits.</summary>
    public bool IsCaughtUp(Progress follower) =>
        follower.CatchUp is { } catchUp && catchUp.IsDone(state.NowMs) && replicator.IsResponsive(follower);

    /// <summary>
    /// Called at every heartbeat: begins the change to the best voters. Null if they vote already, or if another change
    /// is in progress.
    /// </summary>
    public Configuration? NextMove()
    {
        if (!IsSettled || !Current.Learners.Any(learner => learner.IsSpare))
        {
            return null;
        }

        foreach (Member member in Current.Members)
        {
            Progress? follower = replicator.Find(member.Id);
            if (FitnessOf(member) <= Fitness.Leaving || follower?.SilentMs >= state.Options.MinElectionTimeoutMs)
            {
                follower?.SteadyFromMs = state.NowMs + (state.Options.DeadMemberTimeoutMs ?? 0);
            }
        }

        IEnumerable<Member> ready = Current.Learners.Where(learner =>
            learner.IsSpare
            && FitnessOf(learner) >= Fitness.Unsteady
            && CanAppend(learner.Id)
            && FindObstacle(learner, force: false) is null
        );
        Member[] best = VoterLayout.Best(Current.Voters, ready, Current.WantedVoters, FitnessOf);
        NodeId[] voters = [.. best.Select(voter => voter.Id)];
        if (voters.All(Current.IsVoter) || !CanCommit(voters))
        {
            return null;
        }

        NodeId[] replaced = [.. Current.VoterIds.Except(voters)];
        return Current.Map(member => AfterMove(member, replaced)).Enter(voters);
    }

    // A replaced voter becomes a spare, unless a successor was added for it, which may have its name. A successor that
    // is not chosen becomes a spare, because promoting it too would give the cluster one voter too many.
    private Member AfterMove(Member member, NodeId[] replaced)
    {
        if (replaced.Contains(member.Id) && !Current.Members.Any(other => other.Replaces == member.Id))
        {
            return member with
            {
                IsSpare = true,
                AutoPromote = true,
                Instance = member.Instance == 0 ? InitialMemberInstance : member.Instance,
            };
        }

        return replaced.Contains(member.Replaces) && member.AutoPromote ? member with { IsSpare = true } : member;
    }

    private Fitness FitnessOf(Member member)
    {
        if (member.Id == state.Id)
        {
            // A stopping leader first transfers leadership, which is quicker than an election. A sole voter cannot.
            return member.IsStopped && Current.IsSoleVoter(member.Id) ? Fitness.Leaving : Fitness.Leader;
        }

        Progress follower = replicator[member.Id];
        bool isLeaving = member.IsStopped || !follower.MayLead;
        if (!replicator.IsResponsive(follower))
        {
            return isLeaving || IsDead(member.Id) ? Fitness.Gone : Fitness.Silent;
        }

        if (isLeaving)
        {
            return Fitness.Leaving;
        }

        return state.NowMs < follower.SteadyFromMs ? Fitness.Unsteady : Fitness.Steady;
    }

    // True if a majority of the voters, including this leader, has not heard from a voter or a spare for the grace
    // period.
    private bool IsDead(NodeId member) =>
        state.RoundTrips.IsSilentForMajority(member) && !replicator.IsResponsive(replicator[member]);

    private Configuration? NextChangeFor(Member learner)
    {
        if (!learner.IsSpare)
        {
            return learner.AutoPromote ? Promote(learner, force: false).Next : null;
        }

        bool staysDead = IsDead(learner.Id) && replicator[learner.Id].SilentMs >= MinSpareSilenceMs;
        return staysDead ? Current.Evict(learner.Id) : null;
    }

    private (MembershipStatus Status, Configuration? Next, NodeId Member) Decide(LearnerAddition add)
    {
        if (!add.Replaces.IsNone && !Current.KeepsVote(add.Replaces))
        {
            return (MembershipStatus.NoSuchMember, null, add.Replaces);
        }

        if (add.IsReadReplica && !add.Replaces.IsNone)
        {
            return (MembershipStatus.NotALearner, null, add.Replaces);
        }

        bool autoPromote = add.AutoPromote && !add.IsReadReplica;
        bool isSpare = add.IsSpare && autoPromote;
        NodeId replaces = add.Replaces;
        foreach (
            Member member in Current.Members.Where(member =>
                member.Id != add.Replaces && IsTaken(member, add.Name, add.PeerAddress)
            )
        )
        {
            // A new machine often gets the name or the address of the one that it replaces, so the filter above skips
            // the member in Replaces. Apart from that, only a spare may reuse a name or an address, and only a dead or
            // stopped voter's.
            if (!isSpare || !Current.IsVoter(member.Id) || FitnessOf(member) != Fitness.Gone)
            {
                return (MembershipStatus.NameOrAddressTaken, null, member.Id);
            }

            // Two members cannot keep one name, so the spare must replace that voter.
            if (member.Name == add.Name)
            {
                replaces = member.Id;
            }
        }

        if (Current.Members.Length >= ConfigurationCodec.MaxMembers || (add.IsReadReplica && HasMaxReadReplicas))
        {
            return (MembershipStatus.TooManyMembers, null, NodeId.None);
        }

        var learner = new Member(Current.NextId, add.Name, add.PeerAddress, add.ClientAddress)
        {
            Instance = add.Instance,
            AutoPromote = autoPromote,
            IsSpare = isSpare,
            Replaces = replaces,
            Placement = add.Placement,
            IsReadReplica = add.IsReadReplica,
        };
        Configuration next = Current.WithLearner(learner);
        if (isSpare && Current.WantedVoters == 1 && add.ExpectedVoters > 1)
        {
            // A restored or recovered cluster begins with one voter. Only the nodes that join it know how large it
            // should be.
            next = next.WithWantedVoters(add.ExpectedVoters);
        }

        return (MembershipStatus.Appended, next, learner.Id);
    }

    private (MembershipStatus Status, Configuration? Next, NodeId Member) Decide(LearnerPromotion promote)
    {
        if (Current.Find(promote.Id) is not { } learner)
        {
            return (MembershipStatus.NoSuchMember, null, promote.Id);
        }

        if (!Current.IsLearner(promote.Id) || learner.IsReadReplica)
        {
            return (MembershipStatus.NotALearner, null, promote.Id);
        }

        (MembershipStatus status, Configuration? next) = Promote(learner, promote.Force);
        return (status, next, promote.Id);
    }

    private (MembershipStatus Status, Configuration? Next) Promote(Member learner, bool force)
    {
        if (FindObstacle(learner, force) is { } obstacle)
        {
            return (obstacle, null);
        }

        NodeId[] voters = [.. Current.VoterIds.Where(voter => voter != learner.Replaces), learner.Id];
        return CanCommit(voters)
            ? (MembershipStatus.Appended, Current.Enter(voters))
            : (MembershipStatus.WouldLoseQuorum, null);
    }

    // Why a learner cannot be promoted now; null if it can.
    private MembershipStatus? FindObstacle(Member learner, bool force)
    {
        if (!IsCaughtUp(replicator[learner.Id]))
        {
            return MembershipStatus.NotCaughtUp;
        }

        // CanHoldStore returns null while the answer is unknown. The promotion is then pending, not refused for good.
        bool? canHold = state.CanHoldStore(learner.Id);
        if (!force && canHold != true)
        {
            return canHold is null ? MembershipStatus.ChangePending : MembershipStatus.TooSmall;
        }

        // Apart from the memory for the store, a voter needs disk space for its log.
        return force || replicator[learner.Id].Capacity.InLog ? null : MembershipStatus.TooSmall;
    }

    private (MembershipStatus Status, Configuration? Next, NodeId Member) Decide(MemberRemoval remove)
    {
        if (!Current.IsMember(remove.Id))
        {
            return (MembershipStatus.NoSuchMember, null, remove.Id);
        }

        if (Current.IsLearner(remove.Id))
        {
            return (MembershipStatus.Appended, Current.WithoutLearner(remove.Id), remove.Id);
        }

        NodeId[] voters = [.. Current.VoterIds.Where(voter => voter != remove.Id)];
        if (voters.Length == 0)
        {
            return (MembershipStatus.NoVoterLeft, null, remove.Id);
        }

        // A removal requires the Force flag if too few of the remaining voters could store a put. Force is also
        // required if only one voter would remain, because that voter's failure would stop the cluster.
        bool isRisky = voters.Length == 1 || voters.Count(CanStorePuts) < Majority.Of(voters.Length);
        if (isRisky && !remove.Force)
        {
            return (MembershipStatus.WouldLoseQuorum, null, remove.Id);
        }

        return voters.Count(voter => StoredIndexOf(voter) >= remove.ProbeIndex) < Majority.Of(voters.Length)
            ? (MembershipStatus.ChangePending, null, remove.Id)
            : (MembershipStatus.Appended, Current.Enter(voters), remove.Id);
    }

    private (MembershipStatus Status, Configuration? Next, NodeId Member) Decide(MemberUpdate update)
    {
        if (Current.Find(update.Id) is not { } member)
        {
            return (MembershipStatus.NoSuchMember, null, update.Id);
        }

        // Instance 0 means that no node has claimed this member yet.
        if (update.Instance is { } claim && member.Instance != 0 && member.Instance != claim)
        {
            return (MembershipStatus.ClaimedByAnother, null, update.Id);
        }

        // A read replica can neither be a voter nor replace one. The refusal names the voter in question.
        if (update.MakesReadReplica && (Current.IsVoter(member.Id) || !member.Replaces.IsNone))
        {
            return (MembershipStatus.NotALearner, null, member.Replaces.IsNone ? member.Id : member.Replaces);
        }

        if (update.MakesReadReplica && !member.IsReadReplica && HasMaxReadReplicas)
        {
            return (MembershipStatus.TooManyMembers, null, update.Id);
        }

        foreach (Member other in Current.Members)
        {
            // Only a new address is checked, because a spare may already share its address with a dead voter. A learner
            // and the voter that it replaces may share both name and address.
            bool takesAddress = other.PeerAddress == update.PeerAddress && update.PeerAddress != member.PeerAddress;
            if (
                other.Id != update.Id
                && other.Id != member.Replaces
                && other.Replaces != update.Id
                && (takesAddress || other.Name == update.Name)
            )
            {
                return (MembershipStatus.NameOrAddressTaken, null, other.Id);
            }
        }

        string peerAddress = update.PeerAddress ?? member.PeerAddress;
        Member updated = member with
        {
            Name = update.Name ?? (member.IsNameless ? peerAddress : member.Name),
            PeerAddress = peerAddress,
            ClientAddress = update.ClientAddress ?? member.ClientAddress,
            Instance = update.Instance ?? member.Instance,
            Placement = update.Placement ?? member.Placement,
            IsReadReplica = member.IsReadReplica || update.MakesReadReplica,
            AutoPromote = member.AutoPromote && !update.MakesReadReplica,
            IsSpare = member.IsSpare && !update.MakesReadReplica,
            IsStopped = update.IsStopped ?? member.IsStopped,
        };
        return updated == member
            ? (MembershipStatus.Unchanged, null, update.Id)
            : (MembershipStatus.Appended, Current.With(updated), update.Id);
    }

    private static bool IsTaken(Member member, string name, string peerAddress) =>
        member.Name == name || (peerAddress.Length > 0 && member.PeerAddress == peerAddress);

    // True if a majority of the given voters can store an entry. Without that, a membership change might commit and
    // then leave the cluster stuck.
    private bool CanCommit(NodeId[] voters) => voters.Count(CanAppend) >= Majority.Of(voters.Length);

    private long StoredIndexOf(NodeId voter) => replicator.Find(voter)?.MatchIndex ?? state.Durability.DurableIndex;

    private bool CanStorePuts(NodeId voter) =>
        CanAppend(voter) && (replicator.Find(voter)?.Capacity ?? state.Capacity).InLog;

    private bool CanAppend(NodeId voter) =>
        voter == state.Id
        || (
            replicator.Find(voter) is { MayBeStalled: false } follower
            && replicator.IsResponsive(follower)
            && !state.Evidence.HasDisconnectedSince(voter, follower.LastContactMs)
        );
}
