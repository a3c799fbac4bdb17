using System.Diagnostics;
using RaftStore.Cluster.Overload;
using RaftStore.Kv;
using RaftStore.Node;
using RaftStore.Node.Runtime;

namespace RaftStore.Cluster.Hosting;

/// <summary>
/// Forces garbage collections to keep the process within its memory budget, and notifies the node if memory is still
/// low. A leader that is low on memory rejects puts.
/// </summary>
/// <remarks>
/// Rejecting puts is the last resort, because the quota normally keeps the store within the budget. The store can still
/// outgrow the budget if the cluster's quota is too large for this node's memory.
/// </remarks>
internal sealed class MemoryMonitor : IDisposable
{
    private const int IntervalMs = 50;

    /// <summary>
    /// The interval while memory use stands still. It is short enough to notice the start of a burst.
    /// </summary>
    private const int IdleIntervalMs = 250;

    /// <summary>Memory use stands still if it changes by less than this between two checks.</summary>
    private const long IdleBytes = 256 << 10;

    /// <summary>
    /// The minimum time between forced garbage collections, as a multiple of the last collection's duration. It does
    /// not apply above the budget, where slower writes are better than a killed process.
    /// </summary>
    private const int PauseFactor = 10;

    /// <summary>
    /// A forced collection that stops the process for this long comes too close to the default election timeout.
    /// </summary>
    private const int LongPauseMs = 200;

    /// <summary>
    /// While memory is low, it is collected even without growth, but only after this additional wait.
    /// </summary>
    private const int LowMemoryWaitMs = 1000;

    /// <summary>How often a write is copied: into operations, a command, a log entry and the store.</summary>
    private const int WriteCopies = 4;

    private readonly Replica _replica;
    private readonly MemoryBudget _budget;
    private readonly IProcessTuning? _tuning;
    private readonly ILogger _log;

    /// <summary>Guards the decision to collect, which any thread may ask for.</summary>
    private readonly Lock _gate = new();

    private volatile bool _isStopped;
    private int _intervalMs = IntervalMs;
    private bool _isLow;
    private long _warnedQuotaBytes;
    private long _nextCollectionMs;
    private long _lastPauseMs;

    /// <summary>The copies of the messages that have arrived since one of them last caused a check.</summary>
    private long _arrivedBytes;

    /// <summary>The store's size plus all bytes ever allocated, at the last check.</summary>
    private long _checkedBytes;

    // Two sizes measured after the last forced garbage collection: the resident memory outside the store, and the live
    // heap. A later measurement includes garbage, so it may lower them, but only the next collection may raise them.
    private long _residentOutsideStoreBytes;
    private long _liveHeapBytes;

    /// <summary>Starts monitoring.</summary>
    /// <param name="tuning">
    /// Null if the server is embedded in another application and shares that application's heap. If null, the monitor
    /// never forces a garbage collection, and measures only the store's memory.
    /// </param>
    public MemoryMonitor(
        Replica replica,
        MemoryBudget budget,
        IProcessTuning? tuning,
        Supervisor supervisor,
        ILogger log
    )
    {
        _replica = replica;
        _budget = budget;
        _tuning = tuning;
        _log = log;
        budget.MakeRoomFor = MakeRoomFor;

        // A timer would wake several threads for each check, and would fire late while the thread pool is busy.
        supervisor.StartThread(Job.MemoryMonitor, "raftstore-memory", Run);
    }

    /// <inheritdoc/>
    public void Dispose() => _isStopped = true;

    /// <summary>
    /// Collects garbage on the caller's thread if the copies of a message would not fit otherwise. The periodic check
    /// alone comes too late, because the largest writes can allocate a whole budget within its interval.
    /// </summary>
    public void MakeRoomFor(long messageBytes)
    {
        long copyBytes = messageBytes * WriteCopies;
        if (
            messageBytes > MemoryBudget.FreeBytes
            && Interlocked.Add(ref _arrivedBytes, copyBytes) >= MarginBytes(_budget)
        )
        {
            Volatile.Write(ref _arrivedBytes, 0);
            CollectIfDue(_replica.StoreMemoryBytes, copyBytes);
        }
    }

    /// <summary>
    /// Whether memory is low. To avoid flapping, the low-memory state ends only when usage is well below the threshold.
    /// </summary>
    /// <param name="limits">The cluster's settings; null while the node has no state.</param>
    internal static bool IsLow(MemoryBudget budget, KvLimits? limits, long storeBytes, long liveHeapBytes, bool wasLow)
    {
        long margin = wasLow ? MarginBytes(budget) : 0;
        bool isProcessFull = storeBytes + liveHeapBytes + margin > LowThresholdBytes(budget);
        bool isQuotaTooLarge = limits is { } known && known.EffectiveQuotaBytes > budget.Shares.Quota;
        return isProcessFull || (isQuotaTooLarge && storeBytes + margin > budget.Shares.Quota);
    }

    /// <summary>
    /// Whether to avoid another long pause. A background collection frees garbage for reuse, but returns little to the
    /// OS. So the process may exceed its budget by an eighth, which the default budget leaves free in a container.
    /// </summary>
    internal static bool MayCollectInBackground(MemoryBudget budget, long residentBytes, long lastPauseMs) =>
        lastPauseMs >= LongPauseMs && residentBytes < budget.TotalBytes / 8 * 9;

    /// <summary>Memory is low once less than a sixteenth of the budget is free.</summary>
    private static long LowThresholdBytes(MemoryBudget budget) => budget.TotalBytes / 16 * 15;

