namespace RaftStore.Cluster.Hosting;

/// <summary>
/// Decides which leader changes to log. After a node has voted, it has no leader until the winner contacts it. A short
/// time without a leader is part of a normal election, and is not an outage.
/// </summary>
/// <remarks>Not thread-safe.</remarks>
internal sealed class LeaderChangeFilter(NodeId leader, long term)
{
    /// <summary>
    /// The time allowed for a normal election (a few messages and disk writes). If there is no leader for longer than
    /// this, requests are noticeably delayed.
    /// </summary>
    public const int ElectionMs = 500;

    private NodeId _leader = leader;
    private long _term = term;
    private long _missingSinceMs = -1; // -1 while there is a leader

    /// <summary>True if the leader is missing, but not yet for long enough to report it.</summary>
    public bool IsLossPending => _missingSinceMs >= 0 && !_leader.IsNone;

    /// <summary>Compares the current leader with the last reported leader.</summary>
    /// <param name="leader">The leader; none if the leader is unknown.</param>
    /// <param name="term">This node's term.</param>
    /// <param name="nowMs">Monotonic time in milliseconds.</param>
    public LeaderChange Check(NodeId leader, long term, long nowMs)
    {
        if (!leader.IsNone)
        {
            _missingSinceMs = -1;
            bool isNews = leader != _leader || term != _term;
            _leader = leader;
            _term = term;
            return isNews ? LeaderChange.Found : LeaderChange.None;
        }

        if (_missingSinceMs < 0)
        {
            _missingSinceMs = nowMs;
        }

        if (_leader.IsNone || nowMs - _missingSinceMs < ElectionMs)
        {
            return LeaderChange.None;
        }

        _leader = NodeId.None;
        return LeaderChange.Lost;
    }
}

/// <summary>What to report about the leader.</summary>
internal enum LeaderChange
{
    /// <summary>There is no change to report.</summary>
    None,

    /// <summary>There is a new leader, or the same leader was re-elected in a new term.</summary>
    Found,

    /// <summary>There has been no leader for longer than an election takes.</summary>
    Lost,
}
