using RaftStore.Cluster.Overload;
using RaftStore.Node;
using RaftStore.Node.Runtime;
using RaftStore.Node.Watches;

namespace RaftStore.Services.Watches;

/// <summary>The reason why a node's watches receive no changes.</summary>
internal enum WatchStallReason
{
    /// <summary>The node's watches receive changes normally.</summary>
    None,

    /// <summary>The node has no leader.</summary>
    NoLeader,

    /// <summary>The node has a leader but is falling behind, because its disk hangs or its state is corrupt.</summary>
    Behind,
}

/// <summary>
/// Dispatches each new change in the store to the groups that watch the changed key. The hub runs only while at least
/// one watch is open. Thread-safe.
/// </summary>
/// <remarks>
/// Watches with the same query share a group. One task follows the store. It waits for a new revision, copies the
/// changes of watched keys, builds one message per group and revision, publishes the messages, and advances
/// <see cref="Seen"/>. The messages that some watch has not read yet are the backlog.
/// <para>
/// When time or memory runs short, the hub restarts or trims a group instead of waiting. The group's watches then
/// read the missing changes from the store's history.
/// </para>
/// </remarks>
/// <param name="maxStalenessMs">
/// Watches count as stalled if the node's state may be older than this many milliseconds.
/// </param>
internal sealed class WatchHub(LocalNode host, long maxStalenessMs)
{
    /// <summary>
    /// How often the hub checks the node's condition, and whether there are still any watches, in milliseconds.
    /// </summary>
    private const int CheckMs = 500;

    /// <summary>
    /// A node that is applying entries may be this many times as stale. A long entry delays every node alike, so its
    /// clients gain nothing by moving.
    /// </summary>
    private const int ApplyingFactor = 4;

    /// <summary>The wait before a retry if the node has no state to read, in milliseconds.</summary>
    public const int RetryMs = 100;

    /// <summary>
    /// With up to this many watches, a single new revision is dispatched directly on the event loop's thread.
    /// Dispatching on the event loop's thread saves two thread switches.
    /// </summary>
    private const int MaxInlineWatches = 64;

    /// <summary>A revision with more changes than this is not dispatched on the event loop.</summary>
    private const int MaxInlineChanges = 8;

    /// <summary>
    /// How many pairs of a change and a group one dispatch may match before it defers overlapping groups. That takes
    /// about 0.1 s.
    /// </summary>
    private const int MaxMatches = 250_000;

    /// <summary>How many groups of one client may match a key without counting as overlapping.</summary>
    private const int MaxOverlap = 8;

    /// <summary>
    /// Guards the index and the lists below. This lock is also held while a watch is added or removed.
    /// </summary>
    private readonly Lock _gate = new();

    /// <summary>The groups that match the current change.</summary>
    private readonly List<WatchGroup> _found = [];

    /// <summary>The changes that have been copied out of the store, but not dispatched yet.</summary>
    private readonly List<WatchedChange> _copied = [];

    /// <summary>Each group's message for the current revision; null if the message was too large.</summary>
    private readonly Dictionary<WatchGroup, WatchedRevision?> _openMessages = [];

    /// <summary>The groups for which the current revision must start a <see cref="FanOut"/>.</summary>
    private readonly List<WatchGroup> _crowded = [];

    /// <summary>The listeners of <see cref="WakeAfterDispatch"/>.</summary>
    private readonly HashSet<IWatchListener> _afterDispatch = [];

    /// <summary>The groups that are out of the index until the current dispatch ends.</summary>
    private readonly List<WatchGroup> _deferred = [];
    private readonly WatchBacklog _backlog = new();
    private WatchIndex _index = new();

    /// <summary>
    /// The limit on the total size of unread messages. Without a backlog, a burst of large values would force a watch
    /// to read from history, which may already be compacted.
    /// </summary>
    private readonly long _maxBacklogBytes = host.Budget.Shares.WatchBacklog;

    /// <summary>
    /// The size of the largest revision since the backlog was last within its limit. The backlog may exceed its limit
    /// by this much, so that a watch that is up to date has time to take a revision that is larger than the limit.
    /// </summary>
    private long _largestBytes;

    // The revision whose messages are being built, and their memory so far.
    private long _openRevision;
    private long _openBytes;

    // The last revision of the current dispatch, and how many matches it has found so far.
    private long _lastRevision;
    private long _matches;

    /// <summary>
    /// Pins the changes after <see cref="Seen"/>, so that compaction cannot drop them before the hub has delivered
    /// them.
    /// </summary>
    private KvReader? _unseen;
    private long _seen;

    /// <summary>The <see cref="RevisionLead"/> at the last dispatch. If it grows, the revision was bumped.</summary>
    private long _revisionLead;

