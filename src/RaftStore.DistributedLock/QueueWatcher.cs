using RaftStore.Client;

namespace RaftStore.DistributedLock;

/// <summary>
/// Watches the queues of semaphores and reader-writer locks, and tells waiters when they are admitted. All waiters of a
/// queue share one watch, so a release causes no request. Thread-safe.
/// </summary>
/// <param name="scheduler">Resumes the waiters, so that their code cannot block a watch.</param>
internal sealed class QueueWatcher(IRaftStoreClient client, TimeProvider clock, TaskScheduler scheduler)
{
    /// <summary>
    /// The pause before a failed request is repeated. It is short, because the client has already retried the request
    /// until its timeout.
    /// </summary>
    public static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(100);

    private readonly object _gate = new();
    private readonly Dictionary<string, QueueWatch> _watches = [];

    /// <summary>Waits until a key is admitted, also during an outage.</summary>
    /// <param name="revision">The revision that created the key.</param>
    /// <returns>False if the key was deleted, or the wait was cancelled.</returns>
    /// <exception cref="RaftStoreException">The queue may not be read.</exception>
    public async Task<bool> WaitAsync(
        QueueRule rule,
        ByteSequence key,
        long revision,
        CancellationToken cancellationToken
    )
    {
        if (cancellationToken.IsCancellationRequested)
        {
            return false;
        }

        Waiter waiter = new(rule, key, revision);
        bool isNewWatch = Add(rule.Queue, waiter, out QueueWatch watch);
        if (isNewWatch)
        {
            _ = FollowAsync(rule.Queue, watch);
        }

        try
        {
            return await waiter.IsAdmitted.Task.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            return false;
        }
        finally
        {
            Remove(rule.Queue, waiter, watch);
        }
    }

    /// <returns>Whether the watch is new.</returns>
    private bool Add(string queue, Waiter waiter, out QueueWatch watch)
    {
        lock (_gate)
        {
            bool isNew = !_watches.ContainsKey(queue);
            if (isNew)
            {
                _watches[queue] = new QueueWatch();
            }

            watch = _watches[queue];
            bool isDecided = watch.View is not null && TryResume(waiter, watch.View);
            if (!isDecided)
            {
                watch.Waiters.Add(waiter);
            }

            return isNew;
        }
    }

    /// <summary>Removes a waiter. The last waiter of a queue stops the watch.</summary>
    private void Remove(string queue, Waiter waiter, QueueWatch watch)
    {
        lock (_gate)
        {
            watch.Waiters.Remove(waiter);
            if (watch.Waiters.Count > 0 || !TryForget(queue, watch))
            {
                return;
            }
        }

        watch.Stop.Cancel();
    }

    /// <summary>Unregisters a watch; false if that has happened already, and another may have its place.</summary>
    private bool TryForget(string queue, QueueWatch watch) =>
        _watches.GetValueOrDefault(queue) == watch && _watches.Remove(queue);

    private async Task FollowAsync(string queue, QueueWatch watch)
    {
        while (!watch.Stop.IsCancellationRequested)
        {
            try
            {
                await foreach (
                    StoreView view in client.FollowAsync(KeyRange.Prefix(queue), watch.Stop.Token).ConfigureAwait(false)
                )
                {
                    lock (_gate)
                    {
                        watch.View = view;
                        watch.Waiters.RemoveAll(waiter => TryResume(waiter, view));
                    }
                }
            }
            catch (RaftStoreException e) when (e.IsTransient && watch.View is null)
            {
                // The first read of the queue has failed. After its first view, the client outlasts outages by itself.
                // A restart would then be wrong too, because the waiters' counts depend on seeing every change.
                await Task.Delay(RetryDelay, clock).ConfigureAwait(false);
            }
            catch (Exception e)
            {
                // Fail all waiters, and let the next one start a new watch. If the watch was stopped, there are none.
                lock (_gate)
                {
                    TryForget(queue, watch);
                    watch.Waiters.ForEach(waiter => Schedule(() => waiter.IsAdmitted.SetException(e)));
                    watch.Waiters.Clear();
                }

                return;
            }
        }
    }

    /// <returns>False if the waiter has to keep waiting.</returns>
    private bool TryResume(Waiter waiter, StoreView view)
    {
        if (waiter.Decide(view) is not { } isAdmitted)
        {
            return false;
        }

        Schedule(() => waiter.IsAdmitted.SetResult(isAdmitted));
        return true;
    }

    private void Schedule(Action resume) =>
        _ = Task.Factory.StartNew(resume, CancellationToken.None, TaskCreationOptions.HideScheduler, scheduler);

    private sealed class QueueWatch
    {
        /// <summary>This source has no timer, so it needs no disposal.</summary>
        public CancellationTokenSource Stop { get; } = new();

        public List<Waiter> Waiters { get; } = [];

        /// <summary>The latest state of the queue; null until it has been read.</summary>
        public StoreView? View { get; set; }
    }

    /// <summary>
    /// Counts the keys ahead of one key: once from a whole view, and then from the changes of each later view.
    /// </summary>
    private sealed class Waiter(QueueRule rule, ByteSequence key, long revision)
    {
        private long? _position; // null until a view has shown the key
        private int _ahead;

        public TaskCompletionSource<bool> IsAdmitted { get; } = new();

        /// <returns>True if the key is admitted, false if it was deleted, and null while it has to wait.</returns>
        public bool? Decide(StoreView view)
        {
            if (_position is { } position)
            {
                // This runs for every waiter and revision, so it avoids allocating an enumerator.
                for (int i = 0; i < view.Changes.Count; i++)
                {
                    KeyChange change = view.Changes[i];
                    StoreEntry? current = change.Kind == KeyChangeKind.Put ? change.Entry : null;
                    if (current is null && change.Entry.Key == key)
                    {
                        return false;
                    }

                    _ahead +=
                        (rule.IsAhead(current, position) ? 1 : 0) - (rule.IsAhead(change.Previous, position) ? 1 : 0);
                }
            }
            else if (view.TryGetValue(key, out StoreEntry? own))
            {
                // Only a view that has the key can admit it. Any other view is too old, or shows a cluster that has
                // been restored since.
                long ownPosition = QueueRule.PositionOf(own);
                _position = ownPosition;
                _ahead = view.Values.Count(entry => rule.IsAhead(entry, ownPosition));
            }
            else
            {
                return view.Revision >= revision ? false : null;
            }

            return _ahead < rule.Limit ? true : null;
        }
    }
}
