using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http.Features;

namespace RaftStore.Server.Connections;

/// <summary>Makes a long response leave in full TLS records, and several records in one system call. Kestrel alone encrypts and sends each of its 4 KiB buffers
/// separately.</summary>
/// <param name="tls">Kestrel's plaintext side of the TLS stream.</param>
/// <param name="socket">The writer that receives the encrypted bytes.</param>
internal sealed class TlsBatchingWriter(IDuplexPipe tls, ClientPipeWriter socket) : PipeWriter, IDuplexPipe
{
    /// <summary>The most plaintext in one TLS record (RFC 8446 §5.1). Longer writes would only enlarge a buffer that the connection keeps.</summary>
    private const int RecordBytes = 16 << 10;

    private readonly PipeWriter _output = tls.Output;

    /// <summary>The free bytes in the current buffer.</summary>
    private int _room;

    /// <inheritdoc/>
    public PipeReader Input { get; } = tls.Input;

    /// <inheritdoc/>
    public PipeWriter Output => this;

    /// <inheritdoc/>
    public override bool CanGetUnflushedBytes => true;

    /// <inheritdoc/>
    public override long UnflushedBytes => _output.UnflushedBytes;

    /// <summary>Inserts the writer between TLS and HTTP.</summary>
    public static void Attach(ConnectionContext connection) =>
        connection.Transport = new TlsBatchingWriter(connection.Transport, connection.Features.GetRequiredFeature<ClientPipeWriter>());

    /// <inheritdoc/>
    public override Memory<byte> GetMemory(int sizeHint = 0)
    {
        // The first buffer stays small, because most responses fit into it.
        bool isFull = _room < Math.Max(sizeHint, 1) && UnflushedBytes > 0;
        Memory<byte> buffer = _output.GetMemory(isFull ? Math.Max(sizeHint, RecordBytes) : sizeHint);
        _room = buffer.Length;
        return buffer;
    }

    /// <inheritdoc/>
    public override Span<byte> GetSpan(int sizeHint = 0) => GetMemory(sizeHint).Span;

    /// <inheritdoc/>
    public override void Advance(int bytes)
    {
        _room -= bytes;
        _output.Advance(bytes);
    }

    /// <inheritdoc/>
    public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
    {
        // Encryption only adds bytes, so the last record is never held back.
        socket.Expect(UnflushedBytes);
        return _output.FlushAsync(cancellationToken);
    }

    /// <inheritdoc/>
    public override void CancelPendingFlush() => _output.CancelPendingFlush();

    /// <inheritdoc/>
    public override void Complete(Exception? exception = null) => _output.Complete(exception);

    /// <inheritdoc/>
    public override ValueTask CompleteAsync(Exception? exception = null) => _output.CompleteAsync(exception);
}
