using System.Diagnostics.CodeAnalysis;
using System.IO.Pipelines;
using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Primitives;
using RaftStore.Simulation.Applications;
using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Http;

/// <summary>
/// One HTTP request on its way to a node, and the response on its way back. As with TCP, each direction keeps its
/// order, and a cut link delivers late. So a request may arrive long after the client has given up on it.
/// </summary>
[SuppressMessage(
    "Design",
    "CA1001:Types that own disposable fields should be disposable",
    Justification = "The token source has no timer."
)]
internal sealed class HttpExchange(
    ClientMachine client,
    SimulatedServers servers,
    HttpRequestMessage request,
    int faultsPerMille
)
{
    public const string GrpcType = "application/grpc";

    private const long MaxLatencyUs = 500;
    private const long ConnectTimeoutUs = 1_000_000;

    private static readonly PipeOptions Inline = new(
        readerScheduler: PipeScheduler.Inline,
        writerScheduler: PipeScheduler.Inline,
        pauseWriterThreshold: 0,
        useSynchronizationContext: false
    );

    /// <summary>The node reads in its own events.</summary>
    private static readonly PipeOptions OnContext = new(
        readerScheduler: PipeScheduler.Inline,
        writerScheduler: PipeScheduler.Inline,
        pauseWriterThreshold: 0,
        useSynchronizationContext: true
    );

    // Only gRPC streams its request. Any other request arrives with its whole body.
    private readonly Pipe? _messages =
        request.Content?.Headers.ContentType?.MediaType == GrpcType ? new(OnContext) : null;

    private readonly SimulatedMachine _node = servers.NodeAt(request.RequestUri!);
    private readonly TaskCompletionSource<HttpResponseMessage> _head = new();
    private readonly Pipe _body = new(Inline);
    private readonly CancellationTokenSource _aborted = new();
    private readonly Direction _toNode = new();
    private readonly Direction _toClient = new();
    private readonly Queue<Func<Task>> _arrived = [];
    private SimulatedServices? _host;
    private HttpResponseMessage? _response;
    private bool _hasEnded;

    /// <summary>The bytes of the response, for a caller that does not read them from its content.</summary>
    public PipeReader ResponseBody => _body.Reader;

    private RandomStream Random => client.Random;

    public static bool IsProbe(HttpRequestMessage request) => request.RequestUri!.PathAndQuery == "/livez";

    /// <summary>Sends the request. Fails as <see cref="SocketsHttpHandler"/> does.</summary>
    public async Task<HttpResponseMessage> SendAsync(CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        await using CancellationTokenRegistration cancelling = cancellationToken.Register(() =>
            client.Schedule(1, () => Break(new OperationCanceledException(cancellationToken)))
        );

        // A request fails before it is sent only if it needs a new connection.
        bool isCut = client.CutForUs(_node) > 0;
        if ((isCut || !_node.IsUp) && Random.OneIn(2))
        {
            SocketException cause = new((int)(isCut ? SocketError.TimedOut : SocketError.ConnectionRefused));
            client.Schedule(isCut ? ConnectTimeoutUs : MaxLatencyUs, () =>
                Break(new HttpRequestException(HttpRequestError.ConnectionError, null, cause))
            );
            return await _head.Task;
        }

        MemoryStream content = new();
        await (request.Content?.CopyToAsync(content, CancellationToken.None) ?? Task.CompletedTask);
        bool isReset = client.AreRequestsReset && !IsProbe(request);
        if ((_host = isReset ? null : _node.Services) is { } host)
        {
            CancellationTokenRegistration dying = host.Ended.Register(() => ToClient(Reset));
            HttpRequestFeature head = ReadHead(content);
            ToProcess(async () =>
            {
                await ServeAsync(host, head);
                dying.Unregister();
            });
        }
        else
        {
            ToClient(Reset);
        }

        return await _head.Task;
    }

    /// <summary>Sends more of a gRPC request, after <see cref="SendAsync"/>.</summary>
    public void Write(byte[] bytes) => ToProcess(() => _messages!.Writer.WriteAsync(bytes).AsTask());

    /// <summary>Ends a gRPC request.</summary>
    public void CompleteRequest() => ToProcess(() => _messages!.Writer.CompleteAsync().AsTask());

    /// <summary>Breaks the connection, unless the response has ended.</summary>
    public void Reset() =>
        Break(
            new HttpRequestException(HttpRequestError.ResponseEnded, null, new IOException("The connection was reset."))
        );

    private HttpRequestFeature ReadHead(MemoryStream content)
    {
        Uri address = request.RequestUri!;
        content.Position = 0;
        HttpRequestFeature head = new()
        {
            Method = request.Method.Method,
            Protocol = _messages is null ? HttpProtocol.Http11 : HttpProtocol.Http2,
            Path = address.AbsolutePath,
            RawTarget = address.PathAndQuery,
            QueryString = address.Query,
            Body = content,
        };
        foreach (
            (string name, IEnumerable<string> values) in request.Headers.Concat(
                request.Content?.Headers.AsEnumerable() ?? []
            )
        )
        {
            head.Headers[name] = string.Join(", ", values);
        }

        head.Headers.ContentLength = request.Content is null || _messages is not null ? null : content.Length;
        return head;
    }

    private async Task ServeAsync(SimulatedServices host, HttpRequestFeature head)
    {
        ServerResponse response = new(Send, abort: () => ToClient(Reset))
        {
            CanHaveBody = head.Headers.ContentLength > 0,
            RequestAborted = _aborted.Token,
        };
        FeatureCollection features = response.CreateFeatures(head, new IPAddress([10, 0, 1, (byte)client.Number]));
        if (_messages is not null)
        {
            features.Set<IRequestBodyPipeFeature>(new RequestBody(_messages.Reader));
        }

        await servers.ServeAsync(host, new DefaultHttpContext(features));
        await response.CompleteAsync();
        client.World.Trace.Note(response.StatusCode);
        ToClient(() =>
        {
            foreach ((string name, StringValues values) in response.Trailers)
            {
                _response?.TrailingHeaders.TryAddWithoutValidation(name, $"{values}");
            }

            End(error: null);
        });
    }

    private void Send(ServerResponse response, byte[] bytes)
    {
        // An aborted request must not look like an empty response.
        if (_aborted.IsCancellationRequested)
        {
            return;
        }

        if (!response.HasStarted)
        {
            HttpResponseMessage message = new((HttpStatusCode)response.StatusCode)
            {
                Version = request.Version,
                Content = new StreamContent(_body.Reader.AsStream()),
            };
            foreach ((string name, StringValues values) in response.Headers)
            {
                _ =
                    message.Headers.TryAddWithoutValidation(name, $"{values}")
                    || message.Content.Headers.TryAddWithoutValidation(name, $"{values}");
            }

            _response = message;
            ToClient(() => _head.TrySetResult(message));
        }

        // A stream may break in the middle of an event.
        foreach (byte[] packet in bytes.Chunk(1 + (Random.OneIn(4) ? bytes.Length / 2 : bytes.Length)))
        {
            ToClient(() => _ = ReceiveAsync(packet));
        }
    }

    private async Task ReceiveAsync(byte[] packet)
    {
        if (!_hasEnded && (await _body.Writer.WriteAsync(packet)).IsCompleted)
        {
            // The client has disposed of the response.
            Reset();
        }
    }

    /// <summary>Fails the request on the client's machine, and tells the node.</summary>
    private void Break(Exception error)
    {
        if (!_hasEnded)
        {
            ToProcess(() =>
            {
                Abort();
                return Task.CompletedTask;
            });
            End(error);
        }
    }

    private void Abort()
    {
        _aborted.Cancel();
        _messages?.Writer.Complete(new IOException("The client has reset the stream."));
    }

    private void End(Exception? error)
    {
        if (!_hasEnded)
        {
            _hasEnded = true;
            _body.Writer.Complete(error is null ? null : new IOException(error.Message, error));
            _head.TrySetException(error ?? new SimulationFailureException("a response has no head"));
        }
    }

    private void ToProcess(Func<Task> arrive)
    {
        if (_host is { } host && !_hasEnded)
        {
            Transmit(_toNode, () => Arrive(host, arrive), client.World.Events.After);
        }
    }

    // A process starts its work in random order, so each start takes the oldest packet.
    private void Arrive(SimulatedServices host, Func<Task> work)
    {
        _arrived.Enqueue(work);
        host.Start(() => _arrived.Dequeue()());
    }

    private void ToClient(Action arrive) => Transmit(_toClient, arrive, client.Schedule);

    private void Transmit(Direction direction, Action arrive, Action<long, Action> schedule)
    {
        SimulatedWorld world = client.World;
        long delayUs = client.CutForUs(_node) + Random.Between(50, MaxLatencyUs);
        if (!direction.IsLost && !world.IsHealed && Random.PerMille(faultsPerMille))
        {
            // The packet is late, or the connection is dead. The client learns that from a reset, or from a ping
            // without a response.
            long faultUs = Random.Between(1, Random.OneIn(2) ? 5_000 : 1000 * ApplicationFaults.MaxFaultMs);
            delayUs = Math.Max(delayUs, faultUs);
            if (direction.IsLost = Random.OneIn(2))
            {
                client.Schedule(faultUs, Reset);
            }
        }

        if (!direction.IsLost)
        {
            direction.LastArrivalUs = Math.Max(direction.LastArrivalUs, world.Events.NowUs + delayUs);
            direction.InFlight.Enqueue(arrive);

            // Events of the same time run in random order, so each delivers the oldest packet.
            schedule(direction.LastArrivalUs - world.Events.NowUs, () => direction.InFlight.Dequeue()());
        }
    }

    private sealed record RequestBody(PipeReader Reader) : IRequestBodyPipeFeature;

    private sealed class Direction
    {
        public Queue<Action> InFlight { get; } = [];

        public long LastArrivalUs { get; set; }

        public bool IsLost { get; set; }
    }
}
