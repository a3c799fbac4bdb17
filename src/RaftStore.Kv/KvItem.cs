namespace RaftStore.Kv;

/// <summary>A version of a key. It is a copy, so it stays valid whatever the store does. A deletion has no value, and version 0.</summary>
public readonly record struct KvItem(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value, long CreateRevision, long ModRevision, long Version, long Lease);
