using System.Globalization;

namespace RaftStore.Kv.Tables;

/// <summary>
/// An idempotency key that belongs to a session: <c>SESSION.SEQUENCE</c>, where both parts are positive integers. A
/// write with a session key is executed at most once, no matter how late a retry arrives. A retry is refused if the
/// original result has been evicted or the session has ended.
/// </summary>
/// <param name="Session">The id of the lease that serves as the session.</param>
/// <param name="Sequence">The write's sequence number within the session.</param>
public readonly record struct SessionKey(long Session, long Sequence)
{
    /// <summary>Parses an idempotency key; returns null if the key does not belong to a session.</summary>
    public static SessionKey? Parse(string key)
    {
        int dot = key.IndexOf('.');
        return
            dot > 0
            && TryParse(key.AsSpan(0, dot), out long session)
            && TryParse(key.AsSpan(dot + 1), out long sequence)
            ? new SessionKey(session, sequence)
            : null;
    }

    /// <summary>The key in the format that clients send.</summary>
    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Session}.{Sequence}");

    private static bool TryParse(ReadOnlySpan<char> text, out long number) =>
        long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out number) && number > 0;
}
