using System.Net;
using System.Net.Sockets;
using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using RaftStore.Cluster.Limits;
using RaftStore.Node.Threads;
using RaftStore.Services.Limits;

namespace RaftStore.Server.Connections;

/// <summary>Writes the responses of one connection. When the buffer is full and the server must wait for the client, the connection takes a permit from the
/// <see cref="SlowClientLimiter"/>. If no permit is free, the connection is closed.</summary>
internal sealed class ClientPipeWriter : PipeWriter, IDuplexPipe, IEvictable
{
    private readonly ConnectionContext _connection;
    private readonly IDuplexPipe _transport;
    private readonly SlowClientLimiter _slowClients;
    private readonly ClientByteCounter? _meter;
    private long _unsent;
    private bool _hasShortTimeout;

    private ClientPipeWriter(ConnectionContext connection, SlowClientLimiter slowClients, ClientByteCounter? meter, ActiveClientCounter recent)
    {
        _meter = meter;
        _connection = connection;
        _transport = connection.Transport;
        _slowClients = slowClients;
        Input = new ClientPipeReader(_transport.Input, meter, recent);
        Client = (connection.RemoteEndPoint as IPEndPoint)?.Address ?? IPAddress.None;
    }

    /// <inheritdoc/>
    public PipeReader Input { get; }

    /// <inheritdoc/>
    public PipeWriter Output => this;

    /// <summary>The client's address.</summary>
    public IPAddress Client { get; }

    /// <summary>The connection's byte counter; null if clients have no byte limit.</summary>
    public ClientByteCounter? Meter => _meter;

    /// <summary>The total number of bytes sent on the connection.</summary>
    public long SentBytes { get; private set; }

    /// <summary>True if the <see cref="SlowClientLimiter"/> has a free permit for this client.</summary>
    public bool HasCapacity => _slowClients.HasCapacity(Client);

    /// <inheritdoc/>
    public override bool CanGetUnflushedBytes => _transport.Output.CanGetUnflushedBytes;

    /// <inheritdoc/>
    public override long UnflushedBytes => _transport.Output.UnflushedBytes;

    /// <summary>Inserts a <see cref="ClientPipeWriter"/> between a new connection and Kestrel.</summary>
    /// <returns>A permit that counts against the client's connection limit; null if the client has reached that limit. Dispose of the permit when the
    /// connection ends.</returns>
    public static IDisposable? Attach(ConnectionContext connection, SlowClientLimiter slowClients, ClientLimits limits, ActiveClientCounter recent)
    {
        ClientId client = ClientId.OfAddress((connection.RemoteEndPoint as IPEndPoint)?.Address);
        ClientByteCounter? meter = limits.CountsBytes ? new ClientByteCounter(limits, client) : null;
        ClientPipeWriter output = new(connection, slowClients, meter, recent);
        connection.Transport = output;
        connection.Features.Set(output);
        return limits.TakeConnection(client);
    }

    /// <inheritdoc/>
    /// <remarks>The connection is aborted on the thread pool, because Kestrel holds a lock while it flushes.</remarks>
    public void Evict() => ThreadPool.UnsafeQueueUserWorkItem(static connection => connection.Abort(), _connection, preferLocal: false);

    /// <summary>Lowers the connection's stall timeout to <see cref="ClientSocketOptions.ShortStallTimeout"/>. Not thread-safe.</summary>
    public void ShortenTimeout()
    {
        if (_hasShortTimeout || _connection.Features.Get<IConnectionSocketFeature>() is not { } feature)
        {
            return;
        }

        _hasShortTimeout = true;
        try
        {
            ClientSocketOptions.SetStallTimeout(feature.Socket, ClientSocketOptions.ShortStallTimeout);
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            // The connection has just closed, so it needs no timeout.
        }
    }

    /// <inheritdoc/>
    public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
    {
        _meter?.Sent(_unsent);
        SentBytes += _unsent;
        _unsent = 0;
        ValueTask<FlushResult> sending = _transport.Output.FlushAsync(cancellationToken);
        return sending.IsCompleted ? sending : WaitAsync(sending);
    }

    /// <inheritdoc/>
    public override Memory<byte> GetMemory(int sizeHint = 0) => _transport.Output.GetMemory(sizeHint);

    /// <inheritdoc/>
    public override Span<byte> GetSpan(int sizeHint = 0) => _transport.Output.GetSpan(sizeHint);

    /// <inheritdoc/>
    public override void Advance(int bytes)
    {
        _unsent += bytes;
        _transport.Output.Advance(bytes);
    }

    /// <inheritdoc/>
    public override void CancelPendingFlush() => _transport.Output.CancelPendingFlush();

    /// <inheritdoc/>
    public override void Complete(Exception? exception = null) => _transport.Output.Complete(exception);

    /// <inheritdoc/>
    public override ValueTask CompleteAsync(Exception? exception = null) => _transport.Output.CompleteAsync(exception);

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<FlushResult> WaitAsync(ValueTask<FlushResult> sending)
    {
        if (!_slowClients.TryEnter(this))
        {
            Evict();
            return await sending;
        }

        try
        {
            return await sending;
        }
        finally
        {
            _slowClients.Leave(this);
        }
    }
}
