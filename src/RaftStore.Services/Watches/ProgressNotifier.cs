namespace RaftStore.Services.Watches;

/// <summary>
/// Decides when the watches of etcd's API send a progress notification that the client has not requested. One timer
/// serves the whole node, and it visits only the watches that are due. Thread-safe.
/// </summary>
/// <remarks>A watch without new events is notified (ADR 43):
/// <list type="bullet">
/// <item>once after it was created, and then once in each interval;</item>
/// <item>if its client's revision is in the older half of the history, so that the client can resume after the next
/// compaction;</item>
/// <item>if its client is <see cref="MaxChangesBehind"/> changes behind, because a watch that resumes has to scan them
/// all;</item>
/// <item>if the store's revision has moved. At most <see cref="MaxEarly"/> watches get this in one tick: those that
/// have waited longest.</item>
/// </list></remarks>
/// <param name="intervalMs">The interval, in milliseconds.</param>
/// <param name="revisions">
/// Returns the revision that idle watches have reached, the revision in the middle of the history, and a running count
/// of the store's changes.
/// </param>
internal sealed class ProgressNotifier(
    Supervisor supervisor,
    int intervalMs,
    Func<(long Latest, long Middle, long Changes)> revisions
)
{
    /// <summary>
    /// About as many watches as one Kubernetes API server has. Notifying them in every tick takes less than 1% of a
    /// core.
    /// </summary>
    public const int MaxEarly = 128;

    /// <summary>
    /// Scanning this many changes takes about 0.5 ms, which is little beside the handshake of a client that reconnects.
    /// </summary>
    public const int MaxChangesBehind = 2000;

    private const int MaxTickMs = 2000;

    /// <summary>The watches that have waited longest come first. All fields are guarded by locking this list.</summary>
    private readonly LinkedList<ProgressSubscription> _queue = [];

    private readonly int _ticksPerInterval = (intervalMs + MaxTickMs - 1) / MaxTickMs;
    private ITimer? _timer;
    private long _tick;

    /// <summary>The revision that idle watches had reached at the previous tick.</summary>
    private long _latest;

    /// <summary>How many more watches may be notified before their interval is over.</summary>
    private int _earlyLeft;

    /// <summary>Adds a watch. Call <see cref="Unsubscribe"/> when it ends.</summary>
    /// <param name="watch">Is woken when <see cref="ProgressSubscription.IsDue"/> has been set.</param>
    public ProgressSubscription Subscribe(IWatchListener watch)
    {
        lock (_queue)
        {
            // A new watch counts as having waited for a whole interval, so it is due at the next tick.
            ProgressSubscription subscription = new(watch)
            {
                Queued = (Tick: _tick - _ticksPerInterval, Revision: 0, Changes: 0),
            };
            _queue.AddFirst(subscription.Node);
            TimeSpan period = TimeSpan.FromMilliseconds(intervalMs / _ticksPerInterval);
            _timer ??= supervisor.StartTimer(Job.WatchProgress, Tick, period, period);
            return subscription;
        }
    }

    /// <summary>Removes a watch.</summary>
    public void Unsubscribe(ProgressSubscription subscription)
    {
        lock (_queue)
        {
            _queue.Remove(subscription.Node);
            if (_queue.Count == 0)
            {
                _timer?.Dispose();
                _timer = null;
            }
        }
    }

    private void Tick()
    {
        lock (_queue)
        {
            (long latest, long middle, long changes) = revisions();
            if (latest > _latest)
            {
                _earlyLeft = MaxEarly;
            }

            _tick++;
            _latest = latest;
            for (LinkedListNode<ProgressSubscription>? node = _queue.First, next; node is not null; node = next)
            {
                // Read the successor first, because this node may move to the end.
                next = node.Next;
                ProgressSubscription watch = node.Value;
                bool hasWaited = _tick - watch.Queued.Tick >= _ticksPerInterval;

                // The count of changes starts anew when the node loads a snapshot.
                bool isFarBehind =
                    watch.Queued.Revision <= middle || Math.Abs(changes - watch.Queued.Changes) >= MaxChangesBehind;
                bool isDueEarly = watch.Queued.Revision < latest && (isFarBehind || _earlyLeft > 0);
                if (!hasWaited && !isDueEarly)
                {
                    // The remaining watches were queued later, so they are not due either.
                    return;
                }

                if (watch.TakeHasSentEvents() && watch.EventRevision > middle)
                {
                    // The events have told the client a revision. The watch keeps its place until they stop.
                    continue;
                }

                // An early notification is useless if an event has already told the client the latest revision.
                if (hasWaited || watch.EventRevision < latest)
                {
                    _earlyLeft -= hasWaited ? 0 : 1;
                    watch.Notify();
                }

                watch.Queued = (_tick, latest, changes);
                _queue.Remove(node);
                _queue.AddLast(node);
            }
        }
    }
}

/// <summary>One watch's place in a <see cref="ProgressNotifier"/>.</summary>
internal sealed class ProgressSubscription
{
    private readonly IWatchListener _watch;
    private long _eventRevision;
    private bool _hasSentEvents;
    private volatile bool _isDue;

    public ProgressSubscription(IWatchListener watch)
    {
        _watch = watch;
        Node = new(this);
    }

    /// <summary>
    /// True if the watch should send a notification as soon as it has no events to send. The watch resets this.
    /// </summary>
    public bool IsDue
    {
        get => _isDue;
        set => _isDue = value;
    }

    internal LinkedListNode<ProgressSubscription> Node { get; }

    /// <summary>
    /// The tick, the store's revision and its count of changes when the watch last moved to the end of the queue.
    /// </summary>
    internal (long Tick, long Revision, long Changes) Queued { get; set; }

    internal long EventRevision => Volatile.Read(ref _eventRevision);

    /// <summary>Records that the watch has sent the events up to a revision. This takes no lock.</summary>
    public void NoteEvents(long revision)
    {
        Volatile.Write(ref _eventRevision, revision);
        Volatile.Write(ref _hasSentEvents, true);
    }

    internal bool TakeHasSentEvents() => Interlocked.Exchange(ref _hasSentEvents, false);

    internal void Notify()
    {
        IsDue = true;
        _watch.Wake();
    }
}
