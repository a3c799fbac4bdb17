using System.Collections.Immutable;

namespace RaftStore.Kv.Tables;

/// <summary>
/// A run of revisions whose times come from one leader's clock, while that clock did not jump. A snapshot record holds
/// the four fields, each an i64.
/// </summary>
/// <param name="IdleMs">
/// -1 if the previous period has the same leader. Otherwise cluster time stood still for at least this long between the
/// two.
/// </param>
/// <param name="ClusterTimeMs">The cluster time at which the period began.</param>
/// <param name="TimeMs">The leader's time of day at that moment, in milliseconds since 1970.</param>
internal readonly record struct ClockPeriod(long FirstRevision, long IdleMs, long ClusterTimeMs, long TimeMs)
{
    private const int RecordBytes = 32;

    /// <summary>The time of day minus the cluster time.</summary>
    internal long OffsetMs => TimeMs - ClusterTimeMs;

    internal static ClockPeriod? Read(ReadOnlySpan<byte> record)
    {
        if (record.Length != RecordBytes)
        {
            return null;
        }

        ClockPeriod period = new(
            FirstRevision: record.FieldAt(0),
            IdleMs: record.FieldAt(1),
            ClusterTimeMs: record.FieldAt(2),
            TimeMs: record.FieldAt(3)
        );
        bool isValid =
            period is
            {
                FirstRevision: > 1,
                IdleMs: >= -1 and <= Attribution.MaxTimeMs,
                ClusterTimeMs: >= 0,
                TimeMs: > 0 and <= Attribution.MaxTimeMs
            };
        return isValid ? period : null;
    }

    internal byte[] ToRecord() => Int64Fields.Encode(FirstRevision, IdleMs, ClusterTimeMs, TimeMs);
}

/// <summary>
/// Where a time of day may lie: within a span of cluster time, and within a span of revisions. All bounds are
/// inclusive.
/// </summary>
internal readonly record struct ClockBounds(long MinClusterMs, long MaxClusterMs, long MinRevision, long MaxRevision);

/// <summary>
/// Maps a time of day to cluster time and revisions. Holds the periods of the leaders' clocks, oldest first. A period
/// is <i>in doubt</i> if its clock disagrees with a later one. Immutable and thread-safe.
/// </summary>
/// <remarks>
/// The <i>offset</i> is the time of day minus the cluster time. If all clocks are right, it is constant within a term.
/// It grows at an election, because cluster time stands still from the old leader's last entry until then. It grows at
/// least by the idle time that the new leader saw. Any other change means that a clock was wrong. The newest period
/// counts as right, so a clock that was wrong for a while casts no doubt on later times. A period that is not in doubt
/// is <i>trusted</i>.
/// </remarks>
internal sealed class ClockHistory
{
    /// <summary>
    /// Only an election or a jump of the clock, followed by a write, adds a period. Older revisions keep their times,
    /// but cannot be found by them.
    /// </summary>
    internal const int MaxPeriods = 1024;

    /// <summary>Clocks that differ by no more than this count as equal.</summary>
    internal const long ToleranceMs = 1000;

    internal static readonly ClockHistory Empty = new([], 0);

    /// <summary>How many earlier periods may show that a clock was behind.</summary>
    private const int Witnesses = 16;

    private bool[]? _doubts;
    private (long OffsetMs, int Elections)[]? _clocks;

    private ClockHistory(ImmutableArray<ClockPeriod> periods, UInt128 hash)
    {
        Periods = periods;
        Hash = hash;
    }

    internal ImmutableArray<ClockPeriod> Periods { get; }

    /// <summary>The sum of the periods' hashes.</summary>
    internal UInt128 Hash { get; }

    private bool[] Doubts => _doubts ??= FindDoubts();

    /// <summary>
    /// For each period: its offset without the known idle times before it, and the number of elections before it.
    /// </summary>
    private (long OffsetMs, int Elections)[] Clocks => _clocks ??= FindClocks();

