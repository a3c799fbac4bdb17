using RaftStore.Etcd;

namespace RaftStore.Kvctl.Migration;

/// <summary>The key range [Key, End), as in etcd's requests.</summary>
internal readonly record struct EtcdKeyRange(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> End)
{
    /// <summary>A single zero byte, which marks the start or the end of a range as unbounded.</summary>
    private static readonly byte[] Unbounded = [0];

    /// <summary>Every key that begins with a prefix.</summary>
    public static EtcdKeyRange OfPrefix(byte[] prefix)
    {
        if (prefix.Length == 0)
        {
            return new EtcdKeyRange(Unbounded, Unbounded);
        }

        return new EtcdKeyRange(prefix, Kv.KeyRange.Prefix(prefix).End ?? Unbounded);
    }

    /// <summary>The first possible key after a key.</summary>
    public static byte[] Successor(ReadOnlyMemory<byte> key) => [.. key.Span, 0];

    /// <summary>Creates a range request for this range; a limit of 0 means no limit.</summary>
    public RangeRequest ToRequest(int limit = 0, bool keysOnly = false) => new() { Key = Key, RangeEnd = End, Limit = limit, KeysOnly = keysOnly };
}

/// <summary>Compares keys by their bytes.</summary>
internal sealed class KeyComparer : IEqualityComparer<ReadOnlyMemory<byte>>
{
    public static readonly KeyComparer Instance = new();

    /// <inheritdoc/>
    public bool Equals(ReadOnlyMemory<byte> x, ReadOnlyMemory<byte> y) => x.Span.SequenceEqual(y.Span);

    /// <inheritdoc/>
    public int GetHashCode(ReadOnlyMemory<byte> obj)
    {
        HashCode hash = default;
        hash.AddBytes(obj.Span);
        return hash.ToHashCode();
    }
}
