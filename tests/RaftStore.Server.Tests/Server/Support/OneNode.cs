using System.Runtime.CompilerServices;
using System.Text;

namespace RaftStore.Server.Tests.Support;

/// <summary>
/// A cluster of one that the tests of a class share. Each test uses only keys that start with its own name. Many tests
/// count revisions, so classes, which run in parallel, cannot share a node.
/// </summary>
public sealed class OneNode : IAsyncLifetime
{
    /// <summary>The setting <c>valueBytesMax</c>.</summary>
    public const int MaxValueBytes = 100_000;

    private TestServer? _server;

    internal HttpClient Client => Server.Client;

    internal Uri BaseAddress => Server.BaseAddress;

    internal TestServer Server => _server ?? throw new InvalidOperationException("Not started.");

    public async ValueTask InitializeAsync()
    {
        _server = await TestServer.StartReadyAsync(("name", "solo"), ("allowed-hosts", "store.example"));
        await _server.SetAsync("valueBytesMax", MaxValueBytes);
    }

    public async ValueTask DisposeAsync() => await Server.DisposeAsync();

    /// <summary>Writes a value and returns its revision.</summary>
    internal async Task<long> PutAsync(string key, string value)
    {
        using HttpResponseMessage response = await Client.PutAsync(
            "/v1/kv/" + key,
            new ByteArrayContent(Encoding.UTF8.GetBytes(value))
        );
        await response.AssertSuccessAsync();
        return (long)(await response.JsonAsync())["revision"]!;
    }

    /// <summary>Sends a request without a body.</summary>
    internal async Task<HttpResponseMessage> SendAsync(
        HttpMethod method,
        string target,
        params (string Name, string Value)[] headers
    )
    {
        using HttpRequestMessage request = new(method, new Uri(BaseAddress, target));
        foreach ((string name, string value) in headers)
        {
            request.Headers.TryAddWithoutValidation(name, value);
        }

        return await Client.SendAsync(request);
    }

    /// <summary>Sends raw bytes and reads one response.</summary>
    internal Task<RawResponse> RawAsync(string head, byte[]? body = null) =>
        RawHttp.SendAsync(BaseAddress, head, body ?? []);

    /// <summary>Sends a raw target with a method and the usual headers.</summary>
    internal Task<RawResponse> RawTargetAsync(string method, string target, string body = "") =>
        RawAsync(
            $"{method} {target} HTTP/1.1\r\nHost: localhost\r\nConnection: "
                + $"close\r\n{(method == "PUT" ? $"Content-Length: {body.Length}\r\n" : "")}\r\n",
            Encoding.ASCII.GetBytes(body)
        );

    /// <summary>A key that no other test uses.</summary>
    internal static string Key([CallerMemberName] string test = "") => test;
}
