using RaftStore.Kv.Versions;

namespace RaftStore.Kv;

/// <summary>One change of a key, with what it replaced. It stays readable after a compaction has dropped both from the store.</summary>
public readonly struct KvChange
{
    private readonly KeyVersion? _replaced;

    internal KvChange(KeyVersion version, KeyVersion? replaced) => (Version, _replaced) = (version, replaced);

    /// <summary>The new item. After a deletion it has no value, and its version is 0.</summary>
    public KvItem Item => Version.ToItem();

    /// <summary>The item that it replaced or deleted; null if it created the key.</summary>
    public KvItem? Previous => _replaced?.ToItem();

    /// <summary>Bytes of the keys and values of both.</summary>
    public long Bytes => (long)Version.StoredBytes + (_replaced?.StoredBytes ?? 0);

    internal KeyVersion Version { get; }
}

/// <summary>Receives the changes that a <see cref="KvStore.Publish"/> is about to make visible. Applying thread.</summary>
/// <param name="afterRevision">The revision that readers saw so far.</param>
/// <param name="changes">Every later change, ordered by revision and then by key. Valid only during the call.</param>
/// <param name="revision">The revision that readers are about to see.</param>
public delegate void ChangeObserver(long afterRevision, ReadOnlySpan<KvChange> changes, long revision);