    private int _watches;
    private int _watchesWithPrevious;
    private bool _isFollowing;
    private long _nextCheckMs;

    /// <summary>The node's total apply time at the last check. If it has grown, the node is applying entries.</summary>
    private long _checkedApplyTimeUs;

    /// <summary>What the previous check found; see <see cref="Stall"/>.</summary>
    private WatchStallReason _suspected;
    private volatile WatchStallReason _stall;
    private volatile int _stalls;

    /// <summary>
    /// Why the watches are stalled. A stall is reported only after two consecutive checks find it, because a node needs
    /// time to catch up with a new leader.
    /// </summary>
    public WatchStallReason Stall => _stall;

    /// <summary>The number of periodic checks in which the hub found that the watches were stalled.</summary>
    public int Stalls => _stalls;

    /// <summary>The revision up to which all changes have been dispatched to the groups.</summary>
    public long Seen => Volatile.Read(ref _seen);

    /// <summary>About how many bytes of messages wait for slow watches.</summary>
    public long BacklogBytes => _backlog.Bytes;

    /// <summary>
    /// The store's revision minus its applied log index. An ordinary log entry adds at most one revision, so only a
    /// revision bump can make the revision grow faster than the log index.
    /// </summary>
    public static long RevisionLead(KvView view) => view.Revision - view.AppliedIndex;

    /// <summary>
    /// Wakes a listener once, the next time that <see cref="Seen"/> may have advanced. Only call this while a watch is
    /// open.
    /// </summary>
    public void WakeAfterDispatch(IWatchListener listener)
    {
        lock (_gate)
        {
            _afterDispatch.Add(listener);
        }
    }

    /// <summary>Adds a watch.</summary>
    /// <param name="query">The keys and filters of the watch.</param>
    /// <param name="view">The node's latest state.</param>
    /// <param name="client">The account or address that opens the watch.</param>
    /// <returns>The watch's group. The group receives every matching change after the current revision.</returns>
    public WatchGroup Join(WatchQuery query, KvView view, ClientId client)
    {
        lock (_gate)
        {
            if (!_isFollowing)
            {
                // The hub was idle, so it starts afresh at the current revision.
                _suspected = WatchStallReason.None;
                _stall = WatchStallReason.None;
                _unseen = host.StartedReplica.OpenReader(ReaderKind.Node);
                Volatile.Write(ref _seen, Math.Max(_seen, (_unseen?.View ?? view).Revision));
                _revisionLead = RevisionLead(view);
            }

            if (_index.Get(query) is not { } group)
            {
                group = new WatchGroup(query, client, _seen, _backlog);
                _index.Add(group);
            }

            group.Join();
            _watches++;
            _watchesWithPrevious += query.WantsPrevious ? 1 : 0;
            if (!_isFollowing)
            {
                _isFollowing = true;
                host.Supervisor.Start(Job.WatchDispatch, FollowAsync, _ => AbandonWatches());
            }

            return group;
        }
    }

    /// <summary>Removes a watch.</summary>
    public void Leave(WatchGroup group, LinkedListNode<WatchStream> member)
    {
        lock (_gate)
        {
            group.Leave(member);
            _watches--;
            _watchesWithPrevious -= group.Query.WantsPrevious ? 1 : 0;
            if (group.Members == 0 && !group.IsAbandoned)
            {
                _index.Remove(group);
            }
        }
    }

    private async Task FollowAsync()
    {
        // Leave the caller's thread, which holds the lock.
        await Task.Yield();
        while (await FollowOnceAsync(host.StartedReplica)) { }
    }

    /// <summary>
    /// Ends all watches after a failure, because they could miss changes. Nothing of the failed dispatch is kept for
    /// the next watch.
    /// </summary>
    private void AbandonWatches()
    {
        lock (_gate)
        {
            List<WatchGroup> groups = [.. _deferred];
            _index.ForEach(groups.Add);
            _index = new WatchIndex();
            _isFollowing = false;
            _deferred.Clear();
            _copied.Clear();
            _openMessages.Clear();
            _crowded.Clear();
            _afterDispatch.Clear();
            foreach (WatchGroup group in groups)
            {
                host.Supervisor.TryRun(Job.Request, group.Abandon);
            }

            _unseen?.Dispose();
            _unseen = null;
        }
    }

