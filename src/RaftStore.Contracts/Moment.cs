using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Text.RegularExpressions;

namespace RaftStore.Contracts;

/// <summary>
/// A point in the store's history: a revision (<c>42</c>), an age (<c>10m</c>, <c>1h30m</c>), or an RFC 3339 time
/// (<c>2026-03-01T12:00:00Z</c>). Exactly one of the three properties is set.
/// </summary>
public sealed partial record Moment
{
    /// <summary>What <see cref="TryParse"/> accepts, as the end of an error message.</summary>
    public const string Syntax =
        "a revision (42), an age (90s, 10m, 2h or 7d), or a time with its zone (2026-03-01T12:00:00Z)";

    private Moment() { }

    /// <summary>The revision, or null.</summary>
    public long? Revision { get; private init; }

    /// <summary>How long ago the moment was, or null.</summary>
    public TimeSpan? Age { get; private init; }

    /// <summary>The time, or null.</summary>
    public DateTimeOffset? Time { get; private init; }

    /// <summary>The state after a revision.</summary>
    /// <exception cref="ArgumentOutOfRangeException">The revision is negative.</exception>
    public static Moment FromRevision(long revision)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(revision);
        return new Moment { Revision = revision };
    }

    /// <summary>The state some time ago, to the millisecond.</summary>
    /// <exception cref="ArgumentOutOfRangeException">The age is negative.</exception>
    public static Moment FromAge(TimeSpan age)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(age, TimeSpan.Zero);
        return new Moment { Age = age };
    }

    /// <summary>The state at a time, to the millisecond.</summary>
    public static Moment FromTime(DateTimeOffset time) => new() { Time = time };

    /// <summary>
    /// Parses a moment; see <see cref="Syntax"/>. A time without a zone is refused, because the client's and the
    /// server's zones may differ.
    /// </summary>
    public static bool TryParse(string? text, [NotNullWhen(true)] out Moment? moment)
    {
        text ??= "";
        if (Digits.TryParse(text, out long revision))
        {
            moment = FromRevision(revision);
        }
        else if (ParseAge(text) is { } age)
        {
            moment = FromAge(age);
        }
        else if (
            Rfc3339().IsMatch(text)
            && DateTimeOffset.TryParse(text.ToUpperInvariant(), CultureInfo.InvariantCulture, out DateTimeOffset time)
        )
        {
            moment = FromTime(time);
        }
        else
        {
            moment = null;
        }

        return moment is not null;
    }

    /// <summary>Formats a time as the API does: in UTC, with milliseconds.</summary>
    public static string Format(DateTimeOffset time) =>
        time.UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss.fff'Z'", CultureInfo.InvariantCulture);

    /// <summary>
    /// Replaces an age by the time that it means now. An age beyond 1970 means 1970. Any other moment is returned as it
    /// is.
    /// </summary>
    public Moment Fix(DateTimeOffset now)
    {
        if (Age is not { } age)
        {
            return this;
        }

        return FromTime(age < now - DateTimeOffset.UnixEpoch ? now - age : DateTimeOffset.UnixEpoch);
    }

    /// <summary>The text that <see cref="TryParse"/> reads.</summary>
    public override string ToString() =>
        Revision?.ToString(CultureInfo.InvariantCulture)
        ?? (Age is { } age ? ApiDuration.Format((long)age.TotalMilliseconds) : Format(Time!.Value));

    /// <summary>Adds up the parts of an age such as <c>1h30m</c>; null if the text is something else.</summary>
    private static TimeSpan? ParseAge(string text)
    {
        Match match = AgeParts().Match(text);
        if (!match.Success)
        {
            return null;
        }

        long totalMs = 0;
        foreach (string part in match.Groups["part"].Captures.Select(capture => capture.Value))
        {
            // ApiDuration has no unit for days, so parse them as hours, and multiply below.
            string duration = part.Replace('d', 'h');
            if (!ApiDuration.TryParse(duration, out long ms))
            {
                return null;
            }

            totalMs += part.EndsWith('d') ? ms * 24 : ms;
            if (totalMs >= TimeSpan.MaxValue.TotalMilliseconds)
            {
                return null;
            }
        }

        return TimeSpan.FromMilliseconds(totalMs);
    }

    [GeneratedRegex(@"\A(?<part>[0-9]+(?:ms|s|m|h|d)){1,5}\z")]
    private static partial Regex AgeParts();

    [GeneratedRegex(
        @"\A[0-9]{4}-[0-9]{2}-[0-9]{2}[Tt ][0-9]{2}:[0-9]{2}:[0-9]{2}(\.[0-9]{1,9})?([Zz]|[+-][0-9]{2}:[0-9]{2})\z"
    )]
    private static partial Regex Rfc3339();
}
