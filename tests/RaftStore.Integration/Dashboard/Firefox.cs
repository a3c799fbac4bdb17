using System.Net.WebSockets;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace RaftStore.Integration.Dashboard;

/// <summary>
/// One tab of Debian's Firefox, driven through WebDriver BiDi. Playwright needs commands that this release lacks.
/// </summary>
internal sealed class Firefox : IDisposable
{
    private readonly TempDirectory _profile = new();
    private readonly ClientWebSocket _socket = new();
    private readonly int _port = Ports.Next();
    private readonly ServerProcess _process;
    private string? _tab;
    private int _commands;

    public Firefox()
    {
        Requires.Programs("firefox-esr");

        // Nothing listens at this proxy, so that Firefox's own services reach no other machine.
        File.WriteAllLines(
            _profile.PathOf("user.js"),
            [
                """user_pref("network.proxy.type", 1);""",
                """user_pref("network.proxy.socks", "127.0.0.1");""",
                $"""user_pref("network.proxy.socks_port", {Ports.Next()});""",
                """user_pref("network.proxy.failover_direct", false);""",
            ]
        );
        _process = ServerProcess.StartProgram([
            "firefox-esr",
            "--headless",
            "--profile",
            _profile.FullName,
            $"--remote-debugging-port={_port}",
        ]);
    }

    public async Task OpenAsync(string url)
    {
        await _process.PrintsAsync("WebDriver BiDi listening");
        await _socket.ConnectAsync(new Uri($"ws://127.0.0.1:{_port}/session"), CancellationToken.None);
        await SendAsync("session.new", new { capabilities = new { } });
        _tab = (string?)(await SendAsync("browsingContext.getTree", new { }))["contexts"]![0]!["context"];
        await SendAsync(
            "browsingContext.navigate",
            new
            {
                context = _tab,
                url,
                wait = "complete",
            }
        );
    }

    /// <summary>Runs a script in the page, and returns its result as text.</summary>
    public async Task<string> EvaluateAsync(string expression)
    {
        JsonNode result = await SendAsync(
            "script.evaluate",
            new
            {
                expression,
                target = new { context = _tab },
                awaitPromise = true,
            }
        );
        Assert.True((string?)result["type"] == "success", result.ToString());
        return $"{result["result"]!["value"]}";
    }

    public void Dispose()
    {
        _socket.Dispose();
        _process.Dispose();
        _profile.Dispose();
    }

    private async Task<JsonNode> SendAsync(string method, object parameters)
    {
        byte[] command = JsonSerializer.SerializeToUtf8Bytes(
            new
            {
                id = ++_commands,
                method,
                @params = parameters,
            }
        );
        await _socket.SendAsync(command, WebSocketMessageType.Text, endOfMessage: true, CancellationToken.None);
        await using Stream message = WebSocketStream.CreateReadableMessageStream(_socket);
        JsonNode response = (await JsonNode.ParseAsync(message))!;
        Assert.True(response["result"] is not null, response.ToString());
        return response["result"]!;
    }
}
