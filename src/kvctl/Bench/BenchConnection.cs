using System.Net;
using System.Net.Sockets;
using Grpc.Core;
using Grpc.Net.Client;
using RaftStore.Client;
using RaftStore.Etcd;

namespace RaftStore.Kvctl.Bench;

/// <summary>
/// One connection to the server under test. A connection prefers its assigned endpoint, and fails over to the next
/// reachable endpoint.
/// </summary>
internal abstract class BenchConnection : IDisposable
{
    /// <summary>The error label for a request that had no response yet when the benchmark ended.</summary>
    protected const string NoResponse = "no response";

    /// <summary>The backoff before an unreachable server is tried again.</summary>
    protected static readonly TimeSpan Backoff = TimeSpan.FromMilliseconds(100);

    private const int ClientsPerEtcdConnection = 20;
    private const int MaxEtcdConnections = 12;

    /// <summary>
    /// The connect timeout, long enough for a busy node. Without a timeout, dropped packets would block a connect for
    /// two minutes.
    /// </summary>
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(2);

    /// <summary>
    /// Creates the connections of a run; each connects on first use. Every HTTP client has its own connection. About 20
    /// gRPC clients share a connection, as in etcd's own benchmark, and all endpoints get the same number of
    /// connections.
    /// </summary>
    public static BenchConnection[] Create(BenchOptions options, int clients)
    {
        bool isEtcd = options.Target == BenchTarget.Etcd;
        int endpoints = options.Endpoints.Count;

        // This divides and rounds up.
        int perEndpoint = 1 + ((clients - 1) / (ClientsPerEtcdConnection * endpoints));
        int count = isEtcd ? Math.Min(clients, Math.Min(perEndpoint * endpoints, MaxEtcdConnections)) : clients;
        return [.. Enumerable.Range(0, count).Select(Open)];

        BenchConnection Open(int number)
        {
            // The connections take turns at which endpoint they prefer. The other endpoints follow, for failover.
            Uri[] order =
            [
                .. options.Endpoints.Skip(number % endpoints),
                .. options.Endpoints.Take(number % endpoints),
            ];
            SocketsHttpHandler handler = DirectHandler.Create(options.Tls);

            // Failover happens below HTTP: requests name the preferred endpoint, but the socket may lead to another.
            handler.ConnectCallback = async (_, cancellationToken) =>
                await TryConnectAsync(order, cancellationToken)
                ?? throw new SocketException((int)SocketError.ConnectionRefused);
            return isEtcd
                ? new EtcdConnection(order[0], handler, options)
                : new HttpConnection(order[0], handler, options);
        }
    }

    /// <summary>Connects to the first endpoint that accepts a connection; null if all endpoints fail.</summary>
    public static async Task<Stream?> TryConnectAsync(IEnumerable<Uri> endpoints, CancellationToken cancellationToken)
    {
        foreach (Uri endpoint in endpoints)
        {
            var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
            using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            timeout.CancelAfter(ConnectTimeout);
            try
            {
                await socket.ConnectAsync(endpoint.IdnHost, endpoint.Port, timeout.Token);
                return new NetworkStream(socket, ownsSocket: true);
            }
            catch (Exception e) when (e is SocketException or OperationCanceledException)
            {
                socket.Dispose();
                cancellationToken.ThrowIfCancellationRequested();
            }
        }

        return null;
    }

    /// <summary>Sends a request and waits for its response.</summary>
    /// <returns>Null on success; otherwise the label under which the error is counted.</returns>
    public abstract Task<string?> SendAsync(BenchRequest request, CancellationToken cancellationToken);

    public abstract void Dispose();

