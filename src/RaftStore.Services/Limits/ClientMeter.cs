using System.Buffers;

namespace RaftStore.Services.Limits;

/// <summary>Counts the bytes of one connection, for whoever uses it.</summary>
internal sealed class ClientMeter(ClientLimits limits, ClientId client)
{
    private long _unread;
    private ReadOnlySequence<byte> _last;

    /// <summary>Who pays: the address that has connected, and then whoever has shown who they are.</summary>
    public ClientId Client { get; set; } = client;

    /// <summary>Counts bytes that were sent.</summary>
    public void Sent(long bytes) => limits.CountBytes(Client, bytes);

    /// <summary>Counts what has arrived since the last read.</summary>
    public void Received(ReadOnlySequence<byte> buffer)
    {
        limits.CountBytes(Client, buffer.Length - _unread);
        _last = buffer;
        _unread = buffer.Length;
    }

    /// <summary>Notes how much of the last read was used. The next one has the rest again.</summary>
    public void Consumed(SequencePosition upTo)
    {
        _unread = _last.Slice(upTo).Length;
        _last = default;
    }
}
