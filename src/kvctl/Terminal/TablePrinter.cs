using Spectre.Console;
using Spectre.Console.Rendering;

namespace RaftStore.Kvctl.Terminal;

/// <summary>
/// Prints tables. On a terminal, Spectre.Console fits a table to the width. Output to a file or pipe has every column,
/// and one line per row.
/// </summary>
internal static class TablePrinter
{
    private const string Indent = "  ";
    private const string Gap = "   ";

    /// <param name="rows">
    /// The rows, each with one cell per heading. Cells are data: control characters are escaped, and brackets are not
    /// markup.
    /// </param>
    /// <param name="optional">The headings of the columns to omit on a narrow terminal, least useful first.</param>
    public static void Print(
        CommandIo io,
        IReadOnlyList<string> headings,
        IEnumerable<string[]> rows,
        params ReadOnlySpan<string> optional
    )
    {
        string[][] cells =
        [
            [.. headings],
            .. rows.Select(row => row.Select(cell => TerminalEscaper.Line(cell)).ToArray()),
        ];
        IEnumerable<string> lines = io.IsOutputTerminal ? Fit(cells, optional, io.TerminalWidth()) : Align(cells);
        io.Write(string.Concat(lines.Select(line => line.TrimEnd() + "\n")));
    }

    private static IEnumerable<string> Align(string[][] cells)
    {
        int[] widths = [.. cells[0].Select((_, column) => cells.Max(row => row[column].Length))];
        string[][] lines = [cells[0], [.. widths.Select(width => new string('─', width))], .. cells.Skip(1)];
        return lines.Select(row =>
            Indent + string.Join(Gap, widths.Select((width, column) => row[column].PadRight(width)))
        );
    }

    private static IEnumerable<string> Fit(string[][] cells, ReadOnlySpan<string> optional, int terminalWidth)
    {
        int[] widths = [.. cells[0].Select((_, column) => cells.Max(row => row[column].GetCellWidth()))];
        List<int> shown = [.. Enumerable.Range(0, widths.Length)];
        int TableWidth() => Indent.Length + shown.Sum(column => widths[column] + Gap.Length) - Gap.Length;
        foreach (string heading in optional)
        {
            shown.RemoveAll(column => cells[0][column] == heading && TableWidth() > terminalWidth);
        }

        // Only the widest column wraps, and only between words: a long line is better than an address split across
        // lines.
        int widest = shown.MaxBy(column => widths[column]);
        int minWidth =
            TableWidth()
            - widths[widest]
            + cells.SelectMany(row => row[widest].Split(' ')).Max(word => word.GetCellWidth());
        var table = new Table { Border = TableBorder.Simple };
        shown.ForEach(column =>
            table.AddColumn(new TableColumn(new Text(cells[0][column])) { NoWrap = column != widest })
        );
        foreach (string[] row in cells.Skip(1))
        {
            table.AddRow(shown.Select(column => new Text(row[column])));
        }

        // The table's border style adds a right margin, and blank lines above and below the table. Remove the margin
        // and the blank lines, and shorten the horizontal line to the width of the cells.
        int width = Math.Max(terminalWidth, minWidth) + Indent.Length;
        var options = new RenderOptions(new Capabilities { Unicode = true }, new Size(width, cells.Length));
        string text = string.Concat(((IRenderable)table).Render(options, width).Select(segment => segment.Text));
        return text.Split('\n')
            .Where(line => !string.IsNullOrWhiteSpace(line))
            .Select(line => line[0] == '─' ? Indent + line[(2 * Indent.Length)..] : line);
    }
}
