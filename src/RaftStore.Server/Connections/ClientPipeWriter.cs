using System.Net;
using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Connections;
using RaftStore.Cluster.Limits;
using RaftStore.Node.Threads;
using RaftStore.Services.Limits;

namespace RaftStore.Server.Connections;

/// <summary>Writes the responses of one connection. When the buffer is full and the server must wait for the client, the connection takes a permit from
/// <see cref="MemoryBudget.SendBuffers"/>. It is closed only if the client stalls.</summary>
internal sealed class ClientPipeWriter(
    ConnectionContext connection, ClientId client, MemoryLimiter buffers, ClientByteCounter? meter, ActiveClientCounter recent)
    : LargeBufferWriter(connection.Transport.Output), IDuplexPipe, IEvictable
{
    /// <summary>The most memory that a waiting connection holds: Kestrel's 64 KiB buffer, 64 KiB for the next write, and other overhead.</summary>
    public const int BufferBytes = 160 << 10;

    /// <summary>Bytes are not held back beyond this: three TLS records, which fit into one 64 KiB packet of TCP segmentation offload.</summary>
    private const int BatchBytes = 48 << 10;

    private ClientId _client = client;

    /// <summary>What <see cref="SentBytes"/> will be when the announced bytes are sent.</summary>
    private long _expectedBytes;

    /// <inheritdoc/>
    public PipeReader Input { get; } = new ClientPipeReader(connection.Transport.Input, meter, recent);

    /// <inheritdoc/>
    public PipeWriter Output => this;

    /// <summary>The last account that used the connection, or else the connection's address.</summary>
    public object Client => _client;

    /// <summary>The total number of bytes sent on the connection.</summary>
    public long SentBytes { get; private set; }

    /// <summary>Inserts a <see cref="ClientPipeWriter"/> between a new connection and Kestrel.</summary>
    /// <returns>A permit that counts against the client's connection limit; null if the client has reached that limit. Dispose of the permit when the
    /// connection ends.</returns>
    public static IDisposable? Attach(ConnectionContext connection, MemoryLimiter buffers, ClientLimits limits, ActiveClientCounter recent)
    {
        ClientId client = ClientId.OfAddress((connection.RemoteEndPoint as IPEndPoint)?.Address);
        ClientByteCounter? meter = limits.CountsBytes ? new ClientByteCounter(limits, client) : null;
        ClientPipeWriter output = new(connection, client, buffers, meter, recent);
        connection.Transport = output;
        connection.Features.Set(output);
        return limits.TakeConnection(client);
    }

    /// <inheritdoc/>
    /// <remarks>The connection is aborted on the thread pool, because Kestrel holds a lock while it flushes.</remarks>
    public void Evict() => ThreadPool.UnsafeQueueUserWorkItem(static open => open.Abort(), connection, preferLocal: false);

    /// <summary>Records who sends a request. An account stays on record, or it could get a second share of memory by leaving out its credentials.</summary>
    public void NoteClient(ClientId client)
    {
        meter?.Client = client;
        if (client.Account != 0)
        {
            _client = client;
        }
    }

    /// <summary>True if the connection would get a permit to wait for its client.</summary>
    public bool CanWait()
    {
        // A quarter of the capacity always has room, so most responses need no lock.
        if (buffers.UsedBytes + BufferBytes <= buffers.CapacityBytes / 4)
        {
            return true;
        }

        using MemoryLimiter.Permit? permit = buffers.TryAcquire(this, BufferBytes);
        return permit is not null;
    }

    /// <summary>Announces that at least this many more bytes will be written and flushed without a pause. Until then, flushes are combined.</summary>
    public void Expect(long bytes) => _expectedBytes = SentBytes + UnflushedBytes + bytes;

    /// <inheritdoc/>
    public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
    {
        long unsent = UnflushedBytes;
        if (SentBytes + unsent < _expectedBytes && unsent < BatchBytes)
        {
            return default;
        }

        meter?.Sent(unsent);
        SentBytes += unsent;
        ValueTask<FlushResult> sending = base.FlushAsync(cancellationToken);
        return sending.IsCompleted ? sending : WaitAsync(sending);
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<FlushResult> WaitAsync(ValueTask<FlushResult> sending)
    {
        using MemoryLimiter.Permit permit = buffers.AcquireAnyway(this, BufferBytes);
        return await sending;
    }
}
