using System.Runtime.InteropServices;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;
using RaftStore.Cluster.Overload;

namespace RaftStore.Server.Overload;

/// <summary>
/// Gives Kestrel the buffers of one HTTP/2 connection, and counts each against its <see cref="ConnectionMemory"/> until
/// it is returned. Thread-safe.
/// </summary>
/// <remarks>
/// This wrapper is for the case of a client that never opens its flow-control windows. Kestrel's limit on response
/// buffers applies to each stream, so six such connections with 400 lists each took a node of 128 MiB to 287.
/// </remarks>
internal sealed class MeteredMemoryPool(MemoryPool<byte> blocks, ConnectionMemory memory)
    : MemoryPool<byte>,
        IMemoryPoolFeature
{
    private int _unsentResponses;

    /// <inheritdoc/>
    /// <remarks>A pipe would take a larger buffer from elsewhere, without a charge.</remarks>
    public override int MaxBufferSize => int.MaxValue;

    /// <inheritdoc/>
    public MemoryPool<byte> MemoryPool => this;

    /// <summary>The responses whose handlers have returned, and that Kestrel has not written yet.</summary>
    public int UnsentResponses => Volatile.Read(ref _unsentResponses);

    private ConnectionMemory Connection => memory;

    /// <summary>Replaces the pool of an HTTP/2 connection, and makes the new one a feature of its requests.</summary>
    public static MeteredMemoryPool Attach(ConnectionContext connection)
    {
        MeteredMemoryPool metered = new(
            connection.Features.GetRequiredFeature<IMemoryPoolFeature>().MemoryPool,
            connection.Features.GetRequiredFeature<ConnectionMemory>()
        );
        connection.Features.Set<IMemoryPoolFeature>(metered);
        connection.Features.Set(metered);
        return metered;
    }

    /// <summary>
    /// Keeps the charge for a stream whose handler has returned, until its response's last buffer is.
    /// </summary>
    /// <param name="streamBytes">What was counted for the stream.</param>
    public void HoldUntilSent(PipeWriter response, long streamBytes)
    {
        if (LastBlockOf(response) is { } last)
        {
            last.ChargedBytes += streamBytes;
            last.EndsResponse = true;
            Interlocked.Increment(ref _unsentResponses);
            memory.AddBuffer(streamBytes);
        }
    }

    /// <inheritdoc/>
    public override IMemoryOwner<byte> Rent(int minBufferSize = -1)
    {
        MemoryPool<byte> pool = minBufferSize <= blocks.MaxBufferSize ? blocks : Shared;
        Block block = new(pool.Rent(minBufferSize), this);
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
            // The response is complete already.
            return null;
        }
    }

    private sealed class Block(IMemoryOwner<byte> owner, MeteredMemoryPool pool) : MemoryManager<byte>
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
            pool.Connection.AddBuffer(-ChargedBytes);
            if (EndsResponse)
            {
                Interlocked.Decrement(ref pool._unsentResponses);
            }
        }
    }
}
