using RaftStore.Kv.Tables;

namespace RaftStore.Kv.State;

/// <summary>Keeps the prefixes with a quota from pushing out everybody's history. What they add is first their own debt, and counts towards history's share
/// only as time pays it off. It is a leaky bucket that uses only replicated values (ADR 51).</summary>
internal sealed class HistoryThrottle(KvState state)
{
    /// <summary>In this time, debts of half the room are paid off. Kubernetes keeps its history as long. A longer time would lower the rate of every
    /// tenant.</summary>
    private const long WindowSeconds = 300;

    /// <summary>The history that does not count towards its share yet. A cluster that keeps no history has none to protect.</summary>
    internal long DebtBytes => state.Limits.HistoryPercent == 0 ? 0 : state.Quotas.DebtBytes;

    /// <summary>The bytes that the keys leave free. The lower bound leaves tenants a useful rate in a store that is nearly full.</summary>
    private long FreeBytes
    {
        get
        {
            long quotaBytes = Math.Min(state.Limits.EffectiveQuotaBytes, state.Limits.SpaceQuotaBytes);
            return Math.Max(quotaBytes - state.LiveBytes, quotaBytes / 16);
        }
    }

    /// <summary>The bytes that history may take, apart from the debts.</summary>
    private long RoomBytes => Math.Min(state.Limits.MaxHistoryBytes, FreeBytes);

    private long PaidBytesPerSecond => Math.Max(1, RoomBytes / 2 / Math.Clamp(state.Limits.HistoryAgeMs / 1000, 1, WindowSeconds));

    /// <summary>Checks a put. Its size does not matter, so that every put can succeed after a wait.</summary>
    /// <returns>The refusal, if the key's quota owes too much; otherwise null.</returns>
    internal KvResult? Check(ReadOnlySpan<byte> key)
    {
        if (DebtBytes == 0 || state.Quotas.Innermost(key) is not { } meter)
        {
            return null;
        }

        long excessBytes = Math.Min(meter.DebtBytes, state.HistoryBytes) - MaxDebtOf(meter);
        if (excessBytes <= 0)
        {
            return null;
        }

        long waitSeconds = 1 + (excessBytes / PaidBytesPerSecond);
        return new KvResult(KvStatus.PrefixThrottled, state.Revision, Version: waitSeconds, 0, null) { Quota = state.Quotas.Refuse(meter) };
    }

    /// <summary>Pays off debts for each second of cluster time that has begun. Nobody owes more history than exists, so a compaction ends the debts.</summary>
    internal void Advance(long fromMs, long toMs)
    {
        long seconds = (toMs / 1000) - (fromMs / 1000);
        if (seconds == 0 || state.Quotas.Debtors == 0)
        {
            return;
        }

        Int128 bytes = (Int128)PaidBytesPerSecond * seconds;
        state.Quotas.PayOff(long.CreateSaturating(bytes), maxDebtBytes: state.HistoryBytes);
    }

    /// <summary>A tenant may replace all its data once, within half of the space that history does not need. The other half is for new keys. The debtors also
    /// share a burst.</summary>
    private long MaxDebtOf(QuotaTable.QuotaUsageMeter meter)
    {
        long othersDebtBytes = DebtBytes - meter.DebtBytes;
        long spareBytes = ((FreeBytes - RoomBytes) / 2) - othersDebtBytes;
        long burstBytes = RoomBytes / 4 / state.Quotas.Debtors;
        return Math.Clamp(spareBytes, 0, meter.PeakBytes) + burstBytes;
    }
}
