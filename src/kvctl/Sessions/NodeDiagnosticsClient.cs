using System.Net.Sockets;
using System.Text.Json.Serialization.Metadata;
using RaftStore.Client;

namespace RaftStore.Kvctl.Sessions;

/// <summary>The response of one node to one GET.</summary>
/// <param name="Body">Null if the request failed.</param>
/// <param name="Status">The HTTP status; 0 if there was no usable response.</param>
internal readonly record struct NodeHttpResponse<T>(T? Body, int Status)
    where T : class
{
    /// <summary>A short reason for the failure. The failure reason never quotes text from the node's response.</summary>
    public string Failure => Status switch
    {
        0 => "no valid response",
        401 or 403 => "permission denied",
        404 => "its version is too old",
        _ => $"HTTP status {Status}",
    };
}

/// <summary>Sends GET requests to single nodes, without retries. A failed request returns a result instead of throwing. Thread-safe.</summary>
internal sealed class NodeDiagnosticsClient(Session session) : IDisposable
{
    /// <summary>The size limit of a response. The largest response, the metrics, is far below 1 MiB.</summary>
    private const int MaxResponseBytes = 16 << 20;

    private readonly HttpClient _http = new(DirectHandler.Create(session.Tls))
    {
        Timeout = session.Timeout,
        MaxResponseContentBufferSize = MaxResponseBytes,
    };

    public void Dispose() => _http.Dispose();

    /// <summary>Gets the raw response body.</summary>
    public async Task<NodeHttpResponse<byte[]>> GetAsync(Uri node, string target, CancellationToken cancellationToken)
    {
        try
        {
            using HttpRequestMessage request = new(HttpMethod.Get, new Uri(node, target)) { Headers = { Authorization = session.Authorization } };
            using HttpResponseMessage response = await _http.SendAsync(request, cancellationToken);
            return new(response.IsSuccessStatusCode ? await response.Content.ReadAsByteArrayAsync(cancellationToken) : null, (int)response.StatusCode);
        }
        catch (Exception e) when (e is HttpRequestException or SocketException
            || (e is OperationCanceledException && !cancellationToken.IsCancellationRequested))
        {
            return default;
        }
    }

    /// <summary>Gets a JSON body. Unknown fields are dropped.</summary>
    public async Task<NodeHttpResponse<T>> GetAsync<T>(Uri node, string target, JsonTypeInfo<T> type, CancellationToken cancellationToken)
        where T : class
    {
        NodeHttpResponse<byte[]> reply = await GetAsync(node, target, cancellationToken);
        try
        {
            return new(reply.Body is null ? null : JsonSerializer.Deserialize(reply.Body, type), reply.Status);
        }
        catch (JsonException)
        {
            return default;
        }
    }
}