    /// <summary>Appends a period. It replaces the last one if that has no revision.</summary>
    internal ClockHistory With(ClockPeriod period)
    {
        // The index of the period to remove, or -1. A full history loses its oldest period.
        int removed = Periods.Length == MaxPeriods ? 0 : -1;
        if (Periods is [.., var last] && last.FirstRevision == period.FirstRevision)
        {
            // The new period inherits the election and the idle time of the one that it replaces.
            long idleMs =
                last.IdleMs < 0
                    ? period.IdleMs
                    : Math.Min(last.IdleMs + Math.Max(0, period.IdleMs), Attribution.MaxTimeMs);
            removed = Periods.Length - 1;
            period = period with { IdleMs = idleMs };
        }

        UInt128 hash = unchecked(
            Hash + Hash128.Of(period.ToRecord()) - (removed < 0 ? 0 : Hash128.Of(Periods[removed].ToRecord()))
        );
        return new ClockHistory((removed < 0 ? Periods : Periods.RemoveAt(removed)).Add(period), hash);
    }

    /// <summary>True if the clock that dated a revision disagrees with a later one.</summary>
    internal bool IsInDoubt(long revision)
    {
        int after = 0;
        for (int high = Periods.Length; after < high; )
        {
            int middle = (after + high) >> 1;
            if (Periods[middle].FirstRevision > revision)
            {
                high = middle;
            }
            else
            {
                after = middle + 1;
            }
        }

        return after > 0 && Doubts[after - 1];
    }

    /// <summary>
    /// Finds the cluster times and revisions that a time of day may mean. Within a trusted period, that period's clock
    /// converts it. Elsewhere, the bounds cover every clock that may have been right at that time.
    /// </summary>
    /// <param name="lastClusterMs">The cluster time of the last applied entry.</param>
    internal ClockBounds Locate(long timeMs, long lastClusterMs)
    {
        if (Periods.IsEmpty)
        {
            return new ClockBounds(long.MinValue, long.MaxValue, MinRevision: 1, MaxRevision: long.MaxValue);
        }

        (int before, int after) = TrustedPeriodsAround(timeMs);
        if (before < 0)
        {
            return LocateBetween(before, after, timeMs);
        }

        long clusterMs = timeMs - Periods[before].OffsetMs;
        if (after < 0)
        {
            // The time lies in the newest period. It has no last revision, and no later clock has checked it.
            long earliestMs = EarliestIfBehind(timeMs, clusterMs, lastClusterMs);
            return new ClockBounds(earliestMs, clusterMs, MinRevision: 1, MaxRevision: long.MaxValue);
        }

        bool nextIsInDoubt = after > before + 1;
        if (nextIsInDoubt && clusterMs >= Periods[before + 1].ClusterTimeMs)
        {
            return LocateBetween(before, after, timeMs);
        }

        // The time lies in the trusted period, or in the pause after it. Later periods' revisions came after it.
        return new ClockBounds(clusterMs, clusterMs, MinRevision: 1, MaxRevision: RevisionBefore(before + 1));
    }

    /// <summary>
    /// The cluster times at which the periods just before and after a time of day began, leaving out those in doubt.
    /// </summary>
    internal (long FromMs, long UntilMs) PeriodAt(long timeMs)
    {
        (int before, int after) = TrustedPeriodsAround(timeMs);
        return (
            before < 0 ? long.MinValue : Periods[before].ClusterTimeMs,
            after < 0 ? long.MaxValue : Periods[after].ClusterTimeMs
        );
    }

    /// <summary>The last revision before a period began.</summary>
    private long RevisionBefore(int period) => Periods[period].FirstRevision - 1;

    /// <summary>Bounds a time of day that lies among periods in doubt, or before the first period.</summary>
    /// <param name="before">The last trusted period that began by that time; -1 if there is none.</param>
    /// <param name="after">The next trusted period.</param>
    private ClockBounds LocateBetween(int before, int after, long timeMs)
    {
        // Any clock from the one trusted period to the other may have been right, so each gives a cluster time.
        long[] candidates = [.. Periods[Math.Max(before, 0)..(after + 1)].Select(period => timeMs - period.OffsetMs)];
        long minClusterMs = candidates.Min();
        long minRevision = RevisionBefore(before + 1);
        long maxRevision = RevisionBefore(after);

        // An election raises the true offset by an unknown amount. Only an earlier trusted clock can say how low the
        // offset was before, and so how late the cluster time may be.
        bool hasUnknownOffset = before < 0 && Clocks[0].Elections != Clocks[after].Elections;
        long maxClusterMs = hasUnknownOffset ? long.MaxValue : candidates.Max();

        // The revisions before the first period have no time, so any of them may be meant.
        if (before < 0 && minClusterMs < Periods[0].ClusterTimeMs)
        {
            maxClusterMs = Math.Max(maxClusterMs, Periods[0].ClusterTimeMs);
            return new ClockBounds(long.MinValue, maxClusterMs, MinRevision: 1, maxRevision);
        }

        return new ClockBounds(minClusterMs, maxClusterMs, minRevision, maxRevision);
    }

