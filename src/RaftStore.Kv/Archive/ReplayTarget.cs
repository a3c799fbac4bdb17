using RaftStore.Kv.State;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Archive;

/// <summary>Where a change lies, relative to a <see cref="ReplayTarget"/>.</summary>
internal enum ReplayOrder
{
    Before,
    Unknown,
    After,
}

/// <summary>Where a replay of archived changes stops: at the end, at a revision, or at a time. Immutable.</summary>
/// <remarks>
/// A time of day is located by the leaders' clocks, as for a read of the past (ADR 41). Those clocks may have been
/// wrong, so <see cref="ClockHistory"/> turns the time into a span of cluster time, which never goes back. The order of
/// a change within that span is unknown. A change is "dated" if its attribution holds a leader's time of day.
/// </remarks>
public sealed class ReplayTarget
{
    // For a target time: the revisions and cluster times between which it lies, and the cluster times at which the
    // clock periods just before and after it began (see ClockHistory).
    private readonly ClockBounds _bounds;
    private readonly (long FromMs, long UntilMs) _period;

    // The clocks say nothing about revisions before this one.
    private readonly long _firstDatedRevision = long.MaxValue;

    // Changes that are dated after this time cannot have been made yet.
    private readonly long _futureMs;

    private ReplayTarget(long revision) => Revision = revision;

    private ReplayTarget(long timeMs, ClockHistory clocks, long lastClusterMs, long futureMs)
    {
        TimeMs = timeMs;
        _bounds = clocks.Locate(timeMs, lastClusterMs);
        _period = clocks.PeriodAt(timeMs);
        _firstDatedRevision = clocks.Periods is [var first, ..] ? first.FirstRevision : long.MaxValue;

        // If the target itself lies in the future, no change is distrusted for its date.
        _futureMs = timeMs <= futureMs ? futureMs : long.MaxValue;
    }

    /// <summary>The target revision; <see cref="long.MaxValue"/> if the target is a time.</summary>
    internal long Revision { get; } = long.MaxValue;

    /// <summary>The target time; <see cref="long.MaxValue"/> if the target is not a time.</summary>
    internal long TimeMs { get; } = long.MaxValue;

    /// <summary>Just after a revision was written, before any later change of users or settings.</summary>
    public static ReplayTarget AtRevision(long revision) => new(revision);

    /// <summary>After the last change that was made at or before a time.</summary>
    /// <param name="timeMs">Milliseconds since 1970.</param>
    /// <param name="newest">
    /// The newest list, which knows the most clocks, and the cluster time at its end; null if there is no list.
    /// </param>
    /// <param name="nowMs">
    /// The caller's wall clock. It reveals a leader whose clock was still ahead when the archive ended.
    /// </param>
    public static ReplayTarget AtTime(long timeMs, (ChangeArchiveReader List, long ClusterTimeMs)? newest, long nowMs)
    {
        ClockHistory clocks = newest?.List.Tables.Freeze().Get<ClockView>().History ?? ClockHistory.Empty;
        return new(timeMs, clocks, newest?.ClusterTimeMs ?? 0, nowMs + ClockHistory.ToleranceMs);
    }

    /// <summary>
    /// False if the leaders' clocks show that a full backup may be from after the target time, whatever its name says.
    /// </summary>
    /// <param name="clusterTimeMs">The cluster time of the backup's last entry.</param>
    public bool MayStartFrom(long revision, long clusterTimeMs) =>
        revision < _firstDatedRevision || OrderOf(revision, clusterTimeMs) == ReplayOrder.Before;

    internal ReplayOrder OrderOf(in ArchivedChange change)
    {
        if (TimeMs == long.MaxValue)
        {
            return change.Revision <= Revision ? ReplayOrder.Before : ReplayOrder.After;
        }

        if (!change.Attribution.IsKnown)
        {
            return change.TimeMs <= TimeMs ? ReplayOrder.Before : ReplayOrder.Unknown;
        }

        ReplayOrder order = OrderOf(change.Revision, change.TimeMs);

        // A change that is dated in the future comes from a clock that was ahead, so its time proves nothing.
        return
            order == ReplayOrder.After
            && change.Revision <= _bounds.MaxRevision
            && change.Attribution.TimeMs > _futureMs
            ? ReplayOrder.Unknown
            : order;
    }

    /// <param name="writtenMs">When the change was archived.</param>
    internal ReplayOrder OrderOf(TableChange change, long writtenMs)
    {
        if (TimeMs == long.MaxValue)
        {
            return change.Revision < Revision ? ReplayOrder.Before : ReplayOrder.After;
        }

        // The change's own time is unknown, but it was made before it was archived.
        if (change.TimeMs == 0)
        {
            return writtenMs <= TimeMs ? ReplayOrder.Before : ReplayOrder.Unknown;
        }

        // The history forgets a clock that dated no revision. So within the target's period, the change's own time must
        // agree with its cluster time.
        long clusterMs = change.ClusterTimeMs;
        bool isAfter =
            clusterMs > Math.Min(_bounds.MaxClusterMs, _period.UntilMs)
            || (clusterMs == _period.UntilMs && change.TimeMs > TimeMs);
        if (isAfter)
        {
            bool isDatedInFuture = change.TimeMs > _futureMs && _period.UntilMs == long.MaxValue;
            return isDatedInFuture ? ReplayOrder.Unknown : ReplayOrder.After;
        }

        bool isBefore = clusterMs <= _bounds.MinClusterMs && (clusterMs < _period.FromMs || change.TimeMs <= TimeMs);
        return isBefore ? ReplayOrder.Before : ReplayOrder.Unknown;
    }

    private ReplayOrder OrderOf(long revision, long clusterTimeMs)
    {
        if (revision > _bounds.MaxRevision)
        {
            return ReplayOrder.After;
        }

        if (revision <= _bounds.MinRevision || clusterTimeMs <= _bounds.MinClusterMs)
        {
            return ReplayOrder.Before;
        }

        return clusterTimeMs <= _bounds.MaxClusterMs ? ReplayOrder.Unknown : ReplayOrder.After;
    }
}
