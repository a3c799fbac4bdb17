using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http.Features;
using RaftStore.Cluster.Limits;

namespace RaftStore.Server.Connections;

/// <summary>
/// Counts the frames of an HTTP/2 connection, and closes the connection if they exceed the
/// <see cref="Http2FrameRateLimiter"/>.
/// </summary>
/// <remarks>
/// Frames are counted before Kestrel gets them, because Kestrel 10.0.12 starts their handlers before it calls
/// <c>AdvanceTo</c>. It copies at most a few kilobytes of each read, and never waits for a frame to be complete.
/// <para>
/// This reader also paces new streams, because Kestrel allocates them before they can be refused. A read that opens
/// more than a few streams is a burst. Kestrel gets only a part of it, and the rest once those streams have had their
/// turn. The <see cref="NewStreamPacer"/> decides how large a part is.
/// </para>
/// </remarks>
internal sealed class Http2FrameCountingReader(
    ConnectionContext connection,
    IDuplexPipe transport,
    ClientPipeWriter output,
    Http2FrameRateLimiter budget,
    RetainedStreams retained,
    NewStreamPacer pacer,
    ILogger log
) : PipeReader, IDuplexPipe
{
    /// <summary>How long reading pauses before a flooding connection is closed.</summary>
    private const int PauseMs = 1000;

    private const int PollIntervalMs = 10;

    private static readonly LogThrottle Floods = new(intervalMs: 10_000);

    /// <summary>The bytes that Kestrel got from the last read.</summary>
    private ReadOnlySequence<byte> _read;

    /// <summary>The bytes that are counted, and that Kestrel has not consumed yet.</summary>
    private long _countedBytes;

    private bool _isOverBudget;

    /// <summary>True while this connection counts as a burst in the <see cref="NewStreamPacer"/>.</summary>
    private bool _isInBurst;

    /// <inheritdoc/>
    public PipeReader Input => this;

    /// <inheritdoc/>
    public PipeWriter Output => transport.Output;

    /// <summary>Inserts a frame-counting reader between an HTTP/2 connection and Kestrel.</summary>
    /// <param name="maxStreams">How many streams the connection may have open.</param>
    public static void Attach(ConnectionContext connection, int maxStreams, NewStreamPacer pacer, ILogger log)
    {
        ClientPipeWriter output = connection.Features.GetRequiredFeature<ClientPipeWriter>();
        RetainedStreams retained = new(output.Memory);
        Http2FrameRateLimiter budget = new(maxStreams, retained);
        connection.Transport = new Http2FrameCountingReader(
            connection,
            connection.Transport,
            output,
            budget,
            retained,
            pacer,
            log
        );
        MeteredMemoryPool.Attach(connection);
        connection.Features.Set(budget);
        connection.Features.Set(retained);
        connection.Features.Set(new LongRunningRequestLimiter(maxStreams));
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
        if (
            _countedBytes == 0
            && budget.HasNewStreams
            && (reading.IsCompleted || retained.NewCount > NewStreamPacer.MinStreams)
        )
        {
            // Let the streams from the last read run first: go to the end of the thread pool's common queue. A stream
            // that still has no handler then was probably rejected by Kestrel, which keeps it in memory for a while.
            await Task.Yield();
            retained.ChargeRejected(Environment.TickCount64);
        }

        if (_countedBytes == 0)
        {
            EndBurst();
        }

        ReadResult result = await reading;
        return Count(result);
    }

    /// <inheritdoc/>
    /// <remarks>A read may have to wait for its turn, which only <see cref="ReadAsync"/> can do.</remarks>
    public override bool TryRead(out ReadResult result)
    {
        result = default;
        return false;
    }

    /// <inheritdoc/>
    public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

    /// <inheritdoc/>
    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
    {
        _countedBytes -= _read.Slice(0, consumed).Length;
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

    /// <summary>
    /// Shortens a read to the bytes that are counted. Once those are consumed, it counts the next ones.
    /// </summary>
    private ReadResult Count(ReadResult read)
    {
        if (_countedBytes == 0)
        {
            _countedBytes = Pace(read.Buffer);
            _isOverBudget = !budget.TryTake(
                read.Buffer.Slice(0, _countedBytes),
                output.SentBytes,
                Environment.TickCount64
            );
        }

        _read = read.Buffer.Slice(0, _countedBytes);
        return new ReadResult(_read, read.IsCanceled, read.IsCompleted && _countedBytes == read.Buffer.Length);
    }

    /// <returns>The length of the bytes without the streams that must not begin yet.</returns>
    private long Pace(in ReadOnlySequence<byte> bytes)
    {
        if (budget.LengthOfStreams(bytes, NewStreamPacer.MinStreams) == bytes.Length)
        {
            return bytes.Length;
        }

        _isInBurst = true;
        return budget.LengthOfStreams(bytes, pacer.BeginBurst());
    }

    private void EndBurst()
    {
        if (_isInBurst)
        {
            _isInBurst = false;
            pacer.EndBurst();
        }
    }

    /// <summary>
    /// Pauses reading, then closes the connection if it still exceeds the frame rate limit. While reading is paused,
    /// the server has time to admit a gRPC call that has already arrived. Once the server has admitted a gRPC call on
    /// the connection, stream resets no longer count against the frame rate limit.
    /// </summary>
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
