namespace RaftStore.Verification.Pages;

/// <summary>
/// A time axis that shows only the periods with activity and cuts out the rest. On a linear axis that spans minutes, a
/// 1 ms operation would be too small to see.
/// </summary>
internal sealed class TimeAxis
{
    private const double CutWidth = 46;
    private const double MinPeriodWidth = 150;

    private readonly List<(long From, long To, double X, double Width)> _periods = [];

    /// <param name="spans">The periods that must be visible, each with its start before its end; at least one.</param>
    /// <param name="width">
    /// The width of the axis. The axis exceeds the requested width if the visible periods need more space.
    /// </param>
    public TimeAxis(IEnumerable<(long From, long To)> spans, double left, double width)
    {
        List<(long From, long To)> merged = Merge([.. spans.OrderBy(span => span.From)]);
        double spare = Math.Max(0, width - (merged.Count * MinPeriodWidth) - ((merged.Count - 1) * CutWidth));
        double total = merged.Sum(span => (double)(span.To - span.From));
        double x = left;
        foreach ((long from, long to) in merged)
        {
            double own = MinPeriodWidth + (total > 0 ? spare * (to - from) / total : spare / merged.Count);
            _periods.Add((from, to, x, own));
            x += own + CutWidth;
        }

        Right = x - CutWidth;
    }

    /// <summary>The x coordinate at which the last visible period ends.</summary>
    public double Right { get; }

    /// <summary>The visible time periods, with their positions in the drawing.</summary>
    public IReadOnlyList<(long From, long To, double X, double Width)> Periods => _periods;

    /// <summary>Whether the axis shows any part of the given time span.</summary>
    public bool Shows(long from, long to) => _periods.Exists(stretch => from <= stretch.To && to >= stretch.From);

    /// <summary>
    /// The x coordinate of a time. A time that was cut out of the axis maps to the position of the cut.
    /// </summary>
    public double X(long time)
    {
        foreach ((long from, long to, double x, double width) in _periods)
        {
            if (time <= to)
            {
                return time <= from ? x : x + (width * ((double)(time - from) / (to - from)));
            }
        }

        return Right;
    }

    /// <summary>
    /// Merges neighbouring time periods if the gap between them is shorter than the longest period. Each resulting
    /// period is padded on both sides.
    /// </summary>
    private static List<(long From, long To)> Merge(List<(long From, long To)> spans)
    {
        long longest = Math.Max(1, spans.Max(span => span.To - span.From));
        long padding = Math.Max(1, longest / 4);
        List<(long From, long To)> merged = [];
        foreach ((long from, long to) in spans)
        {
            (long From, long To) padded = (from - padding, to + padding);
            if (merged.Count > 0 && padded.From - merged[^1].To <= longest)
            {
                merged[^1] = (merged[^1].From, Math.Max(merged[^1].To, padded.To));
            }
            else
            {
                merged.Add(padded);
            }
        }

        return merged;
    }
}
