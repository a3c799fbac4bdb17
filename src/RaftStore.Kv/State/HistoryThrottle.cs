using RaftStore.Kv.Tables;

namespace RaftStore.Kv.State;

/// <summary>Limits how fast the prefixes with a quota add history, so that none of them pushes out everybody's. It is a leaky bucket that they share in equal
/// parts, and uses only replicated values (ADR 51).</summary>
internal sealed class HistoryThrottle(KvState state)
{
    /// <summary>In this time, debts of half the room are paid off. Kubernetes keeps its history as long. A longer time would lower the rate of every tenant,
    /// and lengthen the wait after a large deletion.</summary>
    private const long WindowSeconds = 300;

    /// <summary>The bytes that history may take. The lower bound leaves tenants a useful rate in a store that is nearly full.</summary>
    private long RoomBytes
    {
        get
        {
            long quotaBytes = Math.Min(state.Limits.EffectiveQuotaBytes, state.Limits.SpaceQuotaBytes);
            return Math.Min(state.Limits.MaxHistoryBytes, Math.Max(quotaBytes - state.LiveBytes, quotaBytes / 16));
        }
    }

    /// <summary>Checks a put. Its size does not matter, so that every put can succeed after a wait.</summary>
    /// <returns>The key's quota, if that owes more than its part of a quarter of the room; otherwise null.</returns>
    internal PrefixQuota? Check(ReadOnlySpan<byte> key)
    {
        QuotaTable quotas = state.Quotas;
        if (quotas.Debtors == 0 || quotas.Innermost(key) is not { } meter)
        {
            return null;
        }

        long debtBytes = Math.Min(meter.DebtBytes, state.HistoryBytes);
        return debtBytes > RoomBytes / 4 / quotas.Debtors ? quotas.Refuse(meter) : null;
    }

    /// <summary>Pays off debts for each second of cluster time that has begun. Nobody owes more history than exists, so a compaction ends the debts.</summary>
    internal void Advance(long fromMs, long toMs)
    {
        long seconds = (toMs / 1000) - (fromMs / 1000);
        if (seconds == 0 || state.Quotas.Debtors == 0)
        {
            return;
        }

        long windowSeconds = Math.Clamp(state.Limits.HistoryAgeMs / 1000, 1, WindowSeconds);
        Int128 bytes = (Int128)RoomBytes * seconds / (2 * windowSeconds);
        state.Quotas.PayOff(long.CreateSaturating(bytes), maxDebtBytes: state.HistoryBytes);
    }
}
