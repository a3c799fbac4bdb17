using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http.Features;

namespace RaftStore.Server.Connections;

/// <summary>
/// Makes a long response leave in full TLS records, and several records in one system call. Kestrel alone encrypts and
/// sends each of its 4 KiB buffers separately.
/// </summary>
/// <param name="tls">Kestrel's plaintext side of the TLS stream.</param>
/// <param name="socket">The writer that receives the encrypted bytes.</param>
internal sealed class TlsBatchingWriter(IDuplexPipe tls, ClientPipeWriter socket)
    : LargeBufferWriter(tls.Output),
        IDuplexPipe
{
    /// <inheritdoc/>
    public PipeReader Input { get; } = tls.Input;

    /// <inheritdoc/>
    public PipeWriter Output => this;

    /// <summary>Inserts the writer between TLS and HTTP.</summary>
    public static void Attach(ConnectionContext connection) =>
        connection.Transport = new TlsBatchingWriter(
            connection.Transport,
            connection.Features.GetRequiredFeature<ClientPipeWriter>()
        );

    /// <inheritdoc/>
    public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
    {
        // Encryption only adds bytes, so the last record is never held back.
        socket.Expect(UnflushedBytes);
        return base.FlushAsync(cancellationToken);
    }
}
