using RaftStore.Contracts;
using RaftStore.Node;
using RaftStore.Node.Membership;
using RaftStore.Node.Runtime;
using RaftStore.Raft;
using RaftStore.Raft.Membership;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;
using RaftStore.Services.Status;

namespace RaftStore.Services.Members;

/// <summary>A member to add.</summary>
/// <param name="Peer">The member's peer address: host:port.</param>
/// <param name="Client">The member's client URL; null or empty if unknown.</param>
/// <param name="AutoPromote">True to promote the learner to a voter once it has caught up.</param>
/// <param name="Instance">The id of the joining node's data directory; 0 if an operator adds the member.</param>
internal sealed record NewMember(string Name, string Peer, string? Client, bool AutoPromote, ulong Instance)
{
    /// <inheritdoc cref="Member.Placement"/>
    public Placement Placement { get; init; } = Placement.None;

    /// <inheritdoc cref="Member.IsReadReplica"/>
    public bool IsReadReplica { get; init; }

    /// <inheritdoc cref="Member.IsSpare"/>
    public bool IsSpare { get; init; }

    /// <inheritdoc cref="LearnerAddition.ExpectedVoters"/>
    public int ExpectedVoters { get; init; }

    /// <summary>The change that adds this member.</summary>
    /// <param name="replaces">The voter to replace, or none.</param>
    public LearnerAddition ToAddition(NodeId replaces) =>
        new(Name, Peer, Client ?? "", AutoPromote, replaces, Instance)
        {
            Placement = Placement,
            IsReadReplica = IsReadReplica,
            IsSpare = IsSpare,
            ExpectedVoters = ExpectedVoters,
        };

    /// <summary>
    /// Builds a membership change that gives an existing member this record's name, addresses and other settings.
    /// </summary>
    public MemberUpdate ToUpdate(NodeId id) =>
        new(id, Peer, Client, Instance == 0 ? null : Instance)
        {
            Name = Name,
            Placement = Placement,
            MakesReadReplica = IsReadReplica,
        };
}

/// <summary>The result of a membership change.</summary>
/// <param name="Outcome">The leader's response.</param>
/// <param name="Members">The members after the change.</param>
/// <param name="Problem">Why the change failed or has an unknown outcome; null on success.</param>
/// <param name="Warning">A message if the cluster can no longer survive the loss of some zone; otherwise null.</param>
internal readonly record struct MemberChangeOutcome(
    AdminOutcome Outcome,
    Configuration Members,
    Problem? Problem,
    string? Warning = null
);

/// <summary>
/// Adds, moves, removes and promotes members, and transfers leadership, for every API. The node must be bootstrapped.
/// </summary>
/// <remarks>
/// A member is added either by an operator, or by the new node itself when it joins. Only a join request has an
/// instance, the id of the node's data directory. So an instance of 0 means an operator's request, or a member that no
/// node has claimed yet. A different instance under a known name means that the old directory may be lost.
/// </remarks>
internal sealed class MemberService(LocalNode host, Authorizer permissions)
{
    private readonly MemberReachability _reachability = new(host);

    private Replica Replica => host.StartedReplica;

    private Configuration Members => Replica.Status.Configuration;

    /// <summary>
    /// Finds a member by id or name. During a replacement, the old voter and the new learner share a name. If a voter
    /// and a learner share a name, a request to replace a member selects the voter, and any other request selects the
    /// learner. Use an id to select a specific member.
    /// </summary>
    /// <returns>An error if the member does not exist; otherwise null.</returns>
    public Problem? Find(string text, out NodeId id, bool meansVoter = false)
    {
        Configuration members = Replica.Status.Configuration;
        Member? named = members.Members.LastOrDefault(member =>
            member.Name == text && !(meansVoter && members.IsLearner(member.Id))
        );
        id = named?.Id ?? NodeId.None;
        if (named is null && Digits.TryParse(text, out uint number) && members.IsMember(new NodeId(number)))
        {
            id = new NodeId(number);
        }

        return id.IsNone
            ? new Problem(
                ProblemType.MemberNotFound,
                $"The cluster has no member with the id or name {text}: GET /v1/cluster lists them."
            )
            : null;
    }

    /// <summary>
    /// Handles a request for a new member, which comes from an operator or from the joining node itself.
    /// </summary>
    public ValueTask<MemberChangeOutcome> AddOrJoinAsync(
        ServiceCallContext call,
        AddMemberRequest request,
        NodeId replaces,
        bool force
    )
    {
        if (MembersJson.Validate(request, out NewMember added) is { } invalid)
        {
            return ValueTask.FromResult(new MemberChangeOutcome(default, Members, invalid));
        }

        return added.Instance != 0 && replaces.IsNone
            ? JoinAsync(call, added, request.Rejoin == true, force)
            : AddAsync(call, added, replaces, force);
    }

