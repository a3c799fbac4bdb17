using System.Collections.Immutable;

namespace RaftStore.Raft.Membership;

/// <summary>
/// The members of the cluster, and which of them vote. Immutable. A configuration takes effect when it is appended to
/// the log, not when it commits (thesis §4.1), and reverts if its entry is truncated.
/// </summary>
/// <remarks>
/// Members are voters or learners. While voters change, the configuration is <em>joint</em> (thesis §4.3): every
/// decision needs a majority of <see cref="VoterIds"/> and a majority of <see cref="OutgoingIds"/>, the voters before
/// the change.
/// </remarks>
public sealed class Configuration
{
    /// <summary>
    /// The maximum number of read replicas. Each read replica costs every voter six threads, and makes the leader send
    /// each batch once more.
    /// </summary>
    public const int MaxReadReplicas = 64;

    /// <summary>
    /// The maximum of <see cref="WantedVoters"/>. With more voters, each write would need more than eight
    /// acknowledgements.
    /// </summary>
    public const int MaxWantedVoters = 15;

    /// <summary>How many ids <see cref="Evicted"/> remembers. Every configuration in the log has them.</summary>
    public const int MaxEvicted = 256;

    private readonly ImmutableArray<NodeId> _ids;

    /// <summary>Creates a configuration with voters only, as at bootstrap.</summary>
    /// <exception cref="ArgumentException">There is no voter, an id is 0, or an id or name occurs twice.</exception>
    public Configuration(IEnumerable<Member> voters)
        : this([.. voters], [], [], NodeId.None) { }

    /// <summary>Creates any configuration.</summary>
    /// <param name="voters">The voters of this configuration.</param>
    /// <param name="outgoing">
    /// All voters from before the change, including those that remain voters; empty unless the configuration is joint.
    /// </param>
    /// <param name="learners">The members that receive the log but do not vote.</param>
    /// <param name="nextId">
    /// The id for the next member. If necessary, the next id is raised to one more than the highest member id.
    /// </param>
    /// <param name="wantedVoters">See <see cref="WantedVoters"/>; null for the number of
    /// <paramref name="voters"/>.</param>
    /// <exception cref="ArgumentException">
    /// There is no voter, an id is 0, two different members have the same id, a name occurs twice, or the wanted number
    /// of voters is out of range.
    /// </exception>
    public Configuration(
        IReadOnlyCollection<Member> voters,
        IReadOnlyCollection<Member> outgoing,
        IReadOnlyCollection<Member> learners,
        NodeId nextId,
        int? wantedVoters = null
    )
    {
        WantedVoters = wantedVoters ?? Math.Min(voters.Count, MaxWantedVoters);
        Voters = [.. voters.OrderBy(member => member.Id)];
        VoterIds = [.. Voters.Select(member => member.Id)];
        OutgoingIds = [.. outgoing.Select(member => member.Id).Order()];
        Learners = [.. learners.OrderBy(member => member.Id)];
        Members =
        [
            .. voters
                .Concat(outgoing.Where(member => VoterIds.BinarySearch(member.Id) < 0))
                .Concat(learners)
                .OrderBy(member => member.Id),
        ];
        AllVoterIds = [.. VoterIds.Union(OutgoingIds).Order()];
        _ids = [.. Members.Select(member => member.Id)];
        Check();
        NextId = nextId > _ids[^1] ? nextId : new NodeId(_ids[^1].Value + 1);
    }

    /// <summary>All members, ordered by id: voters, voters that are leaving, and learners.</summary>
    public ImmutableArray<Member> Members { get; }

    /// <summary>The voters, ordered by id; during a change, the new voters.</summary>
    public ImmutableArray<Member> Voters { get; }

    /// <summary>The ids of <see cref="Voters"/>, in the same order.</summary>
    public ImmutableArray<NodeId> VoterIds { get; }

    /// <summary>The ids of the voters before the current change, in order; empty if no change is in progress.</summary>
    public ImmutableArray<NodeId> OutgoingIds { get; }

