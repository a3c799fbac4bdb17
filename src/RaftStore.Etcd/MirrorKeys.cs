namespace RaftStore.Etcd;

/// <summary>The keys in which <c>kvctl mirror</c> keeps its checkpoints. They are never mirrored.</summary>
internal static class MirrorKeys
{
    /// <summary>The common prefix of all checkpoint keys. The rest of a checkpoint's key is the prefix that is being mirrored.</summary>
    public static ReadOnlySpan<byte> Prefix => "__mirror/"u8;

    public static bool Contains(ReadOnlySpan<byte> key) => key.StartsWith(Prefix);
}
