using RaftStore.Node.Waiters;

namespace RaftStore.Node.Writes;

/// <summary>Decides whether writes wait for a larger batch before they are proposed or forwarded (ADR 37). Event loop only.</summary>
/// <remarks>Each batch costs messages, syncs and thread switches on every node. That cost limits throughput only while the CPU is saturated, so writes never
/// wait otherwise. A batch waits only for the writers that are usually busy elsewhere: the peak concurrency minus the mean. If the clients spend their time
/// waiting for this node, that difference is near 0, and a delay would only slow them down.</remarks>
/// <param name="maxDelayMs">The longest wait in milliseconds; 0 disables the delay.</param>
internal sealed class CommitDelay(int maxDelayMs)
{
    /// <summary>Concurrency and latency are measured over windows of this length.</summary>
    private const int WindowMs = 250;

    /// <summary>With fewer concurrent writes, a larger batch saves too little to be worth a wait.</summary>
    private const int MinConcurrency = 8;

    /// <summary>A smaller batch was not worth a wait.</summary>
    private const int MinUsefulBatchSize = 3;

    /// <summary>In a batch of this size, the writes already cost far more than the batch.</summary>
    private const int MaxBatchSize = 32;

    /// <summary>Batches are at most this many times their mean latency apart, so a fast cluster waits only briefly.</summary>
    private const int LatencyFactor = 8;

    /// <summary>A write stops waiting this long before its deadline, so that it can still commit.</summary>
    private const int DeadlineMarginMs = 250;

    // The limits that the last window gave, and the size of the open batch.
    private long _targetSize;
    private long _intervalMs;
    private long _size;

    // True from a batch that stayed small until writes are concurrent again. Otherwise, each write of a sequential client would wait between bursts.
    private bool _isSuspended;

    // The current window. The fields in milliseconds are integrals of a number of writes over time.
    private (long StartMs, int PeakConcurrency, long Submitted, long WaitingMs, long InFlightMs) _window;
    private (long AtMs, int Waiting, int InFlight) _sample;

    /// <summary>True while the machine has no CPU time to spare.</summary>
    public bool IsCpuSaturated { get; set; }

    /// <summary>The time at which the open batch stops waiting, in milliseconds. It counts from the previous batch, so a write after a pause never
    /// waits.</summary>
    public long DueMs { get; private set; }

    /// <summary>How much the open batch still lacks, as <see cref="WriteWaiter.BatchSizeOf"/> counts; 0 if the batch must not wait any longer.</summary>
    public int RemainingBatchSize(long nowMs) => IsCpuSaturated && !_isSuspended && nowMs < DueMs ? (int)Math.Max(0, _targetSize - _size) : 0;

    /// <summary>Adds a write to the open batch.</summary>
    public void Add(ReadOnlySpan<byte> command, long deadlineMs)
    {
        _size += WriteWaiter.BatchSizeOf(command);
        DueMs = Math.Min(DueMs, deadlineMs - DeadlineMarginMs);
    }

    /// <summary>Closes the open batch if it is full or due. Call this once in each iteration.</summary>
    /// <param name="nowMs">The time in milliseconds.</param>
    /// <param name="waiting">The writes that are not submitted yet.</param>
    /// <returns>True if the waiting writes should be submitted now.</returns>
    public bool TryClose(long nowMs, int waiting)
    {
        if (_sample.AtMs >= _window.StartMs + WindowMs)
        {
            EndWindow();
        }

        if (waiting == 0 || RemainingBatchSize(nowMs) > 0)
        {
            return false;
        }

        _isSuspended |= _size < MinUsefulBatchSize;
        _window.Submitted += waiting;
        (_size, DueMs) = (0, nowMs + _intervalMs);
        return true;
    }

    /// <summary>Measures the load. Call this at the end of each iteration.</summary>
    /// <param name="nowMs">The time in milliseconds.</param>
    /// <param name="waiting">The writes that are not submitted yet.</param>
    /// <param name="inFlight">The writes that are submitted and unfinished.</param>
    public void Sample(long nowMs, int waiting, int inFlight)
    {
        _window.WaitingMs += _sample.Waiting * (nowMs - _sample.AtMs);
        _window.InFlightMs += _sample.InFlight * (nowMs - _sample.AtMs);
        _window.PeakConcurrency = Math.Max(_window.PeakConcurrency, waiting + inFlight);
        _isSuspended &= waiting + inFlight < MinUsefulBatchSize;
        _sample = (nowMs, waiting, inFlight);

        // Writes that could not be submitted, for example during an election, must not wait a second time.
        DueMs = _size == 0 && waiting > 0 ? nowMs : DueMs;
    }

    private void EndWindow()
    {
        double meanConcurrency = (double)(_window.WaitingMs + _window.InFlightMs) / (_sample.AtMs - _window.StartMs);
        _targetSize = _window.PeakConcurrency < MinConcurrency ? 0 : (long)Math.Min(_window.PeakConcurrency - meanConcurrency, MaxBatchSize);

        // Little's law gives the mean latency.
        _intervalMs = Math.Min(LatencyFactor * _window.InFlightMs / Math.Max(1, _window.Submitted), maxDelayMs);
        _window = (_sample.AtMs, 0, 0, 0, 0);
    }
}
