using RaftStore.Contracts;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Sessions;

/// <summary>Reads durations: digits, then ms, s, m or h.</summary>
internal static class Durations
{
    /// <summary>The limit of other durations, such as timeouts.</summary>
    public const int DefaultMaxHours = 24;

    /// <summary>The longest time to live that a lease can have: 285 years.</summary>
    public const int MaxTtlHours = 2_500_000;

    /// <summary>Reads a duration of at least 1 ms.</summary>
    /// <param name="option">The option's name, for error messages.</param>
    /// <param name="text">The duration.</param>
    /// <param name="maxHours">The longest allowed duration, in hours.</param>
    /// <exception cref="UsageException">The text is not a valid duration.</exception>
    public static TimeSpan Parse(string option, string text, int maxHours = DefaultMaxHours)
    {
        if (
            ApiDuration.TryParse(text, out long milliseconds)
            && milliseconds > 0
            && milliseconds <= maxHours * 3_600_000L
        )
        {
            return TimeSpan.FromMilliseconds(milliseconds);
        }

        if (text.All(char.IsAsciiDigit) && text.AsSpan().Trim('0').Length > 0)
        {
            throw new UsageException($"{option} '{text}' needs a unit, such as {text}s or {text}ms");
        }

        throw new UsageException(
            $"{option} '{text}' is not a duration from 1ms to {maxHours}h, such as 500ms, 10s or 2m"
        );
    }
}
