using System.Globalization;

namespace RaftStore.Kv.Tables;

/// <summary>An idempotency key that belongs to a session: <c>SESSION.SEQUENCE</c>, both whole numbers above 0. Its write is executed once or not at all,
/// however late a retry arrives: once the result is forgotten, or the session has ended, the key is refused.</summary>
/// <param name="Session">The id of the lease that serves as the session.</param>
/// <param name="Sequence">Numbers the session's writes.</param>
public readonly record struct SessionKey(long Session, long Sequence)
{
    /// <summary>Reads a key; null if it belongs to no session.</summary>
    public static SessionKey? Parse(string key)
    {
        int dot = key.IndexOf('.', StringComparison.Ordinal);
        return dot > 0 && TryParse(key.AsSpan(0, dot), out long session) && TryParse(key.AsSpan(dot + 1), out long sequence)
            ? new SessionKey(session, sequence) : null;
    }

    /// <summary>The key as clients write it.</summary>
    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Session}.{Sequence}");

    private static bool TryParse(ReadOnlySpan<char> text, out long number) =>
        long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out number) && number > 0;
}
