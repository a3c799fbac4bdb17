namespace RaftStore.Kv;

/// <summary>
/// A version of a key. The item is a copy, so it stays valid when the store changes. A deletion has no value, and its
/// version is 0.
/// </summary>
public readonly record struct StoredItem(
    ReadOnlyMemory<byte> Key,
    ReadOnlyMemory<byte> Value,
    long CreateRevision,
    long ModRevision,
    long Version,
    long Lease
);
