using RaftStore.Verification.Operations;
using RaftStore.Verification.Pages;

namespace RaftStore.Kvctl.Check;

/// <summary>Draws the throughput, latency, leaders and faults of a check as SVG charts on one time axis.</summary>
/// <remarks>
/// From top to bottom: throughput, latency, a row for the leaders, and a row for each kind of fault. Coordinates are in
/// pixels from the top left corner. Small numbers that are added to a coordinate are margins.
/// </remarks>
internal sealed class CheckCharts
{
    private const int MaxBuckets = 240;

    // The plot area. Labels go to the left of it.
    private const double Left = 62;
    private const double Width = 1060;
    private const double RateTop = 26;
    private const double RateHeight = 150;
    private const double LatencyTop = 214;
    private const double LatencyHeight = 130;
    private const double RowsTop = 372;
    private const double RowHeight = 22;

    private const int MaxAxisSteps = 14;
    private static readonly double[] AxisStepsSeconds = [1, 2, 5, 10, 20, 30, 60, 120, 300, 600, 1800, 3600, 7200];

    private readonly CheckSummary _summary;
    private readonly long _bucketUs;
    private readonly TimeBucket[] _buckets;

    private CheckCharts(CheckSummary summary)
    {
        _summary = summary;
        long second = CheckRun.UnitsPerSecond;
        long length = Math.Max(second, summary.DurationUs);

        // A bucket lasts half a second, or whole seconds if the run lasts MaxBuckets seconds or more.
        long bucketSeconds = (length / MaxBuckets / second) + (length > MaxBuckets * second ? 1 : 0);
        _bucketUs = Math.Max(second / 2, bucketSeconds * second);
        _buckets = new TimeBucket[(int)((length + _bucketUs - 1) / _bucketUs)];
        for (int i = 0; i < _buckets.Length; i++)
        {
            _buckets[i] = new TimeBucket();
        }

        foreach (Operation operation in summary.History.Where(operation => operation.CompletedAt < summary.DurationUs))
        {
            _buckets[(int)(operation.CompletedAt / _bucketUs)].Add(operation);
        }
    }

    /// <summary>The charts as one SVG element.</summary>
    public static string Svg(CheckSummary summary) => new CheckCharts(summary).Draw();

    private string Draw()
    {
        FaultKind[] kinds = [.. _summary.Faults.Select(fault => fault.Kind).Distinct().Order()];
        int leaderRows = _summary.Leaders.Count > 0 ? 1 : 0;
        double faultTop = RowsTop + (leaderRows * RowHeight);
        double bottom = faultTop + (kinds.Length * RowHeight);
        StringBuilder svg = new();
        svg.Append(
            $"<svg class=\"chart\" viewBox=\"0 0 {Left + Width + 24} {bottom + 26}\" width=\"100%\" role=\"img\" aria-label=\"Operations, latency, leaders "
                + $"and faults over time\">\n<defs><pattern id=\"hatch\" width=\"7\" height=\"7\" patternUnits=\"userSpaceOnUse\" "
                + $"patternTransform=\"rotate(45)\"><rect fill=\"var(--fault)\" width=\"1.5\" height=\"7\"/></pattern></defs>\n"
        );
        foreach (FaultInterval fault in _summary.Faults)
        {
            svg.Append(
                $"<rect fill=\"url(#hatch)\" opacity=\".35\" x=\"{N(X(fault.FromUs))}\" y=\"{RateTop}\" width=\"{N(X(fault.ToUs) - X(fault.FromUs))}\" "
                    + $"height=\"{N(bottom - RateTop)}\"/>"
            );
        }

        DrawAxis(svg, bottom);
        DrawRate(svg);
        DrawLatency(svg);
        DrawLeaders(svg);
        DrawFaults(svg, kinds, faultTop);
        return svg.Append("</svg>").ToString();
    }

    private void DrawAxis(StringBuilder svg, double bottom)
    {
        double seconds = _summary.DurationUs / (double)CheckRun.UnitsPerSecond;
        double step = AxisStepsSeconds.FirstOrDefault(step => seconds / step <= MaxAxisSteps, AxisStepsSeconds[^1]);
        for (double at = 0; at <= seconds; at += step)
        {
            double x = X((long)(at * CheckRun.UnitsPerSecond));
            svg.Append(
                $"<line class=\"rule\" x1=\"{N(x)}\" x2=\"{N(x)}\" y1=\"{RateTop}\" y2=\"{N(bottom)}\"/><text class=\"soft\" x=\"{N(x)}\" "
                    + $"y=\"{N(bottom + 18)}\" text-anchor=\"middle\">{N(at)} s</text>"
            );
        }
    }

