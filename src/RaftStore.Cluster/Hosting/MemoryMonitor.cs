using System.Diagnostics;
using RaftStore.Cluster.Limits;
using RaftStore.Kv;
using RaftStore.Node;
using RaftStore.Node.Runtime;

namespace RaftStore.Cluster.Hosting;

/// <summary>Keeps garbage from pushing the process beyond its memory budget, and tells the node if memory runs short all the same. A leader then refuses
/// puts.</summary>
/// <remarks>That is the last resort. Usually the quota keeps the store within the budget, but not before rules version 3, and not on a node that is smaller
/// than the cluster knows.</remarks>
internal sealed class MemoryMonitor : IDisposable
{
    private const int IntervalMs = 50;

    /// <summary>After a forced collection, the next one waits this many times as long as that one took.</summary>
    private const int PauseFactor = 10;

    private readonly Replica _replica;
    private readonly MemoryBudget _budget;
    private readonly IProcessTuning? _tuning;
    private readonly ILogger _log;
    private readonly Lock _gate = new();
    private readonly Timer _timer;
    private bool _isLow;
    private long _nextCollectionMs;

    // Resident memory besides the store, and the live heap, after the last forced collection.
    private long _collectedBytes;
    private long _liveHeapBytes;

    /// <summary>Starts monitoring.</summary>
    /// <param name="tuning">Null in an embedded server. It shares the heap with its host, so it forces no collection and counts only the store.</param>
    public MemoryMonitor(Replica replica, MemoryBudget budget, IProcessTuning? tuning, ILogger log)
    {
        (_replica, _budget, _tuning, _log) = (replica, budget, tuning, log);
        _timer = new Timer(_ => Check(), state: null, IntervalMs, IntervalMs);
    }

    /// <inheritdoc/>
    public void Dispose() => _timer.Dispose();

    /// <summary>Whether memory is short. Two thresholds keep that from flapping.</summary>
    /// <param name="limits">The cluster's settings; null while the node has no state.</param>
    internal static bool IsLow(MemoryBudget budget, KvLimits? limits, long storeBytes, long liveHeapBytes, bool wasLow)
    {
        long margin = wasLow ? budget.TotalBytes / 32 : 0;
        return storeBytes + liveHeapBytes + margin > budget.TotalBytes / 16 * 15
            || (limits?.EffectiveQuotaBytes > budget.QuotaBytes && storeBytes + margin > budget.QuotaBytes);
    }

    private void Check()
    {
        if (!_gate.TryEnter())
        {
            return;
        }

        try
        {
            long storeBytes = _replica.StoreMemoryBytes;
            CollectIfDue(storeBytes);
            _liveHeapBytes = Math.Min(_liveHeapBytes, GC.GetTotalMemory(forceFullCollection: false));
            if (IsLow(_budget, _replica.View?.Limits, storeBytes, _liveHeapBytes, _isLow) != _isLow)
            {
                _isLow = !_isLow;
                _replica.ReportMemory(_isLow);
                Log(storeBytes + _liveHeapBytes);
            }
        }
        finally
        {
            _gate.Exit();
        }
    }

    /// <summary>The collector knows nothing of the store, and would let garbage fill the machine.</summary>
    private void CollectIfDue(long storeBytes)
    {
        // Asking the system is slow, and needless while most of the budget is free.
        if (_tuning is null || (!_isLow && storeBytes + GC.GetTotalMemory(forceFullCollection: false) < _budget.TotalBytes / 16))
        {
            return;
        }

        long residentBytes = Environment.WorkingSet;
        _collectedBytes = Math.Min(_collectedBytes, residentBytes - storeBytes);
        bool hasGrown = residentBytes > _budget.TotalBytes / 4 * 3 && residentBytes - storeBytes > _collectedBytes + (_budget.TotalBytes / 32);
        if ((hasGrown || (_isLow && Environment.TickCount64 >= _nextCollectionMs + 1000)) && Environment.TickCount64 >= _nextCollectionMs)
        {
            Stopwatch pause = Stopwatch.StartNew();
            _tuning.CollectGarbage();
            _nextCollectionMs = Environment.TickCount64 + (PauseFactor * pause.ElapsedMilliseconds);
            _collectedBytes = Environment.WorkingSet - _replica.StoreMemoryBytes;
            _liveHeapBytes = GC.GetTotalMemory(forceFullCollection: false);
        }
    }

    private void Log(long usedBytes)
    {
        NodeStatus status = _replica.Status;
        if (_isLow)
        {
            NodeLog.MemoryLow(_log, usedBytes, _budget.TotalBytes, status.Term, status.AppliedIndex);
        }
        else
        {
            NodeLog.MemoryRecovered(_log, usedBytes, _budget.TotalBytes, status.Term, status.AppliedIndex);
        }
    }
}
