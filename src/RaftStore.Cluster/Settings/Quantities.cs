using System.Globalization;

namespace RaftStore.Cluster.Settings;

/// <summary>Reads and writes durations and sizes.</summary>
internal static class Quantities
{
    /// <summary>About 3,000 years. It fits a <see cref="TimeSpan"/>, and can be added to any clock.</summary>
    private const long MaxDurationMs = 100_000_000_000_000;

    /// <summary>Reads <c>^[0-9]+(ms|s|m|h)$</c>.</summary>
    /// <returns>False if the text is malformed, or longer than <see cref="MaxDurationMs"/>.</returns>
    public static bool TryParseDuration(ReadOnlySpan<char> text, out long milliseconds)
    {
        int digits = text.IndexOfAnyExceptInRange('0', '9');
        long unit = digits <= 0
            ? 0
            : text[digits..] switch
            {
                "ms" => 1,
                "s" => 1000,
                "m" => 60_000,
                "h" => 3_600_000,
                _ => 0,
            };
        return TryMultiply(text, digits, unit, out milliseconds) && milliseconds <= MaxDurationMs;
    }

    /// <summary>Writes a duration as a whole number of the largest possible unit.</summary>
    public static string FormatDuration(long milliseconds)
    {
        (long unit, string name) = milliseconds switch
        {
            > 0 when milliseconds % 3_600_000 == 0 => (3_600_000L, "h"),
            > 0 when milliseconds % 60_000 == 0 => (60_000L, "m"),
            > 0 when milliseconds % 1000 == 0 => (1000L, "s"),
            _ => (1L, "ms"),
        };
        return (milliseconds / unit).ToString(CultureInfo.InvariantCulture) + name;
    }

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

    /// <summary>Writes a number of bytes as a whole number of the largest possible unit.</summary>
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
