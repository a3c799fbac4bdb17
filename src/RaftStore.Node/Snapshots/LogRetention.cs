using RaftStore.Node.Loop;

namespace RaftStore.Node.Snapshots;

/// <summary>Decides how much of the log to retain for slow followers after a snapshot. Event loop only.</summary>
internal sealed class LogRetention(LoopContext context, LogState log)
{
    /// <summary>How often to release the log entries that followers no longer need.</summary>
    public const long ReleaseMs = 1_000;

    // The last entry of each follower's installed snapshot. A follower that has installed a snapshot needs only later
    // entries, even if its match index is still lower. The dictionary stays small, because the NeededAfter method
    // deletes members that have left the cluster.
    private readonly Dictionary<NodeId, long> _installed = [];

    // The last indexes that the two newest snapshots cover.
    private (long Previous, long Newest) _snapshots;

    // The index after which the last periodic release kept the entries.
    private long _releasedAfter;
    private long _nextReleaseMs;

    /// <summary>The last index of each snapshot that is being sent, by follower.</summary>
    public Dictionary<NodeId, long> InTransfer { get; } = [];

    /// <summary>
    /// Entries before this index cannot be read for followers, because the log is damaged on disk; 0 if the log is
    /// intact.
    /// </summary>
    public long DamagedBeforeIndex { get; private set; }

    /// <summary>Records that a follower has installed its snapshot.</summary>
    public void Installed(NodeId peer, long index) => _installed[peer] = index;

    /// <summary>Records damage in a part of the log that is already applied.</summary>
    public void Damaged(DamagedLog damaged, long coveredIndex)
    {
        DamagedBeforeIndex = Math.Max(DamagedBeforeIndex, damaged.BeforeIndex);
        log.Release(coveredIndex, NeededAfter());
    }

    /// <summary>
    /// Purges the log up to an index covered by a durable snapshot, but keeps the entries that followers need.
    /// </summary>
    public void Purge(long coveredIndex)
    {
        if (coveredIndex > _snapshots.Newest)
        {
            _snapshots.Previous = _snapshots.Newest;
            _snapshots.Newest = coveredIndex;
        }

        log.Purge(coveredIndex, NeededAfter());
    }

    /// <summary>
    /// Releases retained log segments as soon as the followers have received their entries, without waiting for the
    /// next snapshot.
    /// </summary>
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

    /// <summary>
    /// Returns the index after which the log must be kept for followers. A follower that is receiving a snapshot needs
    /// the entries after that snapshot. No entries are kept for a follower that is already behind the start of the log,
    /// because that follower will get a snapshot anyway.
    /// </summary>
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
            long heldIndex = InTransfer.TryGetValue(member.Id, out long snapshotIndex)
                ? snapshotIndex
                : Math.Max(member.MatchIndex, _installed.GetValueOrDefault(member.Id));

            // Retain no entries for a read replica that is suspended or has fallen behind the previous snapshot.
            bool isGivenUp =
                context.Core.Configuration.IsReadReplica(member.Id)
                && (member.IsSuspended || heldIndex < _snapshots.Previous);
            if (heldIndex >= log.BaseIndex && !isGivenUp)
            {
                index = Math.Min(index, heldIndex);
            }
        }

        return Math.Max(index, DamagedBeforeIndex);
    }
}