    /// <summary>Waits for a new revision and dispatches its changes.</summary>
    /// <returns>False if there are no more watches, or the node is stopping.</returns>
    private async Task<bool> FollowOnceAsync(Replica replica)
    {
        RefusalReason reason = await replica.WaitForRevisionAsync(
            Seen + 1,
            host.Clock.NowMs + CheckMs,
            ContinuationThread.EventLoop
        );
        if (reason is not (RefusalReason.None or RefusalReason.TimedOut))
        {
            await host.DelayAsync(RetryMs);
        }
        else if (
            replica.View?.Revision > Seen + 1
            || replica.View?.ChangeCount - _unseen?.View.ChangeCount > MaxInlineChanges
            || Volatile.Read(ref _watches) > MaxInlineWatches
        )
        {
            // Too much work for the event loop's thread, so continue on the thread pool.
            await Task.Yield();
        }

        lock (_gate)
        {
            bool keepsFollowing = !_index.IsEmpty && reason != RefusalReason.ShuttingDown;
            using KvReader? reader = keepsFollowing ? replica.OpenReader(ReaderKind.Node, _unseen) : null;
            if (reader is not null && replica.Status.Divergence is null)
            {
                Follow(reader);
            }

            // Move the pin forward: compacted changes that have now been dispatched may be freed.
            _unseen?.Dispose();
            _unseen = reader?.KeepChangesAfter(reader.View.FirstChange - 1);
            CheckStall(replica.Status, replica.Counters.ApplyTimeUs);
            foreach (IWatchListener listener in _afterDispatch)
            {
                listener.Wake();
            }

            _afterDispatch.Clear();
            _isFollowing = keepsFollowing;
            return keepsFollowing;
        }
    }

    private void CheckStall(ReplicaStatus status, long applyTimeUs)
    {
        long nowMs = host.Clock.NowMs;
        if (nowMs < _nextCheckMs)
        {
            return;
        }

        // A busy hub calls this after each dispatch, but the two checks that report a stall must be some time apart.
        _nextCheckMs = nowMs + (CheckMs / 2);
        long allowedMs = maxStalenessMs * (applyTimeUs > _checkedApplyTimeUs ? ApplyingFactor : 1);
        _checkedApplyTimeUs = applyTimeUs;
        bool isFresh = status.Divergence is null && status.FreshAsOfMs >= 0 && nowMs - status.FreshAsOfMs <= allowedMs;
        WatchStallReason now = WatchStallReason.None;
        if (!isFresh)
        {
            now = status.Leader.IsNone ? WatchStallReason.NoLeader : WatchStallReason.Behind;
        }

        _stall = now == _suspected ? now : WatchStallReason.None;
        _suspected = now;
        if (_stall != WatchStallReason.None)
        {
            _stalls++;
            _index.ForEach(group => group.Wake());
        }
    }

    /// <summary>Dispatches all changes after <see cref="Seen"/>.</summary>
    private void Follow(KvReader reader)
    {
        if (RevisionLead(reader.View) > _revisionLead && _seen + 1 < reader.View.WatchableRevision)
        {
            // A revision bump may have skipped the start revision of a watch.
            _index.ForEach(group => group.Wake());
        }

        _revisionLead = RevisionLead(reader.View);
        long lost = Math.Max(reader.FirstChange - 1, reader.View.Past.ErasedBefore(Kv.KvRange.From(default)));
        if (_seen < lost)
        {
            // This node has loaded a snapshot, or a prefix was erased, so each watch must read the earlier history by
            // itself. Restart the watch groups before advancing _seen. If _seen advanced first, a watch could wrongly
            // conclude that the skipped revisions had no changes.
            _index.ForEach(group => group.Restart(lost));
            Volatile.Write(ref _seen, lost);
        }

        if (_seen < reader.View.Revision)
        {
            _lastRevision = reader.View.Revision;
            _matches = 0;

            // Copy runs under the store's lock, and Dispatch outside it. A revision is published when the next one
            // begins, so the last one is published here.
            reader.VisitChanges(_seen, Copy, Dispatch);
            Publish();
            _deferred.ForEach(_index.Add);
            _deferred.Clear();
            Volatile.Write(ref _seen, reader.View.Revision);
        }
    }

    /// <summary>
    /// Copies a change if its key is watched. This runs under the store's read lock, which stops the event loop, so its
    /// cost must not grow with the number of watches.
    /// </summary>
    private bool Copy(in KvChangeSpan change)
    {
        if (_index.Covers(change.Item.Key))
        {
            _copied.Add(WatchedChange.Copy(change, withPrevious: _watchesWithPrevious > 0));
        }

        return true;
    }

    private void Dispatch()
    {
        _copied.ForEach(Add);
        _copied.Clear();
    }

