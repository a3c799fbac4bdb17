using System.Net;
using System.Net.Sockets;

namespace RaftStore.Testing.Network;

/// <summary>A link that can be cut. It loses no data: while it is cut, it holds everything back. Thread-safe.</summary>
internal sealed class RelayLink : IRelayLink
{
    private const int ChunkBytes = 16 << 10;

    /// <summary>Completes when the current cut ends; null while the link is not cut.</summary>
    private TaskCompletionSource? _restored;

    public bool IsCut => Volatile.Read(ref _restored) is not null;

    /// <summary>True if the exception only means that a connection has ended.</summary>
    public static bool IsEnd(Exception exception) =>
        exception is SocketException or OperationCanceledException or ObjectDisposedException;

    public void Cut() =>
        Interlocked.CompareExchange(
            ref _restored,
            new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously),
            null
        );

    public void Restore() => Interlocked.Exchange(ref _restored, null)?.SetResult();

    public async Task ConnectAsync(Socket server, EndPoint target, CancellationToken cancellationToken)
    {
        await WaitWhileCutAsync(cancellationToken).ConfigureAwait(false);
        await server.ConnectAsync(target, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Copies both ways until one side closes. A cut link also holds back the close.</summary>
    public async Task CarryAsync(Socket client, Socket server, CancellationToken cancellationToken)
    {
        Task forth = CopyAsync(client, server, cancellationToken);
        Task back = CopyAsync(server, client, cancellationToken);
        await Task.WhenAny(forth, back).ConfigureAwait(false);
        await WaitWhileCutAsync(cancellationToken).ConfigureAwait(false);
    }

    private Task WaitWhileCutAsync(CancellationToken cancellationToken) =>
        Volatile.Read(ref _restored)?.Task.WaitAsync(cancellationToken) ?? Task.CompletedTask;

    private async Task CopyAsync(Socket from, Socket to, CancellationToken cancellationToken)
    {
        byte[] buffer = new byte[ChunkBytes];
        try
        {
            while (await from.ReceiveAsync(buffer, cancellationToken).ConfigureAwait(false) is > 0 and var count)
            {
                await WaitWhileCutAsync(cancellationToken).ConfigureAwait(false);
                await to.SendAsync(buffer.AsMemory(0, count), cancellationToken).ConfigureAwait(false);
            }
        }
        catch (Exception exception) when (IsEnd(exception))
        {
            // The relay closes both sockets.
        }
    }
}
