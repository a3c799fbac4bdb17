namespace RaftStore.Kv;

/// <summary>A key with one of its versions: a copy, which stays valid whatever the store does. After a deletion it has no value, and version 0.</summary>
public readonly record struct KvItem(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value, long CreateRevision, long ModRevision, long Version, long Lease);
