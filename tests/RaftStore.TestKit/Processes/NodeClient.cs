using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Text;
using System.Text.Json;

namespace RaftStore.TestKit.Processes;

/// <summary>The outcome of a request.</summary>
public enum Outcome
{
    /// <summary>A 2xx status, or a 404 for a read.</summary>
    Done,

    /// <summary>Certainly nothing was changed.</summary>
    NotApplied,

    /// <summary>It may or may not have been carried out.</summary>
    Unknown,
}

/// <summary>One response.</summary>
/// <param name="Status">0 if there was no response.</param>
/// <param name="Revision">For a write its own revision, for a read the store's; -1 if there is none.</param>
/// <param name="ModRevision">For a read; 0 if there is no such key.</param>
/// <param name="Value">For a read; null if there is no such key.</param>
public sealed record NodeResponse(
    Outcome Outcome,
    int Status,
    long Revision,
    long ModRevision,
    string? Value,
    string Body
);

/// <summary>Talks to one node only, so that a test decides which node it asks. It never retries.</summary>
public sealed class NodeClient : IDisposable
{
    private readonly HttpClient _http;

    public NodeClient(string address, SslClientAuthenticationOptions? tls = null)
    {
        Address = address;
        var handler = new SocketsHttpHandler
        {
            UseProxy = false,
            AllowAutoRedirect = false,
            SslOptions = tls ?? new(),
        };
        _http = new HttpClient(handler) { BaseAddress = new Uri(address), Timeout = TimeSpan.FromSeconds(15) };
    }

    /// <summary>Where it serves clients.</summary>
    public string Address { get; }

    public Task<NodeResponse> PutAsync(string key, string value) =>
        PutAsync(key, new ByteArrayContent(Encoding.UTF8.GetBytes(value)));

    public async Task<NodeResponse> PutAsync(string key, HttpContent body)
    {
        using var request = new HttpRequestMessage(HttpMethod.Put, $"/v1/kv/{Uri.EscapeDataString(key)}")
        {
            Content = body,
        };
        return await SendAsync(request, ReadWrite);
    }

    public async Task<NodeResponse> DeleteAsync(string key)
    {
        // When a pooled connection turns out to be dead, the handler repeats a request without content, which would
        // then be carried out twice, or be reported as never sent although the first one arrived. It does not repeat a
        // request with content, even if that is empty.
        using var request = new HttpRequestMessage(HttpMethod.Delete, $"/v1/kv/{Uri.EscapeDataString(key)}")
        {
            Content = new ByteArrayContent([]),
        };
        return await SendAsync(request, ReadWrite);
    }

    public async Task<NodeResponse> GetAsync(string key, string consistency = "linearizable")
    {
        using var request = new HttpRequestMessage(
            HttpMethod.Get,
            $"/v1/kv/{Uri.EscapeDataString(key)}?consistency={consistency}"
        );
        return await SendAsync(request, ReadRead);
    }

    /// <summary>Sends a request that must get status 200.</summary>
    public async Task ExpectOkAsync(HttpMethod method, string path, string? json = null)
    {
        (int status, string body) = await SendJsonAsync(method, path, json);
        Assert.True(status == 200, $"{method} {path}: {status} {body}");
    }

    /// <summary>Sends JSON, or nothing; status 0 if there was no response.</summary>
    public async Task<(int Status, string Body)> SendJsonAsync(HttpMethod method, string path, string? json)
    {
        try
        {
            using var request = new HttpRequestMessage(method, path)
            {
                Content = new StringContent(json ?? "", Encoding.UTF8, "application/json"),
            };
            using HttpResponseMessage response = await _http.SendAsync(request);
            return ((int)response.StatusCode, await response.Content.ReadAsStringAsync());
        }
        catch (Exception e) when (e is HttpRequestException or SocketException or TaskCanceledException)
        {
            return (504, e.Message);
        }
    }

    /// <summary>The JSON of a GET, or null if there is none.</summary>
    public async Task<JsonElement?> JsonAsync(string path)
    {
        try
        {
            using HttpResponseMessage response = await _http.GetAsync(path);
            return response.IsSuccessStatusCode
                ? JsonSerializer.Deserialize<JsonElement>(await response.Content.ReadAsByteArrayAsync())
                : null;
        }
        catch (Exception exception)
            when (exception is HttpRequestException or SocketException or OperationCanceledException or JsonException)
        {
            return null;
        }
    }

    /// <summary>Whether it serves linearizable reads.</summary>
    public Task<bool> IsReadyAsync() => IsOkAsync("/readyz");

    /// <summary>Whether it names a leader in its responses. The node must be running.</summary>
    public async Task<bool> HasLeaderAsync()
    {
        using HttpResponseMessage response = await _http.GetAsync("/v1/status");
        return response.Headers.Contains("RaftStore-Leader");
    }

    /// <summary>Whether its process responds.</summary>
    public Task<bool> IsAliveAsync() => IsOkAsync("/livez");

    public void Dispose() => _http.Dispose();

    private static NodeResponse ReadWrite(HttpResponseMessage response, string body)
    {
        int status = (int)response.StatusCode;
        JsonElement json = JsonSerializer.Deserialize<JsonElement>(body);
        if (response.IsSuccessStatusCode)
        {
            return new NodeResponse(Outcome.Done, status, json.Number("revision"), 0, null, body);
        }

        string? outcome = json.Text("outcome");
        Assert.True(outcome is "not-applied" or "unknown", $"status {status} with outcome {outcome}: {body}");
        return new NodeResponse(outcome == "unknown" ? Outcome.Unknown : Outcome.NotApplied, status, -1, 0, null, body);
    }

    private static NodeResponse ReadRead(HttpResponseMessage response, string body)
    {
        int status = (int)response.StatusCode;
        if (response.StatusCode is not (HttpStatusCode.OK or HttpStatusCode.NotFound))
        {
            return new NodeResponse(Outcome.NotApplied, status, -1, 0, null, body);
        }

        long revision = long.Parse(response.Header("RaftStore-Revision"));
        return response.StatusCode == HttpStatusCode.NotFound
            ? new NodeResponse(Outcome.Done, status, revision, 0, null, body)
            : new NodeResponse(
                Outcome.Done,
                status,
                revision,
                long.Parse(response.Headers.ETag!.Tag.Trim('"')),
                body,
                body
            );
    }

    private async Task<bool> IsOkAsync(string path)
    {
        using var request = new HttpRequestMessage(HttpMethod.Get, path);
        return (
                await SendAsync(request, (response, body) =>
                    new NodeResponse(Outcome.Done, (int)response.StatusCode, -1, 0, null, body)
                )
            ).Status == 200;
    }

    private async Task<NodeResponse> SendAsync(
        HttpRequestMessage request,
        Func<HttpResponseMessage, string, NodeResponse> read
    )
    {
        try
        {
            using HttpResponseMessage response = await _http.SendAsync(request);
            return read(response, await response.Content.ReadAsStringAsync());
        }
        catch (HttpRequestException exception) when (exception.HttpRequestError is HttpRequestError.ConnectionError)
        {
            // Nobody listens there: not a byte of the request was sent.
            return new NodeResponse(Outcome.NotApplied, 0, -1, 0, null, exception.Message);
        }
        catch (Exception exception)
            when (exception is HttpRequestException or SocketException or OperationCanceledException or IOException)
        {
            return new NodeResponse(Outcome.Unknown, 0, -1, 0, null, exception.Message);
        }
    }
}
