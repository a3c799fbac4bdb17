using System.Globalization;

namespace RaftStore.Kv.Locks;

/// <summary>
/// A key in the queue of a lock or an election: its holder, or a waiter. The key is <c>NAME/LEASE</c>, where
/// <c>LEASE</c> is the id of the key's own lease in hexadecimal. etcd's package <c>concurrency</c> writes the same
/// keys, so its clients share their locks with ours (ADR 48).
/// </summary>
/// <param name="Key">The whole key.</param>
/// <param name="Lease">The id of the key's lease.</param>
/// <param name="Token">
/// The key's create revision. The claim with the lowest one holds the lock, so it is also the fencing token.
/// </param>
/// <param name="ModRevision">The revision that last wrote the key.</param>
public sealed record LockClaim(ReadOnlyMemory<byte> Key, long Lease, long Token, long ModRevision)
{
    /// <summary>The longest owner, and the longest name in the HTTP API, in bytes of UTF-8.</summary>
    public const int MaxTextBytes = 1024;

    /// <summary>A slash, a minus sign and 16 digits.</summary>
    internal const int MaxSuffixBytes = 18;

    /// <summary>
    /// The <see cref="Tables.KvLease.LockOwner"/> of the key's lease; null unless that lease was granted for this
    /// claim.
    /// </summary>
    public string? Owner { get; init; }

    /// <summary>The lock's name.</summary>
    public ReadOnlyMemory<byte> Name => Key[..Key.Span.LastIndexOf((byte)'/')];

    /// <summary>True if the HTTP API accepts the text as a lock's name.</summary>
    public static bool IsName(string text) => text.Length > 0 && !text.Contains('\0') && IsOwner(text);

    /// <summary>True if the text is a valid owner.</summary>
    public static bool IsOwner(string text) =>
        text.Length <= MaxTextBytes && Encoding.UTF8.GetByteCount(text) <= MaxTextBytes;

    /// <summary>
    /// The prefix <c>NAME/</c>. A caller must be allowed to write it to take the lock, and to read it to see the
    /// holder.
    /// </summary>
    public static KvRange RangeOf(ReadOnlySpan<byte> name)
    {
        byte[] prefix = [.. name, (byte)'/'];
        return KvRange.Prefix(prefix);
    }

    /// <summary>The key of a lease's claim on a lock.</summary>
    public static byte[] KeyOf(ReadOnlySpan<byte> name, long lease) =>
        [.. name, .. WriteSuffix(lease, stackalloc byte[MaxSuffixBytes])];

    /// <summary>True if a key with this lease is a claim. A lease of 0 stands for none.</summary>
    public static bool IsClaim(ReadOnlySpan<byte> key, long lease) =>
        lease != 0 && key.EndsWith(WriteSuffix(lease, stackalloc byte[MaxSuffixBytes]));

    /// <summary>
    /// Writes <c>/LEASE</c>. Like Go, it writes a negative id with a minus sign, not as its two's complement.
    /// </summary>
    private static ReadOnlySpan<byte> WriteSuffix(long lease, Span<byte> target)
    {
        ReadOnlySpan<byte> start = lease < 0 ? "/-"u8 : "/"u8;
        start.CopyTo(target);
        ulong magnitude = (ulong)Int128.Abs(lease);
        magnitude.TryFormat(target[start.Length..], out int digits, "x", CultureInfo.InvariantCulture);
        return target[..(start.Length + digits)];
    }
}