    /// <summary>
    /// All members with a vote: the sorted union of <see cref="VoterIds"/> and <see cref="OutgoingIds"/>.
    /// </summary>
    public ImmutableArray<NodeId> AllVoterIds { get; }

    /// <summary>Members without a vote, in order of their ids.</summary>
    public ImmutableArray<Member> Learners { get; }

    /// <summary>The id for the next member to be added. The next id never decreases, so no id is reused.</summary>
    public NodeId NextId { get; }

    /// <summary>
    /// The number of voters that the cluster should have. While it has fewer, the leader promotes spares
    /// (<see cref="Member.IsSpare"/>). The number begins as the size at bootstrap, and follows an operator's changes.
    /// </summary>
    public int WantedVoters { get; }

    /// <summary>
    /// The last members that the leader removed because they stayed dead, oldest first. Unlike those that an operator
    /// removed, their nodes may join again.
    /// </summary>
    public ImmutableArray<NodeId> Evicted { get; init; } = [];

    /// <summary>True during a change of voters, when decisions need two majorities.</summary>
    public bool IsJoint => !OutgoingIds.IsEmpty;

    /// <summary>
    /// True if <paramref name="id"/> is a voter, including an outgoing voter of a joint configuration.
    /// </summary>
    public bool IsVoter(NodeId id) => AllVoterIds.BinarySearch(id) >= 0;

    /// <summary>True if <paramref name="id"/> has a vote and keeps it after the current change.</summary>
    public bool KeepsVote(NodeId id) => VoterIds.BinarySearch(id) >= 0;

    /// <summary>True if <paramref name="id"/> belongs to the cluster.</summary>
    public bool IsMember(NodeId id) => _ids.BinarySearch(id) >= 0;

    /// <summary>True if <paramref name="id"/> is a non-voting member.</summary>
    public bool IsLearner(NodeId id) => IsMember(id) && !IsVoter(id);

    /// <summary>True if <paramref name="id"/> is a learner that never gets a vote.</summary>
    public bool IsReadReplica(NodeId id) => Find(id) is { IsReadReplica: true };

    /// <summary>True if <paramref name="id"/> is the only voter.</summary>
    public bool IsSoleVoter(NodeId id) => AllVoterIds.Length == 1 && AllVoterIds[0] == id;

    /// <summary>
    /// True if <paramref name="id"/> belonged to a member that has left. A removed member's id is never reused.
    /// </summary>
    public bool WasRemoved(NodeId id) => !id.IsNone && id < NextId && !IsMember(id);

    /// <summary>The member with that id, or null.</summary>
    public Member? Find(NodeId id)
    {
        int position = _ids.BinarySearch(id);
        return position >= 0 ? Members[position] : null;
    }

    /// <summary>This configuration plus one learner, which takes the next id.</summary>
    internal Configuration WithLearner(Member learner) =>
        Next(Voters, Outgoing(), [.. Learners, learner with { Id = NextId }]);

    /// <summary>This configuration without the given learner.</summary>
    internal Configuration WithoutLearner(NodeId id) =>
        Next(Voters, Outgoing(), [.. Learners.Where(learner => learner.Id != id)]);

    /// <summary>This configuration without the given learner, which is added to <see cref="Evicted"/>.</summary>
    internal Configuration Evict(NodeId id) =>
        new(Voters, Outgoing(), WithoutLearner(id).Learners, NextId, WantedVoters)
        {
            Evicted = [.. Evicted.Append(id).TakeLast(MaxEvicted)],
        };

    /// <summary>This configuration with another <see cref="WantedVoters"/>.</summary>
    internal Configuration WithWantedVoters(int count) => Next(Voters, Outgoing(), Learners, count);

    /// <summary>
    /// Returns a copy of this configuration with updated member details, such as names and addresses; ids and voting
    /// status are unchanged.
    /// </summary>
    public Configuration Map(Func<Member, Member> describe) =>
        Next([.. Voters.Select(describe)], [.. Outgoing().Select(describe)], [.. Learners.Select(describe)]);

    /// <summary>This configuration with one member updated.</summary>
    internal Configuration With(Member member) => Map(old => old.Id == member.Id ? member : old);

