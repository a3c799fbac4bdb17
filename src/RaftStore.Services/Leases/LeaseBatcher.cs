namespace RaftStore.Services.Leases;

/// <summary>Batches requests about leases. Requests that arrive while one batch is in flight share the next. If they do not fit into one batch, the connections
/// take turns, so that a flood on one connection cannot make other clients' leases expire. Thread-safe.</summary>
/// <param name="time">The clock and the timers.</param>
/// <param name="gathers">True to wait for <see cref="Interval"/> between two batches, even if the first has its result. That saves nothing if clients send one
/// request after another. So a request goes at once if its connection has just got a result, or if no two requests have overlapped recently.</param>
/// <param name="sendAsync">Sends at most <see cref="RenewLeasesCommand.MaxCount"/> ids, and returns a result for each.</param>
internal sealed class LeaseBatcher<T>(TimeProvider time, bool gathers, Func<long[], Task<T[]>> sendAsync)
{
    /// <summary>Connections share a slot if there are more. A collision only sends a batch early.</summary>
    private const int Slots = 1024;

    /// <summary>The longest time between two batches, so that a lost batch does not block the others until its deadline.</summary>
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(25);

    /// <summary>How long the batcher keeps gathering after two requests have overlapped.</summary>
    private static readonly TimeSpan OverlapMemory = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();
    private readonly Dictionary<int, Queue<Request>> _waiting = [];

    /// <summary>The connections that have waiting requests, in round-robin order.</summary>
    private readonly Queue<int> _turns = new();

    /// <summary>When each connection last got a result, as a timestamp; 0 for never.</summary>
    private readonly long[] _resultTimes = new long[Slots];

    /// <summary>Completes when the next batch should not wait for the interval; null while nothing is being sent.</summary>
    private TaskCompletionSource? _urgent;
    private int _count;
    private int _unfinished;
    private long _overlapTime;

    /// <summary>Adds a lease to a batch, and returns its result.</summary>
    /// <param name="connection">A hash of the caller's connection.</param>
    /// <param name="isUrgent">True if the request must not wait for others.</param>
    public Task<T> AddAsync(long id, int connection, bool isUrgent = false)
    {
        Request request = new(id, connection, new(TaskCreationOptions.RunContinuationsAsynchronously));
        TaskCompletionSource? sending;
        lock (_gate)
        {
            if (!_waiting.TryGetValue(connection, out Queue<Request>? requests))
            {
                _waiting[connection] = requests = new(capacity: 1);
                _turns.Enqueue(connection);
            }

            requests.Enqueue(request);
            _overlapTime = _unfinished++ > 0 ? time.GetTimestamp() : _overlapTime;
            isUrgent |= ++_count >= RenewLeasesCommand.MaxCount || IsWithin(Interval, _resultTimes[SlotOf(connection)])
                || !IsWithin(OverlapMemory, _overlapTime);
            sending = _urgent;
            _urgent ??= new();
        }

        if (sending is null)
        {
            _ = SendAllAsync();
        }
        else if (isUrgent)
        {
            sending.TrySetResult();
        }

        return request.Caller.Task;
    }

    private static int SlotOf(int connection) => connection & (Slots - 1);

    private bool IsWithin(TimeSpan span, long timestamp) => timestamp != 0 && time.GetElapsedTime(timestamp) < span;

    private async Task SendAllAsync()
    {
        while (Take() is ({ Length: > 0 } batch, { } urgent))
        {
            TaskCompletionSource due = new();
            using ITimer timer = time.CreateTimer(_ => due.TrySetResult(), null, Interval, Timeout.InfiniteTimeSpan);
            await Task.WhenAny(SendAsync(batch), due.Task);
            if (gathers)
            {
                await Task.WhenAny(urgent.Task, due.Task);
            }
        }
    }

    private (Request[] Batch, TaskCompletionSource? Urgent) Take()
    {
        lock (_gate)
        {
            Request[] batch = new Request[Math.Min(_count, RenewLeasesCommand.MaxCount)];
            for (int i = 0; i < batch.Length; i++)
            {
                int connection = _turns.Dequeue();
                batch[i] = _waiting[connection].Dequeue();
                if (_waiting[connection].Count > 0)
                {
                    _turns.Enqueue(connection);
                }
                else
                {
                    _waiting.Remove(connection);
                }
            }

            _count -= batch.Length;
            _urgent = batch.Length > 0 ? new() : null;
            if (_count > 0)
            {
                _urgent!.SetResult();
            }

            return (batch, _urgent);
        }
    }

    private async Task SendAsync(Request[] batch)
    {
        try
        {
            T[] results = await SendAndCountAsync(batch);
            for (int i = 0; i < batch.Length; i++)
            {
                batch[i].Caller.SetResult(results[i]);
            }
        }
        catch (Exception exception)
        {
            // Pass the exception to every caller, to be reported as an unexpected error.
            Array.ForEach(batch, request => request.Caller.TrySetException(exception));
        }
    }

    private async Task<T[]> SendAndCountAsync(Request[] batch)
    {
        try
        {
            return await sendAsync(Array.ConvertAll(batch, request => request.Id));
        }
        finally
        {
            long now = time.GetTimestamp();
            lock (_gate)
            {
                _unfinished -= batch.Length;
                Array.ForEach(batch, request => _resultTimes[SlotOf(request.Connection)] = now);
            }
        }
    }

    private readonly record struct Request(long Id, int Connection, TaskCompletionSource<T> Caller);
}
