namespace RaftStore.Etcd;

/// <summary>The keys in which <c>kvctl mirror</c> keeps its checkpoints. They are never mirrored.</summary>
internal static class MirrorKeys
{
    /// <summary>The key of a checkpoint is this prefix, followed by the mirrored prefix.</summary>
    public static ReadOnlySpan<byte> Prefix => "__mirror/"u8;

    public static bool Contains(ReadOnlySpan<byte> key) => key.StartsWith(Prefix);
}
