using RaftStore.Client;

namespace RaftStore.Kvctl.Migration;

/// <summary>
/// Keeps several transactions in flight, so that they share the cluster's syncs and round trips. They may commit in any
/// order, so transactions that have a key in common never overlap. Not thread-safe.
/// </summary>
/// <param name="commit">Sends a transaction, and returns its revision; null if a condition failed.</param>
internal sealed class BatchPipeline(Func<List<ImportChange>, Task<long?>> commit)
{
    /// <summary>
    /// The most transactions in flight. Each takes a connection, and a few are enough to hide the wait for a sync.
    /// </summary>
    public const int MaxInFlight = 8;

    /// <summary>The most keys and values in flight, in bytes. Even the smallest node has room for them.</summary>
    private const long MaxInFlightBytes = 1 << 20;

    /// <summary>The transactions that are not counted yet, oldest first.</summary>
    private readonly List<SentBatch> _inFlight = [];

    /// <summary>The keys of <see cref="_inFlight"/>.</summary>
    private readonly HashSet<ByteSequence> _keys = [];

    /// <summary>
    /// The keys of transactions that were repeated after an unknown outcome, with that failure. The first attempt may
    /// still arrive, and would overwrite a later value.
    /// </summary>
    private readonly Dictionary<ByteSequence, RaftStoreException> _unsettled = [];

    /// <summary>Drops to 1 once a transaction has failed in a way that the others may have caused.</summary>
    private int _limit = MaxInFlight;

    /// <summary>How many changes the cluster has confirmed.</summary>
    public long Done { get; private set; }

    /// <summary>The highest revision that was written; null if there is none.</summary>
    public long? Revision { get; private set; }

    /// <summary>Commits a transaction after all earlier ones, and waits for it.</summary>
    /// <returns>False if a condition failed.</returns>
    public async Task<bool> CommitAloneAsync(List<ImportChange> batch)
    {
        await DrainAsync();
        ThrowIfUnsettled(batch);
        if (await commit(batch) is not { } revision)
        {
            return false;
        }

        Count(batch, revision);
        return true;
    }

    /// <summary>
    /// Sends puts that have no conditions, as soon as there is room. It does not wait for the result.
    /// </summary>
    /// <remarks>If an earlier transaction has failed, this method throws its error, and sends nothing.</remarks>
    public async Task SendAsync(List<ImportChange> batch)
    {
        long bytes = batch.Sum(change => change.Bytes);
        while (_inFlight.Count > 0 && MustWait(batch, bytes))
        {
            await FinishOldestAsync();
        }

        ThrowIfUnsettled(batch);
        _keys.UnionWith(batch.Select(change => change.Key));
        _inFlight.Add(new SentBatch(batch, bytes, commit(batch)));
        if (_inFlight.Count > 1)
        {
            _inFlight.ForEach(sent => sent.HasOverlapped = true);
        }
    }

    /// <summary>
    /// Waits until all transactions are confirmed, or throws the error of the oldest that has failed.
    /// </summary>
    public async Task DrainAsync()
    {
        while (_inFlight.Count > 0)
        {
            await FinishOldestAsync();
        }
    }

    /// <summary>
    /// After an error, waits for the transactions that are still in flight, and counts the confirmed ones.
    /// </summary>
    /// <returns>
    /// The error to report. That is <paramref name="failure"/>, unless it would hide that a transaction's outcome is
    /// unknown.
    /// </returns>
    public async Task<Exception> StopAsync(Exception failure)
    {
        Exception reported = failure;
        while (_inFlight.Count > 0)
        {
            SentBatch sent = TakeOldest();
            try
            {
                Count(sent.Changes, await sent.Result);
            }
            catch (Exception other) when (other is RaftStoreException or OperationCanceledException)
            {
                if (other.MayHaveBeenApplied() && !reported.MayHaveBeenApplied())
                {
                    reported = other;
                }
            }
        }

        return reported;
    }

    private bool MustWait(List<ImportChange> batch, long bytes)
    {
        // Together, the transactions need no more of a node's memory than a single large one.
        bool isFull = _inFlight.Count >= _limit || _inFlight.Sum(sent => sent.Bytes) + bytes > MaxInFlightBytes;
        bool hasFailed = _inFlight.Exists(sent => sent.Result.IsFaulted || sent.Result.IsCanceled);
        return isFull || hasFailed || batch.Exists(change => _keys.Contains(change.Key));
    }

    private async Task FinishOldestAsync()
    {
        SentBatch oldest = TakeOldest();
        try
        {
            Count(oldest.Changes, await oldest.Result);
        }
        catch (RaftStoreException failure) when (failure.IsTransient && oldest.HasOverlapped)
        {
            // The others may have used up the link, or this client's share of requests or connections.
            _limit = 1;
            await RepeatAloneAsync(oldest.Changes, failure);
        }
    }

    private async Task RepeatAloneAsync(List<ImportChange> batch, RaftStoreException failure)
    {
        if (failure.MayHaveBeenApplied())
        {
            batch.ForEach(change => _unsettled[change.Key] = failure);
        }

        Task others = Task.WhenAll(_inFlight.Select(sent => sent.Result));
        await others.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        try
        {
            Count(batch, await commit(batch));
        }
        catch (RaftStoreException) when (failure.MayHaveBeenApplied())
        {
            throw failure;
        }
    }

    private void ThrowIfUnsettled(List<ImportChange> batch)
    {
        foreach (ImportChange change in batch)
        {
            if (_unsettled.TryGetValue(change.Key, out RaftStoreException? failure))
            {
                throw failure;
            }
        }
    }

    private SentBatch TakeOldest()
    {
        SentBatch oldest = _inFlight[0];
        _inFlight.RemoveAt(0);
        _keys.ExceptWith(oldest.Changes.Select(change => change.Key));
        return oldest;
    }

    private void Count(List<ImportChange> batch, long? revision)
    {
        if (revision is null)
        {
            throw new InvalidOperationException("A transaction without conditions has failed a condition.");
        }

        Done += batch.Count;
        Revision = Math.Max(Revision ?? 0, revision.Value);
    }

    private sealed record SentBatch(List<ImportChange> Changes, long Bytes, Task<long?> Result)
    {
        /// <summary>True if another transaction was in flight at the same time.</summary>
        public bool HasOverlapped { get; set; }
    }
}
