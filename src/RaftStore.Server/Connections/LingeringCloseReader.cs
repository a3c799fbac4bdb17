using RaftStore.Server.Overload;

namespace RaftStore.Server.Connections;

/// <summary>
/// At shutdown, keeps an HTTP/2 connection open after its last response, until the client closes it.
/// </summary>
/// <remarks>
/// Kestrel closes the socket at once. A client that still sends a frame then gets a TCP reset, and fails the calls
/// whose responses it has not read yet (RFC 9112 §9.6).
/// </remarks>
internal sealed class LingeringCloseReader(IDuplexPipe transport, TimeProvider time, CancellationToken stopping)
    : DelegatingPipeReader(transport.Input),
        IDuplexPipe
{
    /// <summary>How long a client has to close its connection.</summary>
    public static readonly TimeSpan MaxLinger = TimeSpan.FromSeconds(1);

    /// <inheritdoc/>
    public PipeReader Input => this;

    /// <inheritdoc/>
    public PipeWriter Output => transport.Output;

    /// <inheritdoc/>
    public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default) =>
        Inner.ReadAsync(cancellationToken);

    /// <inheritdoc/>
    public override async ValueTask CompleteAsync(Exception? exception = null)
    {
        if (stopping.IsCancellationRequested)
        {
            await DiscardUntilClosedAsync().SuppressThrowing();
        }

        await Inner.CompleteAsync(exception);
    }

    private async Task DiscardUntilClosedAsync()
    {
        using CancellationTokenSource timeout = new(MaxLinger, time);
        ReadResult read;
        do
        {
            read = await Inner.ReadAsync(timeout.Token);
            Inner.AdvanceTo(read.Buffer.End);
        } while (!read.IsCompleted);
    }
}