    /// <summary>Adds a member as a learner.</summary>
    /// <param name="replaces">The voter to replace, or none.</param>
    /// <param name="force">
    /// True to add the member even if it does not respond, or if a different node responds at its address.
    /// </param>
    public ValueTask<MemberChangeOutcome> AddAsync(
        ServiceCallContext call,
        NewMember added,
        NodeId replaces,
        bool force
    )
    {
        Configuration members = Members;

        // etcd's API adds a member by its address alone. The node that joins from that address claims and names it.
        if (
            added.Instance != 0
            && members.Members.FirstOrDefault(member => member.IsNameless && member.PeerAddress == added.Peer)
                is { } nameless
        )
        {
            return ChangeAsync(call, added.ToUpdate(nameless.Id));
        }

        if (added is { Instance: 0, Placement.Zone: "" } && members.Find(replaces) is { } replaced)
        {
            // Until the replacement starts and reports its zone, assume that it is in the old member's zone.
            added = added with { Placement = added.Placement with { Zone = replaced.Zone } };
        }

        Member? present = members.Members.LastOrDefault(member => member.Name == added.Name);
        MembershipChange change = Repeats(added, present, members, replaces)
            ? added.ToUpdate(present!.Id)
            : added.ToAddition(replaces);
        if (force)
        {
            return ChangeAsync(call, change);
        }

        return ChangeAsync(call, change, () =>
            replaces.IsNone ? _reachability.CheckNewAsync(added) : _reachability.CheckReplacementAsync(added, replaces)
        );
    }

    /// <summary>
    /// Handles a node's own request to join. First removes any dead read replica with the same name or address.
    /// Removing a read replica needs no operator, because read replicas take no part in elections or commits.
    /// </summary>
    /// <param name="rejoins">
    /// True to let the joining node replace a voter or a learner; see <see cref="RejoinAsync"/>. A joining node may
    /// replace a dead read replica even if this parameter is false.
    /// </param>
    private async ValueTask<MemberChangeOutcome> JoinAsync(
        ServiceCallContext call,
        NewMember added,
        bool rejoins,
        bool force
    )
    {
        // Only a read replica may take over a read replica's name. If any node could take the name, a read replica that
        // rejoined without --read-replica would become a voter.
        IEnumerable<Member> conflicting = Members.Learners.Where(learner =>
            learner is { IsReadReplica: true, Instance: not 0 }
            && learner.Instance != added.Instance
            && (learner.Name == added.Name ? added.IsReadReplica : learner.PeerAddress == added.Peer)
        );
        foreach (Member lost in conflicting)
        {
            MemberChangeOutcome removed = await ChangeAsync(call, new MemberRemoval(lost.Id, Force: false), () =>
                _reachability.CheckEvictionAsync(added, lost)
            );
            if (removed.Problem is not null && removed.Outcome.Result != AdminResult.NoSuchMember)
            {
                return removed;
            }
        }

        MemberChangeOutcome joined = await (
            rejoins ? RejoinAsync(call, added) : AddAsync(call, added, NodeId.None, force)
        );

        // A spare must try again later, because the member that has its name or address may turn out to be dead.
        if (added.IsSpare && joined.Outcome.Result is AdminResult.NameOrAddressTaken or AdminResult.ClaimedByAnother)
        {
            return joined with { Problem = MemberProblems.NotDeadYet(joined.Members.Find(joined.Outcome.Member)) };
        }

        return joined;
    }

    /// <summary>
    /// Adds a node that may have lost its data directory. The node replaces any member with the same name and peer
    /// address. The node gets a new id, because it has lost the old member's votes and log.
    /// </summary>
    private async ValueTask<MemberChangeOutcome> RejoinAsync(ServiceCallContext call, NewMember added)
    {
        bool IsLost(Member member) =>
            member.Name == added.Name && member.PeerAddress == added.Peer && member.Instance != added.Instance;

        // Verify that the node at the member's address runs on the new data directory, not on the old one.
        Func<ValueTask<Problem?>> check = () => _reachability.CheckNewAsync(added);
        if (Members.Learners.FirstOrDefault(learner => learner.Instance != 0 && IsLost(learner)) is { } lost)
        {
            // The new member inherits the lost learner's role: permanent learner, spare, read replica, or replacement
            // for a voter.
            NewMember successor = added with
            {
                AutoPromote = lost.AutoPromote,
                IsSpare = lost.IsSpare,
                IsReadReplica = added.IsReadReplica || lost.IsReadReplica,
            };
            MemberChangeOutcome removed = await ChangeAsync(call, new MemberRemoval(lost.Id, Force: false), check);
            return removed.Problem is not null
                ? removed
                : await ChangeAsync(call, successor.ToAddition(lost.Replaces), check);
        }

        Configuration members = Members;
        if (
            members.Members.LastOrDefault(member => member.Name == added.Name) is { } voter
            && !members.IsLearner(voter.Id)
            && IsLost(voter)
        )
        {
            // The check proves that the voter's directory is lost, so its successor need not wait as a spare.
            return await ChangeAsync(call, added.ToAddition(voter.Id) with { IsSpare = false }, check);
        }

        return await AddAsync(call, added, NodeId.None, force: false);
    }

