using System.Buffers;

namespace RaftStore.Services.Limits;

/// <summary>Counts the bytes of one connection, for its client.</summary>
internal sealed class ClientByteCounter(ClientLimits limits, ClientId client)
{
    private long _unread;
    private ReadOnlySequence<byte> _last;

    /// <summary>The client that is charged: first the connection's address, later the authenticated account.</summary>
    public ClientId Client { get; set; } = client;

    /// <summary>Counts bytes that were sent.</summary>
    public void Sent(long bytes) => limits.CountBytes(Client, bytes);

    /// <summary>Counts the bytes that have arrived since the last read.</summary>
    public void Received(ReadOnlySequence<byte> buffer)
    {
        limits.CountBytes(Client, buffer.Length - _unread);
        _last = buffer;
        _unread = buffer.Length;
    }

    /// <summary>
    /// Records how much of the last read was consumed. Unconsumed bytes appear again in the next read, and must not be
    /// counted twice.
    /// </summary>
    public void Consumed(SequencePosition upTo)
    {
        _unread = _last.Slice(upTo).Length;
        _last = default;
    }
}
