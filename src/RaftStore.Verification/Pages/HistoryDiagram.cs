using System.Globalization;
using System.Text;
using RaftStore.Verification.Operations;

namespace RaftStore.Verification.Pages;

/// <summary>
/// Draws the operations of a violation (its piece) as SVG, with one lane per client. Concurrent operations on the same
/// key are drawn too, for context.
/// </summary>
internal sealed class HistoryDiagram
{
    /// <summary>
    /// Maximum number of operations that are drawn only for context: enough to show what was happening, few enough to
    /// stay readable.
    /// </summary>
    private const int MaxOthers = 160;

    /// <summary>Maximum number of a violation's operations in the drawing.</summary>
    private const int MaxPiece = 240;

    // All lengths are in pixels. The small numbers in the methods are margins and text offsets.
    private const double Left = 92;
    private const double Width = 1000;
    private const double RowHeight = 25;
    private const double BarHeight = 19;
    private const double Top = 30;
    private const double MinBarWidth = 5;
    private const double MinMarkDistance = 130;
    private const double CharacterWidth = 6.6;

    /// <summary>The middle of a cut in the time axis lies this far before the next period.</summary>
    private const double HalfCutWidth = 23;

    private readonly List<OperationBar> _bars = [];
    private readonly SortedDictionary<int, (double Y, int Rows)> _lanes = [];
    private readonly TimeAxis _time;
    private readonly long _unitsPerSecond;
    private readonly string _key;
    private readonly double _height;

    private HistoryDiagram(Violation violation, IReadOnlyList<Operation> history, long unitsPerSecond)
    {
        _unitsPerSecond = unitsPerSecond;
        _key = violation.Key;
        Operation[] piece = [.. violation.Piece.Take(MaxPiece)];
        long lastEnd = piece.Max(KnownEnd);
        _time = new TimeAxis(piece.Select(operation => (operation.InvokedAt, KnownEnd(operation))), Left, Width);

        // The bar of an operation with an unknown outcome runs to the end of the violation.
        long End(Operation operation) =>
            operation.Outcome == OperationOutcome.Unknown
                ? Math.Max(lastEnd, operation.InvokedAt)
                : operation.CompletedAt;

        HashSet<Operation> pieceSet = new(piece, ReferenceEqualityComparer.Instance);

        // For context, take the operations on the key that began closest to those of the violation.
        IEnumerable<Operation> others = history
            .Where(operation =>
                operation.Covers(violation.Key)
                && !pieceSet.Contains(operation)
                && operation.Outcome != OperationOutcome.NotApplied
                && _time.Shows(operation.InvokedAt, KnownEnd(operation))
            )
            .OrderBy(operation => piece.Min(one => Math.Abs(one.InvokedAt - operation.InvokedAt)))
            .Take(MaxOthers);
        foreach (Operation operation in piece)
        {
            _bars.Add(
                new OperationBar(operation, _bars.Count + 1, _time.X(operation.InvokedAt), _time.X(End(operation)))
            );
        }

        _bars.AddRange(
            others.Select(operation => new OperationBar(
                operation,
                number: 0,
                _time.X(operation.InvokedAt),
                _time.X(End(operation))
            ))
        );
        _height = LayOut();
    }

    /// <summary>Returns the drawing as one SVG element.</summary>
    public static string Svg(Violation violation, IReadOnlyList<Operation> history, long unitsPerSecond) =>
        new HistoryDiagram(violation, history, unitsPerSecond).Draw();

    /// <summary>When an operation completed or, if its outcome is unknown, when it was sent.</summary>
    private static long KnownEnd(Operation operation) =>
        operation.Outcome == OperationOutcome.Unknown ? operation.InvokedAt : operation.CompletedAt;

    /// <summary>Gives each client a lane, with one row for each of the client's concurrent operations.</summary>
    /// <returns>The height of the drawing.</returns>
    private double LayOut()
    {
        double y = Top;
        foreach (
            IGrouping<int, OperationBar> lane in _bars.GroupBy(bar => bar.Operation.Client).OrderBy(lane => lane.Key)
        )
        {
            // The right end of each row. A bar goes into the first row that is free at its start.
            List<double> ends = [];
            foreach (OperationBar bar in lane.OrderBy(bar => bar.X))
            {
                int row = ends.FindIndex(end => end <= bar.X);
                if (row < 0)
                {
                    row = ends.Count;
                    ends.Add(0);
                }

                ends[row] = bar.Right + 3;
                bar.Y = y + 4 + (row * RowHeight);
            }

            _lanes[lane.Key] = (y, ends.Count);
            y += (ends.Count * RowHeight) + 10;
        }

        return y;
    }

    private string Draw()
    {
        StringBuilder svg = new();
        double width = _time.Right + 14;
        svg.Append(
            CultureInfo.InvariantCulture,
            $"<svg width=\"{Html.Number(width)}\" height=\"{Html.Number(_height + 8)}\" role=\"img\" aria-label=\"The operations over time\">\n"
        );
        foreach ((int client, (double y, int rows)) in _lanes)
        {
            svg.Append(
                CultureInfo.InvariantCulture,
                $"<rect class=\"lane\" x=\"0\" y=\"{Html.Number(y)}\" width=\"{Html.Number(width)}\" height=\"{Html.Number((rows * RowHeight) + 5)}\" "
                    + $"rx=\"5\"/><text class=\"soft\" x=\"10\" y=\"{Html.Number(y + 18)}\">client {client}</text>\n"
            );
        }

        DrawTime(svg);
        foreach (OperationBar bar in _bars.OrderBy(bar => bar.Number))
        {
            DrawBar(svg, bar);
        }

        return svg.Append("</svg>").ToString();
    }

