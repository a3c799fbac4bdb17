using System.Collections.Concurrent;

namespace RaftStore.Client.Tests.Fakes;

/// <summary>Counts the connections that a client opens.</summary>
internal sealed class CountedConnections
{
    private readonly ConcurrentQueue<int> _ports = [];

    /// <summary>Connecting waits for this task.</summary>
    public Task Gate { get; init; } = Task.CompletedTask;

    /// <summary>The most connections that were opened to one node, including those that are closed again.</summary>
    public int MostToOneNode => _ports.CountBy(port => port).Max(node => node.Value);

    public void Attach(RaftStoreClientOptions options) =>
        options.ConfigureHandler = handler =>
        {
            Func<SocketsHttpConnectionContext, CancellationToken, ValueTask<Stream>> connect = handler.ConnectCallback!;
            handler.ConnectCallback = async (context, cancellationToken) =>
            {
                _ports.Enqueue(context.DnsEndPoint.Port);
                await Gate.WaitAsync(cancellationToken);
                return await connect(context, cancellationToken);
            };
            return handler;
        };
}
