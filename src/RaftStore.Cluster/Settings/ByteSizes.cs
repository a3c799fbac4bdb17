using System.Globalization;

namespace RaftStore.Cluster.Settings;

/// <summary>Parses and formats sizes.</summary>
internal static class ByteSizes
{
    private static readonly string[] SizeUnits = ["B", "KiB", "MiB", "GiB", "TiB"];

    /// <summary>Reads a number of bytes: digits, optionally followed by <c>B</c>, <c>KiB</c>, <c>MiB</c>, <c>GiB</c> or <c>TiB</c>.</summary>
    public static bool TryParseSize(ReadOnlySpan<char> text, out long bytes)
    {
        int digits = text.IndexOfAnyExceptInRange('0', '9');
        if (digits < 0)
        {
            digits = text.Length;
        }

        long unit = digits == 0
            ? 0
            : text[digits..] switch
            {
                "" or "B" => 1,
                "KiB" => 1L << 10,
                "MiB" => 1L << 20,
                "GiB" => 1L << 30,
                "TiB" => 1L << 40,
                _ => 0,
            };
        return TryMultiply(text, digits, unit, out bytes);
    }

    /// <summary>Formats a byte count in the largest unit that gives a whole number.</summary>
    public static string FormatSize(long bytes)
    {
        int unit = bytes == 0 ? 0 : Math.Min((int)long.TrailingZeroCount(bytes) / 10, SizeUnits.Length - 1);
        return (bytes >> (10 * unit)).ToString(CultureInfo.InvariantCulture) + SizeUnits[unit];
    }

    private static bool TryMultiply(ReadOnlySpan<char> text, int digits, long unit, out long product)
    {
        product = 0;
        if (unit == 0 || !long.TryParse(text[..digits], NumberStyles.None, CultureInfo.InvariantCulture, out long number) || number > long.MaxValue / unit)
        {
            return false;
        }

        product = number * unit;
        return true;
    }
}
