using RaftStore.Kv;
using RaftStore.Node;
using RaftStore.Server.Startup;

namespace RaftStore.Server.Watches;

/// <summary>Reads each new change of the store while there are watches, and passes it to the groups that watch its key. Any thread may use it.</summary>
internal sealed class WatchHub(NodeHost host)
{
    /// <summary>How long it waits for a revision before it checks whether there are still any watches, in milliseconds.</summary>
    private const int WaitMs = 10_000;

    /// <summary>How long it waits before a retry if the node has no state to read, in milliseconds.</summary>
    public const int RetryMs = 100;

    /// <summary>For each time that it has told this many watches of a change, it gathers changes for one millisecond. To wake a watch and send to it
    /// takes about 20 µs, and further changes cost little more. So even a thousand watches of busy keys take only a tenth of a processor.</summary>
    private const int WatchesPerMs = 5;

    /// <summary>How long it gathers changes at most, in milliseconds.</summary>
    private const int GatherMsMax = 250;

    /// <summary>Whoever holds it may use the index and the lists below, and let watches join and leave.</summary>
    private readonly Lock _gate = new();
    private readonly WatchIndex _index = new();
    private readonly List<WatchGroup> _found = [];
    private readonly Dictionary<WatchGroup, WatchMessage> _open = [];
    private readonly HashSet<WatchGroup> _told = [];
    private long _seen;
    private bool _isFollowing;

    /// <summary>The groups have every change up to this revision.</summary>
    public long Seen => Volatile.Read(ref _seen);

    /// <summary>Adds a watch.</summary>
    /// <param name="query">What it reports.</param>
    /// <param name="view">The node's latest state.</param>
    /// <returns>Its group, which has every change after the present revision.</returns>
    public WatchGroup Join(WatchQuery query, KvView view)
    {
        lock (_gate)
        {
            if (!_isFollowing)
            {
                _isFollowing = true;
                Volatile.Write(ref _seen, Math.Max(_seen, view.Revision));
                _ = Task.Run(FollowAsync);
            }

            if (_index.Get(query) is not { } group)
            {
                group = new WatchGroup(query, _seen);
                _index.Add(group);
            }

            group.Join();
            return group;
        }
    }

    /// <summary>Removes a watch.</summary>
    public void Leave(WatchGroup group, LinkedListNode<WatchStream> member)
    {
        lock (_gate)
        {
            group.Leave(member);
            if (group.Members == 0)
            {
                _index.Remove(group);
            }
        }
    }

    private async Task FollowAsync()
    {
        try
        {
            while (await FollowOnceAsync(host.Replica!))
            {
                int watches = _told.Sum(group => group.Members);
                if (watches >= WatchesPerMs)
                {
                    await Task.Delay(Math.Min(watches / WatchesPerMs, GatherMsMax));
                }
            }
        }
        catch (Exception broken)
        {
            // Watches would silently miss changes from now on.
            host.Fail(broken);
            throw;
        }
    }

    /// <summary>Waits for a new revision and hands out its changes.</summary>
    /// <returns>False if there are no more watches, or the node is stopping.</returns>
    private async Task<bool> FollowOnceAsync(Replica replica)
    {
        RefusalReason reason = await replica.WaitForRevisionAsync(Seen + 1, host.Clock.NowMs + WaitMs);
        if (reason is not (RefusalReason.None or RefusalReason.TimedOut))
        {
            await Task.Delay(RetryMs);
        }

        lock (_gate)
        {
            _told.Clear();
            _isFollowing = !_index.IsEmpty && reason != RefusalReason.ShuttingDown;
            if (_isFollowing && reason == RefusalReason.None && replica.View is { } view)
            {
                Follow(view);
            }

            return _isFollowing;
        }
    }

    private void Follow(KvView view)
    {
        if (_seen + 1 < view.FirstChange)
        {
            // This node has loaded a snapshot, and the history before that is gone.
            // The groups first: a watch that reads in between must not take the gap for silence.
            long first = view.FirstChange - 1;
            _index.ForEach(group => group.Restart(first));
            Volatile.Write(ref _seen, first);
        }

        if (_seen >= view.Revision)
        {
            return;
        }

        long revision = 0;
        foreach (KvItem change in view.ChangesAfter(_seen))
        {
            if (change.ModRevision != revision)
            {
                Publish();
                revision = change.ModRevision;
            }

            _found.Clear();
            _index.Find(change.Key.Span, _found);
            foreach (WatchGroup group in _found)
            {
                if (!group.Query.Wants(change))
                {
                    continue;
                }

                if (!_open.TryGetValue(group, out WatchMessage? message))
                {
                    _open.Add(group, message = new WatchMessage(revision));
                }

                message.Add(WatchHistory.Describe(view, group.Query, change));
            }
        }

        Publish();
        Volatile.Write(ref _seen, view.Revision);
    }

    private void Publish()
    {
        foreach ((WatchGroup group, WatchMessage message) in _open)
        {
            group.Publish(message);
            _told.Add(group);
        }

        _open.Clear();
    }
}
