namespace RaftStore.Server.Connections;

/// <summary>
/// Passes writes on to one of Kestrel's pipes, but continues a long write in 16 KiB buffers instead of 4 KiB. Each
/// buffer is rented under a lock, and TLS encrypts each as a separate record.
/// </summary>
/// <param name="output">The pipe; it must report its unflushed bytes.</param>
internal abstract class LargeBufferWriter(PipeWriter output) : PipeWriter
{
    /// <summary>
    /// The most plaintext in one TLS record (RFC 8446 §5.1). Longer writes would enlarge a TLS buffer that the
    /// connection keeps.
    /// </summary>
    private const int LargeBytes = 16 << 10;

    /// <summary>The free bytes in the current buffer.</summary>
    private int _room;

    /// <inheritdoc/>
    public override bool CanGetUnflushedBytes => true;

    /// <inheritdoc/>
    public override long UnflushedBytes => output.UnflushedBytes;

    /// <inheritdoc/>
    public override Memory<byte> GetMemory(int sizeHint = 0)
    {
        // The first buffer stays small, because most responses fit into it.
        bool isFull = _room < Math.Max(sizeHint, 1) && UnflushedBytes > 0;
        Memory<byte> buffer = output.GetMemory(isFull ? Math.Max(sizeHint, LargeBytes) : sizeHint);
        _room = buffer.Length;
        return buffer;
    }

    /// <inheritdoc/>
    public override Span<byte> GetSpan(int sizeHint = 0) => GetMemory(sizeHint).Span;

    /// <inheritdoc/>
    public override void Advance(int bytes)
    {
        _room -= bytes;
        output.Advance(bytes);
    }

    /// <inheritdoc/>
    public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default) =>
        output.FlushAsync(cancellationToken);

    /// <inheritdoc/>
    public override void CancelPendingFlush() => output.CancelPendingFlush();

    /// <inheritdoc/>
    public override void Complete(Exception? exception = null) => output.Complete(exception);

    /// <inheritdoc/>
    public override ValueTask CompleteAsync(Exception? exception = null) => output.CompleteAsync(exception);
}
