using System.Text;

namespace RaftStore.Kvctl.Terminal;

/// <summary>Prints tables for people: the columns fit the terminal, and words stay whole.</summary>
internal static class Tables
{
    private const string Gap = "   ";

    /// <summary>Prints a table. In a file or a pipe, it always has every column, and one line per row.</summary>
    /// <param name="io">Where it goes, and how wide that is.</param>
    /// <param name="headings">The names of the columns.</param>
    /// <param name="rows">A cell for each column.</param>
    /// <param name="expendable">The columns that a narrow terminal can do without, the least useful first.</param>
    public static void Print(CommandIo io, IReadOnlyList<string> headings, IEnumerable<string[]> rows, params ReadOnlySpan<string> expendable)
    {
        string[][] cells = [[.. headings], .. rows.Select(row => row.Select(cell => Escape.Line(cell)).ToArray())];
        int[] widths = [.. headings.Select((_, column) => cells.Max(row => row[column].Length))];
        List<int> shown = [.. Enumerable.Range(0, headings.Count)];
        int maxWidth = io.IsOutputTerminal ? io.TerminalWidth() : int.MaxValue;
        foreach (string heading in expendable)
        {
            if (TotalOf(shown, widths) <= maxWidth)
            {
                break;
            }

            shown.RemoveAll(column => headings[column] == heading);
        }

        Wrap(cells, widths, shown, maxWidth);
        var text = new StringBuilder();
        AppendRow(text, cells[0], widths, shown);
        text.Append("  ").AppendJoin(Gap, shown.Select(column => new string('─', widths[column]))).Append('\n');
        foreach (string[] row in cells.Skip(1))
        {
            AppendRow(text, row, widths, shown);
        }

        io.Output.Write(Encoding.UTF8.GetBytes(text.ToString()));
    }

    private static int TotalOf(List<int> shown, int[] widths) => 2 + shown.Sum(column => widths[column]) + ((shown.Count - 1) * Gap.Length);

    /// <summary>Breaks the widest column between its words, if the table fits then; a longer line is better than half a word.</summary>
    private static void Wrap(string[][] cells, int[] widths, List<int> shown, int maxWidth)
    {
        int excess = TotalOf(shown, widths) - maxWidth;
        int widest = shown.MaxBy(column => widths[column]);
        int width = widths[widest] - excess;
        if (excess <= 0 || cells.Any(row => row[widest].Split(' ').Any(word => word.Length > width)))
        {
            return;
        }

        widths[widest] = width;
        foreach (string[] row in cells)
        {
            row[widest] = Words.Wrap(row[widest], width);
        }
    }

    private static void AppendRow(StringBuilder text, string[] row, int[] widths, List<int> shown)
    {
        string[][] lines = [.. shown.Select(column => row[column].Split('\n'))];
        for (int line = 0; line < lines.Max(cell => cell.Length); line++)
        {
            string whole = "  " + string.Join(Gap, lines.Select((cell, i) => (line < cell.Length ? cell[line] : "").PadRight(widths[shown[i]])));
            text.Append(whole.TrimEnd()).Append('\n');
        }
    }
}
