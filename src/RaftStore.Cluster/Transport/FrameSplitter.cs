using RaftStore.Node;

namespace RaftStore.Cluster.Transport;

/// <summary>
/// Splits the bytes of one connection into frames. Frames are slices of a shared buffer (a chunk). Buffers are never
/// reused, because the receiver may keep a reference to a frame. Not thread-safe.
/// </summary>
/// <remarks>
/// A keep-alive consists of four zero bytes between frames. Memory is allocated only as bytes arrive. The declared
/// length is not trusted, because an attacker could declare a huge frame with four bytes.
/// </remarks>
/// <param name="deliver">Receives a frame. Returns null if the frame is valid, and an error message otherwise.</param>
/// <param name="maxLengthBytes">The longest frame accepted.</param>
/// <param name="memory">A limit for long frames that all non-members share; null for a member.</param>
internal sealed class FrameSplitter(
    Func<ReadOnlyMemory<byte>, string?> deliver,
    int maxLengthBytes = PeerFrames.MaxLengthBytes,
    FrameMemoryLimit? memory = null
) : IDisposable
{
    /// <summary>
    /// Bytes in a chunk: small enough to stay off the large-object heap, which is collected only with the oldest
    /// generation.
    /// </summary>
    public const int ChunkBytes = 64 << 10;

    /// <summary>
    /// The longest frame that is received into a shared buffer (a chunk). A frame that is too long to share a buffer
    /// gets its own.
    /// </summary>
    public const int MaxSharedFrameBytes = 16 << 10;

    /// <summary>
    /// The initial buffer size for a long frame. The initial buffer is large enough for a typical frame: 256 KiB of
    /// entries and a header. For a longer frame, the buffer doubles whenever it is full, and the bytes are copied.
    /// </summary>
    public const int MaxFirstBytes = 272 << 10;

    /// <summary>
    /// The receive buffer is replaced when it has less free space than this, to avoid many small reads from the socket.
    /// </summary>
    private const int MinFreeBytes = 8 << 10;

    // The shared buffer. The bytes from _start to _end have been received, but not yet delivered.
    private byte[] _chunk = GC.AllocateUninitializedArray<byte>(ChunkBytes);
    private int _start;
    private int _end;

    // The buffer of an unfinished long frame, or null; its bytes so far; and its declared length.
    private byte[]? _longFrame;
    private int _longFrameFilled;
    private int _declaredLength;

    // What the long frame has taken from the shared memory limit.
    private long _reservedBytes;

    public static ReadOnlyMemory<byte> KeepAlive { get; } = new byte[sizeof(int)];

    /// <summary>Returns the free space into which the next bytes are to be received; never empty.</summary>
    public Span<byte> GetBuffer()
    {
        if (_longFrame is not null)
        {
            return _longFrame.AsSpan(_longFrameFilled);
        }

        if (_chunk.Length - _end < MinFreeBytes)
        {
            byte[] next = GC.AllocateUninitializedArray<byte>(ChunkBytes);
            _chunk.AsSpan(_start, _end - _start).CopyTo(next);
            _end -= _start;
            _start = 0;
            _chunk = next;
        }

        return _chunk.AsSpan(_end);
    }

    /// <summary>
    /// Consumes the bytes that were written to the buffer, and delivers every frame that is now complete.
    /// </summary>
    /// <returns>
    /// An error message if the bytes are invalid; otherwise null. After an error, the connection must be closed.
    /// </returns>
    public string? Advance(int count)
    {
        if (_longFrame is null)
        {
            _end += count;
            return DeliverCompleteFrames();
        }

        _longFrameFilled += count;
        if (_longFrameFilled < _longFrame.Length)
        {
            return null;
        }

        if (_longFrameFilled < _declaredLength)
        {
            return Grow(_longFrame);
        }

        byte[] frame = _longFrame;
        _longFrame = null;
        Release();
        return deliver(frame);
    }

    /// <summary>Frees the memory of an unfinished frame when the connection ends.</summary>
    public void Dispose() => Release();

    /// <summary>Doubles the long frame's buffer, up to the frame's length.</summary>
    /// <returns>An error message, or null.</returns>
    private string? Grow(byte[] full)
    {
        int more = Math.Min(full.Length, _declaredLength - full.Length);
        if (memory?.TryTake(more) == false)
        {
            return "nodes that are not members here are sending too many long frames";
        }

        _reservedBytes += more;
        _longFrame = GC.AllocateUninitializedArray<byte>(full.Length + more);
        full.CopyTo(_longFrame, 0);
        return null;
    }

    private void Release()
    {
        memory?.Release(_reservedBytes);
        _reservedBytes = 0;
    }

    /// <returns>An error message, or null.</returns>
    private string? DeliverCompleteFrames()
    {
        while (_end - _start >= sizeof(int))
        {
            ReadOnlyMemory<byte> bytes = _chunk.AsMemory(_start, _end - _start);
            if (bytes.Span.StartsWith(KeepAlive.Span))
            {
                _start += sizeof(int);
                continue;
            }

            int length = PeerFrames.PeekLengthBytes(bytes.Span[..sizeof(int)]);
            if (length < PeerFrames.HeaderBytes || length > maxLengthBytes)
            {
                return "the frame's length is out of range";
            }

            // An incomplete frame waits in the chunk if it is short, and otherwise moves to a buffer of its own.
            if (length > bytes.Length)
            {
                if (length > MaxSharedFrameBytes)
                {
                    _declaredLength = length;
                    _longFrame = GC.AllocateUninitializedArray<byte>(Math.Min(length, MaxFirstBytes));
                    bytes.Span.CopyTo(_longFrame);
                    _longFrameFilled = bytes.Length;
                    _start = _end;
                }

                return null;
            }

            _start += length;
            if (deliver(bytes[..length]) is { } error)
            {
                return error;
            }
        }

        return null;
    }
}

/// <summary>Limits the memory that several connections use together for unfinished long frames.</summary>
internal sealed class FrameMemoryLimit(long maxBytes)
{
    private long _takenBytes;

    /// <summary>Reserves this many bytes, unless that exceeds the limit.</summary>
    public bool TryTake(long bytes)
    {
        if (Interlocked.Add(ref _takenBytes, bytes) <= maxBytes)
        {
            return true;
        }

        Release(bytes);
        return false;
    }

    public void Release(long bytes) => Interlocked.Add(ref _takenBytes, -bytes);
}