    private sealed class HttpConnection(Uri endpoint, SocketsHttpHandler handler, BenchOptions options)
        : BenchConnection
    {
        /// <summary>How many bytes of an error response are searched for the outcome.</summary>
        private const int MaxErrorBytes = 1024;

        private readonly HttpMessageInvoker _http = new(handler);
        private readonly string _keysUrl = endpoint.GetLeftPart(UriPartial.Authority) + "/v1/kv/";
        private readonly string _query = options.Workload == BenchWorkload.Stale ? "?consistency=stale" : "";

        public override async Task<string?> SendAsync(BenchRequest request, CancellationToken cancellationToken)
        {
            // A no-op endpoint has no keys and needs no credentials.
            bool isNoOp = options.Target == BenchTarget.Null;
            Uri url = isNoOp ? endpoint : new Uri(_keysUrl + request.Key + _query);
            using var message = new HttpRequestMessage(request.Value is null ? HttpMethod.Get : HttpMethod.Put, url);
            message.Content = request.Value is null ? null : new ByteArrayContent(request.Value);
            message.Headers.Authorization = isNoOp ? null : options.Authorization;
            try
            {
                using HttpResponseMessage response = await _http.SendAsync(message, cancellationToken);
                if (response.StatusCode != HttpStatusCode.OK)
                {
                    return await LabelAsync(response, cancellationToken);
                }

                await response.Content.CopyToAsync(Stream.Null, cancellationToken);
                return null;
            }
            catch (HttpRequestException e)
                when (e.HttpRequestError is HttpRequestError.ConnectionError or HttpRequestError.SecureConnectionError)
            {
                await Task.Delay(Backoff, CancellationToken.None);
                return e.HttpRequestError == HttpRequestError.ConnectionError ? "cannot connect" : "TLS failed";
            }
            catch (Exception e)
                when (e is HttpRequestException or SocketException or IOException or OperationCanceledException)
            {
                return e switch
                {
                    OperationCanceledException => NoResponse,
                    HttpRequestException
                    {
                        HttpRequestError: HttpRequestError.InvalidResponse
                            or HttpRequestError.ConfigurationLimitExceeded
                    } => "malformed response",
                    _ => "connection closed",
                };
            }
        }

        public override void Dispose() => _http.Dispose();

        /// <summary>The status and the outcome of an error, such as <c>503 not-applied</c>.</summary>
        private static async Task<string> LabelAsync(HttpResponseMessage response, CancellationToken cancellationToken)
        {
            await using Stream body = await response.Content.ReadAsStreamAsync(cancellationToken);
            byte[] start = new byte[MaxErrorBytes];
            await body.ReadAtLeastAsync(start, start.Length, throwOnEndOfStream: false, cancellationToken);
            string status = ((int)response.StatusCode).ToString();
            if (start.AsSpan().IndexOf("\"outcome\":\"unknown\""u8) >= 0)
            {
                return status + " unknown";
            }

            if (start.AsSpan().IndexOf("\"outcome\":\"not-applied\""u8) >= 0)
            {
                return status + " not-applied";
            }

            return status;
        }
    }

    private sealed class EtcdConnection : BenchConnection
    {
        private readonly GrpcChannel _channel;
        private readonly CallInvoker _calls;
        private readonly bool _isStale;

        public EtcdConnection(Uri endpoint, SocketsHttpHandler handler, BenchOptions options)
        {
            _channel = GrpcChannel.ForAddress(
                endpoint,
                new GrpcChannelOptions
                {
                    HttpHandler = handler,
                    DisposeHttpClient = true,
                    MaxReceiveMessageSize = null,
                }
            );
            _calls = _channel.CreateCallInvoker();
            _isStale = options.Workload == BenchWorkload.Stale;
        }

        public override async Task<string?> SendAsync(BenchRequest request, CancellationToken cancellationToken)
        {
            byte[] key = Encoding.ASCII.GetBytes(request.Key);
            var call = new CallOptions(cancellationToken: cancellationToken);
            try
            {
                if (request.Value is { } value)
                {
                    await _calls.AsyncUnaryCall(
                        EtcdMethods.Put,
                        host: null,
                        call,
                        new PutRequest { Key = key, Value = value }
                    );
                    return null;
                }

                RangeResponse found = await _calls.AsyncUnaryCall(
                    EtcdMethods.Range,
                    host: null,
                    call,
                    new RangeRequest { Key = key, Serializable = _isStale }
                );
                return found.Kvs is { Count: > 0 } ? null : "no such key";
            }
            catch (RpcException e)
            {
                if (e.StatusCode == StatusCode.Unavailable)
                {
                    await Task.Delay(Backoff, CancellationToken.None);
                }

                return cancellationToken.IsCancellationRequested ? NoResponse : e.StatusCode.ToString();
            }
        }

        public override void Dispose() => _channel.Dispose();
    }
}