    /// <summary>Changes a member's addresses. Pass null to leave an address unchanged.</summary>
    /// <param name="force">True to change the address even if a different node responds there.</param>
    public ValueTask<MemberChangeOutcome> MoveAsync(
        ServiceCallContext call,
        NodeId id,
        string? peer,
        string? client,
        bool force
    ) =>
        ChangeAsync(
            call,
            new MemberUpdate(id, peer, client, Instance: null),
            force || peer is null ? null : () => _reachability.CheckMovedAsync(id, peer)
        );

    /// <summary>Removes a member.</summary>
    /// <param name="force">True to remove the member even if too few of the remaining voters respond.</param>
    public ValueTask<MemberChangeOutcome> RemoveAsync(ServiceCallContext call, NodeId id, bool force) =>
        ChangeAsync(call, new MemberRemoval(id, force));

    /// <summary>Promotes a learner to a voter.</summary>
    /// <param name="force">True to promote the learner even if it has too little memory for the store.</param>
    public ValueTask<MemberChangeOutcome> PromoteAsync(ServiceCallContext call, NodeId id, bool force) =>
        ChangeAsync(call, new LearnerPromotion(id, force));

    /// <summary>Changes the wanted number of voters.</summary>
    /// <param name="count">From 1 to <see cref="Configuration.MaxWantedVoters"/>.</param>
    public async ValueTask<MemberChangeOutcome> SetWantedVotersAsync(ServiceCallContext call, int count)
    {
        MemberChangeOutcome outcome = await ChangeAsync(call, new WantedVotersChange(count));
        call.Audit?.NoteAbout($"voters={count}");
        return outcome;
    }

    /// <summary>Transfers leadership.</summary>
    /// <param name="to">The new leader; none to pick the best candidate.</param>
    public async ValueTask<MemberChangeOutcome> TransferAsync(ServiceCallContext call, NodeId to)
    {
        if (await permissions.CheckNewestAsync(call, RequestKind.Administration, DeadlineOf(call)) is { } forbidden)
        {
            return new MemberChangeOutcome(default, Members, forbidden);
        }

        AdminOutcome outcome = await Replica.TransferLeadershipAsync(to, DeadlineOf(call));
        Configuration members = Members;
        return new MemberChangeOutcome(outcome, members, MemberProblems.Of(outcome, members));
    }

    /// <summary>
    /// True if the request repeats an earlier successful request. A repeated request returns the existing member. A
    /// join request counts as a repeat if the node is already a member, because it joined before a restart or an
    /// operator added it. An operator may repeat a request to replace a member until the new node has started.
    /// </summary>
    private static bool Repeats(NewMember added, Member? present, Configuration members, NodeId replaces)
    {
        if (present is null)
        {
            return false;
        }

        bool isJoinRequest = added.Instance != 0;
        if (isJoinRequest)
        {
            return members.IsLearner(present.Id) || present.Instance == added.Instance;
        }

        return present.Instance == 0
            && !replaces.IsNone
            && present.Replaces == replaces
            && members.IsLearner(present.Id);
    }

    private long DeadlineOf(in ServiceCallContext call) => Math.Min(call.DeadlineMs, host.DefaultDeadlineMs);

    /// <summary>Changes the members.</summary>
    /// <param name="check">A callback that validates the change before it is proposed; null to skip validation.</param>
    private async ValueTask<MemberChangeOutcome> ChangeAsync(
        ServiceCallContext call,
        MembershipChange change,
        Func<ValueTask<Problem?>>? check = null
    )
    {
        Problem? refused = await permissions.CheckNewestAsync(call, RequestKind.Administration, DeadlineOf(call));
        if (refused is null && check is not null)
        {
            // The validation asks other machines, which may take seconds.
            refused = await check()
                ?? await permissions.CheckNewestAsync(call, RequestKind.Administration, DeadlineOf(call));
        }

        if (refused is not null)
        {
            return new MemberChangeOutcome(default, Members, refused);
        }

        Configuration before = Members;
        AdminOutcome outcome = await Replica.ChangeMembershipAsync(change, DeadlineOf(call));
        if (MemberProblems.Of(outcome, Members) is { } failed)
        {
            return new MemberChangeOutcome(outcome, Members, failed);
        }

        // So far, only the leader is known to have applied the membership change. A linearizable read ensures that this
        // node has applied the change too. A leader that removed itself skips the linearizable read, because it has
        // already applied the change and can no longer confirm reads.
        bool isAppliedHere = change is MemberRemoval && Replica.Status.AppliedConfiguration.WasRemoved(outcome.Member);
        Problem? unread =
            isAppliedHere || await Replica.ConfirmReadAsync(DeadlineOf(call)) == RefusalReason.None
                ? null
                : new Problem(
                    ProblemType.Timeout,
                    "The change is done, but this node could not read the members back in time. Ask for them again."
                );
        Configuration after = Replica.Status.AppliedConfiguration;
        call.Audit?.NoteAbout((after.Find(outcome.Member) ?? before.Find(outcome.Member))?.Name);
        return new MemberChangeOutcome(outcome, after, unread, ZoneFailureTolerance.WarningFor(before, after));
    }
}
