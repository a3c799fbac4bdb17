using RaftStore.Node.Loop;

namespace RaftStore.Node.Snapshots;

/// <summary>Decides how much of the log to keep for followers although a snapshot covers it. Event loop only.</summary>
internal sealed class LogRetention(LoopContext context, LogState log)
{
    /// <summary>How often the log drops what followers no longer need.</summary>
    public const long ReleaseMs = 1_000;

    // For each follower, the last entry of the snapshot that it has installed: it continues from there, whatever else is known about it. There is at most one
    // entry per member, because ids are never reused and members that left are forgotten.
    private readonly Dictionary<NodeId, long> _installed = [];
    private long _releasedAfter;
    private long _nextReleaseMs;

    /// <summary>Followers that are being sent a snapshot, with its last entry.</summary>
    public Dictionary<NodeId, long> InTransfer { get; } = [];

    /// <summary>Nothing before this entry can be read for followers, because the log is damaged on disk; 0 if it is not.</summary>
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

    /// <summary>Releases retained log segments as soon as the followers have them, without waiting for the next snapshot.</summary>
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

    /// <summary>The entry after which followers need the log: the last one that the slowest follower has, or will have with the snapshot on its way.
    /// A follower that needs entries which are already gone does not count. It will get a snapshot when it comes back, so keeping the log for it would be
    /// useless.</summary>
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
