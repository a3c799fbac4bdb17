using RaftStore.Node;
using RaftStore.Raft.Log;

namespace RaftStore.Benchmarks.Support;

/// <summary>Frames as a receiver gets them.</summary>
internal static class Wire
{
    /// <summary>Copies the whole frame into its own memory, once per receiver, like a socket's buffer.</summary>
    public static ReadOnlyMemory<byte> Copy(PeerFrame frame)
    {
        byte[] bytes = GC.AllocateUninitializedArray<byte>(frame.LengthBytes);
        frame.Head.CopyTo(bytes);
        int at = frame.Head.Length;
        if (!frame.Batches.IsDefaultOrEmpty)
        {
            foreach (EntryBatch batch in frame.Batches)
            {
                batch.Bytes.CopyTo(bytes.AsMemory(at));
                at += batch.LengthBytes;
            }
        }

        return bytes;
    }
}
