using System.Text.Unicode;
using DiffPlex.Renderer;
using RaftStore.Client;

namespace RaftStore.Kvctl.Terminal;

/// <summary>
/// Prints two values of a key as a unified diff, with control characters escaped. A binary value or a very large change
/// gets one line.
/// </summary>
internal static class DiffPrinter
{
    /// <summary>
    /// The most lines from the first difference to the last, in both values together. In the worst case, the time grows
    /// with their square.
    /// </summary>
    private const int MaxChangedLines = 10_000;

    /// <summary>The longest diff of one key. Nobody reads more.</summary>
    private const int MaxCharacters = 128 << 10;

    private const string Absent = "/dev/null";

    /// <summary>Prints the diff of one key to standard output.</summary>
    /// <param name="before">Null if the key did not exist.</param>
    /// <param name="after">Null if the key no longer exists.</param>
    public static void Print(CommandIo io, ReadOnlySpan<byte> key, byte[]? before, byte[]? after) =>
        io.Write(Format(key, before, after));

    /// <summary>Prints a unified diff, or one line for each key.</summary>
    public static async Task PrintAsync(CommandIo io, IAsyncEnumerable<EntryDifference> differences, bool withValues)
    {
        using OutputBuffer output = new(io);
        await foreach (EntryDifference difference in differences)
        {
            output.Write(
                withValues
                    ? Format(difference.Key.Span, difference.Before?.Value.ToArray(), difference.After?.Value.ToArray())
                    : $"{KindOf(difference)}\t{TerminalEscaper.Line(difference.Key.Span)}\n"
            );
        }
    }

    private static string Format(ReadOnlySpan<byte> key, byte[]? before, byte[]? after)
    {
        string name = TerminalEscaper.Line(key);
        return $"--- {(before is null ? Absent : name)}\n+++ {(after is null ? Absent : name)}\n{Body(before, after)}";
    }

    private static string KindOf(EntryDifference difference)
    {
        if (difference.Before is null)
        {
            return "created";
        }

        return difference.After is null ? "deleted" : "changed";
    }

    private static string Body(byte[]? before, byte[]? after)
    {
        if (!IsText(before) || !IsText(after))
        {
            return OneLine("Binary values");
        }

        if (ChangedLines(before, after) > MaxChangedLines)
        {
            return OneLine("Large values");
        }

        string hunks = Hunks(before, after);

        // An empty value that was created or deleted has no lines to show. The header says it all.
        if (before is null or [] && after is null or [])
        {
            return hunks;
        }

        return hunks.Length switch
        {
            // Different bytes can look the same once they are escaped.
            0 => OneLine("Values"),
            > MaxCharacters => OneLine("Large values"),
            _ => hunks,
        };

        string OneLine(string what) => $"{what} differ: {SizeOf(before)} before, {SizeOf(after)} after\n";
    }

    private static string SizeOf(byte[]? value) => value is null ? "none" : TextFormat.Count(value.Length, "byte");

    /// <summary>True if a value is UTF-8 without zero bytes.</summary>
    public static bool IsText(ReadOnlySpan<byte> value) => Utf8.IsValid(value) && !value.Contains((byte)0);

    private static int ChangedLines(ReadOnlySpan<byte> before, ReadOnlySpan<byte> after)
    {
        int start = before.CommonPrefixLength(after);
        int end = 0;
        while (start + end < Math.Min(before.Length, after.Length) && before[^(end + 1)] == after[^(end + 1)])
        {
            end++;
        }

        return before[start..^end].Count((byte)'\n') + after[start..^end].Count((byte)'\n');
    }

    private static bool IsOneLine(byte[]? value) =>
        value is null || (value is not [] && TerminalEscaper.IsPlain(value));

    private static string Hunks(byte[]? before, byte[]? after)
    {
        // Most values are one line, and comparing lines would take most of the time of a long diff.
        if (IsOneLine(before) && IsOneLine(after) && !before.SequenceEqual(after))
        {
            string removed = before is null ? "" : $"-{Encoding.ASCII.GetString(before)}\n";
            string added = after is null ? "" : $"+{Encoding.ASCII.GetString(after)}\n";
            return $"@@ -{(before is null ? "0,0" : "1,1")} +{(after is null ? "0,0" : "1,1")} @@\n{removed}{added}";
        }

        // Most values lack a final line break, so the diff does not mark that. Cut the line break if every value that
        // exists ends in one. If only one of two values has it, it shows as an empty last line.
        int cut = before is null or [_, .., (byte)'\n'] && after is null or [_, .., (byte)'\n'] ? 1 : 0;
        string diff = UnidiffRenderer.GenerateUnidiff(TextOf(before), TextOf(after), ignoreWhitespace: false);

        // Drop the library's file names. It also numbers an empty side from 1, but the format requires 0.
        return diff.ReplaceLineEndings("\n").Split('\n', 4) is [_, _, var ranges, var rest]
            ? $"{ranges.Replace("-1,0 ", "-0,0 ").Replace("+1,0 ", "+0,0 ")}\n{rest}"
            : "";

        string TextOf(byte[]? value) =>
            value is null ? "" : TerminalEscaper.Terminal(value.AsSpan(0, value.Length - cut));
    }
}
