using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;

namespace RaftStore.Server.Connections;

/// <summary>Makes the HTTP/2 responses that are ready together leave in one write (ADR 58). Kestrel flushes after each, which costs a TLS record and a system
/// call. Here it flushes into a pipe. While further responses are ready, the pipe is drained from the thread pool's queue, so that Kestrel can add them
/// first. Otherwise it is drained at once.</summary>
internal sealed class CoalescingWriter : LargeBufferWriter, IDuplexPipe
{
    /// <summary>Kestrel waits while the pipe holds this much, which fills a TLS record.</summary>
    private const int MaxPendingBytes = 16 << 10;

    private CoalescingWriter(PipeReader input, PipeWriter output)
        : base(output) => Input = input;

    /// <inheritdoc/>
    public PipeReader Input { get; }

    /// <inheritdoc/>
    public PipeWriter Output => this;

    /// <summary>Serves a connection through a new writer. Completes when its last bytes have been passed on.</summary>
    public static async Task ServeAsync(ConnectionContext connection, ConnectionDelegate next)
    {
        ConnectionMemory memory = connection.Features.GetRequiredFeature<ClientPipeWriter>().Memory;
        MemoryPool<byte>? blocks = connection.Features.Get<IMemoryPoolFeature>()?.MemoryPool;
        Pipe pipe = new(new PipeOptions(
            blocks, new DrainScheduler(memory), PipeScheduler.Inline, MaxPendingBytes, resumeWriterThreshold: 1, useSynchronizationContext: false));
        Task draining = DrainAsync(pipe.Reader, connection.Transport.Output, memory);
        connection.Transport = new CoalescingWriter(connection.Transport.Input, pipe.Writer);
        try
        {
            await next(connection);
        }
        finally
        {
            await pipe.Writer.CompleteAsync();
            await draining;
        }
    }

    private static async Task DrainAsync(PipeReader pending, PipeWriter output, ConnectionMemory memory)
    {
        try
        {
            bool isOver = false;
            while (!isOver)
            {
                ReadResult read = await pending.ReadAsync();
                foreach (ReadOnlyMemory<byte> bytes in read.Buffer)
                {
                    output.Write(bytes.Span);
                }

                ValueTask<FlushResult> flushing = output.FlushAsync();
                if (!flushing.IsCompleted)
                {
                    flushing = memory.HoldUntilFlushedAsync(flushing, Math.Max(read.Buffer.Length, MaxPendingBytes));
                }

                FlushResult flushed = await flushing;
                pending.AdvanceTo(read.Buffer.End);
                isOver = read.IsCompleted || flushed.IsCompleted;
            }

            await pending.CompleteAsync();
        }
        catch (Exception failure)
        {
            // Kestrel gets it from its next flush.
            await pending.CompleteAsync(failure);
        }
    }

    private sealed class DrainScheduler(ConnectionMemory memory) : PipeScheduler
    {
        public override void Schedule(Action<object?> action, object? state)
        {
            // The count includes the response that Kestrel is flushing.
            if (memory.UnsentResponses > 1)
            {
                System.Threading.ThreadPool.UnsafeQueueUserWorkItem(action, state, preferLocal: true);
            }
            else
            {
                action(state);
            }
        }
    }
}
