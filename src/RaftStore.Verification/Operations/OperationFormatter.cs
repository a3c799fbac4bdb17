using System.Globalization;
using System.Text;

namespace RaftStore.Verification.Operations;

/// <summary>Describes operations in plain sentences.</summary>
internal static class OperationFormatter
{
    private const int MaxText = 48;

    /// <summary>Shortens a key or value, and escapes terminal control characters.</summary>
    public static string Short(string text)
    {
        StringBuilder shown = new();
        foreach (Rune rune in text.EnumerateRunes())
        {
            if (shown.Length >= MaxText)
            {
                return shown.Append('…').ToString();
            }

            bool needsEscape =
                Rune.GetUnicodeCategory(rune)
                is UnicodeCategory.Control
                    or UnicodeCategory.Format
                    or UnicodeCategory.LineSeparator
                    or UnicodeCategory.ParagraphSeparator;
            shown.Append(needsEscape ? $"\\u{{{rune.Value:x}}}" : rune.ToString());
        }

        return shown.ToString();
    }

    /// <summary>A sentence: who did what, when, and with what result.</summary>
    /// <param name="unitsPerSecond">Units of the clock per second; 0 if the clock does not measure time.</param>
    /// <param name="key">
    /// For a range operation, the key whose result should be described; null to describe no key.
    /// </param>
    public static string Describe(Operation operation, long unitsPerSecond, string? key = null)
    {
        string to =
            operation.Outcome == OperationOutcome.Unknown ? "on" : $"to {Time(operation.CompletedAt, unitsPerSecond)}";
        return $"From {Time(operation.InvokedAt, unitsPerSecond)} {to}, client {operation.Client} {What(operation)}: {Result(operation, key)}.";
    }

    /// <summary>The request, such as "writes 'v' to 'k' if it is absent".</summary>
    public static string What(Operation operation)
    {
        string key = $"'{Short(operation.Key)}'";
        string at = operation.AtRevision >= 0 ? $" at revision {operation.AtRevision}" : string.Empty;
        string range = $"from {key} {(operation.End is null ? "on" : $"to '{Short(operation.End)}'")}";
        string condition = operation.Condition switch
        {
            { IsAbsent: true } => " if it is absent",
            { IsExists: true } => " if it exists",
            { IsRevision: true } asked => $" if it is at revision {asked.Revision}",
            _ => string.Empty,
        };
        return operation.Kind switch
        {
            OperationKind.Get => $"reads {key}{at}",
            OperationKind.Put => $"writes '{Short(operation.Value!)}' to {key}{condition}",
            OperationKind.Delete => $"deletes {key}{condition}",
            OperationKind.Range => $"reads the range {range}{at}",
            OperationKind.DeleteRange => $"deletes the range {range}",
            _ => throw new ArgumentOutOfRangeException(nameof(operation), operation.Kind, null),
        };
    }

    /// <summary>Describes the operation's result.</summary>
    /// <param name="key">For a range operation, the key whose result to describe, as in <see cref="Describe"/>.</param>
    public static string Result(Operation operation, string? key = null)
    {
        if (operation.Outcome != OperationOutcome.Ok)
        {
            return operation.Outcome == OperationOutcome.Unknown ? "outcome unknown" : "certainly not applied";
        }

        string at = operation.Revision >= 0 ? $" at revision {operation.Revision}" : string.Empty;
        string mod = operation.ModRevision > 0 ? $" of revision {operation.ModRevision}" : string.Empty;
        return operation.Kind switch
        {
            OperationKind.Get when operation.Value is null => $"not found{at}",
            OperationKind.Get => $"found '{Short(operation.Value)}'{mod}{at}",
            OperationKind.Range => $"{operation.Items.Count} keys{at}{Among(operation, key)}",
            _ when operation.Changed => $"done{at}",
            _ when operation.Condition.IsNone => $"nothing was there{at}",
            _ when operation.ModRevision == 0 => $"refused{at}, the key does not exist",
            _ when operation.ModRevision > 0 => $"refused{at}, the key is at revision {operation.ModRevision}",
            _ => $"refused{at}, the condition did not hold",
        };
    }

    /// <summary>The item that a range read returned for a key, or null.</summary>
    public static RangeReadItem? Seen(Operation range, string key)
    {
        int index = range.Items.ToList().FindIndex(item => item.Key == key);
        return index < 0 ? null : range.Items[index];
    }

    private static string Among(Operation range, string? key)
    {
        if (key is null)
        {
            return string.Empty;
        }

        if (Seen(range, key) is not { } item)
        {
            return $", '{Short(key)}' not among them";
        }

        string revision = item.ModRevision > 0 ? $" of revision {item.ModRevision}" : string.Empty;
        return $", among them '{Short(key)}' = '{Short(item.Value)}'{revision}";
    }

    /// <summary>Capitalises the first letter of a sentence.</summary>
    public static string Capitalised(string sentence) => char.ToUpperInvariant(sentence[0]) + sentence[1..];

    /// <summary>Formats a time of the history's clock.</summary>
    public static string Time(long time, long unitsPerSecond) =>
        unitsPerSecond <= 0
            ? time.ToString(CultureInfo.InvariantCulture)
            : $"{time / (decimal)unitsPerSecond:0.000000} s";
}