    private void DrawRate(StringBuilder svg)
    {
        double perSecond = CheckRun.UnitsPerSecond / (double)_bucketUs;
        double peak = _buckets.Max(bucket => bucket.Total) * perSecond;

        // The grid has at most three steps, each a round number.
        double step = RoundStep(peak / 3);
        double max = Math.Max(step, Math.Ceiling(peak / step) * step);
        svg.Append($"<text x=\"{Left}\" y=\"14\" class=\"tag\">Operations per second</text>");
        Grid(
            svg,
            RateTop,
            RateHeight,
            [
                .. Enumerable
                    .Range(0, (int)Math.Round(max / step) + 1)
                    .Select(i => (i * step / max, (i * step).ToString("#,0"))),
            ]
        );
        double width = Math.Max(1, (Width / _buckets.Length) - 0.6);
        for (int i = 0; i < _buckets.Length; i++)
        {
            double y = RateTop + RateHeight;
            foreach (
                (int count, string color, string word) in new[]
                {
                    (_buckets[i].Ok, "ok", "succeeded"),
                    (_buckets[i].NotApplied, "dropped", "refused"),
                    (_buckets[i].Unknown, "unknown", "without a response"),
                }
            )
            {
                double height = RateHeight * count * perSecond / max;
                if (count > 0)
                {
                    y -= height;
                    svg.Append(
                        $"<rect class=\"{color}\" x=\"{N(Left + (i * Width / _buckets.Length))}\" y=\"{N(y)}\" width=\"{N(width)}\" "
                            + $"height=\"{N(Math.Max(0.8, height))}\"><title>{count} {word}</title></rect>"
                    );
                }
            }
        }

        (long from, long to) = _summary.LongestGap;
        double middle = (X(from) + X(to)) / 2;
        svg.Append(
            $"<line stroke=\"var(--bad)\" stroke-width=\"3\" x1=\"{N(X(from))}\" x2=\"{N(Math.Max(X(to), X(from) + 2))}\" y1=\"{RateTop - 3}\" "
                + $"y2=\"{RateTop - 3}\"/>"
        );
        svg.Append(
            $"<text x=\"{N(Math.Clamp(middle, Left + 320, Left + Width - 130))}\" y=\"14\" text-anchor=\"middle\" style=\"fill:var(--bad)\">longest "
                + $"time without a write: {(to - from) / 1000} ms</text>\n"
        );
    }

    private void DrawLatency(StringBuilder svg)
    {
        // The scale is logarithmic. It starts at 100 µs, and reaches at least 10 ms.
        const double LowestUs = 100;
        double highest = Math.Max(10_000, _buckets.Max(bucket => bucket.Percentile(0.99)));
        double decades = Math.Ceiling(Math.Log10(highest / LowestUs));
        double Y(double us) =>
            LatencyTop
            + LatencyHeight
            - (LatencyHeight * Math.Clamp(Math.Log10(Math.Max(us, LowestUs) / LowestUs) / decades, 0, 1));
        svg.Append(
            $"<text x=\"{Left}\" y=\"{LatencyTop - 8}\" class=\"tag\">Latency of responses</text><text x=\"{Left + 216}\" "
                + $"y=\"{LatencyTop - 8}\" style=\"fill:var(--ok)\">median</text><text x=\"{Left + 274}\" y=\"{LatencyTop - 8}\" "
                + $"style=\"fill:var(--p99)\">99 % are faster</text>"
        );
        Grid(
            svg,
            LatencyTop,
            LatencyHeight,
            [
                .. Enumerable
                    .Range(0, (int)decades + 1)
                    .Select(decade => (decade / decades, Duration(LowestUs * Math.Pow(10, decade)))),
            ]
        );
        foreach ((double share, string color) in new[] { (0.5, "var(--ok)"), (0.99, "var(--p99)") })
        {
            StringBuilder path = new();
            bool continuesLine = false;
            for (int i = 0; i < _buckets.Length; i++)
            {
                if (_buckets[i].Ok == 0)
                {
                    continuesLine = false;
                    continue;
                }

                path.Append(
                    $"{(continuesLine ? 'L' : 'M')}{N(Left + ((i + 0.5) * Width / _buckets.Length))} {N(Y(_buckets[i].Percentile(share)))}"
                );
                continuesLine = true;
            }

            svg.Append(
                $"<path d=\"{path}\" fill=\"none\" stroke=\"{color}\" stroke-width=\"1.6\" stroke-linejoin=\"round\" stroke-linecap=\"round\"/>\n"
            );
        }
    }

    private void DrawLeaders(StringBuilder svg)
    {
        string[] names = [.. _summary.Leaders.Select(leadership => leadership.Leader).Distinct()];
        for (int i = 0; i < _summary.Leaders.Count; i++)
        {
            LeaderTerm led = _summary.Leaders[i];
            double from = X(led.FromUs);
            double width = Math.Max(
                1,
                X(i + 1 < _summary.Leaders.Count ? _summary.Leaders[i + 1].FromUs : _summary.DurationUs) - from - 1.5
            );

            // Three shades tell the leaders apart.
            string opacity = N(1 - (Array.IndexOf(names, led.Leader) % 3 * 0.25));
            svg.Append(
                $"<g><title>{Html.Escape(led.Leader)} leads term {led.Term} from {led.FromUs / 1e6:0.0} s</title><rect fill=\"var(--leader)\" "
                    + $"opacity=\"{opacity}\" rx=\"3\" x=\"{N(from)}\" y=\"{N(RowsTop + 3)}\" width=\"{N(width)}\" height=\"{RowHeight - 6}\"/>"
            );
            AppendInside(svg, led.Leader, from, width, RowsTop);
            svg.Append("</g>");
        }

        AppendRowName(svg, _summary.Leaders.Count > 0 ? "leader" : string.Empty, RowsTop);
    }

