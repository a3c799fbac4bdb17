using System.Globalization;

namespace RaftStore.Contracts;

/// <summary>
/// Durations in the API and on command lines: <c>^[0-9]+(ms|s|m|h)$</c>, such as <c>500ms</c> or <c>10m</c>.
/// </summary>
public static class ApiDuration
{
    /// <summary>
    /// About 3,000 years: a duration this long still fits in a <see cref="TimeSpan"/>, and can be added to any
    /// timestamp without overflow.
    /// </summary>
    private const long MaxMs = 100_000_000_000_000;

    /// <summary>Parses a duration.</summary>
    /// <returns>False if the text is malformed, or the duration is longer than about 3,000 years.</returns>
    public static bool TryParse(ReadOnlySpan<char> text, out long milliseconds)
    {
        int digits = Math.Max(0, text.IndexOfAnyExceptInRange('0', '9'));
        long unitMs = text[digits..] switch
        {
            "ms" => 1,
            "s" => 1000,
            "m" => 60_000,
            "h" => 3_600_000,
            _ => 0,
        };
        bool isValid = Digits.TryParse(text[..digits], out long count) && unitMs > 0 && count <= MaxMs / unitMs;
        milliseconds = isValid ? count * unitMs : 0;
        return isValid;
    }

    /// <summary>
    /// Formats a duration in the largest unit that represents it exactly: 120,000 ms becomes <c>2m</c>.
    /// </summary>
    public static string Format(long milliseconds)
    {
        (long unitMs, string unit) = milliseconds switch
        {
            > 0 when milliseconds % 3_600_000 == 0 => (3_600_000L, "h"),
            > 0 when milliseconds % 60_000 == 0 => (60_000L, "m"),
            > 0 when milliseconds % 1000 == 0 => (1000L, "s"),
            _ => (1L, "ms"),
        };
        return (milliseconds / unitMs).ToString(CultureInfo.InvariantCulture) + unit;
    }

    /// <summary>Formats a duration in whole milliseconds, rounded down.</summary>
    public static string Format(TimeSpan duration) =>
        string.Create(CultureInfo.InvariantCulture, $"{(long)duration.TotalMilliseconds}ms");
}
