using System.Text.Unicode;

namespace RaftStore.Kv;

/// <summary>
/// The quota of a prefix, and its usage. Usage counts the live keys that begin with the prefix, and their values.
/// History does not count.
/// </summary>
/// <param name="Prefix">
/// The key prefix, which may contain any bytes and is at most <see cref="MaxPrefixBytes"/> long. The empty prefix
/// covers every key.
/// </param>
/// <param name="MaxBytes">The limit on the bytes of keys and values, or <see cref="KvLimits.None"/>.</param>
/// <param name="MaxKeys">The limit on the number of keys, or <see cref="KvLimits.None"/>.</param>
/// <remarks>
/// Encoded, in snapshots and results:
/// <code>
///  0  i64  the limit on bytes
///  8  i64  the limit on keys
/// 16  i64  bytes used
/// 24  i64  keys used
/// 32  u128 reserved
/// 48  u32  bytes of the prefix
/// 52  the prefix
/// </code>
/// </remarks>
public sealed record PrefixQuota(
    ReadOnlyMemory<byte> Prefix,
    long MaxBytes,
    long MaxKeys,
    long UsedBytes = 0,
    long UsedKeys = 0
)
{
    /// <summary>
    /// The maximum number of quotas. Each quota adds up to five series to the metrics, and a record to each file of
    /// archived changes.
    /// </summary>
    public const int MaxCount = 4096;

    /// <summary>
    /// The longest prefix, in bytes. Even with the maximum number of quotas, the prefixes total at most 1 MiB.
    /// </summary>
    public const int MaxPrefixBytes = 256;

    private const int ReservedAt = 32;
    private const int PrefixBytesAt = 48;
    private const int HeaderBytes = 52;

    /// <summary>
    /// How many writes the quota has refused since this node loaded its state. This counter is not replicated.
    /// </summary>
    public long Refusals { get; init; }

    /// <summary>
    /// The prefix as text, for messages and metrics. Control characters, quotes, '%' and '\' are percent-encoded. Bytes
    /// above 127 are also percent-encoded if the prefix is not valid UTF-8.
    /// </summary>
    public string Name
    {
        get
        {
            bool isText = Utf8.IsValid(Prefix.Span);
            bool IsEscaped(byte part) => part is < 32 or 127 || "\"'%\\"u8.Contains(part) || (part > 127 && !isText);
            return Encoding.UTF8.GetString([
                .. Prefix
                    .ToArray()
                    .SelectMany(part =>
                        IsEscaped(part) ? Encoding.ASCII.GetBytes($"%{Convert.ToHexString([part])}") : [part]
                    ),
            ]);
        }
    }

    /// <summary>
    /// Zero, unless the quota comes from a snapshot of 1.0.0-rc.1. The snapshot's hash covers these bytes, so they are
    /// kept.
    /// </summary>
    internal UInt128 Reserved { get; init; }

    /// <summary>False if the quota limits nothing.</summary>
    internal bool HasLimit => MaxBytes != KvLimits.None || MaxKeys != KvLimits.None;

    internal bool IsValid =>
        Prefix.Length <= MaxPrefixBytes
        && IsNumber(MaxBytes)
        && IsNumber(MaxKeys)
        && IsNumber(UsedBytes)
        && IsNumber(UsedKeys);

    internal int EncodedBytes => HeaderBytes + Prefix.Length;

    /// <summary>Decodes a quota, and advances <paramref name="source"/> past it.</summary>
    /// <returns>Null if the bytes are not a quota.</returns>
    internal static PrefixQuota? Read(ref ReadOnlySpan<byte> source)
    {
        if (source.Length < HeaderBytes)
        {
            return null;
        }

        long length = BinaryPrimitives.ReadUInt32LittleEndian(source[PrefixBytesAt..]);
        if (length > Math.Min(MaxPrefixBytes, source.Length - HeaderBytes))
        {
            return null;
        }

        PrefixQuota quota = new(
            source.Slice(HeaderBytes, (int)length).ToArray(),
            MaxBytes: source.FieldAt(0),
            MaxKeys: source.FieldAt(1),
            UsedBytes: source.FieldAt(2),
            UsedKeys: source.FieldAt(3)
        )
        {
            Reserved = BinaryPrimitives.ReadUInt128LittleEndian(source[ReservedAt..]),
        };
        source = source[quota.EncodedBytes..];
        return quota.IsValid && quota.HasLimit ? quota : null;
    }

    /// <summary>Writes <see cref="EncodedBytes"/> bytes.</summary>
    internal void Write(Span<byte> target)
    {
        target.WriteFields(MaxBytes, MaxKeys, UsedBytes, UsedKeys);
        BinaryPrimitives.WriteUInt128LittleEndian(target[ReservedAt..], Reserved);
        BinaryPrimitives.WriteInt32LittleEndian(target[PrefixBytesAt..], Prefix.Length);
        Prefix.Span.CopyTo(target[HeaderBytes..]);
    }

    /// <summary>The hash of the replicated fields.</summary>
    internal UInt128 Hash()
    {
        Span<byte> record = stackalloc byte[EncodedBytes];
        Write(record);
        return Hash128.Of(record);
    }

    private static bool IsNumber(long number) => number is >= 0 and <= KvLimits.None;
}