    private void DrawFaults(StringBuilder svg, FaultKind[] kinds, double top)
    {
        foreach (FaultInterval fault in _summary.Faults)
        {
            double y = top + (Array.IndexOf(kinds, fault.Kind) * RowHeight);
            double width = Math.Max(3, X(fault.ToUs) - X(fault.FromUs));
            svg.Append(
                $"<g><title>{Html.Escape($"{Name(fault.Kind)} {fault.What}, {fault.FromUs / 1e6:0.0} s to {fault.ToUs / 1e6:0.0} s")}</title><rect "
                    + $"fill=\"var(--fault)\" rx=\"3\" x=\"{N(X(fault.FromUs))}\" y=\"{N(y + 3)}\" width=\"{N(width)}\" height=\"{RowHeight - 6}\"/>"
            );
            AppendInside(svg, fault.What, X(fault.FromUs), width, y);
            svg.Append("</g>");
        }

        for (int i = 0; i < kinds.Length; i++)
        {
            AppendRowName(svg, Name(kinds[i]), top + (i * RowHeight));
        }

        svg.Append('\n');
    }

    /// <summary>Writes a label inside a bar, if it fits.</summary>
    private static void AppendInside(StringBuilder svg, string text, double x, double width, double y)
    {
        const double CharacterWidth = 6.4;
        const double Padding = 8;
        if (width > (text.Length * CharacterWidth) + Padding)
        {
            svg.Append($"<text class=\"in\" x=\"{N(x + 5)}\" y=\"{N(y + 15)}\">{Html.Escape(text)}</text>");
        }
    }

    private static void AppendRowName(StringBuilder svg, string name, double y) =>
        svg.Append($"<text class=\"soft\" x=\"{Left - 8}\" y=\"{N(y + 15)}\" text-anchor=\"end\">{name}</text>");

    /// <summary>Rounds up to the next number in the series 1, 2, 5, 10, 20, 50 and so on.</summary>
    private static double RoundStep(double min)
    {
        double power = Math.Pow(10, Math.Floor(Math.Log10(Math.Max(1, min))));
        return new[] { 1.0, 2, 5, 10 }.First(factor => factor * power >= min || factor >= 10) * power;
    }

    /// <summary>Draws a labelled horizontal line for each mark, at the mark's share of the height.</summary>
    private static void Grid(StringBuilder svg, double top, double height, (double Share, string Label)[] marks)
    {
        foreach ((double share, string label) in marks)
        {
            double y = top + height - (height * share);
            svg.Append(
                $"<line class=\"rule\" x1=\"{Left}\" x2=\"{Left + Width}\" y1=\"{N(y)}\" y2=\"{N(y)}\"/><text class=\"soft\" x=\"{Left - 8}\" "
                    + $"y=\"{N(y + 4)}\" text-anchor=\"end\">{label}</text>"
            );
        }
    }

    private static string Name(FaultKind kind) => kind.ToString().ToLowerInvariant();

    private static string Duration(double us) =>
        us switch
        {
            >= 1_000_000 => $"{N(us / 1_000_000)} s",
            >= 1000 => $"{N(us / 1000)} ms",
            _ => $"{N(us)} µs",
        };

    /// <summary>Formats a number for SVG.</summary>
    private static string N(double value) => Html.Number(value);

    /// <summary>The x coordinate of a time, which is given in microseconds since the run began.</summary>
    private double X(long us) =>
        Left + (Width * Math.Clamp(us / (double)Math.Max(1, _bucketUs * _buckets.Length), 0, 1));

    /// <summary>The outcomes and latencies of the operations that ended in one slice of the time axis.</summary>
    private sealed class TimeBucket
    {
        private readonly List<long> _latencies = [];
        private bool _isSorted;

        public int Ok { get; private set; }

        public int NotApplied { get; private set; }

        public int Unknown { get; private set; }

        public int Total => Ok + NotApplied + Unknown;

        public void Add(Operation operation)
        {
            switch (operation.Outcome)
            {
                case OperationOutcome.Ok:
                    Ok++;
                    _latencies.Add(operation.CompletedAt - operation.InvokedAt);
                    break;
                case OperationOutcome.NotApplied:
                    NotApplied++;
                    break;
                case OperationOutcome.Unknown:
                    Unknown++;
                    break;
                default:
                    throw new ArgumentOutOfRangeException(nameof(operation), operation.Outcome, null);
            }
        }

        public double Percentile(double share)
        {
            if (!_isSorted)
            {
                _latencies.Sort();
                _isSorted = true;
            }

            return _latencies.Count == 0
                ? 0
                : _latencies[(int)Math.Min(_latencies.Count - 1, share * _latencies.Count)];
        }
    }
}
