namespace RaftStore.Kv;

/// <summary>The order of keys: by their bytes, without sign.</summary>
public sealed class KeyOrder : IComparer<ReadOnlyMemory<byte>>, IComparer<byte[]>
{
    /// <summary>The comparer.</summary>
    public static readonly KeyOrder Instance = new();

    /// <inheritdoc/>
    public int Compare(ReadOnlyMemory<byte> x, ReadOnlyMemory<byte> y) => x.Span.SequenceCompareTo(y.Span);

    /// <inheritdoc/>
    public int Compare(byte[]? x, byte[]? y) => x.SequenceCompareTo(y);
}
