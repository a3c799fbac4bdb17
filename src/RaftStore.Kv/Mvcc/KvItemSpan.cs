namespace RaftStore.Kv.Mvcc;

/// <summary>
/// Inspects an item in the store's memory. The visitor runs under the store's read lock, so it must be fast and must
/// not call the store.
/// </summary>
/// <returns>False to stop before this item.</returns>
public delegate bool ItemVisitor(in KvItemSpan item);

/// <summary>
/// A <see cref="StoredItem"/> in the store's own memory. The item is valid only until the <see cref="ItemVisitor"/>
/// returns.
/// </summary>
public readonly ref struct KvItemSpan
{
    private readonly ReadOnlySpan<byte> _stored;
    private readonly int _keyBytes;
    private readonly bool _isCompressed;

    /// <param name="stored">
    /// The key, directly followed by the value, which may be compressed; see <see cref="Mvcc.StoredValue"/>.
    /// </param>
    internal KvItemSpan(
        ReadOnlySpan<byte> stored,
        int keyBytes,
        scoped in VersionMetadata stamp,
        bool isCompressed = false
    )
    {
        _stored = stored;
        _keyBytes = keyBytes;
        _isCompressed = isCompressed;
        Stamp = stamp;
    }

    /// <summary>The key, directly followed by the value. If the value is compressed, each call allocates.</summary>
    public ReadOnlySpan<byte> KeyAndValue => _isCompressed ? ToArray() : _stored;

    /// <summary>The key's bytes, without a copy.</summary>
    public ReadOnlySpan<byte> Key => _stored[.._keyBytes];

    /// <summary>
    /// The value; empty after a deletion. For a compressed value, each call allocates; use <see cref="CopyValueTo"/> to
    /// avoid that.
    /// </summary>
    public ReadOnlySpan<byte> Value => KeyAndValue[_keyBytes..];

    /// <summary>Bytes of the value.</summary>
    public int ValueLength => StoredValue.Length;

    /// <summary>Bytes of the key and the value.</summary>
    public int Length => _keyBytes + ValueLength;

    /// <summary>The revision that created the key; 0 after a deletion.</summary>
    public long CreateRevision => Stamp.CreateRevision;

    /// <summary>The revision that created this version.</summary>
    public long ModRevision => Stamp.ModRevision;

    /// <summary>The number of writes to the key since its creation; 0 after a deletion.</summary>
    public long Version => Stamp.Version;

    /// <summary>The key's lease, or the lease whose expiry deleted the key; 0 for none.</summary>
    public long Lease => Stamp.Lease;

    internal VersionMetadata Stamp { get; }

    /// <summary>The value as it is stored.</summary>
    internal StoredValue StoredValue => new(_stored[_keyBytes..], _isCompressed);

    /// <summary>What the key and the value count towards the store's quota, in bytes.</summary>
    internal int ChargedBytes => _keyBytes + StoredValue.ChargedBytes;

    /// <summary>The same item with an empty value.</summary>
    public KvItemSpan WithoutValue() => new(Key, _keyBytes, Stamp);

    /// <summary>Copies the item.</summary>
    public StoredItem ToItem() => CopyTo(GC.AllocateUninitializedArray<byte>(Length));

    /// <summary>Copies the item into a buffer of at least <see cref="Length"/> bytes.</summary>
    public StoredItem CopyTo(Memory<byte> buffer)
    {
        Key.CopyTo(buffer.Span);
        CopyValueTo(buffer.Span[_keyBytes..]);
        return new StoredItem(
            buffer[.._keyBytes],
            buffer[_keyBytes..Length],
            CreateRevision,
            ModRevision,
            Version,
            Lease
        );
    }

    /// <summary>Copies the value into a buffer of at least <see cref="ValueLength"/> bytes.</summary>
    public void CopyValueTo(Span<byte> buffer) => StoredValue.CopyTo(buffer);

    /// <inheritdoc cref="Mvcc.StoredValue.CompareTo"/>
    internal int CompareValueTo(ReadOnlySpan<byte> other) => StoredValue.CompareTo(other);

    /// <summary>
    /// The same item with its value uncompressed. The result may use the buffer, which must have room for a compressed
    /// item.
    /// </summary>
    internal KvItemSpan Decompress(byte[] buffer)
    {
        if (!_isCompressed)
        {
            return this;
        }

        CopyTo(buffer);
        return new KvItemSpan(buffer.AsSpan(0, Length), _keyBytes, Stamp);
    }

    /// <summary>Hashes <see cref="KeyAndValue"/> without allocating.</summary>
    /// <returns>Null if the value's block does not decode.</returns>
    internal UInt128? HashKeyAndValue() => _isCompressed ? StoredValue.HashWithKey(Key) : Hash128.Of(_stored);

    private byte[] ToArray()
    {
        byte[] copy = GC.AllocateUninitializedArray<byte>(Length);
        CopyTo(copy);
        return copy;
    }
}
