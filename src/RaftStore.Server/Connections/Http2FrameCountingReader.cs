using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;
using RaftStore.Cluster.Limits;

namespace RaftStore.Server.Connections;

/// <summary>Counts the frames of an HTTP/2 connection, and closes the connection if they exceed the <see cref="Http2FrameRateLimiter"/>.</summary>
internal sealed class Http2FrameCountingReader(
    ConnectionContext connection, IDuplexPipe transport, ClientPipeWriter output, Http2FrameRateLimiter budget, RetainedStreams retained,
    NewStreamPacer pacer, ILogger log) : PipeReader, IDuplexPipe
{
    /// <summary>How long reading pauses before a flooding connection is closed.</summary>
    private const int PauseMs = 1000;

    private const int PollIntervalMs = 10;

    private static readonly LogThrottle Floods = new(intervalMs: 10_000);

    private ReadOnlySequence<byte> _read;
    private bool _isOverBudget;
    private bool _isInBurst;

    /// <inheritdoc/>
    public PipeReader Input => this;

    /// <inheritdoc/>
    public PipeWriter Output => transport.Output;

    /// <summary>Inserts a frame-counting reader in front of Kestrel if the connection uses HTTP/2.</summary>
    /// <param name="maxStreams">How many streams the connection may have open.</param>
    public static void Attach(ConnectionContext connection, int maxStreams, NewStreamPacer pacer, ILogger log)
    {
        if (Http2Detection.IsHttp2(connection))
        {
            ClientPipeWriter output = connection.Features.GetRequiredFeature<ClientPipeWriter>();
            RetainedStreams retained = new(output.Memory);
            Http2FrameRateLimiter budget = new(maxStreams, retained);
            connection.Transport = new Http2FrameCountingReader(connection, connection.Transport, output, budget, retained, pacer, log);
            MeteredMemoryPool.Attach(connection);
            connection.Features.Set(budget);
            connection.Features.Set(retained);
            connection.Features.GetRequiredFeature<IConnectionHeartbeatFeature>()
                .OnHeartbeat(static state => ((RetainedStreams)state).Expire(Environment.TickCount64), retained);
            connection.Features.Set(new LongRunningRequestLimiter(maxStreams));
        }
    }

    /// <inheritdoc/>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public override async ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        if (_isOverBudget)
        {
            await CloseIfFloodAsync(cancellationToken);
        }

        ValueTask<ReadResult> reading = transport.Input.ReadAsync(cancellationToken);
        if (budget.HasNewStreams && (reading.IsCompleted || retained.NewCount > NewStreamPacer.MinStreams))
        {
            // Go to the end of the thread pool's common queue, behind those streams.
            await Task.Yield();
            retained.ChargeRejected(Environment.TickCount64);
        }

        EndBurst();
        ReadResult result = await reading;
        result = Pace(result);
        _read = result.Buffer;
        return result;
    }

    /// <inheritdoc/>
    public override bool TryRead(out ReadResult result)
    {
        bool isThere = transport.Input.TryRead(out result);
        _read = result.Buffer;
        return isThere;
    }

    /// <inheritdoc/>
    public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

    /// <inheritdoc/>
    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
    {
        _isOverBudget = !budget.TryTake(_read.Slice(0, consumed), output.SentBytes, Environment.TickCount64);
        _read = default;
        transport.Input.AdvanceTo(consumed, examined);
    }

    /// <inheritdoc/>
    public override void CancelPendingRead() => transport.Input.CancelPendingRead();

    /// <inheritdoc/>
    public override void Complete(Exception? exception = null)
    {
        EndBurst();
        transport.Input.Complete(exception);
    }

    /// <inheritdoc/>
    public override ValueTask CompleteAsync(Exception? exception = null)
    {
        EndBurst();
        return transport.Input.CompleteAsync(exception);
    }

    /// <summary>Leaves the streams that must not begin yet to the next read.</summary>
    private ReadResult Pace(ReadResult read)
    {
        if (budget.LengthOfStreams(read.Buffer, NewStreamPacer.MinStreams) == read.Buffer.Length)
        {
            return read;
        }

        _isInBurst = true;
        long length = budget.LengthOfStreams(read.Buffer, pacer.BeginBurst());
        return new ReadResult(read.Buffer.Slice(0, length), read.IsCanceled, isCompleted: false);
    }

    private void EndBurst()
    {
        if (_isInBurst)
        {
            _isInBurst = false;
            pacer.EndBurst();
        }
    }

    /// <summary>Pauses reading, then closes the connection if it still exceeds the frame rate limit. While reading is paused, the server has time to admit a
    /// gRPC call that has already arrived. Once the server has admitted a gRPC call on the connection, stream resets no longer count against the frame rate
    /// limit.</summary>
    private async Task CloseIfFloodAsync(CancellationToken cancellationToken)
    {
        for (int waitedMs = 0; budget.IsFlood && waitedMs < PauseMs; waitedMs += PollIntervalMs)
        {
            await Task.Delay(PollIntervalMs, cancellationToken);
        }

        _isOverBudget = false;
        if (budget.IsFlood)
        {
            connection.Abort();
            if (Floods.TryPass(Environment.TickCount64, out _))
            {
                ClientLog.Flood(log, connection.RemoteEndPoint, Http2FrameRateLimiter.WastePerSecond);
            }
        }
    }
}
