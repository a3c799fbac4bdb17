namespace RaftStore.Client;

/// <summary>Increments keys by compare-and-swap (ADR 31). Each key has at most one transaction in flight, which carries all increments that were waiting. The
/// transaction expects the value that this client saw last, and returns the current value if that was wrong.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class Incrementer(ClientContext context, IRaftStoreClient client)
{
    /// <summary>How many idle keys keep their last value. Forgetting a value costs one more round trip.</summary>
    private const int MaxIdleCounters = 4096;

    /// <summary>A client that always wins never notices the clients that lose, so it pauses after this many writes.</summary>
    private const int MaxWritesPerTurn = 64;

    /// <summary>The length of a pause. A loser needs one round trip to learn the value and one to write, after the one that it has in flight.</summary>
    private const int PauseRoundTrips = 3;

    /// <summary>A longer round trip includes a failover or a stall, and must not prolong the pause.</summary>
    private static readonly TimeSpan MaxRoundTrip = TimeSpan.FromMilliseconds(200);

    private readonly object _gate = new();
    private readonly Dictionary<CounterId, Counter> _busy = [];
    private readonly Dictionary<CounterId, Counter> _idle = [];

    public async Task<long> IncrementAsync(ByteSequence key, long amount, IncrementOptions? options, CancellationToken caller)
    {
        CounterId id = new(KeyRange.Only(key).Start.ToArray(), options?.Fence);
        ArgumentOutOfRangeException.ThrowIfLessThan(options?.InitialTtl ?? TimeSpan.MaxValue, TimeSpan.FromSeconds(1), nameof(options));
        if (caller.IsCancellationRequested)
        {
            throw new RaftStoreCanceledException(WriteOutcome.NotApplied, caller);
        }

        Increment increment = new(amount, options?.InitialTtl, context.Now);
        if (Enqueue(id, increment) is { } counter)
        {
            _ = RunAsync(id, counter);
        }

        using (caller.UnsafeRegister(_ => Cancel(increment, caller), null))
        {
            return await increment.Task.OnPool().ConfigureAwait(false);
        }
    }

    private static long? Parse(StoreEntry? entry) =>
        entry is null ? 0 : long.TryParse(entry.Value.Span, NumberStyles.Integer, CultureInfo.InvariantCulture, out long number) ? number : null;

    private static RaftStoreException NotANumber(ByteSequence key) => new(
        RaftStoreErrorCode.NotANumber, WriteOutcome.NotApplied, $"The value of '{key}' is not a decimal 64-bit integer. Put a number, or delete the key.");

    /// <returns>The counter if the caller must start its loop.</returns>
    private Counter? Enqueue(CounterId id, Increment increment)
    {
        lock (_gate)
        {
            bool isBusy = _busy.TryGetValue(id, out Counter? counter);
            counter ??= _busy[id] = _idle.Remove(id, out Counter? idle) ? idle : new Counter();
            counter.Waiting.Add(increment);
            return isBusy ? null : counter;
        }
    }

    private void Cancel(Increment increment, CancellationToken caller)
    {
        lock (_gate)
        {
            increment.TrySetException(new RaftStoreCanceledException(increment.IsInFlight ? WriteOutcome.Unknown : WriteOutcome.NotApplied, caller));
        }
    }

    private async Task RunAsync(CounterId id, Counter counter)
    {
        while (!TryRetire(id, counter))
        {
            if (counter.PausedUntil - context.Now is { Ticks: > 0 } pause)
            {
                await ClientRuntime.Delay(TimeSpan.FromMilliseconds(Math.Ceiling(pause.TotalMilliseconds)), context.Options.TimeProvider, default)
                    .ConfigureAwait(false);
            }

            Increment[] batch;
            lock (_gate)
            {
                batch = [.. counter.Waiting.Where(increment => !increment.Task.IsCompleted)];
                Array.ForEach(batch, increment => increment.IsInFlight = true);
            }

            try
            {
                await (batch.Length > 0 ? SwapAsync(id, counter, batch) : Task.CompletedTask).ConfigureAwait(false);
            }
            catch (Exception e)
            {
                Fail(id, counter, batch, e);
            }
        }
    }

    /// <summary>Drops the increments that have ended. If none is left, makes the counter idle.</summary>
    private bool TryRetire(CounterId id, Counter counter)
    {
        lock (_gate)
        {
            counter.Waiting.RemoveAll(increment => increment.Task.IsCompleted);
            counter.Waiting.ForEach(increment => increment.IsInFlight = false);
            if (counter.Waiting.Count > 0)
            {
                return false;
            }

            if (_idle.Count == MaxIdleCounters)
            {
                _idle.Clear();
            }

            counter.Waiting.Capacity = 0;
            _busy.Remove(id);
            _idle.Add(id, counter);
            return true;
        }
    }

    private async Task SwapAsync(CounterId id, Counter counter, Increment[] batch)
    {
        (ByteSequence key, StoreEntry? expected) = (id.Key, counter.Last);
        long sum = Parse(expected)!.Value;
        var results = new long?[batch.Length];
        for (int i = 0; i < batch.Length; i++)
        {
            Int128 next = (Int128)sum + batch[i].Amount;
            results[i] = next >= long.MinValue && next <= long.MaxValue ? sum = (long)next : null;
        }

        // An overflow is reported only after the transaction has confirmed the expected value. The get returns the id of a new lease.
        TxnBuilder txn = id.Fence is null ? client.Txn() : client.Txn().Fenced(id.Fence);
        txn = expected is null ? txn.IfAbsent(key) : txn.IfValue(key, expected.Value).IfLease(key, expected.Lease);
        if (Array.Exists(results, result => result is not null))
        {
            txn.Put(key, sum.ToString(CultureInfo.InvariantCulture), expected is null ? batch[0].InitialTtl : null, expected?.Lease);
        }

        TimeSpan sentAt = context.Now;
        TxnResult response = await txn.Get(key).Else().Get(key).CommitAsync().ConfigureAwait(false);
        StoreEntry? current = response.Operations[^1].Entry;
        counter.Last = Parse(current) is null ? throw NotANumber(key) : current;
        if (!response.Succeeded)
        {
            // The loser retries at once, while its value is fresh. It is the winner who backs off.
            counter.WritesPerTurn = expected is null ? counter.WritesPerTurn : 1;

            // The timeout starts at the first conflict. An increment may have spent a long time in a queue or an outage, and must still get its retry.
            Array.ForEach(batch, increment => increment.FirstConflictAt ??= context.Now);
            Expire(counter, increment => context.Now - increment.FirstConflictAt >= context.Options.Timeout, new(
                RaftStoreErrorCode.Timeout, WriteOutcome.NotApplied, $"Other clients kept changing '{key}' until the timeout. Spread it over several keys."));
            return;
        }

        if (++counter.Writes >= counter.WritesPerTurn)
        {
            counter.PausedUntil = context.Now + (ClientContext.Min(context.Now - sentAt, MaxRoundTrip) * PauseRoundTrips);
            (counter.Writes, counter.WritesPerTurn) = (0, Math.Min(counter.WritesPerTurn * 2, MaxWritesPerTurn));
        }

        for (int i = 0; i < batch.Length; i++)
        {
            _ = results[i] is { } result ? batch[i].TrySetResult(result) : batch[i].TrySetException(
                new RaftStoreException(RaftStoreErrorCode.Overflow, WriteOutcome.NotApplied, $"The sum for '{key}' does not fit into a 64-bit integer."));
        }
    }

    private void Fail(CounterId id, Counter counter, Increment[] batch, Exception failure)
    {
        // Only a response with a long value is too large to keep. So the comparison failed, and nothing was written.
        Exception reported = failure is RaftStoreException { Code: RaftStoreErrorCode.ResultForgotten } ? NotANumber(id.Key) : failure;
        Array.ForEach(batch, increment => increment.TrySetException(reported));
        if (failure is RaftStoreException { IsTransient: true } outage)
        {
            // Those that queued during most of the failed call would otherwise wait for a second timeout.
            Expire(counter, increment => context.Now - increment.QueuedAt >= context.Options.Timeout / 2, new(outage.Code, WriteOutcome.NotApplied,
                "The increment was not sent, because the store did not complete an earlier increment of the same key. See the inner exception.", outage));
        }
    }

    /// <summary>Fails the increments that have waited too long. Call it only while no transaction is in flight.</summary>
    private void Expire(Counter counter, Func<Increment, bool> isOverdue, RaftStoreException failure)
    {
        lock (_gate)
        {
            foreach (Increment increment in counter.Waiting.Where(isOverdue))
            {
                increment.TrySetException(failure);
            }
        }
    }

    /// <summary>A transaction has one fence, so increments with different fences are not combined.</summary>
    private readonly record struct CounterId(ByteSequence Key, Fence? Fence);

    private sealed class Increment(long amount, TimeSpan? initialTtl, TimeSpan queuedAt)
        : TaskCompletionSource<long>(TaskCreationOptions.RunContinuationsAsynchronously)
    {
        public long Amount => amount;

        public TimeSpan? InitialTtl => initialTtl;

        public TimeSpan QueuedAt => queuedAt;

        public TimeSpan? FirstConflictAt { get; set; }

        /// <summary>Whether a transaction that may succeed carries this increment. Needs the lock.</summary>
        public bool IsInFlight { get; set; }
    }

    /// <summary><see cref="Waiting"/> needs the lock. Only the counter's loop uses the other members.</summary>
    private sealed class Counter
    {
        /// <summary>The increments that are queued or in flight, oldest first.</summary>
        public List<Increment> Waiting { get; } = [];

        /// <summary>The last entry seen that held a number; null if the key is expected to be missing.</summary>
        public StoreEntry? Last { get; set; }

        /// <summary>The writes since the last pause.</summary>
        public int Writes { get; set; }

        /// <summary>Drops to 1 after a conflict, and doubles with each pause.</summary>
        public int WritesPerTurn { get; set; } = MaxWritesPerTurn;

        public TimeSpan PausedUntil { get; set; }
    }
}
