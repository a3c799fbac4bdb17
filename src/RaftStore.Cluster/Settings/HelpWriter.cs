using System.Text;

namespace RaftStore.Cluster.Settings;

/// <summary>
/// Lays out the help of <c>raftstore</c> and <c>kvctl</c>: paragraphs, tables and examples, with an empty line between
/// them.
/// </summary>
/// <param name="terminalWidth">
/// The terminal's width in columns; 0 if the output is not a terminal. Lines never exceed <see cref="MaxWidth"/>.
/// </param>
public sealed class HelpWriter(int terminalWidth)
{
    /// <summary>The longest line, in columns.</summary>
    public const int MaxWidth = 100;

    /// <summary>A longer name gets its own line, so that the descriptions keep most of the width.</summary>
    private const int MaxNameWidth = 26;

    /// <summary>The spaces before each line of a table or an example.</summary>
    private const string Indent = "  ";

    /// <summary>The spaces between the two columns of a table.</summary>
    private const int GapWidth = 2;

    private readonly int _width = terminalWidth > 0 ? Math.Clamp(terminalWidth, 2 * MaxNameWidth, MaxWidth) : MaxWidth;
    private readonly List<string> _blocks = [];

    /// <summary>Breaks lines so that they fit a width. A word that is longer than the width stays whole.</summary>
    public static string Wrap(string text, int width) =>
        string.Join('\n', text.Split('\n').Select(line => WrapLine(line, width)));

    /// <summary>Adds text, and wraps its long lines.</summary>
    public void Paragraph(string text) => _blocks.Add(Wrap(text.ReplaceLineEndings("\n"), _width));

    /// <summary>Adds lines that must not be wrapped, such as commands. Adds nothing if the text is empty.</summary>
    public void Verbatim(string title, string text)
    {
        if (text.Length > 0)
        {
            IEnumerable<string> lines = text.ReplaceLineEndings("\n")
                .Split('\n')
                .Select(line => (Indent + line).TrimEnd());
            _blocks.Add($"{title}:\n" + string.Join('\n', lines));
        }
    }

    /// <summary>Adds names with their descriptions, in two columns. Adds nothing if there are no rows.</summary>
    /// <param name="title">The heading, without its colon.</param>
    /// <param name="rows">The names and descriptions.</param>
    /// <param name="nameWidth">The width of the first column, to align several tables; 0 to fit the names.</param>
    public void Table(string title, IEnumerable<(string Name, string Text)> rows, int nameWidth = 0)
    {
        (string Name, string Text)[] all = [.. rows];
        int column = Math.Min(MaxNameWidth, all.Select(row => row.Name.Length).Append(nameWidth).Max());
        int textWidth = _width - Indent.Length - column - GapWidth;
        string breakToTextColumn = "\n" + new string(' ', column + GapWidth);

        string FormatRow((string Name, string Text) row)
        {
            string name =
                row.Name.Length > column ? row.Name + breakToTextColumn : row.Name.PadRight(column + GapWidth);
            return name + Wrap(row.Text, textWidth).Replace("\n", breakToTextColumn);
        }

        Verbatim(title, string.Join('\n', all.Select(FormatRow)));
    }

    /// <summary>The whole help, ending with a newline.</summary>
    public override string ToString() => string.Join("\n\n", _blocks) + "\n";

    private static string WrapLine(string line, int width)
    {
        if (line.Length <= width)
        {
            return line;
        }

        var wrapped = new StringBuilder();
        int used = 0;
        foreach (string word in line.Split(' '))
        {
            if (used > 0 && used + 1 + word.Length > width)
            {
                wrapped.Append('\n');
                used = 0;
            }
            else if (used > 0)
            {
                wrapped.Append(' ');
                used++;
            }

            wrapped.Append(word);
            used += word.Length;
        }

        return wrapped.ToString();
    }
}
