using System.Buffers;
using System.Text.Json;
using Grpc.Core;
using Grpc.Net.Client;
using RaftStore.Etcd;

namespace RaftStore.Integration;

/// <summary>Calls both APIs of one node as one account. It never retries, and a refusal is an exception.</summary>
internal sealed class AccountClient : IDisposable
{
    public const string Password = "long and secret";

    private static readonly Marshaller<byte[]> Undecoded = new(message => message, message => message);

    private readonly HttpClient _http;
    private readonly GrpcChannel _channel;
    private readonly CallOptions _options;

    /// <param name="token">The account's token; null for an anonymous client.</param>
    /// <param name="handler">Opens the connections. This object disposes of it.</param>
    /// <param name="cancel">Ends all calls.</param>
    public AccountClient(
        string address,
        string? token,
        SocketsHttpHandler? handler = null,
        CancellationToken cancel = default
    )
    {
        handler ??= new SocketsHttpHandler();
        (handler.UseProxy, handler.EnableMultipleHttp2Connections) = (false, true);
        _http = new HttpClient(handler) { BaseAddress = new Uri(address), Timeout = Eventually.Deadline };
        _http.DefaultRequestHeaders.Authorization = token is null ? null : new("Bearer", token);
        _channel = GrpcChannel.ForAddress(
            address,
            new GrpcChannelOptions { HttpClient = _http, MaxReceiveMessageSize = null }
        );
        _options = new CallOptions(cancellationToken: cancel);
    }

    public static byte[] Encode<T>(T message)
        where T : class, new() => EtcdMarshaller<T>.Encode(message, new ArrayBufferWriter<byte>());

    /// <summary>
    /// The same method with its messages as bytes, so that a test can count them and need not decode them.
    /// </summary>
    public static Method<byte[], byte[]> Raw(IMethod method) =>
        new(method.Type, method.ServiceName, method.Name, Undecoded, Undecoded);

    /// <summary>The JSON of a role that may read and write the prefixes.</summary>
    public static object RoleFor(IEnumerable<string> prefixes) =>
        new { permissions = prefixes.Select(prefix => new { prefix, access = "readwrite" }) };

    /// <summary>The metrics that have no labels.</summary>
    public async Task<Dictionary<string, double>> MetricsAsync() =>
        (await _http.GetStringAsync("/metrics"))
            .Split('\n')
            .Select(line => line.Split(' '))
            .Where(words => words.Length == 2 && !words[0].Contains('{'))
            .ToDictionary(words => words[0], words => double.Parse(words[1]));

    /// <summary>Sends a request to the HTTP API, and returns before the response's body is read.</summary>
    /// <exception cref="HttpRequestException">The status is not 2xx. The message has the body.</exception>
    public async Task<HttpResponseMessage> SendAsync(
        HttpMethod method,
        string path,
        HttpContent? body = null,
        params (string Name, string Value)[] headers
    )
    {
        using HttpRequestMessage request = new(method, path) { Content = body };
        Array.ForEach(headers, header => request.Headers.Add(header.Name, header.Value));
        HttpResponseMessage response = await _http.SendAsync(
            request,
            HttpCompletionOption.ResponseHeadersRead,
            _options.CancellationToken
        );
        if (response.IsSuccessStatusCode)
        {
            return response;
        }

        using (response)
        {
            throw new HttpRequestException(
                await response.Content.ReadAsStringAsync(_options.CancellationToken),
                null,
                response.StatusCode
            );
        }
    }

    public async Task<JsonElement> JsonAsync(HttpMethod method, string path, object? body = null)
    {
        using HttpResponseMessage response = await SendAsync(
            method,
            path,
            body is null ? null : JsonContent.Create(body)
        );
        return JsonElement.Parse(await response.Content.ReadAsStringAsync(_options.CancellationToken));
    }

    public async Task<TResponse> CallAsync<TRequest, TResponse>(Method<TRequest, TResponse> method, TRequest request)
        where TRequest : class
        where TResponse : class
    {
        using AsyncUnaryCall<TResponse> call = _channel
            .CreateCallInvoker()
            .AsyncUnaryCall(method, null, _options, request);
        return await call;
    }

    public AsyncDuplexStreamingCall<TRequest, TResponse> Open<TRequest, TResponse>(Method<TRequest, TResponse> method)
        where TRequest : class
        where TResponse : class => _channel.CreateCallInvoker().AsyncDuplexStreamingCall(method, null, _options);

    /// <summary>Applies any number of operations, in transactions that are too small to strain a node.</summary>
    public async Task WriteAsync(IEnumerable<RequestOp> operations, int bytesEach)
    {
        foreach (RequestOp[] some in operations.Chunk(Math.Clamp((512 << 10) / bytesEach, 1, 2048)))
        {
            await CallAsync(EtcdMethods.Txn, new TxnRequest { Success = Operations.Nest(some) });
        }
    }

    public async Task<string> LoginAsync(string user, string password = Password) =>
        (await JsonAsync(HttpMethod.Post, "/v1/auth/login", new { user, password })).Text("token")!;

    public Task PutRoleAsync(string name, IEnumerable<string> prefixes) =>
        JsonAsync(HttpMethod.Put, $"/v1/auth/roles/{name}", RoleFor(prefixes));

    /// <summary>
    /// Adds a user who may read and write the prefixes, and returns a token. Authentication must be on.
    /// </summary>
    public async Task<string> AddUserAsync(string name, params string[] prefixes)
    {
        await PutRoleAsync(name, prefixes);
        await JsonAsync(HttpMethod.Put, $"/v1/auth/users/{name}", new { password = Password, roles = new[] { name } });
        return await LoginAsync(name);
    }

    /// <summary>Enables authentication, and returns the token of a user with the role <c>root</c>.</summary>
    public async Task<string> EnableAuthAsync()
    {
        await JsonAsync(HttpMethod.Put, "/v1/auth/users/admin", new { password = Password, roles = new[] { "root" } });
        await JsonAsync(HttpMethod.Post, "/v1/auth/enable");
        return await LoginAsync("admin");
    }

    public void Dispose()
    {
        _channel.Dispose();
        _http.Dispose();
    }
}
