using System.Globalization;
using System.Net.Sockets;
using System.Text;
using System.Text.Json.Nodes;

namespace RaftStore.Server.Tests.Support;

/// <summary>A response read from a raw socket.</summary>
internal sealed record RawResponse(int Status, IReadOnlyDictionary<string, string> Headers, byte[] Body)
{
    public string Text => Encoding.UTF8.GetString(Body);

    public JsonObject Json => JsonNode.Parse(Body)!.AsObject();
}

/// <summary>Speaks HTTP/1.1 by hand, because every client library normalizes what it sends.</summary>
internal static class RawHttp
{
    private const int TimeoutMs = 60_000;

    /// <summary>
    /// Sends head and body, and reads until the server closes. The head must ask the server to close.
    /// </summary>
    public static async Task<RawResponse> SendAsync(Uri server, string head, byte[] body) =>
        Parse(await ExchangeAsync(server, [.. Encoding.Latin1.GetBytes(head), .. body]));

    /// <summary>Sends bytes, and reads until the server closes.</summary>
    public static async Task<byte[]> ExchangeAsync(Uri server, byte[] request)
    {
        using TcpClient client = new();
        using CancellationTokenSource deadline = new(TimeoutMs);
        await client.ConnectAsync(server.Host, server.Port, deadline.Token);
        NetworkStream stream = client.GetStream();
        await stream.WriteAsync(request, deadline.Token);
        MemoryStream received = new();
        await stream.CopyToAsync(received, deadline.Token);
        return received.ToArray();
    }

    /// <summary>Parses one response, chunked or not.</summary>
    public static RawResponse Parse(byte[] bytes)
    {
        int headEnd = bytes.AsSpan().IndexOf("\r\n\r\n"u8);
        Assert.True(headEnd > 0, $"No response: '{Encoding.Latin1.GetString(bytes)}'");
        string[] lines = Encoding.Latin1.GetString(bytes, 0, headEnd).Split("\r\n");
        Dictionary<string, string> headers = new(StringComparer.OrdinalIgnoreCase);
        foreach (string line in lines.Skip(1))
        {
            int colon = line.IndexOf(':');
            headers[line[..colon]] = line[(colon + 1)..].Trim();
        }

        byte[] body = bytes[(headEnd + 4)..];
        int status = int.Parse(lines[0].Split(' ')[1]);
        return new RawResponse(
            status,
            headers,
            headers.TryGetValue("Transfer-Encoding", out string? coding) && coding == "chunked" ? Unchunk(body) : body
        );
    }

    private static byte[] Unchunk(byte[] body)
    {
        MemoryStream whole = new();
        int place = 0;
        while (true)
        {
            int end = place + body.AsSpan(place).IndexOf("\r\n"u8);
            Assert.True(end >= place, "The last chunk is missing: the response is incomplete.");
            int length = int.Parse(
                Encoding.ASCII.GetString(body, place, end - place),
                NumberStyles.HexNumber,
                CultureInfo.InvariantCulture
            );
            if (length == 0)
            {
                return whole.ToArray();
            }

            whole.Write(body, end + 2, length);
            place = end + 2 + length + 2;
        }
    }
}
