using System.Globalization;

namespace RaftStore.Storage.Wal;

/// <summary>
/// A position in the log. Positions are ordered by the time of writing, because the log is append-only.
/// </summary>
/// <param name="Segment">The segment's sequence number, from 1.</param>
/// <param name="OffsetBytes">The offset in the segment's file; 0 if the segment's header is not written yet.</param>
internal readonly record struct LogPosition(long Segment, long OffsetBytes) : IComparable<LogPosition>
{
    public int CompareTo(LogPosition other) =>
        Segment != other.Segment ? Segment.CompareTo(other.Segment) : OffsetBytes.CompareTo(other.OffsetBytes);

    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Segment:x}:{OffsetBytes}");

    public static bool operator <(LogPosition left, LogPosition right) => left.CompareTo(right) < 0;

    public static bool operator >(LogPosition left, LogPosition right) => left.CompareTo(right) > 0;

    public static bool operator <=(LogPosition left, LogPosition right) => left.CompareTo(right) <= 0;

    public static bool operator >=(LogPosition left, LogPosition right) => left.CompareTo(right) >= 0;
}
