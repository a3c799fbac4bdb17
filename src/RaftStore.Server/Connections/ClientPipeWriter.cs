using System.Net;
using Microsoft.AspNetCore.Connections;
using RaftStore.Cluster.Limits;
using RaftStore.Node.Threads;
using RaftStore.Services.Limits;

namespace RaftStore.Server.Connections;

/// <summary>
/// Writes the responses of one connection. While the socket's buffer is full, its bytes are charged to the connection's
/// <see cref="Memory"/>. This object also owns the permits of the connection's requests.
/// </summary>
internal sealed class ClientPipeWriter(
    ConnectionContext connection,
    ClientId client,
    ActiveClientCounter recent,
    Supervisor supervisor,
    ILogger log
) : LargeBufferWriter(connection.Transport.Output), IDuplexPipe, IEvictable
{
    /// <summary>What Kestrel's buffer may hold from earlier flushes when a flush has to wait.</summary>
    private const int BufferBytes = 64 << 10;

    /// <summary>
    /// Bytes are not held back beyond this: three TLS records, which fit into one 64 KiB packet of TCP segmentation
    /// offload.
    /// </summary>
    private const int BatchBytes = 48 << 10;

    private static readonly LogThrottle Evictions = new(intervalMs: 10_000);

    private ClientId _client = client;

    /// <summary>
    /// What <see cref="SentBytes"/> will be once the bytes announced by <see cref="Expect"/> are sent.
    /// </summary>
    private long _expectedBytes;

    /// <inheritdoc/>
    public PipeReader Input { get; } = new ClientPipeReader(connection.Transport.Input, recent);

    /// <inheritdoc/>
    public PipeWriter Output => this;

    /// <summary>The last account that used the connection, or else the connection's address.</summary>
    public object Client => _client;

    /// <summary>The total number of bytes sent on the connection.</summary>
    public long SentBytes { get; private set; }

    /// <summary>True once this node has cut the connection off.</summary>
    public bool IsEvicted { get; private set; }

    /// <summary>What the connection holds. <see cref="Attach"/> creates it.</summary>
    public ConnectionMemory Memory { get; private set; } = null!;

    /// <summary>Inserts a <see cref="ClientPipeWriter"/> between a new connection and Kestrel.</summary>
    /// <returns>
    /// A permit that counts against the client's connection limit; null if the client has reached that limit. Dispose
    /// of the permit when the connection ends.
    /// </returns>
    public static IDisposable? Attach(
        ConnectionContext connection,
        MemoryLimiter buffers,
        ClientLimits limits,
        ActiveClientCounter recent,
        ILogger log
    )
    {
        ClientId client = ClientId.OfAddress((connection.RemoteEndPoint as IPEndPoint)?.Address);
        ClientPipeWriter output = new(connection, client, recent, buffers.Supervisor, log);
        output.Memory = new ConnectionMemory(buffers, output);
        connection.Transport = output;
        connection.Features.Set(output);
        return limits.TakeConnection(client);
    }

    /// <inheritdoc/>
    /// <remarks>The connection is aborted on the thread pool, because Kestrel holds a lock while it flushes.</remarks>
    public void Evict()
    {
        IsEvicted = true;
        supervisor.Post(Job.Connection, connection.Abort);
        if (Evictions.TryPass(Environment.TickCount64, out var suppressed))
        {
            ClientLog.Evicted(log, connection.RemoteEndPoint, suppressed);
        }
    }

    /// <summary>
    /// Records who sends a request. An account stays on record, or it could get a second share of memory by leaving out
    /// its credentials.
    /// </summary>
    public void NoteClient(ClientId client)
    {
        if (client.Account != 0)
        {
            _client = client;
        }
    }

    /// <inheritdoc/>
    public void NoteHeld(long bytes) => Memory.AddReserved(bytes);

    /// <summary>
    /// Called after a request has released its reservation. Adding no work makes <see cref="Memory"/> charge what the
    /// connection still holds.
    /// </summary>
    public void NoteReleased() => Memory.AddWork(0);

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
        if (SentBytes + unsent < _expectedBytes && unsent < BatchBytes)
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
        return Memory.HoldUntilFlushedAsync(sending, BufferBytes + unsent + unencryptedBytes);
    }
}