    /// <summary>
    /// Adds a change to the messages of the matching groups. All groups share at most two copies of the change: one
    /// with the key's previous value, and one without.
    /// </summary>
    private void Add(WatchedChange change)
    {
        if (change.Item.ModRevision != _openRevision)
        {
            Publish();
            _openRevision = change.Item.ModRevision;
            _openBytes = 0;
        }

        _found.Clear();
        _index.Find(change.Item.Key.Span, _found);
        _matches += _found.Count;
        if (_matches > MaxMatches && _found.Count > MaxOverlap)
        {
            DeferOverlappingGroups();
        }

        WatchedChange? withoutPrevious = null;
        WatchedChange? withPrevious = null;
        foreach (WatchGroup group in _found)
        {
            if (!group.Query.WantsVersion(change.Item.Version))
            {
                continue;
            }

            if (!_openMessages.TryGetValue(group, out WatchedRevision? message))
            {
                message = new WatchedRevision(_openRevision);
                _openMessages.Add(group, message);
            }

            if (message is not null)
            {
                message.Add(
                    group.Query.WantsPrevious
                        ? withPrevious ??= Charge(change)
                        : withoutPrevious ??= Charge(new WatchedChange(change.Item, null))
                );
                // The change is shared, so each message adds only a reference.
                _openBytes += sizeof(long);
            }
        }

        if (_openBytes > host.Budget.Transfers.MaxPermitBytes)
        {
            DropLargestMessages();
        }
    }

    /// <summary>
    /// Overlapping watches multiply the work for each change, and all other watches would wait for it. So a client's
    /// overlapping groups read the rest of this dispatch from history, where they take turns with other clients.
    /// </summary>
    private void DeferOverlappingGroups()
    {
        HashSet<ClientId> greedy =
        [
            .. _found
                .CountBy(group => group.Client)
                .Where(client => client.Value > MaxOverlap)
                .Select(client => client.Key),
        ];
        foreach (WatchGroup group in _found.Where(group => greedy.Contains(group.Client)))
        {
            _index.Remove(group);
            _openMessages.Remove(group);
            _deferred.Add(group);
            group.Restart(_lastRevision, quietUpTo: _openRevision - 1);
        }

        _found.RemoveAll(group => greedy.Contains(group.Client));
    }

    /// <summary>
    /// Drops the current revision's largest messages until the rest fit into half the memory limit. A watch whose
    /// message was dropped reads the changes from the store's history instead.
    /// </summary>
    private void DropLargestMessages()
    {
        _openBytes = 0;
        foreach ((WatchGroup group, WatchedRevision? message) in _openMessages.OrderBy(open => open.Value?.MemoryBytes))
        {
            if (message is not null && _openBytes + message.MemoryBytes <= host.Budget.Transfers.MaxPermitBytes / 2)
            {
                _openBytes += message.MemoryBytes;
            }
            else
            {
                _openMessages[group] = null;
            }
        }
    }

    /// <summary>Counts a copy of a change towards the memory of the current revision's messages.</summary>
    private WatchedChange Charge(WatchedChange change)
    {
        _openBytes += WatchedChange.MemoryOf(1, change.Bytes);
        return change;
    }

    /// <summary>
    /// Hands the current revision's messages to their groups, and keeps the backlog within its limit.
    /// </summary>
    private void Publish()
    {
        long beforeBytes = _backlog.Bytes;
        bool isForMany = _openMessages.Keys.Sum(group => group.Members) > FanOut.WatchesPerTurn;
        foreach ((WatchGroup group, WatchedRevision? message) in _openMessages)
        {
            if (message is null)
            {
                group.Restart(_openRevision, quietUpTo: _openRevision - 1);
                continue;
            }

            host.Supervisor.Failpoint?.Invoke(Job.WatchDispatch);
            if (!isForMany)
            {
                group.Publish(message);
            }
            else if (group.PublishToMany(message))
            {
                _crowded.Add(group);
            }
        }

        _openMessages.Clear();
        if (_crowded.Count > 0)
        {
            // Only groups of a similar size share a fan-out, so that a small one never waits for a large one's batch.
            foreach (IEnumerable<WatchGroup> similar in _crowded.GroupBy(group => int.Log2(group.Members)))
            {
                new FanOut(host, [.. similar]).Start();
            }

            _crowded.Clear();
        }

        // Forget the largest revision if the backlog was within its limit before this one.
        _largestBytes = Math.Max(beforeBytes > _maxBacklogBytes ? _largestBytes : 0, _backlog.Bytes - beforeBytes);
        if (_backlog.Bytes - _largestBytes > _maxBacklogBytes)
        {
            TrimBacklog();
        }
    }

    /// <summary>
    /// Halves what a group may keep, repeatedly, until a quarter of the backlog's limit is free. So the groups that
    /// keep most lose their messages first, and a watch of quiet keys keeps its own. The newest revision always stays.
    /// </summary>
    private void TrimBacklog()
    {
        long targetBytes = _maxBacklogBytes / 4 * 3;
        for (
            long keptBytes = _maxBacklogBytes / 2;
            keptBytes > 0 && _backlog.Bytes - _largestBytes > targetBytes;
            keptBytes /= 2
        )
        {
            _index.ForEach(group => group.Trim(keptBytes, before: _openRevision));
        }
    }
}
