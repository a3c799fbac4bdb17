using System.Runtime.InteropServices;
using RaftStore.Node;
using RaftStore.Raft.Log;

namespace RaftStore.Cluster.Transport;

/// <summary>
/// The queue of frames to send on one connection, limited in bytes. The first frame may be partly sent. Not
/// thread-safe.
/// </summary>
internal sealed class SendQueue(int maxBytes)
{
    private readonly Queue<PeerFrame> _frames = new();
    private int _sentOfFirst;

    /// <summary>The number of frames that are not completely sent.</summary>
    public int Count => _frames.Count;

    /// <summary>The number of unsent bytes.</summary>
    public long Bytes { get; private set; }

    /// <summary>Adds a frame if the byte limit allows it. An empty queue accepts a frame of any size.</summary>
    public bool TryAdd(PeerFrame frame)
    {
        int length = frame.LengthBytes;
        if (_frames.Count > 0 && Bytes + length > maxBytes)
        {
            return false;
        }

        _frames.Enqueue(frame);
        Bytes += length;
        return true;
    }

    /// <summary>
    /// Returns the next bytes to send without copying them, in at most <see cref="PeerSocket.MaxGather"/> pieces.
    /// </summary>
    public void Gather(List<ArraySegment<byte>> pieces)
    {
        pieces.Clear();
        int skip = _sentOfFirst;
        foreach (PeerFrame frame in _frames)
        {
            if (!AddPiece(pieces, frame.Head, ref skip))
            {
                return;
            }

            foreach (EntryBatch batch in frame.Batches)
            {
                if (!AddPiece(pieces, batch.Bytes, ref skip))
                {
                    return;
                }
            }
        }
    }

    /// <summary>Removes bytes that were sent.</summary>
    public void Advance(int bytes)
    {
        Bytes -= bytes;
        _sentOfFirst += bytes;
        while (_frames.Count > 0 && _sentOfFirst >= _frames.Peek().LengthBytes)
        {
            _sentOfFirst -= _frames.Dequeue().LengthBytes;
        }
    }

    /// <summary>Drops everything.</summary>
    /// <returns>The number of frames dropped.</returns>
    public int Clear()
    {
        int dropped = _frames.Count;
        _frames.Clear();
        _sentOfFirst = 0;
        Bytes = 0;
        return dropped;
    }

    /// <param name="skip">The bytes that were already sent; reduced by those that lie in this memory.</param>
    /// <returns>False if the list is full.</returns>
    private static bool AddPiece(List<ArraySegment<byte>> pieces, ReadOnlyMemory<byte> memory, ref int skip)
    {
        if (skip >= memory.Length)
        {
            skip -= memory.Length;
            return true;
        }

        if (pieces.Count == PeerSocket.MaxGather)
        {
            return false;
        }

        ReadOnlyMemory<byte> rest = memory[skip..];
        skip = 0;
        pieces.Add(
            MemoryMarshal.TryGetArray(rest, out ArraySegment<byte> segment)
                ? segment
                : new ArraySegment<byte>(rest.ToArray())
        );
        return true;
    }
}
