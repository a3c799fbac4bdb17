namespace RaftStore.Server.Api;

/// <summary>Buffers a request body. Not thread-safe.</summary>
internal sealed class BodyBuffer : IDisposable
{
    /// <summary>
    /// The shared pool keeps a buffer of each size for each thread, outside the memory budget. So it gets no long ones.
    /// </summary>
    private const int MaxPooledBytes = 256 << 10;

    private byte[] _buffer = [];

    /// <summary>The number of body bytes buffered so far.</summary>
    public int Length { get; private set; }

    /// <summary>The body; valid until <see cref="Dispose"/>.</summary>
    public ReadOnlyMemory<byte> Bytes => _buffer.AsMemory(0, Length);

    /// <summary>Appends bytes to the body.</summary>
    /// <param name="capacityBytes">The length of body to make room for. It includes these bytes.</param>
    public void Append(in ReadOnlySequence<byte> bytes, int capacityBytes)
    {
        if (_buffer.Length < capacityBytes)
        {
            byte[] larger =
                capacityBytes > MaxPooledBytes
                    ? GC.AllocateUninitializedArray<byte>(capacityBytes)
                    : ArrayPool<byte>.Shared.Rent(capacityBytes);
            Bytes.CopyTo(larger);
            Dispose();
            _buffer = larger;
        }

        bytes.CopyTo(_buffer.AsSpan(Length));
        Length += (int)bytes.Length;
    }

    /// <summary>Frees the memory. May be called more than once.</summary>
    public void Dispose()
    {
        if (_buffer.Length is > 0 and <= MaxPooledBytes)
        {
            ArrayPool<byte>.Shared.Return(_buffer);
        }

        _buffer = [];
    }
}
