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
/// <remarks>A time is located by the leaders' clocks, as for a read of the past (ADR 41).</remarks>
public sealed class ReplayTarget
{
    private readonly ClockBounds _bounds;
    private readonly long _firstDatedRevision;
    private readonly long _futureMs;

    private ReplayTarget(long revision, long timeMs, ClockBounds bounds = default, long firstDatedRevision = long.MaxValue, long futureMs = long.MaxValue) =>
        (Revision, TimeMs, _bounds, _firstDatedRevision, _futureMs) = (revision, timeMs, bounds, firstDatedRevision, futureMs);

    /// <summary>After all changes.</summary>
    public static ReplayTarget End { get; } = AtRevision(long.MaxValue);

    internal long Revision { get; }

    internal long TimeMs { get; }

    /// <summary>Just after a revision was written, before any later change of users or settings.</summary>
    public static ReplayTarget AtRevision(long revision) => new(revision, long.MaxValue);

    /// <summary>After the last change that was made at or before a time.</summary>
    /// <param name="timeMs">Milliseconds since 1970.</param>
    /// <param name="newest">The newest list, which knows the most clocks, and the cluster time at its end; null if there is no list.</param>
    /// <param name="nowMs">The caller's wall clock. It reveals a leader whose clock was still ahead when the archive ended.</param>
    public static ReplayTarget AtTime(long timeMs, (ChangeArchiveReader List, long ClusterTimeMs)? newest, long nowMs)
    {
        ClockHistory clocks = newest?.List.Tables.Freeze().Get<ClockView>().History ?? ClockHistory.Empty;
        long futureMs = nowMs + ClockHistory.ToleranceMs;
        return new(long.MaxValue, timeMs, clocks.Locate(timeMs, newest?.ClusterTimeMs ?? 0),
            clocks.Periods is [var first, ..] ? first.FirstRevision : long.MaxValue, timeMs <= futureMs ? futureMs : long.MaxValue);
    }

    /// <summary>False if the leaders' clocks show that a full backup may be from after the target time, whatever its name says.</summary>
    /// <param name="clusterTimeMs">The cluster time of the backup's last entry.</param>
    public bool MayStartFrom(long revision, long clusterTimeMs) => revision < _firstDatedRevision || OrderOf(revision, clusterTimeMs) == ReplayOrder.Before;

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
        return order == ReplayOrder.After && change.Revision <= _bounds.MaxRevision && change.Attribution.TimeMs > _futureMs ? ReplayOrder.Unknown : order;
    }

    /// <param name="writtenMs">When the change was archived. If the change is dated later, one of the two clocks was wrong.</param>
    internal ReplayOrder OrderOf(TableChange change, long writtenMs) =>
        TimeMs == long.MaxValue ? (change.Revision < Revision ? ReplayOrder.Before : ReplayOrder.After)
        : (change.TimeMs == 0 ? writtenMs : change.TimeMs) <= TimeMs ? ReplayOrder.Before
        : change.TimeMs == 0 || change.TimeMs > _futureMs || (writtenMs <= TimeMs && change.TimeMs > writtenMs + ClockHistory.ToleranceMs) ? ReplayOrder.Unknown
        : ReplayOrder.After;

    private ReplayOrder OrderOf(long revision, long clusterTimeMs) =>
        revision > _bounds.MaxRevision ? ReplayOrder.After
        : revision <= _bounds.MinRevision || clusterTimeMs <= _bounds.MinClusterMs ? ReplayOrder.Before
        : clusterTimeMs <= _bounds.MaxClusterMs ? ReplayOrder.Unknown : ReplayOrder.After;
}
