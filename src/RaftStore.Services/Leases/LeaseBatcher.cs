namespace RaftStore.Services.Leases;

/// <summary>
/// Batches requests about leases. One batch is in flight at a time, and the requests that arrive meanwhile share the
/// next. If they do not fit into one batch, the connections take turns, so that a flood on one connection cannot make
/// other clients' leases expire. Thread-safe.
/// </summary>
/// <param name="sendAsync">
/// Sends at most <see cref="RenewLeasesCommand.MaxCount"/> ids, and returns a result for each. It must end by a
/// deadline.
/// </param>
internal sealed class LeaseBatcher<T>(Supervisor supervisor, Func<long[], Task<T[]>> sendAsync)
{
    /// <summary>
    /// So many callers continue on the thread that has their results, which may be the event loop. That takes no longer
    /// than waking another thread.
    /// </summary>
    private const int MaxInline = 4;

    private readonly Lock _gate = new();
    private readonly Dictionary<int, Queue<Request>> _waiting = [];

    /// <summary>The connections that have waiting requests, in round-robin order.</summary>
    private readonly Queue<int> _turns = new();

    private bool _isSending;

    /// <summary>Adds a lease to the next batch, and returns its result.</summary>
    /// <param name="connection">A hash of the caller's connection.</param>
    public Task<T> AddAsync(long id, int connection)
    {
        Request request = new(id);
        bool wasSending;
        lock (_gate)
        {
            if (!_waiting.TryGetValue(connection, out Queue<Request>? requests))
            {
                requests = new Queue<Request>(capacity: 1);
                _waiting.Add(connection, requests);
                _turns.Enqueue(connection);
            }

            requests.Enqueue(request);
            wasSending = _isSending;
            _isSending = true;
        }

        if (!wasSending)
        {
            supervisor.Start(Job.LeaseBatches, SendAllAsync, FailWaiting);
        }

        return request.Task;
    }

    private async Task SendAllAsync()
    {
        for (List<Request> batch = TakeBatch(); batch.Count > 0; batch = TakeBatch())
        {
            try
            {
                T[] results = await sendAsync([.. batch.Select(request => request.Id)]);
                if (batch.Count <= MaxInline)
                {
                    Complete(batch, results);
                }
                else
                {
                    supervisor.Start(
                        Job.LeaseBatches,
                        () => CompleteLaterAsync(batch, results),
                        failure => batch.ForEach(request => request.TrySetException(failure))
                    );
                }
            }
            catch (Exception exception)
            {
                batch.ForEach(request => request.TrySetException(exception));
                supervisor.Report(Job.LeaseBatches, exception);
            }
        }
    }

    private static async Task CompleteLaterAsync(List<Request> batch, T[] results)
    {
        await Task.Yield();
        Complete(batch, results);
    }

    private static void Complete(List<Request> batch, T[] results)
    {
        for (int i = 0; i < batch.Count; i++)
        {
            batch[i].SetResult(results[i]);
        }
    }

    private void FailWaiting(Exception failure)
    {
        for (List<Request> batch = TakeBatch(); batch.Count > 0; batch = TakeBatch())
        {
            batch.ForEach(request => request.SetException(failure));
        }
    }

    /// <returns>The next batch. If it is empty, the next request starts sending again.</returns>
    private List<Request> TakeBatch()
    {
        List<Request> batch = [];
        lock (_gate)
        {
            while (batch.Count < RenewLeasesCommand.MaxCount && _turns.TryDequeue(out int connection))
            {
                Queue<Request> requests = _waiting[connection];
                batch.Add(requests.Dequeue());
                if (requests.Count > 0)
                {
                    _turns.Enqueue(connection);
                }
                else
                {
                    _waiting.Remove(connection);
                }
            }

            _isSending = batch.Count > 0;
        }

        return batch;
    }

    private sealed class Request(long id) : TaskCompletionSource<T>
    {
        public long Id => id;
    }
}
