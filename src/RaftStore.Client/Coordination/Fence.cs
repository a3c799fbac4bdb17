namespace RaftStore.Client;

/// <summary>
/// Binds a write to a lock: the write is refused unless the lock is still held with this token when the write is
/// applied.
/// </summary>
/// <param name="Lock">The lock's name.</param>
/// <param name="Token">The fencing token of the lock's holder.</param>
public sealed record Fence(string Lock, long Token)
{
    /// <summary>
    /// Parses a <c>RaftStore-Fence</c> header value. <c>kvctl lock</c> passes the same format to its child process.
    /// </summary>
    /// <returns>Null if the value is malformed.</returns>
    public static Fence? Parse(string text)
    {
        int equals = text.LastIndexOf('=');
        return equals > 0 && Digits.TryParse(text.AsSpan(equals + 1), out long token) && token > 0
            ? new Fence(Uri.UnescapeDataString(text[..equals]), token)
            : null;
    }

    /// <summary>The value of the header <c>RaftStore-Fence</c>.</summary>
    public override string ToString() => FormattableString.Invariant($"{Uri.EscapeDataString(Lock)}={Token}");
}
