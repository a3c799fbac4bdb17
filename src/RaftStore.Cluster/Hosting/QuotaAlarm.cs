using RaftStore.Cluster.Limits;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Tables;

namespace RaftStore.Cluster.Hosting;

/// <summary>
/// Logs when the store is nearly full, before puts are refused. To avoid repeated warnings, the threshold for clearing
/// the alarm is lower than the threshold for raising it. It also logs that history was compacted, or that logins ended,
/// for lack of space. Not thread-safe.
/// </summary>
/// <param name="ownBytes">The node's own quota; 0 for none.</param>
internal sealed class QuotaAlarm(ILogger log, long ownBytes)
{
    /// <summary>The alarm ends once the store uses less than this share of its quota.</summary>
    private const int QuietPercent = 85;

    private readonly LogThrottle _evictions = new(intervalMs: 3_600_000);
    private readonly LogThrottle _loginEvictions = new(intervalMs: 60_000);
    private long _evictedRevision;
    private long _evictedLogins;
    private bool _isOn;

    /// <summary>Logs if the store has crossed a threshold since the last call.</summary>
    public void Check(KvView view)
    {
        if (view.EvictedRevision > _evictedRevision && _evictions.TryPass(view.ClusterTimeMs, out _))
        {
            NodeLog.HistoryEvicted(log, view.EvictedRevision, view.AppliedIndex);
        }

        _evictedRevision = view.EvictedRevision;
        LoginEvictions logins = view.Table<LoginsView>().Evictions;
        if (logins.Count > _evictedLogins && _loginEvictions.TryPass(view.ClusterTimeMs, out _))
        {
            NodeLog.LoginEvicted(
                log,
                view.Table<AuthView>().Find(logins.Account)?.Name,
                logins.Logins,
                view.AppliedIndex
            );
        }

        _evictedLogins = logins.Count;
        QuotaUsage use = QuotaUsage.Of(view, ownBytes);
        if (!_isOn && use.IsNearlyFull)
        {
            _isOn = true;
            NodeLog.QuotaNearlyReached(log, use.UsedBytes, use.LimitBytes, view.AppliedIndex);
        }
        else if (_isOn && use.Percent < QuietPercent)
        {
            _isOn = false;
            NodeLog.QuotaRecovered(log, use.UsedBytes, use.LimitBytes, view.AppliedIndex);
        }
    }
}
