using System.Globalization;
using RaftStore.Contracts;

namespace RaftStore.Cluster.Settings;

/// <summary>Parses and formats sizes.</summary>
public static class ByteSizes
{
    private static readonly string[] SizeUnits = ["B", "KiB", "MiB", "GiB", "TiB"];

    /// <summary>
    /// Reads a number of bytes: digits, optionally followed by <c>B</c>, <c>KiB</c>, <c>MiB</c>, <c>GiB</c> or
    /// <c>TiB</c>.
    /// </summary>
    public static bool TryParseSize(ReadOnlySpan<char> text, out long bytes)
    {
        int digits = text.IndexOfAnyExceptInRange('0', '9');
        if (digits < 0)
        {
            digits = text.Length;
        }

        bytes = 0;
        int unit = digits == text.Length ? 0 : Array.IndexOf(SizeUnits, text[digits..].ToString());
        if (unit < 0 || !Digits.TryParse(text[..digits], out long number) || number > long.MaxValue >> (10 * unit))
        {
            return false;
        }

        bytes = number << (10 * unit);
        return true;
    }

    /// <summary>Formats a byte count in the largest unit that gives a whole number.</summary>
    public static string FormatSize(long bytes)
    {
        int unit = bytes == 0 ? 0 : Math.Min((int)long.TrailingZeroCount(bytes) / 10, SizeUnits.Length - 1);
        return (bytes >> (10 * unit)).ToString(CultureInfo.InvariantCulture) + SizeUnits[unit];
    }
}
