using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http.Features;
using RaftStore.Cluster.Limits;
using RaftStore.Cluster.Overload;
using RaftStore.Server.Overload;

namespace RaftStore.Server.Connections;

/// <summary>
/// Counts the frames of an HTTP/2 connection, and closes the connection if they exceed the
/// <see cref="Http2FrameRateLimiter"/>. It also reports new streams to the <see cref="MemoryGuard"/>.
/// </summary>
/// <remarks>
/// This wrapper is for the case of a flood of frames without a request, such as pings, for which Kestrel has no limit.
/// </remarks>
/// <param name="guard">Null if the node shares its process with a host application.</param>
internal sealed class Http2FrameCountingReader(
    ConnectionContext connection,
    IDuplexPipe transport,
    Http2FrameRateLimiter budget,
    MemoryGuard? guard,
    ILogger log
) : DelegatingPipeReader(transport.Input), IDuplexPipe
{
    /// <summary>The longest pause of reading. It also stops the window updates that would free memory.</summary>
    private const int PauseMs = 1000;

    private const int PollIntervalMs = 10;

    /// <summary>About what a stream takes without a handler, and without the text of its headers.</summary>
    private const int IdleStreamBytes = 4 << 10;

    private static readonly LogThrottle Floods = new(intervalMs: 10_000);

    private readonly ClientPipeWriter _output = connection.Features.GetRequiredFeature<ClientPipeWriter>();
    private readonly ConnectionMemory _memory = connection.Features.GetRequiredFeature<ConnectionMemory>();

    /// <summary>The bytes that Kestrel got from the last read.</summary>
    private ReadOnlySequence<byte> _read;

    /// <summary>The bytes that are counted, and that Kestrel has not consumed yet.</summary>
    private long _countedBytes;

    private bool _isOverBudget;

    /// <inheritdoc/>
    public PipeReader Input => this;

    /// <inheritdoc/>
    public PipeWriter Output => transport.Output;

    /// <summary>Inserts a frame-counting reader between an HTTP/2 connection and Kestrel.</summary>
    /// <param name="maxStreams">How many streams the connection may have open.</param>
    public static void Attach(ConnectionContext connection, int maxStreams, MemoryGuard? guard, ILogger log)
    {
        Http2FrameRateLimiter budget = new(maxStreams);
        connection.Transport = new Http2FrameCountingReader(connection, connection.Transport, budget, guard, log);
        connection.Features.Set(budget);
    }

    /// <inheritdoc/>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public override async ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        if (_isOverBudget)
        {
            await CloseIfFloodAsync(cancellationToken);
        }

        ReadResult read = await Inner.ReadAsync(cancellationToken);
        if (_countedBytes == 0)
        {
            _countedBytes = budget.Take(read.Buffer, _output.SentBytes, Environment.TickCount64);
            _isOverBudget = budget.IsFlood;
            if (budget.NewStreams > 0)
            {
                await AdmitStreamsAsync(cancellationToken);
            }
        }

        // Kestrel gets only what is counted. An evicted connection opens no more streams while it waits for its end.
        _read = read.Buffer.Slice(0, _memory.IsEvicted ? 0 : _countedBytes);
        bool isLast = read.IsCompleted && _countedBytes == read.Buffer.Length;
        return new ReadResult(_read, read.IsCanceled, isLast || _memory.IsEvicted);
    }

    /// <inheritdoc/>
    /// <remarks>A read may have to wait, which only <see cref="ReadAsync"/> can do.</remarks>
    public override bool TryRead(out ReadResult result)
    {
        result = default;
        return false;
    }

    /// <inheritdoc/>
    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
    {
        _countedBytes -= _read.Slice(0, consumed).Length;
        _read = default;
        Inner.AdvanceTo(consumed, examined);
    }

    /// <summary>
    /// Kestrel allocates a stream before a handler can refuse it. So new streams wait here if they must.
    /// </summary>
    private async ValueTask AdmitStreamsAsync(CancellationToken cancellationToken)
    {
        if (budget.NewStreams == Http2FrameRateLimiter.MaxStreamsPerRead)
        {
            // In a burst, let the earlier streams run first.
            await Task.Yield();
        }

        for (
            int waitedMs = 0;
            _memory.MustPause && !_memory.IsEvicted && waitedMs < PauseMs;
            waitedMs += PollIntervalMs
        )
        {
            await Task.Delay(PollIntervalMs, cancellationToken);
        }

        _memory.NoteStreams(budget.NewStreams * IdleStreamBytes);
        if (guard is not null)
        {
            await guard.AdmitAsync(budget.NewStreams, connection.ConnectionClosed);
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