    private void DrawTime(StringBuilder svg)
    {
        for (int i = 0; i < _time.Periods.Count; i++)
        {
            (long from, long to, double x, double width) = _time.Periods[i];
            int marks = Math.Max(1, (int)(width / MinMarkDistance));
            for (int mark = 0; mark <= marks; mark++)
            {
                double at = x + (width * mark / marks);
                long time = from + ((to - from) * mark / marks);
                svg.Append(
                    CultureInfo.InvariantCulture,
                    $"<line class=\"rule\" x1=\"{Html.Number(at)}\" x2=\"{Html.Number(at)}\" y1=\"{Html.Number(Top - 6)}\" y2=\"{Html.Number(_height)}\"/>"
                );
                if (mark < marks)
                {
                    svg.Append(
                        CultureInfo.InvariantCulture,
                        $"<text class=\"soft\" x=\"{Html.Number(at)}\" y=\"16\">{Html.Escape(Label(time))}</text>"
                    );
                }
            }

            if (i > 0)
            {
                double cutX = x - HalfCutWidth;
                svg.Append(
                    CultureInfo.InvariantCulture,
                    $"<line class=\"cut\" x1=\"{Html.Number(cutX)}\" x2=\"{Html.Number(cutX)}\" y1=\"4\" y2=\"{Html.Number(_height)}\"/>"
                );
            }
        }

        svg.Append('\n');
    }

    private string Label(long time) =>
        _unitsPerSecond <= 0
            ? time.ToString(CultureInfo.InvariantCulture)
            : $"{time / (double)_unitsPerSecond:0.0000} s";

    private void DrawBar(StringBuilder svg, OperationBar bar)
    {
        Operation operation = bar.Operation;
        string kind = operation.Outcome switch
        {
            OperationOutcome.Unknown => "unknown",
            OperationOutcome.NotApplied => "dropped",
            _ => operation.IsWrite && !operation.Changed ? "refused" : "ok",
        };
        double width = Math.Max(MinBarWidth, bar.Right - bar.X);
        string tip =
            bar.Number > 0
                ? $"{bar.Number}. {OperationFormatter.Describe(operation, _unitsPerSecond, _key)}"
                : OperationFormatter.Describe(operation, _unitsPerSecond, _key);
        svg.Append(
            CultureInfo.InvariantCulture,
            $"<g><title>{Html.Escape(tip)}</title><rect class=\"bar {kind}{(bar.Number > 0 ? " piece" : string.Empty)}\" x=\"{Html.Number(bar.X)}\" "
                + $"y=\"{Html.Number(bar.Y)}\" width=\"{Html.Number(width)}\" height=\"{BarHeight}\" rx=\"4\"/>"
        );

        // Other operations get a caption only if it fits. Those of the violation always get one: it is shortened or
        // reduced to the number, and stands beside the bar if even that does not fit.
        string text = bar.Number > 0 ? $"{bar.Number}  {Caption(operation)}" : Caption(operation);
        int maxCharacters = (int)((width - 8) / CharacterWidth);
        if (bar.Number > 0 || maxCharacters >= text.Length)
        {
            if (maxCharacters < text.Length)
            {
                text =
                    maxCharacters >= 4
                        ? text[..(maxCharacters - 1)] + "…"
                        : bar.Number.ToString(CultureInfo.InvariantCulture);
            }

            bool isInside = maxCharacters >= text.Length;
            string insideClass = bar.Number > 0 ? "in" : "beside";
            svg.Append(
                CultureInfo.InvariantCulture,
                $"<text class=\"{(isInside ? insideClass : "tag")}\" "
                    + $"x=\"{Html.Number(isInside ? bar.X + 5 : bar.X + width + 3)}\" y=\"{Html.Number(bar.Y + 14)}\">{Html.Escape(text)}</text>"
            );
        }

        svg.Append("</g>\n");
    }

    private string Caption(Operation operation) =>
        operation.Kind switch
        {
            OperationKind.Get => operation.Value is null
                ? "read: none"
                : $"read {OperationFormatter.Short(operation.Value)}",
            OperationKind.Put => $"write {OperationFormatter.Short(operation.Value!)}",
            OperationKind.Delete => "delete",
            OperationKind.Range =>
                $"list: {(OperationFormatter.Seen(operation, _key) is { } item ? OperationFormatter.Short(item.Value) : "none")}",
            OperationKind.DeleteRange => "delete range",
            _ => throw new ArgumentOutOfRangeException(nameof(operation), operation.Kind, null),
        };

    /// <summary>
    /// An operation in the drawing. The violation's operations are numbered in order; all other operations have the
    /// number 0.
    /// </summary>
    private sealed class OperationBar(Operation operation, int number, double x, double right)
    {
        public Operation Operation { get; } = operation;

        public int Number { get; } = number;

        public double X { get; } = x;

        public double Right { get; } = Math.Max(right, x + MinBarWidth);

        public double Y { get; set; }
    }
}
