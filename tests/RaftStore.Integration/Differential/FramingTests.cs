using System.Net;
using System.Net.Http.Headers;
using System.Net.Sockets;
using System.Text;
using System.Text.Json.Nodes;

namespace RaftStore.Integration.Differential;

/// <summary>
/// Compares with a real etcd what a client sees that does its own HTTP: statuses, headers, chunks and trailers.
/// <see cref="DifferentialTests"/> compares only the decoded messages.
/// </summary>
public sealed class FramingTests
{
    private const string AllKeys = """{"key":"AA==","range_end":"AA=="}""";

    private static readonly (string Request, string Body)[] GatewayCalls =
    [
        ("POST /v3/kv/range", AllKeys),
        ("POST /v3/kv/range", """{"key":"AA==","range_end":"AA==","limit":1}"""),
        ("POST /v3/kv/range", """{"key":"AA==","range_end":"AA==","sort_target":"VALUE","sort_order":"DESCEND"}"""),
        ("POST /v3/kv/range", """{"key":"bWlzc2luZw=="}"""),
        ("POST /v3beta/kv/txn", $$"""{"success":[{"request_range":{{AllKeys}}},{"request_range":{{AllKeys}}}]}"""),
        ("POST /v3/kv/put", """{"key":"MA==","value":"MQ==","prev_kv":true}"""),
        ("POST /v3/kv/deleterange", """{"key":"AA==","range_end":"AA==","prev_kv":true}"""),
        ("POST /v3/kv/range", "{}"),
        ("POST /v3/kv/range", "{"),
        ("POST /v3/lease/revoke", """{"ID":5}"""),
        ("POST /v3/lease/keepalive", """{"ID":5}"""),
        ("POST /v3/kv/rag", "{}"),
        ("POST /v3/kv/range/", "{}"),
        ("POST /v3beta/unknown", "{}"),
        ("GET /v3/kv/range", ""),
        ("PUT /v3/kv/put", "{}"),
        ("POST /v3/maintenance/alarm", """{"action":"ACTIVATE","alarm":"NOSPACE"}"""),
        ("POST /v3/maintenance/alarm", """{"action":"ACTIVATE","alarm":"NOSPACE","memberID":"7"}"""),
        ("POST /v3/maintenance/alarm", """{"action":"DEACTIVATE","alarm":"NOSPACE","memberID":"7"}"""),
    ];

    [Theory]
    [InlineData(1, 100)]
    [InlineData(1, 5000)]
    [InlineData(50, 100)]
    [InlineData(1000, 500)]
    [InlineData(2, 1_000_000)]
    public async Task GatewayResponses_AreFramedAsByEtcd(int keys, int valueBytes)
    {
        Requires.Programs("etcd");
        using RealEtcd etcd = await RealEtcd.StartAsync();
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(3);
        string follower = (await cluster.FollowersAsync())[0].ClientAddress;

        Assert.Equal(await RunAsync(etcd.Address), await RunAsync(follower));

        async Task<List<string>> RunAsync(string address)
        {
            string value = Convert.ToBase64String(Incompressible.Bytes(valueBytes));
            for (int i = 0; i < keys; i++)
            {
                string key = Convert.ToBase64String(Encoding.ASCII.GetBytes($"{i}"));
                await DescribeAsync(address, "POST /v3/kv/put", $$"""{"key":"{{key}}","value":"{{value}}"}""");
            }

            List<string> seen = [];
            foreach ((string request, string body) in GatewayCalls)
            {
                seen.Add($"{request} {body}: {await DescribeAsync(address, request, body)}");
            }

            return seen;
        }
    }

    // Kestrel would send grpc-message before grpc-status, against gRPC's grammar. So an empty one is left out.
    [Theory]
    [InlineData("/etcdserverpb.KV/Range", "0A0161", true)]
    [InlineData("/etcdserverpb.KV/Range", "", false)]
    [InlineData("/etcdserverpb.Lease/LeaseRevoke", "0805", false)]
    [InlineData("/etcdserverpb.Lease/LeaseKeepAlive", "0805", true)]
    public async Task GrpcResponse_DiffersFromEtcdsOnlyByAnEmptyMessage(string path, string hex, bool succeeds)
    {
        Requires.Programs("etcd");
        using RealEtcd etcd = await RealEtcd.StartAsync();
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(3);

        List<string> theirs = await CallGrpcAsync(etcd.Address + path, Convert.FromHexString(hex));
        string follower = (await cluster.FollowersAsync())[0].ClientAddress;
        List<string> ours = await CallGrpcAsync(follower + path, Convert.FromHexString(hex));

        Assert.Equal(succeeds, theirs.Remove("trailer grpc-message: "));
        Assert.Equal(theirs, ours);
    }

    /// <summary>Sends one HTTP/1.1 request, and describes the response as a client sees it that parses one chunk.</summary>
    private static async Task<string> DescribeAsync(string address, string request, string body)
    {
        using TcpClient client = new("127.0.0.1", new Uri(address).Port);
        string head = $"{request} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Length: {body.Length}";
        await client.GetStream().WriteAsync(Encoding.ASCII.GetBytes($"{head}\r\n\r\n{body}"));
        using StreamReader reader = new(client.GetStream());
        string[] response = (await reader.ReadToEndAsync()).Split("\r\n\r\n", 2);
        string[] headers = response[0].Split("\r\n");
        string first = response[1];
        if (headers.Contains("Transfer-Encoding: chunked"))
        {
            string[] chunk = first.Split("\r\n", 2);
            first = chunk[1][..Convert.ToInt32(chunk[0], 16)];
        }
        else
        {
            Assert.Contains($"Content-Length: {first.Length}", headers);
        }

        JsonObject message = JsonNode.Parse(first)!.AsObject();
        IEnumerable<string> fields = message.Select(field => field.Key).Except(["error"]).Order();
        string mediaType = headers.Single(header => header.StartsWith("Content-Type:"));
        return $"{headers[0]}, {mediaType}, fields {string.Join(' ', fields)}, code {message["code"]}, "
            + $"{message["kvs"]?.AsArray().Count} items, alarms {message["alarms"]?.ToJsonString()}";
    }

    /// <summary>Returns the status, the media type, and gRPC's headers and trailers in their order.</summary>
    private static async Task<List<string>> CallGrpcAsync(string url, byte[] message)
    {
        using HttpClient http = new();
        using HttpRequestMessage request = new(HttpMethod.Post, url)
        {
            Version = HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = new ByteArrayContent([0, 0, 0, 0, (byte)message.Length, .. message]),
        };
        request.Content.Headers.ContentType = new("application/grpc");
        using HttpResponseMessage response = await http.SendAsync(request);
        return
        [
            $"{response.StatusCode} {response.Content.Headers.ContentType}",
            .. GrpcFields("header", response.Headers),
            .. GrpcFields("trailer", response.TrailingHeaders),
        ];

        static IEnumerable<string> GrpcFields(string place, HttpHeaders fields) =>
            fields
                .NonValidated.Where(field => field.Key.StartsWith("grpc-"))
                .Select(field => $"{place} {field.Key}: {field.Value}");
    }
}
