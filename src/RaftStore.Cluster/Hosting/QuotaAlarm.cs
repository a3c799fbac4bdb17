using RaftStore.Kv.Reads;

namespace RaftStore.Cluster.Hosting;

/// <summary>Logs when the store is nearly full, before puts are refused. To avoid repeated warnings, the threshold for clearing the alarm is lower than the
/// threshold for raising it. Not thread-safe.</summary>
/// <param name="ownBytes">The node's own quota; 0 for none.</param>
internal sealed class QuotaAlarm(ILogger log, long ownBytes)
{
    private const int QuietPercent = 85;

    private bool _isOn;

    /// <summary>Logs if the store has crossed a threshold since the last call.</summary>
    public void Check(KvView view)
    {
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
