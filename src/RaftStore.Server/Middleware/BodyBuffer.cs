namespace RaftStore.Server.Middleware;

/// <summary>Buffers a request body. The caller can reserve bytes at the start of the buffer, before the body. Reusable, but not thread-safe.</summary>
internal sealed class BodyBuffer : IDisposable
{
    private byte[] _buffer = [];
    private int _prefixBytes;

    /// <summary>The number of body bytes buffered so far.</summary>
    public int Length { get; private set; }

    /// <summary>The body; valid until <see cref="Dispose"/>.</summary>
    public ReadOnlyMemory<byte> Bytes => _buffer.AsMemory(_prefixBytes, Length);

    /// <summary>The body with the writable prefix in front of it; valid until <see cref="Dispose"/>.</summary>
    public Memory<byte> WithPrefix => _buffer.AsMemory(0, _prefixBytes + Length);

    /// <summary>Starts a body.</summary>
    /// <param name="prefixBytes">Free bytes to leave in front of the body.</param>
    public void Begin(int prefixBytes) => (_prefixBytes, Length) = (prefixBytes, 0);

    /// <summary>Appends bytes to the body.</summary>
    /// <param name="capacityBytes">The length of body to make room for. It includes these bytes.</param>
    public void Append(in ReadOnlySequence<byte> bytes, int capacityBytes)
    {
        if (_buffer.Length < _prefixBytes + capacityBytes)
        {
            byte[] larger = ArrayPool<byte>.Shared.Rent(_prefixBytes + capacityBytes);
            if (Length > 0)
            {
                WithPrefix.CopyTo(larger);
            }

            Dispose();
            _buffer = larger;
        }

        bytes.CopyTo(_buffer.AsSpan(_prefixBytes + Length));
        Length += (int)bytes.Length;
    }

    /// <summary>Frees the memory. May be called more than once.</summary>
    public void Dispose()
    {
        if (_buffer.Length > 0)
        {
            ArrayPool<byte>.Shared.Return(_buffer);
            _buffer = [];
        }
    }
}
