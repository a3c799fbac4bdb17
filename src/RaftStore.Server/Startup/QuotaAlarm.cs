using RaftStore.Kv;

namespace RaftStore.Server.Startup;

/// <summary>Logs when the store is nearly full, before puts are refused. Two thresholds keep it from repeating itself. Not thread-safe.</summary>
internal sealed class QuotaAlarm(ILogger log)
{
    private const int AlarmPercent = 90;
    private const int QuietPercent = 85;

    private bool _isOn;

    /// <summary>True if most of the quota is used.</summary>
    public static bool IsNearlyFull(KvView view) => IsNearlyFull(view.UsedBytes, view.Limits.QuotaBytes);

    /// <inheritdoc cref="IsNearlyFull(KvView)"/>
    public static bool IsNearlyFull(long usedBytes, long quotaBytes) => PercentOf(usedBytes, quotaBytes) >= AlarmPercent;

    /// <summary>True if puts are refused, or soon will be. That is etcd's alarm NOSPACE.</summary>
    public static bool IsRaised(KvView view) => view.Limits.IsReadOnly || IsNearlyFull(view);

    /// <summary>Compares the state with the last one.</summary>
    public void Look(KvView view)
    {
        int percent = PercentOf(view.UsedBytes, view.Limits.QuotaBytes);
        if (!_isOn && percent >= AlarmPercent)
        {
            _isOn = true;
            StartupLog.QuotaNearlyReached(log, view.UsedBytes, view.Limits.QuotaBytes, view.AppliedIndex);
        }
        else if (_isOn && percent < QuietPercent)
        {
            _isOn = false;
            StartupLog.QuotaHasRoom(log, view.UsedBytes, view.Limits.QuotaBytes, view.AppliedIndex);
        }
    }

    private static int PercentOf(long usedBytes, long quotaBytes) => (int)(usedBytes * 100.0 / quotaBytes);
}
