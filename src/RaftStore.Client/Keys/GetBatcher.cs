namespace RaftStore.Client;

/// <summary>
/// Combines concurrent linearizable gets. While a few requests are in flight, further gets are queued, and then sent as
/// read-only transactions. The gets stay linearizable, because a transaction is sent after all of them began. No get is
/// delayed by a timer to fill a batch. If a batch fails, its gets are retried separately.
/// </summary>
/// <remarks>
/// Thread-safe. Each request in flight takes a slot. A get that finds a free slot is sent by itself. When a request
/// ends, its slot passes to the next batch from the queue, or is freed if the queue is empty. A long queue gets extra
/// slots for early batches.
/// </remarks>
/// <param name="send">Sends one get, with a time limit.</param>
internal sealed class GetBatcher(
    ClientContext context,
    RequestRunner runner,
    Func<ByteSequence, TimeSpan, CancellationToken, Task<StoreEntry?>> send
)
{
    /// <summary>The maximum number of requests in flight before further gets are queued.</summary>
    private const int MaxInFlight = 2;

    /// <summary>
    /// This many queued gets are sent at once, without waiting for a response. So a burst from idle takes one round
    /// trip instead of two.
    /// </summary>
    private const int EarlyBatchKeys = 64;

    /// <summary>The maximum number of requests in flight, including early batches.</summary>
    private const int MaxInFlightInBurst = 6;

    /// <summary>The server's limit of operations in a transaction.</summary>
    private const int MaxKeys = 128;

    /// <summary>
    /// The maximum number of queued gets. Further gets are sent separately, and the <see cref="CallQueue"/> limits how
    /// long they wait.
    /// </summary>
    private const int MaxQueued = 256 * MaxKeys;

    /// <summary>
    /// The size limit of a key or value in a batch. A large key or value gains nothing from batching, and would delay
    /// the other gets in its batch.
    /// </summary>
    private const int MaxItemBytes = 8 << 10;

    /// <summary>
    /// The size limit of a batch's response. If the response is larger, the batch fails and its gets are sent
    /// separately, which is faster for large values.
    /// </summary>
    private const int MaxResponseBytes = 2 * MaxKeys * MaxItemBytes;

    /// <summary>How long batching is paused after a get returns a large value, or after a batch fails.</summary>
    private static readonly TimeSpan PauseTime = TimeSpan.FromSeconds(5);

    private readonly object _gate = new();
    private readonly Queue<Waiter> _queue = [];
    private int _inFlight;

    /// <summary>When the latest request in flight was sent.</summary>
    private TimeSpan _sentAt;

    /// <summary>When a batch last succeeded.</summary>
    private TimeSpan _servedAt;

    private TimeSpan _pausedUntil;

    public async Task<StoreEntry?> GetAsync(ByteSequence key, CancellationToken caller)
    {
        TimeSpan startedAt = context.Now;
        if (Enter(key, startedAt, out bool hasSlot, out List<Waiter>? early) is { } waiter)
        {
            _ = SendAsync(early);
            await ((Task)waiter.Task.OnPool().WaitAsync(caller)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (waiter.Task is { IsCompletedSuccessfully: true, Result: true })
            {
                return waiter.Entry;
            }
        }

        // Send this get by itself: it was not queued, its batch failed, or the caller has cancelled.
        StoreEntry? entry = null;
        try
        {
            TimeSpan timeout = ClientContext.Max(TimeLeft(startedAt), AttemptTimeoutMonitor.Tick);
            entry = await send(key, timeout, caller).ConfigureAwait(false);
            return entry;
        }
        finally
        {
            if (hasSlot && Leave(pauses: entry?.Value.Length > MaxItemBytes) is { } batch)
            {
                _ = SendAsync(batch);
            }
        }
    }

    /// <summary>
    /// The time that a get has left. As in the <see cref="CallQueue"/>, waiting does not count while the batches ahead
    /// succeed.
    /// </summary>
    private TimeSpan TimeLeft(TimeSpan startedAt) =>
        context.Options.Timeout - (context.Now - ClientContext.Max(startedAt, _servedAt));

    /// <param name="hasSlot">True if the get has taken a slot, which it must give up with <see cref="Leave"/>.</param>
    /// <param name="early">A batch to send now; null for none.</param>
    /// <returns>The queued get; null if the get must be sent separately.</returns>
    private Waiter? Enter(ByteSequence key, TimeSpan now, out bool hasSlot, out List<Waiter>? early)
    {
        lock (_gate)
        {
            hasSlot = _inFlight < MaxInFlight;
            early = null;
            if (hasSlot)
            {
                _inFlight++;
                _sentAt = now;
                return null;
            }

            // Bypass the queue if the key is empty or too long, the queue is full, batching is paused, or the requests
            // in flight have stalled.
            if (
                key.Length is 0 or > MaxItemBytes
                || _queue.Count == MaxQueued
                || now < _pausedUntil
                || now - _sentAt > AttemptTimeoutMonitor.StallTime
            )
            {
                return null;
            }

            Waiter waiter = new(key, now);
            _queue.Enqueue(waiter);
            if (_queue.Count >= EarlyBatchKeys && _inFlight < MaxInFlightInBurst)
            {
                _inFlight++;
                early = TakeBatch();
            }

            return waiter;
        }
    }

    /// <summary>
    /// Dequeues the next batch of gets when a request finishes. If no gets are queued, this method decrements the
    /// number of requests in flight.
    /// </summary>
    /// <param name="pauses">True to pause batching. The queued gets are then sent separately.</param>
    /// <returns>The gets to send now; null if there are none.</returns>
    private List<Waiter>? Leave(bool pauses)
    {
        lock (_gate)
        {
            if (pauses)
            {
                _pausedUntil = context.Now + PauseTime;
                while (_queue.TryDequeue(out Waiter? waiter))
                {
                    waiter.SetResult(false);
                }
            }

            if (_queue.Count == 0)
            {
                _inFlight--;
                return null;
            }

            return TakeBatch();
        }
    }

    private List<Waiter> TakeBatch()
    {
        List<Waiter> batch = new(Math.Min(_queue.Count, MaxKeys));
        while (batch.Count < MaxKeys && _queue.TryDequeue(out Waiter? waiter))
        {
            batch.Add(waiter);
        }

        _sentAt = context.Now;
        return batch;
    }

    /// <summary>
    /// Sends a batch that has a slot, and then further batches until the queue is empty. Does nothing for null.
    /// </summary>
    private async Task SendAsync(List<Waiter>? batch)
    {
        while (batch is not null)
        {
            bool isRead = await TryReadAsync(batch).ConfigureAwait(false);
            batch.ForEach(waiter => waiter.SetResult(isRead));
            batch = Leave(pauses: !isRead || batch.Exists(waiter => waiter.Entry?.Value.Length > MaxItemBytes));
        }
    }

    private async Task<bool> TryReadAsync(List<Waiter> batch)
    {
        try
        {
            ByteSequence[] keys = [.. batch.Select(waiter => waiter.Key)];
            ApiRequest request = ApiRequest.Read("/v1/txn", "get-batch") with
            {
                Method = HttpMethod.Post,
                ContentType = ApiRequest.Json,
            };
            request = request with
            {
                Body = GetBatchJson.Write(keys),
                IsBackground = true,
                MaxResponseBytes = MaxResponseBytes,
            };

            // Give the batch only half of the remaining timeout, to leave time for sending the gets separately if it
            // fails.
            TimeSpan timeout = TimeLeft(batch[0].StartedAt) / 2;
            ApiResponse response = await runner
                .RunAsync(request, timeout, CancellationToken.None)
                .ConfigureAwait(false);
            List<StoreEntry?> entries = GetBatchJson.Read(response.EnsureSuccess().Body, keys);
            for (int i = 0; i < batch.Count; i++)
            {
                batch[i].Entry = entries[i];
            }

            _servedAt = context.Now;
            return true;
        }
        catch (Exception e)
        {
            ClientLog.BackgroundFailed(context.Log, "get-batch", e);
            return false;
        }
    }

    /// <summary>
    /// A queued get. If the get's batch succeeds, <see cref="Entry"/> is set and the task completes with true.
    /// </summary>
    private sealed class Waiter(ByteSequence key, TimeSpan startedAt)
        : TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously)
    {
        public ByteSequence Key => key;

        public TimeSpan StartedAt => startedAt;

        public StoreEntry? Entry { get; set; }
    }
}
