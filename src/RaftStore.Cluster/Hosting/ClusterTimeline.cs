using RaftStore.Node;

namespace RaftStore.Cluster.Hosting;

/// <summary>An election, an outage, a discarded entry or a membership change, as this node saw it.</summary>
/// <param name="Kind">The event type, as listed in <c>docs/http-api.md</c>.</param>
/// <param name="Member">The member that the event is about.</param>
/// <param name="Name">The member's name.</param>
internal sealed record TimelineEvent(string Kind, long Term, NodeId Member, string Name, string? Reason = null)
{
    public DateTimeOffset Time { get; } = DateTimeOffset.UtcNow;

    /// <summary>The time as <see cref="Environment.TickCount64"/>.</summary>
    public long TickMs { get; } = Environment.TickCount64;
}

/// <summary>
/// The latest events since this node started. One thread at a time writes; any thread may
/// read.
/// </summary>
internal sealed class ClusterTimeline
{
    /// <summary>
    /// The number of events to keep. A full timeline takes about 25 KiB, and covers several rolling restarts of a large
    /// cluster.
    /// </summary>
    internal const int MaxEvents = 256;

    private TimelineEvent[] _events = [];
    private TimelineEvent? _leader;

    /// <summary>The events, oldest first.</summary>
    public IReadOnlyList<TimelineEvent> Events => Volatile.Read(ref _events);

    public void Add(TimelineEvent added) => Volatile.Write(ref _events, [.. _events.TakeLast(MaxEvents - 1), added]);

    /// <summary>
    /// Records that this node has found a leader. Finding the leader of the same term again is recorded as
    /// <c>leader-regained</c>.
    /// </summary>
    public void LeaderFound(long term, NodeId leader, string name)
    {
        string kind = _leader?.Term == term ? "leader-regained" : "leader-elected";
        _leader = new TimelineEvent(kind, term, leader, name);
        Add(_leader);
    }

    /// <summary>Records that this node has lost its last known leader.</summary>
    public void LeaderLost()
    {
        if (_leader is { } lost)
        {
            Add(new TimelineEvent("leader-lost", lost.Term, lost.Member, lost.Name));
        }
    }

    /// <summary>Records the differences between two configurations, which may be several changes apart.</summary>
    public void MembersChanged(long term, Configuration before, Configuration now)
    {
        AddEach("member-added", term, now.Members.Where(member => !before.IsMember(member.Id)));
        AddEach("member-promoted", term, now.Voters.Where(member => !before.IsVoter(member.Id)));
        AddEach("member-demoted", term, now.Learners.Where(member => before.IsVoter(member.Id)));
        AddEach("member-removed", term, before.Members.Where(member => !now.IsMember(member.Id)));
    }

    /// <summary>Records which members have stopped or begun to respond to this leader.</summary>
    public void ContactChanged(ReplicaStatus before, ReplicaStatus now)
    {
        if (now.Role != RaftRole.Leader)
        {
            return;
        }

        IEnumerable<NodeId> wereSilent =
            before.Role == RaftRole.Leader && before.Term == now.Term ? before.SilentMembers : [];
        AddEach("member-unreachable", now.Term, Find(now.SilentMembers.Except(wereSilent)));
        AddEach("member-reachable", now.Term, Find(wereSilent.Except(now.SilentMembers)));

        IEnumerable<Member> Find(IEnumerable<NodeId> ids) => ids.Select(now.Configuration.Find).OfType<Member>();
    }

    private void AddEach(string kind, long term, IEnumerable<Member> members)
    {
        foreach (Member member in members)
        {
            Add(new TimelineEvent(kind, term, member.Id, member.Name));
        }
    }
}