    /// <summary>The smallest change of memory use that counts as recovery or growth: about 3% of the budget.</summary>
    private static long MarginBytes(MemoryBudget budget) => budget.TotalBytes / 32;

    private void Run()
    {
        Thread.Sleep(_intervalMs);
        while (!_isStopped)
        {
            Check();
            Thread.Sleep(_intervalMs);
        }
    }

    private void Check()
    {
        long storeBytes = _replica.StoreMemoryBytes;

        // The larger the store, the less memory is left for requests and responses.
        _budget.ReportStore(storeBytes, _replica.View?.Limits.MaxValueBytes ?? 0);
        WarnIfTooSmall();
        CollectIfDue(storeBytes, comingBytes: 0);
        _liveHeapBytes = Math.Min(_liveHeapBytes, GC.GetTotalMemory(forceFullCollection: false));
        if (IsLow(_budget, _replica.View?.Limits, storeBytes, _liveHeapBytes, _isLow) != _isLow)
        {
            _isLow = !_isLow;
            _replica.ReportMemory(_isLow);
            Log(storeBytes + _liveHeapBytes);
        }

        // Check less often while the process is idle.
        long bytes = storeBytes + GC.GetTotalAllocatedBytes();
        _intervalMs = _isLow || Math.Abs(bytes - _checkedBytes) >= IdleBytes ? IntervalMs : IdleIntervalMs;
        _checkedBytes = bytes;
    }

    /// <summary>Warns once for each quota that a read replica cannot hold. A voter lowers the quota instead.</summary>
    private void WarnIfTooSmall()
    {
        // The quota is known once the replica has caught up, and the leader has derived a quota from the voters'
        // memory.
        if (
            _replica
                is {
                    Status: { FreshAsOfMs: >= 0 } status,
                    View.Limits: { MemoryQuotaBytes: not KvLimits.None, EffectiveQuotaBytes: var quota }
                }
            && quota > _budget.Shares.Quota
            && quota != _warnedQuotaBytes
            && status.AppliedConfiguration.IsReadReplica(status.Id)
        )
        {
            _warnedQuotaBytes = quota;
            NodeLog.ReadReplicaTooSmall(_log, _budget.Shares.Quota, quota);
        }
    }

    /// <summary>
    /// Forces a garbage collection when needed. The store's memory is unmanaged, so the garbage collector
    /// underestimates memory use and would collect too late.
    /// </summary>
    /// <param name="comingBytes">What is about to be allocated.</param>
    private void CollectIfDue(long storeBytes, long comingBytes)
    {
        // Asking the OS for the working set is slow, so skip the check while most of the memory budget is free.
        long smallUseBytes = _budget.TotalBytes / 16;
        if (_tuning is null || (!_isLow && storeBytes + GC.GetTotalMemory(forceFullCollection: false) < smallUseBytes))
        {
            return;
        }

        using Lock.Scope scope = _gate.EnterScope();
        long residentBytes = Environment.WorkingSet;
        _residentOutsideStoreBytes = Math.Min(_residentOutsideStoreBytes, residentBytes - storeBytes);
        residentBytes += comingBytes;

        // Collect if the process is near its budget, and the memory outside the store has grown since the last
        // collection. While memory is low, also collect without growth, to notice a recovery.
        long threeQuartersBytes = _budget.TotalBytes / 4 * 3;
        bool hasGrown =
            residentBytes > threeQuartersBytes
            && residentBytes - storeBytes > _residentOutsideStoreBytes + MarginBytes(_budget);
        if (hasGrown && !_isLow && MayCollectInBackground(_budget, residentBytes, _lastPauseMs))
        {
            GC.Collect(GC.MaxGeneration, GCCollectionMode.Forced, blocking: false);
            _residentOutsideStoreBytes = residentBytes - storeBytes;
        }
        else if (
            (hasGrown || (_isLow && Environment.TickCount64 >= _nextCollectionMs + LowMemoryWaitMs))
            && (Environment.TickCount64 >= _nextCollectionMs || residentBytes > _budget.TotalBytes)
        )
        {
            Stopwatch pause = Stopwatch.StartNew();
            _tuning.CollectGarbage();
            _lastPauseMs = pause.ElapsedMilliseconds;
            _nextCollectionMs = Environment.TickCount64 + (PauseFactor * _lastPauseMs);
            _residentOutsideStoreBytes = Environment.WorkingSet - _replica.StoreMemoryBytes;
            _liveHeapBytes = GC.GetTotalMemory(forceFullCollection: false);
        }
    }

    private void Log(long usedBytes)
    {
        ReplicaStatus status = _replica.Status;
        if (_isLow && status.Configuration.IsReadReplica(status.Id))
        {
            NodeLog.ReadReplicaMemoryLow(_log, usedBytes, _budget.Shares.Quota, status.Term, status.AppliedIndex);
        }
        else if (_isLow)
        {
            // Name the limit that was reached: a store can outgrow its own share while the rest of the budget is free.
            NodeLog.MemoryLow(
                _log,
                usedBytes,
                usedBytes < LowThresholdBytes(_budget) ? _budget.Shares.Quota : _budget.TotalBytes,
                status.Term,
                status.AppliedIndex
            );
        }
        else
        {
            NodeLog.MemoryRecovered(_log, usedBytes, _budget.TotalBytes, status.Term, status.AppliedIndex);
        }
    }
}
