namespace RaftStore.Services.Leases;

/// <summary>Batches requests about leases. Requests that arrive while one batch is in flight share the next. If they do not fit into one batch, the connections
/// take turns, so that a flood on one connection cannot make other clients' leases expire. Thread-safe.</summary>
/// <param name="time">The clock and the timers.</param>
/// <param name="gathers">True to let the requests of quiet connections wait for others, up to <see cref="MaxDelay"/> after the previous batch. A request may
/// wait for a small share of the time since its connection's last result. So a new connection does not wait, nor does one that sends in a loop.</param>
/// <param name="sendAsync">Sends at most <see cref="RenewLeasesCommand.MaxCount"/> ids, and returns a result for each.</param>
internal sealed class LeaseBatcher<T>(TimeProvider time, bool gathers, Func<long[], Task<T[]>> sendAsync)
{
    /// <summary>A request may wait for the time since its connection's last result, divided by this.</summary>
    private const int DelayDivisor = 32;

    private static readonly TimeSpan MaxDelay = TimeSpan.FromMilliseconds(100);

    /// <summary>How long the next batch waits for the previous batch's result, so that a lost batch does not block the others until its deadline.</summary>
    private static readonly TimeSpan LongestWait = TimeSpan.FromMilliseconds(50);

    /// <summary>A connection's last result is remembered for one to two times this long.</summary>
    private static readonly TimeSpan Generation = TimeSpan.FromMinutes(1);

    private readonly Lock _gate = new();
    private readonly Dictionary<int, Queue<Request>> _waiting = [];

    /// <summary>The connections that have waiting requests, in round-robin order.</summary>
    private readonly Queue<int> _turns = new();

    private (TimeSpan Since, Dictionary<int, TimeSpan> Current, Dictionary<int, TimeSpan> Previous) _resultTimes = (default, [], []);

    /// <summary>When the next batch is due; null while nothing is being sent.</summary>
    private Deadline? _next;
    private int _count;

    private TimeSpan Now => time.GetElapsedTime(0);

    /// <summary>Adds a lease to a batch, and returns its result.</summary>
    /// <param name="connection">A hash of the caller's connection.</param>
    /// <param name="isUrgent">True if the request must not wait for others.</param>
    public Task<T> AddAsync(long id, int connection, bool isUrgent = false)
    {
        Request request = new(id, connection, new(TaskCreationOptions.RunContinuationsAsynchronously));
        (Deadline? next, TimeSpan delay) = (null, TimeSpan.Zero);
        lock (_gate)
        {
            if (!_waiting.TryGetValue(connection, out Queue<Request>? requests))
            {
                _waiting[connection] = requests = new(capacity: 1);
                _turns.Enqueue(connection);
            }

            requests.Enqueue(request);
            if (++_count < RenewLeasesCommand.MaxCount && !isUrgent
                && (_resultTimes.Current.TryGetValue(connection, out TimeSpan last) || _resultTimes.Previous.TryGetValue(connection, out last)))
            {
                delay = (Now - last) / DelayDivisor;
            }

            next = _next;
            _next ??= new Deadline(time, TimeSpan.Zero);
        }

        if (next is null)
        {
            _ = SendAllAsync();
        }

        next?.Advance(delay);
        return request.Caller.Task;
    }

    private async Task SendAllAsync()
    {
        while (Take() is ({ Length: > 0 } batch, { } next))
        {
            using (next)
            using (Deadline lost = new(time, LongestWait))
            {
                await Task.WhenAny(SendAsync(batch), lost.Passed);
                await Task.WhenAny(next.Passed);
            }
        }
    }

    private (Request[] Batch, Deadline? Next) Take()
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

            // A batch of one shows that nobody is there to wait for. Its caller may go on with another of its connections.
            _next = batch.Length == 0 ? null : new Deadline(time, gathers && batch.Length > 1 && _count == 0 ? MaxDelay : TimeSpan.Zero);
            return (batch, _next);
        }
    }

    private async Task SendAsync(Request[] batch)
    {
        try
        {
            T[] results = await sendAsync(Array.ConvertAll(batch, request => request.Id));
            NoteResults(gathers ? batch : []);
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

    private void NoteResults(Request[] batch)
    {
        lock (_gate)
        {
            TimeSpan now = Now;
            _resultTimes = now - _resultTimes.Since < Generation ? _resultTimes : (now, [], _resultTimes.Current);
            Array.ForEach(batch, request => _resultTimes.Current[request.Connection] = now);
        }
    }

    private readonly record struct Request(long Id, int Connection, TaskCompletionSource<T> Caller);

    /// <summary>A point in time that can only move closer. Thread-safe.</summary>
    private sealed class Deadline : IDisposable
    {
        private readonly TaskCompletionSource _passed = new();
        private readonly TimeProvider _time;
        private readonly ITimer? _timer;
        private TimeSpan _due;

        public Deadline(TimeProvider time, TimeSpan delay)
        {
            (_time, _due) = (time, time.GetElapsedTime(0) + delay);
            _timer = delay > TimeSpan.Zero ? time.CreateTimer(_ => _passed.TrySetResult(), null, delay, Timeout.InfiniteTimeSpan) : null;
        }

        public Task Passed => _timer is null ? Task.CompletedTask : _passed.Task;

        /// <summary>Makes the deadline pass after this delay at the latest. Timers cannot wait for less than a millisecond.</summary>
        public void Advance(TimeSpan delay)
        {
            if (delay < TimeSpan.FromMilliseconds(1))
            {
                _passed.TrySetResult();
                return;
            }

            lock (_passed)
            {
                if (_time.GetElapsedTime(0) + delay is var due && due < _due)
                {
                    _due = due;
                    _timer?.Change(delay, Timeout.InfiniteTimeSpan);
                }
            }
        }

        public void Dispose()
        {
            lock (_passed)
            {
                _due = TimeSpan.MinValue;
                _timer?.Dispose();
            }
        }
    }
}
