using System.Net;
using System.Net.Sockets;

namespace RaftStore.TestKit.Fakes;

/// <summary>
/// An HTTP server on a plain socket that treats each request as the test says, rudely if necessary, and records what it
/// received.
/// </summary>
public sealed class ScriptedServer : IDisposable
{
    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    private readonly CancellationTokenSource _stop = new();
    private readonly Func<ScriptedRequest, int, Reply> _script;
    private readonly List<ScriptedRequest> _requests = [];
    private int _connections;

    /// <param name="script">Decides what to do with a request, given the number of requests before it.</param>
    public ScriptedServer(Func<ScriptedRequest, int, Reply> script)
    {
        _script = script;
        _listener.Start();
        Endpoint = new Uri($"http://127.0.0.1:{((IPEndPoint)_listener.LocalEndpoint).Port}");
        _ = Task.Run(AcceptAsync);
    }

    public ScriptedServer(Func<ScriptedRequest, Reply> script)
        : this((request, _) => script(request)) { }

    /// <summary>Gives every request the same reply.</summary>
    public ScriptedServer(Reply reply)
        : this(_ => reply) { }

    public Uri Endpoint { get; }

    /// <summary>
    /// If set, the response to <c>GET /v1/cluster</c>: the script is not asked, and the request is not recorded.
    /// </summary>
    public string? Cluster { get; init; }

    /// <summary>
    /// The response to the client's probe, <c>GET /livez</c>. The script is not asked, and the request is not recorded.
    /// </summary>
    public Reply Probe { get; set; } = Reply.Empty(200);

    /// <summary>
    /// Whether to refuse the preface of HTTP/2, like a proxy that speaks only HTTP/1.1. If false, the script gets the
    /// preface.
    /// </summary>
    public bool RefusesHttp2 { get; init; } = true;

    /// <summary>How many connections have carried a recorded request.</summary>
    public int Connections => Volatile.Read(ref _connections);

    public IReadOnlyList<ScriptedRequest> Requests
    {
        get
        {
            lock (_requests)
            {
                return [.. _requests];
            }
        }
    }

    /// <summary>An endpoint on which nobody listens.</summary>
    public static Uri RefusingEndpoint() => new($"http://127.0.0.1:{Ports.Next()}");

    public void Dispose()
    {
        _stop.Cancel();
        _listener.Stop();
    }

    private async Task AcceptAsync()
    {
        while (!_stop.IsCancellationRequested)
        {
            Socket socket;
            try
            {
                socket = await _listener.AcceptSocketAsync(_stop.Token);
            }
            catch (Exception e) when (e is OperationCanceledException or SocketException or ObjectDisposedException)
            {
                return;
            }

            _ = Task.Run(() => ServeAsync(socket));
        }
    }

    private async Task ServeAsync(Socket socket)
    {
        using Socket owned = socket;
        var received = new List<byte>();
        byte[] buffer = new byte[65536];
        bool isCounted = false;
        try
        {
            while (true)
            {
                ScriptedRequest? request;
                while ((request = ScriptedRequest.TryParse(received)) is null)
                {
                    int count = await socket.ReceiveAsync(buffer, _stop.Token);
                    if (count == 0)
                    {
                        return;
                    }

                    received.AddRange(buffer.AsSpan(0, count));
                }

                Reply? reply = BuiltIn(request);
                if (reply is null && !isCounted)
                {
                    isCounted = true;
                    Interlocked.Increment(ref _connections);
                }

                reply ??= _script(request, Note(request));
                await socket.SendAsync(reply.Bytes, _stop.Token);
                while (reply.ThenHang && await socket.ReceiveAsync(buffer, _stop.Token) > 0)
                {
                    // Anything else that the client sends gets no response.
                }

                if (reply.ThenClose || reply.ThenHang)
                {
                    return;
                }
            }
        }
        catch (Exception e) when (e is SocketException or OperationCanceledException)
        {
            // The client went away, or the test is over.
        }
    }

    private Reply? BuiltIn(ScriptedRequest request) =>
        request switch
        {
            { Method: "PRI" } when RefusesHttp2 => Reply.Empty(400) with { ThenClose = true },
            { Target: "/livez" } => Probe,
            { Target: "/v1/cluster" } when Cluster is not null => Reply.Json(200, Cluster),
            _ => null,
        };

    private int Note(ScriptedRequest request)
    {
        lock (_requests)
        {
            _requests.Add(request);
            return _requests.Count - 1;
        }
    }
}
