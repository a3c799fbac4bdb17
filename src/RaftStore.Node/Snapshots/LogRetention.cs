using RaftStore.Node.Loop;

namespace RaftStore.Node.Snapshots;

/// <summary>Decides how much of the log that a snapshot already covers is kept for slow followers. Event loop only.</summary>
internal sealed class LogRetention(LoopContext context, LogState log)
{
    /// <summary>The interval at which log entries that followers no longer need are released.</summary>
    public const long ReleaseMs = 1_000;

    // For each follower, the last entry of the snapshot that it has installed. The follower continues from there, even if its match index is lower. The
    // dictionary stays small, because ids are never reused and members that left are removed.
    private readonly Dictionary<NodeId, long> _installed = [];
    private long _releasedAfter;
    private long _nextReleaseMs;

    /// <summary>Maps each follower that is being sent a snapshot to the index of that snapshot's last entry.</summary>
    public Dictionary<NodeId, long> InTransfer { get; } = [];

    /// <summary>Entries before this index cannot be read for followers, because the log is damaged on disk; 0 if the log is intact.</summary>
    public long DamagedBeforeIndex { get; private set; }

    /// <summary>Records that a follower has installed its snapshot.</summary>
    public void Installed(NodeId peer, long index) => _installed[peer] = index;

    /// <summary>Records damage in a part of the log that is already applied.</summary>
    public void Damaged(DamagedLog damaged, long coveredIndex)
    {
        DamagedBeforeIndex = Math.Max(DamagedBeforeIndex, damaged.BeforeIndex);
        log.Release(coveredIndex, NeededAfter());
    }

    /// <summary>Drops the log up to an entry that a durable snapshot covers, except for what a follower needs.</summary>
    public void Purge(long coveredIndex) => log.Purge(coveredIndex, NeededAfter());

    /// <summary>Releases retained log segments as soon as the followers have received their entries, without waiting for the next snapshot.</summary>
    public void ReleaseWhenDue(long coveredIndex)
    {
        if (context.NowMs < _nextReleaseMs || log.BaseIndex >= coveredIndex)
        {
            return;
        }

        _nextReleaseMs = context.NowMs + ReleaseMs;
        long neededAfter = Math.Min(NeededAfter(), coveredIndex);
        if (neededAfter > _releasedAfter)
        {
            _releasedAfter = neededAfter;
            log.Release(coveredIndex, neededAfter);
        }
    }

    /// <summary>The index after which followers still need the log: the slowest follower's last entry, or the last entry of the snapshot being sent to it. A
    /// follower that needs already purged entries is ignored, because it will get a snapshot anyway.</summary>
    private long NeededAfter()
    {
        long index = long.MaxValue;
        IReadOnlyList<MemberProgress> members = context.Core.Progress;
        foreach (NodeId gone in _installed.Keys.Where(id => !members.Any(member => member.Id == id)).ToArray())
        {
            _installed.Remove(gone);
        }

        foreach (MemberProgress member in members)
        {
            long has = InTransfer.TryGetValue(member.Id, out long coming) ? coming : Math.Max(member.MatchIndex, _installed.GetValueOrDefault(member.Id));
            if (has >= log.BaseIndex)
            {
                index = Math.Min(index, has);
            }
        }

        return Math.Max(index, DamagedBeforeIndex);
    }
}