    /// <summary>
    /// Of the periods that are not in doubt, finds the last that began by a time of day, and the next. An index is -1
    /// if there is no such period.
    /// </summary>
    private (int Before, int After) TrustedPeriodsAround(long timeMs)
    {
        int before = Periods.Length - 1;
        while (before >= 0 && (Doubts[before] || Periods[before].TimeMs > timeMs))
        {
            before--;
        }

        return (before, Array.IndexOf(Doubts, false, before + 1));
    }

    /// <summary>
    /// Widens a bound in case the newest clock is wrong. If the newest clock contradicts the one before it, and no
    /// earlier clock confirms it, it may be the one that is behind. That matters for a time which the earlier clock has
    /// shown, or which the newest one has not reached.
    /// </summary>
    /// <param name="clusterMs">The cluster time of <paramref name="timeMs"/> by the newest clock.</param>
    /// <returns>The earliest cluster time that the time may mean.</returns>
    private long EarliestIfBehind(long timeMs, long clusterMs, long lastClusterMs)
    {
        int last = Periods.Length - 1;

        // The witness is the latest earlier period that is not in doubt, or -1. It confirms the newest clock if that is
        // less than half the error ahead of it.
        int witness = last == 0 ? -1 : Array.LastIndexOf(Doubts, false, last - 1);
        long earliestMs = clusterMs;
        for (int i = witness + 1; i < last; i++)
        {
            long errorMs = Clocks[i].OffsetMs - Clocks[last].OffsetMs;
            bool isConfirmed = witness >= 0 && Clocks[last].OffsetMs - Clocks[witness].OffsetMs < errorMs / 2;
            if (errorMs <= ToleranceMs || isConfirmed || Periods[i].TimeMs > timeMs)
            {
                continue;
            }

            long byEarlierClockMs = timeMs - Periods[i].OffsetMs;
            if (byEarlierClockMs < Periods[i + 1].ClusterTimeMs)
            {
                earliestMs = Math.Min(earliestMs, byEarlierClockMs);
            }
            else if (clusterMs > lastClusterMs)
            {
                // The pause at the election may be longer than the idle time that is known. Allow for one that is as
                // long as the error.
                earliestMs = Math.Min(earliestMs, Math.Max(Periods[last].ClusterTimeMs, clusterMs - (2 * errorMs)));
            }
        }

        return earliestMs;
    }

    private (long OffsetMs, int Elections)[] FindClocks()
    {
        var clocks = new (long OffsetMs, int Elections)[Periods.Length];
        long idleMs = 0;
        int elections = 0;
        for (int i = 0; i < clocks.Length; i++)
        {
            if (Periods[i].IdleMs >= 0)
            {
                idleMs += Periods[i].IdleMs;
                elections++;
            }

            clocks[i] = (Periods[i].OffsetMs - idleMs, elections);
        }

        return clocks;
    }

    /// <summary>
    /// Compares each period, newest first, with the next one that is not in doubt. The offset must not fall, and may
    /// grow only across an election.
    /// </summary>
    private bool[] FindDoubts()
    {
        bool[] doubts = new bool[Periods.Length];
        for (int i = Periods.Length - 2, trusted = i + 1; i >= 0; i--)
        {
            long growthMs = Clocks[trusted].OffsetMs - Clocks[i].OffsetMs;
            doubts[i] =
                growthMs < -ToleranceMs
                || (
                    growthMs > ToleranceMs
                    && (Clocks[i].Elections == Clocks[trusted].Elections || WasBehind(i, trusted))
                );
            if (!doubts[i])
            {
                trusted = i;
            }
        }

        return doubts;
    }

    /// <summary>
    /// True if the offset fell before a period, and has about returned since. Otherwise the growth looks like a time
    /// without a leader.
    /// </summary>
    private bool WasBehind(int index, int trusted)
    {
        long ownMs = Clocks[index].OffsetMs;
        long laterMs = Clocks[trusted].OffsetMs;
        return Clocks[Math.Max(0, index - Witnesses)..index]
            .Any(earlier =>
                earlier.OffsetMs > ownMs + ToleranceMs && Math.Abs(laterMs - earlier.OffsetMs) < (laterMs - ownMs) / 2
            );
    }
}
