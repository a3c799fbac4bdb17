using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Connections;
using RaftStore.Cluster.Overload;
using RaftStore.Node.Threads;

namespace RaftStore.Server.Connections;

/// <summary>
/// Writes the responses of one connection. While the socket's buffer is full, its bytes are charged to the connection.
/// </summary>
internal sealed class ClientPipeWriter(IDuplexPipe transport, ConnectionMemory memory, ActiveClientCounter recent)
    : LargeBufferWriter(transport.Output),
        IDuplexPipe
{
    /// <summary>What Kestrel's buffer may hold from earlier flushes when a flush has to wait.</summary>
    private const int BufferBytes = 64 << 10;

    /// <summary>
    /// Bytes are not held back beyond this: three TLS records, which fit into one 64 KiB packet of TCP segmentation
    /// offload.
    /// </summary>
    private const int BatchBytes = 48 << 10;

    /// <summary>
    /// What <see cref="SentBytes"/> will be once the bytes announced by <see cref="Expect"/> are sent.
    /// </summary>
    private long _expectedBytes;

    /// <inheritdoc/>
    public PipeReader Input { get; } = new ClientPipeReader(transport.Input, recent);

    /// <inheritdoc/>
    public PipeWriter Output => this;

    /// <summary>The total number of bytes sent on the connection.</summary>
    public long SentBytes { get; private set; }

    /// <summary>True while more is about to be written, so that flushes are combined.</summary>
    public bool IsCorked { get; set; }

    /// <summary>Inserts a <see cref="ClientPipeWriter"/> between a new connection and Kestrel.</summary>
    public static void Attach(ConnectionContext connection, ConnectionMemory memory, ActiveClientCounter recent)
    {
        ClientPipeWriter output = new(connection.Transport, memory, recent);
        connection.Transport = output;
        connection.Features.Set(output);
    }

    /// <summary>
    /// Announces that at least this many more bytes will be written and flushed without a pause. Until then, flushes
    /// are combined.
    /// </summary>
    public void Expect(long bytes) => _expectedBytes = SentBytes + UnflushedBytes + bytes;

    /// <inheritdoc/>
    public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
    {
        long unsent = UnflushedBytes;

        // Skip the flush while more announced bytes are on their way, unless the batch is full.
        if ((IsCorked || SentBytes + unsent < _expectedBytes) && unsent < BatchBytes)
        {
            return default;
        }

        SentBytes += unsent;
        ValueTask<FlushResult> sending = base.FlushAsync(cancellationToken);
        if (sending.IsCompleted)
        {
            return sending;
        }

        // The socket is full. The announced bytes that TLS has not encrypted yet also wait in memory.
        long unencryptedBytes = Math.Max(0, _expectedBytes - SentBytes);
        return HoldUntilFlushedAsync(sending, BufferBytes + unsent + unencryptedBytes);
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<FlushResult> HoldUntilFlushedAsync(ValueTask<FlushResult> flushing, long bytes)
    {
        memory.AddBuffer(bytes);
        try
        {
            return await flushing;
        }
        finally
        {
            memory.AddBuffer(-bytes);
        }
    }
}
