using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http.Features;
using RaftStore.Cluster.Overload;

namespace RaftStore.Server.Overload;

/// <summary>Lets the long reads of an HTTP/1.1 connection pass the <see cref="MemoryGuard"/>.</summary>
/// <remarks>
/// This wrapper is for the case of long targets and headers on all connections at once. Kestrel turns them into
/// strings of several times their size before any handler can refuse them.
/// </remarks>
internal sealed class Http1GuardedReader(ConnectionContext connection, IDuplexPipe transport, MemoryGuard guard)
    : DelegatingPipeReader(transport.Input),
        IDuplexPipe
{
    /// <summary>This many received bytes count as one stream.</summary>
    private const int BytesPerStream = 16 << 10;

    /// <inheritdoc/>
    public PipeReader Input => this;

    /// <inheritdoc/>
    public PipeWriter Output => transport.Output;

    /// <inheritdoc/>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public override async ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        ReadResult read = await Inner.ReadAsync(cancellationToken);
        if (read.Buffer.Length >= BytesPerStream)
        {
            // Headers that never end reach no handler, so only this tells the guard whom to close.
            connection.Features.GetRequiredFeature<ConnectionMemory>().NoteStreams(read.Buffer.Length);
            await guard.AdmitAsync((int)(read.Buffer.Length / BytesPerStream), connection.ConnectionClosed);
        }

        return read;
    }
}
