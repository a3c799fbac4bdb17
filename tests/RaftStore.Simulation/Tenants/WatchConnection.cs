using Grpc.Core;
using RaftStore.Cluster.Overload;
using RaftStore.Etcd;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;
using RaftStore.Services.Etcd;
using RaftStore.Simulation.Machines;

namespace RaftStore.Simulation.Tenants;

/// <summary>
/// Both ends of a connection that carries one of the product's <see cref="WatchSession"/>s. As with TCP, the server's
/// writes wait while the client does not read, until the connection is closed.
/// </summary>
/// <param name="host">The server; null if the connection will be refused.</param>
internal sealed class WatchConnection(ClientContext context, SimulatedServices? host, bool isGrpc)
    : IAsyncStreamReader<WatchRequest>,
        IServerStreamWriter<WatchResponse>
{
    private const int WindowBytes = 64 << 10;
    private const int HeaderBytes = 32;

    private static readonly Problem Evicted = new(
        ProblemType.Overloaded,
        "The server has closed the connection to free its memory."
    );

    private readonly Queue<WatchRequest> _requests = new();
    private readonly Queue<(WatchResponse Response, long Bytes)> _responses = new();
    private readonly List<(WatchResponse Response, long Bytes)> _unflushed = [];
    private TaskCompletionSource? _changed;
    private Action? _cancel;
    private long _writtenBytes;

    public SimulatedServices? Host => host;

    public bool IsClosed { get; private set; }

    /// <summary>Why the connection was closed; null if it is open, or if the client has closed it.</summary>
    public Problem? Problem { get; private set; }

    public long SentBytes { get; private set; }

    public WatchRequest Current { get; private set; } = new();

    public WriteOptions? WriteOptions { get; set; }

    public void Send(WatchRequest request)
    {
        _requests.Enqueue(request);
        Notify();
    }

    /// <returns>Null after the timeout, or if the connection is closed.</returns>
    public async Task<WatchResponse?> ReadAsync(long timeoutMs)
    {
        if (_responses.Count == 0)
        {
            using CancellationTokenSource timeout = new(TimeSpan.FromMilliseconds(timeoutMs), context.Time);
            await WaitAsync(() => _responses.Count > 0 || IsClosed, timeout.Token);
        }

        if (IsClosed || !_responses.TryDequeue(out (WatchResponse Response, long Bytes) next))
        {
            return null;
        }

        SentBytes += next.Bytes;
        Notify();
        return isGrpc
            ? next.Response
            : next.Response with
            {
                Events = next.Response.EncodedEvents?.ConvertAll(json => EtcdJson.Read<Event>(json)[0]),
            };
    }

    public void Close(Problem? problem = null)
    {
        (IsClosed, Problem) = (true, IsClosed ? Problem : problem);
        Notify();
        host?.Start(() =>
        {
            _cancel?.Invoke();
            return Task.CompletedTask;
        });
    }

    private void Evict()
    {
        context.World.Coverage.Hit("largest client evicted");
        Close(Evicted);
    }

    /// <summary>Runs the server's end.</summary>
    public async ValueTask<(bool, Problem?)> ServeAsync(SimulatedServices server, ServiceCallContext call)
    {
        using CancellationTokenSource closed = new();
        ConnectionMemory memory = new(server.Node.Budget, call.Caller.Client, Evict);
        await using WatchSession session = new(
            server.Node,
            server.Store,
            server.Watches,
            new WatchCall(call with { Memory = memory }, isGrpc, closed.Token),
            this
        );
        server.Sessions.Add(session);
        _cancel = closed.Cancel;
        try
        {
            await (IsClosed ? Task.CompletedTask : session.RunAsync(this));
            return default;
        }
        catch (OperationCanceledException) when (IsClosed)
        {
            return default;
        }
        catch (RpcException error)
        {
            return (false, new Problem(ProblemType.NotCaughtUp, error.Status.Detail));
        }
        finally
        {
            _cancel = null;
            server.Sessions.Remove(session);
        }
    }

    public async Task<bool> MoveNext(CancellationToken cancellationToken)
    {
        await WaitAsync(() => _requests.Count > 0, cancellationToken);
        cancellationToken.ThrowIfCancellationRequested();
        Current = _requests.Dequeue();
        return true;
    }

    public Task WriteAsync(WatchResponse message) => WriteAsync(message, CancellationToken.None);

    public async Task WriteAsync(WatchResponse message, CancellationToken cancellationToken)
    {
        long bytes = HeaderBytes + (message.EncodedEvents?.Sum(encoded => encoded.Length) ?? 0);
        _unflushed.Add((message, bytes));
        _writtenBytes += bytes;
        if (WriteOptions?.Flags == WriteFlags.BufferHint)
        {
            return;
        }

        _unflushed.ForEach(_responses.Enqueue);
        _unflushed.Clear();
        Notify();
        context.World.Coverage.Hit(
            "server waited for a client that did not read",
            _writtenBytes - SentBytes > WindowBytes ? 1 : 0
        );
        await WaitAsync(() => _writtenBytes - SentBytes <= WindowBytes || IsClosed, cancellationToken);
        cancellationToken.ThrowIfCancellationRequested();
    }

    private async Task WaitAsync(Func<bool> condition, CancellationToken cancellationToken)
    {
        while (!condition() && !cancellationToken.IsCancellationRequested)
        {
            using CancellationTokenRegistration cancelling = cancellationToken.Register(Notify);
            await (_changed ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
        }
    }

    private void Notify()
    {
        _changed?.SetResult();
        _changed = null;
    }
}