    /// <summary>
    /// Starts a change of voters (thesis §4.3, C_old,new). During the change, decisions need a majority of the old
    /// voters and a majority of the new voters. A voter that is being removed still counts toward the old majority
    /// until <see cref="Leave"/> ends the change.
    /// </summary>
    internal Configuration Enter(IReadOnlyCollection<NodeId> voters)
    {
        Invariant.Check(!IsJoint, $"a change to {voters.Count} voters cannot begin during another change");
        return Next(
            [.. Members.Where(member => voters.Contains(member.Id)).Select(AsVoter)],
            [.. Voters],
            [.. Learners.Where(learner => !voters.Contains(learner.Id))],
            WantedVotersAfter(voters.Count)
        );
    }

    /// <summary>
    /// Leaves the joint configuration, which completes a change of voters (thesis §4.3, C_new). After the change,
    /// decisions need only a majority of the new voters. Old voters that are not among the new voters are removed,
    /// unless they are marked as spares.
    /// </summary>
    internal Configuration Leave()
    {
        Invariant.Check(IsJoint, $"a change of {VoterIds.Length} voters cannot end, because none began");
        return Next(Voters, [], [.. Learners, .. Outgoing().Where(member => member.IsSpare)]);
    }

    private Configuration Next(
        IReadOnlyCollection<Member> voters,
        IReadOnlyCollection<Member> outgoing,
        IReadOnlyCollection<Member> learners,
        int? wantedVoters = null
    ) => new(voters, outgoing, learners, NextId, wantedVoters ?? WantedVoters) { Evicted = Evicted };

    private static Member AsVoter(Member member) =>
        member with
        {
            AutoPromote = false,
            IsSpare = false,
            Replaces = NodeId.None,
        };

    // The wanted number of voters after a change to the given count. Promoting a spare neither exceeds the wanted
    // number nor shrinks the cluster, so only an operator's change moves it. A removal that leaves an even count opens
    // a vacancy for a spare, because nobody wants an even number of voters. A removal that leaves an odd count lowers
    // the wanted number.
    private int WantedVotersAfter(int count)
    {
        if (count > Voters.Length)
        {
            return Math.Clamp(count, WantedVoters, MaxWantedVoters);
        }

        if (count < Voters.Length)
        {
            int nextOdd = int.IsOddInteger(count) ? count : count + 1;
            return Math.Min(WantedVoters, nextOdd);
        }

        return WantedVoters;
    }

    private Member[] Outgoing() => [.. Members.Where(member => OutgoingIds.BinarySearch(member.Id) >= 0)];

    private void Check()
    {
        if (Voters.IsEmpty || _ids[0].IsNone)
        {
            throw new ArgumentException("A configuration needs at least one voter, and every member an id above 0.");
        }

        if (WantedVoters is < 1 or > MaxWantedVoters)
        {
            throw new ArgumentException(
                $"The wanted number of voters must be from 1 to {MaxWantedVoters}, not {WantedVoters}."
            );
        }

        for (int position = 1; position < _ids.Length; position++)
        {
            if (_ids[position] == _ids[position - 1])
            {
                throw new ArgumentException($"Member {_ids[position]} occurs twice.");
            }
        }

        if (AllVoterIds.Any(IsReadReplica))
        {
            throw new ArgumentException("A read replica cannot be a voter.");
        }

        // Skip the voters that are being removed, because a new member may have the same name as the voter it replaces.
        // For the same reason, a learner may share its name with the voter in its Replaces, which has a lower id.
        Member[] byName =
        [
            .. Voters
                .Concat(Learners)
                .OrderBy(member => member.Name, StringComparer.Ordinal)
                .ThenBy(member => member.Id),
        ];
        for (int position = 1; position < byName.Length; position++)
        {
            if (
                byName[position].Name == byName[position - 1].Name
                && byName[position].Replaces != byName[position - 1].Id
            )
            {
                throw new ArgumentException($"The name {byName[position].Name} occurs twice.");
            }
        }
    }
}
