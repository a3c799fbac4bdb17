using System.Text.Json.Nodes;

namespace RaftStore.Server.Tests.Support;

/// <summary>One server-sent event.</summary>
internal sealed record ServerEvent(string Name, long Id, JsonObject Data)
{
    /// <summary>
    /// What a change did, a word for each: <c>put:key=value</c>, <c>delete:key</c> or <c>expire:key</c>.
    /// </summary>
    public string[] Changes =>
        [
            .. Data["events"]!
                .AsArray()
                .Select(change =>
                    (string?)change!["type"] == "put"
                        ? $"put:{(string?)change["item"]!["key"]}={(string?)change["item"]!["value"]}"
                        : $"{(string?)change["type"]}:{(string?)change["item"]!["key"]}"
                ),
        ];
}

/// <summary>Reads a watch over HTTP.</summary>
internal sealed class HttpWatchReader : IDisposable
{
    private readonly HttpResponseMessage _response;
    private readonly StreamReader _lines;

    private HttpWatchReader(HttpResponseMessage response, Stream body)
    {
        _response = response;
        _lines = new StreamReader(body);
    }

    /// <summary>Begins a watch with plain strings, and reads the first event.</summary>
    public static async Task<(HttpWatchReader Watch, long Revision)> StartAsync(
        HttpClient client,
        string query,
        long? lastEventId = null
    )
    {
        using HttpRequestMessage request = new(HttpMethod.Get, $"/v1/watch?encoding=utf8&{query}");
        if (lastEventId is { } id)
        {
            request.Headers.Add("Last-Event-ID", id.ToString());
        }

        HttpResponseMessage response = await client.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
        Assert.True(response.IsSuccessStatusCode, $"{response.StatusCode}");
        Assert.Equal("text/event-stream", response.Content.Headers.ContentType?.MediaType);
        HttpWatchReader watch = new(response, await response.Content.ReadAsStreamAsync());
        ServerEvent first = (await watch.ReadAsync())!;
        Assert.Equal(("progress", first.Id), (first.Name, (long)first.Data["revision"]!));
        return (watch, first.Id);
    }

    public void Dispose()
    {
        _lines.Dispose();
        _response.Dispose();
    }

    /// <summary>Reads the next event; null at the end of the stream.</summary>
    public async Task<ServerEvent?> ReadAsync()
    {
        Dictionary<string, string> fields = [];
        while (await _lines.ReadLineAsync() is { } line)
        {
            if (line.Length == 0)
            {
                return new ServerEvent(
                    fields["event"],
                    long.Parse(fields.GetValueOrDefault("id", "0")),
                    JsonNode.Parse(fields["data"])!.AsObject()
                );
            }

            fields.Add(line[..line.IndexOf(": ")], line[(line.IndexOf(": ") + 2)..]);
        }

        Assert.Empty(fields);
        return null;
    }

    /// <summary>Reads the next change, whatever progress is reported before it.</summary>
    public async Task<ServerEvent> ReadChangeAsync()
    {
        ServerEvent next;
        while ((next = (await ReadAsync())!).Name == "progress") { }

        Assert.Equal("change", next.Name);
        return next;
    }
}
