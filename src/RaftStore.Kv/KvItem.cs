using RaftStore.Kv.Mvcc;

namespace RaftStore.Kv;

/// <summary>A key with one of its versions: a copy, which stays valid whatever the store does. After a deletion it has no value, and version 0.</summary>
public readonly record struct KvItem(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value, long CreateRevision, long ModRevision, long Version, long Lease);

/// <summary>Looks at an item in the store's memory. It runs under the store's read lock, so it must be quick, and must not read the store itself.</summary>
/// <returns>False to stop before this item.</returns>
public delegate bool ItemVisitor(in KvItemSpan item);

/// <summary>A <see cref="KvItem"/> where it lies in the store's memory. Valid only during the call of an <see cref="ItemVisitor"/>.</summary>
public readonly ref struct KvItemSpan
{
    private readonly int _keyBytes;

    internal KvItemSpan(ReadOnlySpan<byte> keyAndValue, int keyBytes, scoped in VersionStamp stamp)
    {
        KeyAndValue = keyAndValue;
        _keyBytes = keyBytes;
        Stamp = stamp;
    }

    /// <summary>The key, directly followed by the value.</summary>
    public ReadOnlySpan<byte> KeyAndValue { get; }

    /// <summary>The key.</summary>
    public ReadOnlySpan<byte> Key => KeyAndValue[.._keyBytes];

    /// <summary>The value; empty after a deletion.</summary>
    public ReadOnlySpan<byte> Value => KeyAndValue[_keyBytes..];

    /// <summary>The revision that created the key; 0 after a deletion.</summary>
    public long CreateRevision => Stamp.CreateRevision;

    /// <summary>The revision that created this version.</summary>
    public long ModRevision => Stamp.ModRevision;

    /// <summary>How often the key was written since its creation; 0 after a deletion.</summary>
    public long Version => Stamp.Version;

    /// <summary>The key's lease, or the one whose expiry deleted it; 0 for none.</summary>
    public long Lease => Stamp.Lease;

    internal VersionStamp Stamp { get; }

    /// <summary>The same item with an empty value.</summary>
    public KvItemSpan WithoutValue() => new(Key, _keyBytes, Stamp);

    /// <summary>Copies the item.</summary>
    public KvItem ToItem() => CopyTo(GC.AllocateUninitializedArray<byte>(KeyAndValue.Length));

    /// <summary>Copies the item into a buffer of at least <see cref="KeyAndValue"/>'s length.</summary>
    public KvItem CopyTo(Memory<byte> buffer)
    {
        KeyAndValue.CopyTo(buffer.Span);
        return new KvItem(buffer[.._keyBytes], buffer[_keyBytes..KeyAndValue.Length], CreateRevision, ModRevision, Version, Lease);
    }
}
