namespace RaftStore.Server.Api;

/// <summary>Buffers a request body. Not thread-safe.</summary>
internal sealed class BodyBuffer : IDisposable
{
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
            byte[] larger = ArrayPool<byte>.Shared.Rent(capacityBytes);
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
        if (_buffer.Length > 0)
        {
            ArrayPool<byte>.Shared.Return(_buffer);
            _buffer = [];
        }
    }
}
