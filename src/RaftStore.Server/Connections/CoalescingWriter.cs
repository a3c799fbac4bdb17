using Microsoft.AspNetCore.Connections;

namespace RaftStore.Server.Connections;

/// <summary>
/// Makes the HTTP/2 responses that are ready together leave in one write (ADR 58). Kestrel flushes after each, which
/// costs a TLS record and a system call. While further responses are ready, its bytes go into a pipe instead, and the
/// thread pool drains that. A lone response is written directly.
/// </summary>
/// <remarks>
/// Kestrel makes one call at a time, and none during a flush. So the transport has one writer: the drain while bytes
/// are queued, and otherwise Kestrel.
/// </remarks>
/// <param name="unsentResponses">Counts the responses that are ready, including the one being written.</param>
internal sealed class CoalescingWriter(IDuplexPipe transport, Func<int> unsentResponses) : PipeWriter, IDuplexPipe
{
    /// <summary>Kestrel waits while the pipe holds this much, which fills a TLS record.</summary>
    private const int MaxQueuedBytes = 16 << 10;

    private static readonly PipeOptions Options = new(
        writerScheduler: PipeScheduler.Inline,
        pauseWriterThreshold: MaxQueuedBytes,
        resumeWriterThreshold: 1,
        useSynchronizationContext: false
    );

    private readonly PipeWriter _direct = transport.Output;

    /// <summary>The pipe for combined responses; null until it is first needed.</summary>
    private PipeWriter? _queue;
    private PipeWriter? _target;
    private Task _draining = Task.CompletedTask;

    /// <summary>The bytes that were flushed into the pipe, and that the drain has not sent yet.</summary>
    private long _queuedBytes;

    /// <inheritdoc/>
    public PipeReader Input { get; } = transport.Input;

    /// <inheritdoc/>
    public PipeWriter Output => this;

    /// <summary>Where the bytes go until the next flush.</summary>
    private PipeWriter Target => _target ??= ChooseTarget();

    /// <summary>Serves a connection through a new writer. Completes when its last bytes have been passed on.</summary>
    public static async Task ServeAsync(
        ConnectionContext connection,
        Func<int> unsentResponses,
        ConnectionDelegate next
    )
    {
        CoalescingWriter writer = new(connection.Transport, unsentResponses);
        connection.Transport = writer;
        try
        {
            await next(connection);
        }
        finally
        {
            await writer.CompleteAsync();
        }
    }

    /// <inheritdoc/>
    public override Memory<byte> GetMemory(int sizeHint = 0) => Target.GetMemory(sizeHint);

    /// <inheritdoc/>
    public override Span<byte> GetSpan(int sizeHint = 0) => Target.GetSpan(sizeHint);

    /// <inheritdoc/>
    public override void Advance(int bytes) => Target.Advance(bytes);

    /// <inheritdoc/>
    public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
    {
        PipeWriter target = Target;
        _target = null;
        if (target != _direct)
        {
            Interlocked.Add(ref _queuedBytes, target.UnflushedBytes);
        }

        return target.FlushAsync(cancellationToken);
    }

    /// <inheritdoc/>
    public override void CancelPendingFlush()
    {
        _queue?.CancelPendingFlush();
        _direct.CancelPendingFlush();
    }

    /// <summary>Ends the drain after the queued bytes. The transport is completed by its owner.</summary>
    public override void Complete(Exception? exception = null) => _queue?.Complete(exception);

    /// <summary>The same, but also waits for the drain.</summary>
    public override ValueTask CompleteAsync(Exception? exception = null)
    {
        Complete(exception);
        return new ValueTask(_draining);
    }

    private PipeWriter ChooseTarget()
    {
        // A direct write must not overtake queued bytes.
        if (unsentResponses() <= 1 && Volatile.Read(ref _queuedBytes) == 0)
        {
            return _direct;
        }

        if (_queue is null)
        {
            Pipe pipe = new(Options);
            _queue = pipe.Writer;
            _draining = DrainAsync(pipe.Reader);
        }

        return _queue;
    }

    private ValueTask<FlushResult> SendAsync(in ReadOnlySequence<byte> bytes)
    {
        foreach (ReadOnlyMemory<byte> segment in bytes)
        {
            _direct.Write(segment.Span);
        }

        return _direct.FlushAsync();
    }

    private async Task DrainAsync(PipeReader queued)
    {
        try
        {
            ReadResult read = default;
            while (!read.IsCompleted)
            {
                read = await queued.ReadAsync();
                if (!read.Buffer.IsEmpty)
                {
                    await SendAsync(read.Buffer);
                    Interlocked.Add(ref _queuedBytes, -read.Buffer.Length);
                }

                queued.AdvanceTo(read.Buffer.End);
            }

            await queued.CompleteAsync();
        }
        catch (Exception failure)
        {
            // Kestrel gets it from its next flush.
            await queued.CompleteAsync(failure);
        }
    }
}
