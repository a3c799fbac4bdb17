using OxyPlot;
using OxyPlot.Annotations;
using OxyPlot.Axes;
using OxyPlot.Legends;
using OxyPlot.Series;

namespace RaftStore.VersusEtcd;

/// <summary>Draws the plots, with one colour for each store.</summary>
internal static class Plots
{
    private const string Font = "Helvetica, Arial, sans-serif";

    /// <summary>Okabe and Ito's blue and vermilion, which colour-blind readers can tell apart.</summary>
    private static readonly OxyColor[] Colors = [OxyColor.Parse("#0072B2"), OxyColor.Parse("#D55E00")];

    private static readonly LineStyle[] Styles = [LineStyle.Solid, LineStyle.Dash, LineStyle.Dot];

    /// <summary>A log-log plot as SVG, with a line style for each metric; null if it would have no point.</summary>
    public static string? Draw(Results results, Scenario scenario, string axis, string unit, Metric[] metrics)
    {
        // OxyPlot measures text as Helvetica. The spacing allows for a viewer's wider font.
        PlotModel model = new()
        {
            Background = OxyColors.White,
            DefaultFont = Font,
            Padding = new(12),
        };
        model.Legends.Add(
            new Legend
            {
                LegendPlacement = LegendPlacement.Outside,
                LegendPosition = LegendPosition.TopLeft,
                LegendOrientation = LegendOrientation.Horizontal,
                LegendMaxWidth = 520,
                LegendSymbolLength = 24,
                LegendLineSpacing = 8,
                LegendPadding = 8,
                LegendItemSpacing = 32,
            }
        );
        List<DataPoint> all = [];
        foreach ((StoreInfo store, OxyColor color) in results.Stores.Zip(Colors))
        {
            foreach ((Metric metric, LineStyle style) in metrics.Zip(Styles))
            {
                string title = metrics.Length > 1 ? $"{store.Name} {Report.Label(metric).Split(' ')[0]}" : store.Name;
                LineSeries line = new()
                {
                    Title = title,
                    Color = color,
                    LineStyle = style,
                    MarkerType = MarkerType.Circle,
                    MarkerFill = color,
                };
                line.Points.AddRange(
                    results
                        .Rows(scenario)
                        .OrderBy(row => row.Size)
                        .Select(row => new DataPoint(
                            row.Size,
                            results.Median(scenario, store.Name, row.Workload, row.Size, metric) ?? 0
                        ))
                        .Where(point => point is { X: > 0, Y: > 0 })
                );
                model.Series.Add(line);
                all.AddRange(line.Points);
            }
        }

        if (all.Count == 0)
        {
            return null;
        }

        model.Axes.Add(Axis(AxisPosition.Bottom, axis, [.. all.Select(point => point.X)]));
        model.Axes.Add(Axis(AxisPosition.Left, unit, [.. all.Select(point => point.Y)]));
        return SvgExporter.ExportToString(model, width: 720, height: 360, isDocument: false) + "\n";
    }

    /// <summary>Bars as SVG. RaftStore's wins point right and its losses left, on one logarithmic scale.</summary>
    /// <param name="rows">An advantage of 2 is twice as good as etcd.</param>
    public static string DrawAdvantages((string Title, double Advantage)[] rows)
    {
        PlotModel model = new()
        {
            Title = "RaftStore compared with etcd, three nodes each",
            TitleFontSize = 13,
            Background = OxyColors.White,
            DefaultFont = Font,
            PlotAreaBorderThickness = new(0),
            PlotMargins = new(200, 0, 0, 0),
        };
        CategoryAxis titles = new()
        {
            Position = AxisPosition.Left,
            TickStyle = TickStyle.None,
            GapWidth = 0.4,
        };
        foreach ((string title, double advantage) in rows.OrderBy(row => row.Advantage))
        {
            model.Series.Add(
                new BarSeries
                {
                    Items = { new BarItem(Math.Log2(advantage), titles.Labels.Count) },
                    FillColor = Colors[advantage >= 1 ? 0 : 1],
                }
            );
            model.Annotations.Add(
                new TextAnnotation
                {
                    Text = Summary.Verdict(advantage),
                    TextPosition = new DataPoint(Math.Log2(advantage), titles.Labels.Count),
                    Offset = new ScreenVector(advantage >= 1 ? 42 : -42, 0),
                    TextVerticalAlignment = VerticalAlignment.Middle,
                    StrokeThickness = 0,
                }
            );
            titles.Labels.Add(title);
        }

        // The longest bar leaves room for its label.
        double extent = 1.7 * rows.Max(row => Math.Max(1, Math.Abs(Math.Log2(row.Advantage))));
        model.Axes.Add(titles);
        model.Axes.Add(
            new LinearAxis
            {
                Position = AxisPosition.Bottom,
                Minimum = -extent,
                Maximum = extent,
                IsAxisVisible = false,
            }
        );
        return SvgExporter.ExportToString(model, width: 640, height: 40 + (19 * rows.Length), isDocument: false) + "\n";
    }

    // Whole decades, so that every axis has at least two labels. The margin keeps markers off the frame.
    private static LogarithmicAxis Axis(AxisPosition position, string title, double[] values) =>
        new()
        {
            Position = position,
            Title = title,
            AxisTitleDistance = 12,
            Minimum = Math.Pow(10, Math.Floor(Math.Log10(values.Min()))) / 1.1,
            Maximum = Math.Pow(10, Math.Ceiling(Math.Log10(values.Max()))) * 1.1,
            StringFormat = "#,0.###",
            MajorGridlineStyle = LineStyle.Solid,
        };
}
