using System.Runtime.InteropServices;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;

namespace RaftStore.Server.Connections;

/// <summary>
/// Gives Kestrel the buffers of one HTTP/2 connection, and counts each against its <see cref="ConnectionMemory"/> until
/// it is returned. Every byte of every stream passes through them, in both directions, so no endpoint can avoid the
/// charge. Thread-safe.
/// </summary>
internal sealed class MeteredMemoryPool(MemoryPool<byte> blocks, ConnectionMemory memory)
    : MemoryPool<byte>,
        IMemoryPoolFeature
{
    /// <inheritdoc/>
    /// <remarks>A pipe would take a larger buffer from elsewhere, without a charge.</remarks>
    public override int MaxBufferSize => int.MaxValue;

    /// <inheritdoc/>
    public MemoryPool<byte> MemoryPool => this;

    /// <summary>
    /// Replaces the pool of an HTTP/2 connection, and makes its <see cref="ConnectionMemory"/> a feature of its
    /// requests.
    /// </summary>
    public static void Attach(ConnectionContext connection)
    {
        ConnectionMemory memory = connection.Features.GetRequiredFeature<ClientPipeWriter>().Memory;
        MemoryPool<byte> blocks = connection.Features.GetRequiredFeature<IMemoryPoolFeature>().MemoryPool;
        connection.Features.Set<IMemoryPoolFeature>(new MeteredMemoryPool(blocks, memory));
        connection.Features.Set(memory);

        // Kestrel does not return all buffers of a closed connection.
        connection.ConnectionClosed.UnsafeRegister(static state => ((ConnectionMemory)state!).Close(), memory);
    }

    /// <summary>Keeps the charge for a stream whose handler has returned, until its response has left.</summary>
    /// <remarks>
    /// Kestrel keeps the whole stream that long, but has no event for its end. It returns the response's last buffer
    /// then.
    /// </remarks>
    /// <param name="streamBytes">The work that was charged for the stream.</param>
    public static void ReleaseWhenSent(PipeWriter response, ConnectionMemory memory, long streamBytes)
    {
        if (LastBlockOf(response) is { } last)
        {
            last.ChargedBytes += streamBytes;
            last.EndsResponse = true;
            memory.AddUnsentResponses(1);
            memory.AddBuffer(streamBytes, endedWorkBytes: streamBytes);
        }
        else
        {
            memory.AddWork(-streamBytes);
        }
    }

    /// <inheritdoc/>
    public override IMemoryOwner<byte> Rent(int minBufferSize = -1)
    {
        MemoryPool<byte> pool = minBufferSize <= blocks.MaxBufferSize ? blocks : Shared;
        Block block = new(pool.Rent(minBufferSize), memory);
        memory.AddBuffer(block.ChargedBytes);
        return block;
    }

    /// <inheritdoc/>
    protected override void Dispose(bool disposing)
    {
        // The buffers belong to the transport's pool.
    }

    private static Block? LastBlockOf(PipeWriter response)
    {
        try
        {
            return MemoryMarshal.TryGetMemoryManager<byte, Block>(response.GetMemory(), out Block? last) ? last : null;
        }
        catch (InvalidOperationException)
        {
            // At a stream's deadline, the gRPC library completes the response itself, and resets the stream.
            return null;
        }
    }

    private sealed class Block(IMemoryOwner<byte> owner, ConnectionMemory memory) : MemoryManager<byte>
    {
        private readonly Memory<byte> _bytes = owner.Memory;

        public long ChargedBytes { get; set; } = owner.Memory.Length;

        public bool EndsResponse { get; set; }

        public override Memory<byte> Memory => CreateMemory(_bytes.Length);

        public override Span<byte> GetSpan() => _bytes.Span;

        public override MemoryHandle Pin(int elementIndex = 0) => _bytes[elementIndex..].Pin();

        public override void Unpin()
        {
            // The handle from Pin unpins the underlying memory.
        }

        protected override bool TryGetArray(out ArraySegment<byte> segment) =>
            MemoryMarshal.TryGetArray(_bytes, out segment);

        protected override void Dispose(bool disposing)
        {
            owner.Dispose();
            memory.AddBuffer(-ChargedBytes);
            if (EndsResponse)
            {
                memory.AddUnsentResponses(-1);
            }
        }
    }
}
