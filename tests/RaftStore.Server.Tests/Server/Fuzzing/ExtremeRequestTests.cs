using System.Buffers;
using System.Collections;
using System.Collections.Concurrent;
using System.Net;
using System.Reflection;
using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;
using Grpc.Core;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using RaftStore.Etcd;
using RaftStore.Server.Tests.Security;
using RaftStore.Server.Tests.Support;

namespace RaftStore.Server.Tests.Fuzzing;

/// <summary>
/// No request gets a 500. Each part of a valid request is replaced in turn by every extreme value, on every route of
/// both APIs.
/// </summary>
public sealed partial class ExtremeRequestTests : IAsyncLifetime
{
    /// <summary>
    /// The default run sends every 97th request. A prime, so that the sample does not keep meeting the same parameter
    /// or value.
    /// </summary>
    private const int SampleStep = 97;

    /// <summary>
    /// Watches and locks wait. They are abandoned after this time, which can hide a failure but not cause one.
    /// </summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromMilliseconds(400);

    private static readonly long[] Numbers =
    [
        long.MinValue,
        int.MinValue,
        -1,
        0,
        1,
        7,
        int.MaxValue,
        1L << 32,
        9_000_000_000,
        long.MaxValue,
    ];

    private static readonly string[] Texts =
    [
        .. Numbers.Select(number => $"{number}"),
        "9223372036854775808",
        "",
        "true",
        "%00",
        "%FF",
        "%",
        "%00=1",
        "AA",
        "*",
        "0s",
        "4294967296ms",
        $"{long.MaxValue}ms",
        $"{long.MaxValue}h",
        "2500000h",
        $"7.{long.MaxValue}",
        $"a={long.MaxValue}",
        $"\"{long.MaxValue}\"",
        "Basic Og==",
        "http://a:99999",
        "127.0.0.1:0",
        "[::",
        new string('A', 4096),
        new string('/', 5464),
    ];

    private static readonly string[] JsonValues =
    [
        .. Texts.Select(text => JsonSerializer.Serialize(text)),
        .. Numbers.Select(number => $"{number}"),
        "null",
        "true",
        "1e999",
        "0.5",
        "[]",
        "{}",
        "[null]",
        "[[]]",
        "[{}]",
        "\"\\u0000\"",
        "\"\\ud800\"",
    ];

    private static readonly string[] Parameters =
    [
        "key",
        "key64",
        "prefix",
        "prefix64",
        "start",
        "end64",
        "limit",
        "cursor",
        "encoding",
        "consistency",
        "revision",
        "min_revision",
        "consistency=stale&max_staleness",
        "from_revision",
        "filter",
        "progress",
        "ttl",
        "lease",
        "token",
        "at",
        "redirect",
        "force",
        "timeout",
        "since",
        "until",
        "from",
        "to",
        "changes",
    ];

    private static readonly string[] Headers =
    [
        "Idempotency-Key",
        "RaftStore-Fence",
        "RaftStore-Session-Ack",
        "If-Match",
        "If-None-Match",
        "Last-Event-ID",
        "Accept",
        "Authorization",
        "Range",
    ];

    /// <summary>Valid bodies of our own API, by route.</summary>
    private static readonly Dictionary<string, string> Bodies = new()
    {
        ["/v1/txn"] = """
            {"encoding":"utf8","compare":[{"key":"a","target":"version","op":"!=","value":9},{"key":"a","target":"lease","op":"!=","value":"9"}],
             "success":[{"put":{"key":"a","value":"b","ttl":"1s","prev":true}},{"put":{"key":"b","value":"","lease":"7"}},{"delete":{"prefix":"c"}},
                        {"delete":{"key":"d"}},{"get":{"start":"a","end":"z","limit":1}},{"txn":{"success":[{"get":{"key":"a"}}]}}],"failure":[]}
            """,
        ["/v1/leases"] = """{"ttl":"1h","id":"7"}""",
        ["/v1/locks/{**name}"] = """{"ttl":"1s","wait":"1ms","owner":"a"}""",
        ["/v1/quotas"] = """{"maxBytes":1073741824,"maxKeys":1000}""",
        ["/v1/retentions"] = """{"prefix":"a","ageMs":3600000,"maxBytes":65536}""",
        ["/v1/revert"] = """{"to":"1","unchangedSince":1}""",
        ["/v1/increment"] = """{"amount":1,"ttl":"10s"}""",
        ["/v1/compact"] = """{"revision":2}""",
        ["/v1/revision/bump"] = """{"above":2}""",
        ["/v1/cluster/settings"] = """{"quotaBytes":8589934592,"historyAge":"10m"}""",
        ["/v1/cluster/members"] = """{"name":"x","peer":"127.0.0.1:1","client":"http://127.0.0.1:2","promote":false}""",
        ["/v1/cluster/members/{member}"] = """{"peer":"127.0.0.1:1","client":"http://127.0.0.1:2"}""",
        ["/v1/cluster/members/{member}/replace"] = """{"name":"y","peer":"127.0.0.1:3"}""",
        ["/v1/cluster/transfer"] = """{"to":"x"}""",
        ["/v1/auth/login"] = """{"user":"x","password":""}""",
        ["/v1/auth/users/{name}"] = """{"roles":["root"]}""",
        ["/v1/auth/roles/{name}"] =
            """{"permissions":[{"prefix64":"AA","access":"read"},{"start":"a","end":"b","access":"write"}],"admin":["auth"]}""",
        ["/v1/auth/tokens"] = """{"name":"x","roles":["root"],"ttl":"1h"}""",
        ["/v1/faults"] = """{"to":["x"],"from":[],"drop":false,"delayMs":0}""",
    };

    private readonly ErrorLog _failures = new();
    private TestServer _server = null!;

    public async ValueTask InitializeAsync()
    {
        _server = await TestServer.StartReadyAsync(("enable-fault-injection", "true"), ("request-timeout", "1s"));
        _server.Service<ILoggerFactory>().AddProvider(_failures);
        await SendAsync([Json("POST", "/v1/leases", Bodies["/v1/leases"])]);
    }

    public async ValueTask DisposeAsync()
    {
        await _server.DisposeAsync();
        _failures.Dispose();
    }

    [Fact]
    public Task OwnApi_SampleOfExtremeRequests_NeverFailInside() => SendToOwnApiAsync(SampleStep);

    [Fact]
    [Trait("Category", "Extended")]
    public Task OwnApi_ExtremeRequests_NeverFailInside() => SendToOwnApiAsync(step: 1);

    [Fact]
    public Task EtcdApi_SampleOfExtremeRequests_NeverFailInside() => SendToEtcdApiAsync(SampleStep);

    [Fact]
    [Trait("Category", "Extended")]
    public Task EtcdApi_ExtremeRequests_NeverFailInside() => SendToEtcdApiAsync(step: 1);

    /// <summary>Also proves that the other tests would notice a failure.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Handler_ThrowsUnexpectedly_IsLogged(bool isGrpc)
    {
        _server.Service<Services.Auth.PasswordHashing>().Dispose();

        using HttpResponseMessage response = await _server.Client.SendAsync(
            isGrpc
                ? RouteExamples.MakeGrpc(
                    _server.BaseAddress,
                    "/etcdserverpb.Auth/UserAdd",
                    [0x0A, 1, (byte)'x', 0x12, 1, (byte)'y']
                )
                : Json("POST", "/v3/auth/user/add", """{"name":"x","password":"y"}""")
        );

        Assert.Contains("Unexpected error", $"{response.Headers}{await response.Content.ReadAsStringAsync()}");
        Assert.StartsWith("System.ObjectDisposedException", Assert.Single(_failures.Lines));
    }

    /// <summary>
    /// Values of a message's type. The first is ordinary, and each other differs from it in one field.
    /// </summary>
    private static IEnumerable<object?> ValuesOf(Type type, int depth)
    {
        type = Nullable.GetUnderlyingType(type) ?? type;
        byte[][] bytes =
        [
            [97],
            [],
            [0],
            [.. Enumerable.Repeat(byte.MaxValue, 4096)],
            new byte[4097],
            new byte[4098],
        ];
        return type switch
        {
            { IsEnum: true } => new[] { 0, 1, 2, 3, 4, -1, int.MaxValue }.Select(number => Enum.ToObject(type, number)),
            _ when type == typeof(bool) => [false, true],
            _ when type == typeof(long) => Numbers.Prepend(0).Cast<object>(),
            _ when type == typeof(ulong) => [2UL, 0UL, 1UL << 32, ulong.MaxValue],
            _ when type == typeof(string) =>
            [
                "x",
                null,
                "\0",
                "http://127.0.0.1:1",
                "http://a:99999",
                "unix:///a",
                new string('A', 4000),
            ],
            _ when type == typeof(ReadOnlyMemory<byte>) => bytes.Select(each => (object)new ReadOnlyMemory<byte>(each)),
            _ when type == typeof(byte[]) => bytes,
            { IsGenericType: true } => ValuesOf(type.GenericTypeArguments[0], depth)
                .OfType<object>()
                .Select(item => ListOf(type, item))
                .Append(null),
            _ => depth == 0 ? [null] : MessagesOf(type, depth).Append(null),
        };
    }

    /// <summary>Other nested messages stay out, because often only one may be set.</summary>
    private static IEnumerable<object?> MessagesOf(Type type, int depth)
    {
        PropertyInfo[] fields = [.. type.GetProperties().Where(field => field.CanWrite)];
        foreach (PropertyInfo varied in fields)
        {
            foreach (object? value in ValuesOf(varied.PropertyType, depth - 1))
            {
                object message = Activator.CreateInstance(type)!;
                foreach (
                    PropertyInfo other in fields.Where(field =>
                        field.PropertyType.IsValueType || field.PropertyType == typeof(string)
                    )
                )
                {
                    other.SetValue(
                        message,
                        other.Name is "RangeEnd" or "Password" ? null : ValuesOf(other.PropertyType, 0).First()
                    );
                }

                varied.SetValue(message, value);
                yield return message;
            }
        }

        yield return Activator.CreateInstance(type);
    }

    private static IList ListOf(Type type, object item)
    {
        IList list = (IList)Activator.CreateInstance(type)!;
        list.Add(item);
        return list;
    }

    /// <summary>The document with each of its values replaced by each extreme one.</summary>
    /// <param name="seen">The fields that have been varied already; null to vary all.</param>
    private static List<string> Vary(string json, HashSet<string>? seen = null)
    {
        List<string> variations = [];
        string field = "";
        for (Utf8JsonReader reader = new(Encoding.ASCII.GetBytes(json)); reader.Read(); )
        {
            if (reader.TokenType == JsonTokenType.PropertyName)
            {
                field = reader.GetString()!;
            }
            else if (
                reader.TokenType is not (JsonTokenType.EndArray or JsonTokenType.EndObject)
                && seen?.Add($"{reader.CurrentDepth}{field}") != false
            )
            {
                Utf8JsonReader end = reader;
                end.Skip();
                (string before, string after) = (json[..(int)reader.TokenStartIndex], json[(int)end.BytesConsumed..]);
                variations.AddRange(JsonValues.Select(value => before + value + after));
            }
        }

        return variations;
    }

    [GeneratedRegex("{.*?}")]
    private static partial Regex Placeholder();

    private async Task SendToOwnApiAsync(int step)
    {
        foreach (
            MappedRoute route in MappedRoute
                .Of(_server)
                .Where(route => route.Etcd is null && route.Policy.MetricName != "etcd")
        )
        {
            await SendAsync(
                route.Methods.Where(method => method != "HEAD").SelectMany(method => Variations(route, method)),
                step
            );
        }

        await AssertNoFailureAsync();
    }

    private async Task SendToEtcdApiAsync(int step)
    {
        IReadOnlyList<MappedRoute> routes = MappedRoute.Of(_server);
        foreach (FieldInfo field in typeof(EtcdMethods).GetFields())
        {
            string path = ((IMethod)field.GetValue(null)!).FullName;
            string? gateway = routes
                .FirstOrDefault(route => route.Etcd?.Method.FullName == path && !route.Policy.IsGrpc)
                ?.Path;
            MethodInfo vary = GetType()
                .GetMethod(nameof(EtcdVariations), BindingFlags.NonPublic | BindingFlags.Instance)!;
            object requests = vary.MakeGenericMethod(field.FieldType.GenericTypeArguments[0])
                .Invoke(this, [path, gateway])!;
            await SendAsync((IEnumerable<HttpRequestMessage>)requests, step);
        }

        await AssertNoFailureAsync();
    }

    private IEnumerable<HttpRequestMessage> Variations(MappedRoute route, string method)
    {
        string body = Bodies.GetValueOrDefault(route.Path, "{}");
        string path = Placeholder().Replace(route.Path, route.Path.Contains("lease") ? "7" : "x");
        string target = route.Policy.MetricName is "range" or "watch" ? path + "?prefix=a" : path;
        foreach (string varied in Vary(body).Where(_ => method is not ("GET" or "DELETE")).Prepend(body))
        {
            yield return Json(method, target, varied);
        }

        foreach (string text in Texts)
        {
            yield return Json(method, Placeholder().Replace(route.Path, text), body);
            foreach (string parameter in Parameters)
            {
                foreach (string start in target == path ? [path + "?"] : new[] { path + "?", target + "&" })
                {
                    yield return Json(method, $"{start}{parameter}={text.Replace(' ', '+')}", body);
                }
            }

            foreach (string header in Headers)
            {
                HttpRequestMessage request = Json(method, target, body);
                request.Headers.TryAddWithoutValidation(header, text);
                yield return request;
            }
        }
    }

    private IEnumerable<HttpRequestMessage> EtcdVariations<T>(string path, string? gateway)
    {
        HashSet<string> seen = ["1password"];
        foreach (T message in ValuesOf(typeof(T), depth: 3).OfType<T>())
        {
            ArrayBufferWriter<byte> encoded = new();
            EtcdModel.Instance.Serialize(encoded, message);
            yield return RouteExamples.MakeGrpc(_server.BaseAddress, path, encoded.WrittenSpan.ToArray());
            yield return RouteExamples.MakeGrpc(
                _server.BaseAddress,
                path,
                encoded.WrittenSpan[..(encoded.WrittenCount / 2)].ToArray()
            );
            if (gateway is not null)
            {
                encoded.Clear();
                EtcdJson.Write(encoded, message);
                string json = Encoding.UTF8.GetString(encoded.WrittenSpan);
                foreach (string body in Vary(json, seen).Prepend(json))
                {
                    yield return Json("POST", gateway, body);
                }
            }
        }
    }

    private HttpRequestMessage Json(string method, string target, string body) =>
        new(
            new HttpMethod(method),
            new Uri(
                _server.BaseAddress + target[1..].Replace(' ', '+'),
                new UriCreationOptions { DangerousDisablePathAndQueryCanonicalization = true }
            )
        )
        {
            Content = method is "GET" or "DELETE" ? null : new StringContent(body, Encoding.UTF8, "application/json"),
        };

    private Task SendAsync(IEnumerable<HttpRequestMessage> requests, int step = 1) =>
        Parallel.ForEachAsync(
            requests.Where((_, index) => index % step == 0),
            new ParallelOptions { MaxDegreeOfParallelism = 48 },
            async (request, _) =>
            {
                using CancellationTokenSource timeout = new(Timeout);
                string body = request.Content is null
                    ? ""
                    : await request.Content.ReadAsStringAsync(CancellationToken.None);
                try
                {
                    using HttpResponseMessage response = await _server.Client.SendAsync(request, timeout.Token);
                    string headers = $"{response.Headers}{response.TrailingHeaders}";

                    // etcd's locks and elections refuse with the code Unknown, which is a 500 too.
                    bool isInternal =
                        response.StatusCode == HttpStatusCode.InternalServerError
                        && !Regex.IsMatch(
                            await response.Content.ReadAsStringAsync(CancellationToken.None),
                            "\"code\":2[,}]"
                        );
                    if (isInternal || headers.Contains("Exception was"))
                    {
                        _failures.Add(
                            $"{request.Method} {request.RequestUri!.PathAndQuery} {request.Headers} {body}".ReplaceLineEndings(
                                " "
                            )
                        );
                    }
                }
                catch (Exception exception) when (exception is OperationCanceledException or HttpRequestException)
                {
                    // If the node has broken off a response, its log says so.
                }
            }
        );

    private async Task AssertNoFailureAsync()
    {
        Assert.True(_failures.Lines.IsEmpty, string.Join('\n', _failures.Lines));
        await _server.BecomesReadyAsync();
    }

    /// <summary>Collects failed requests, and the exceptions that the node logs.</summary>
    private sealed class ErrorLog : ILoggerProvider, ILogger
    {
        public ConcurrentQueue<string> Lines { get; } = [];

        public void Add(string line) => Lines.Enqueue(line[..Math.Min(line.Length, 700)]);

        /// <summary>Ignores Kestrel and gRPC, which also log errors when a client disconnects.</summary>
        public ILogger CreateLogger(string categoryName) =>
            categoryName.StartsWith("RaftStore") ? this : NullLogger.Instance;

        public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Error;

        public void Log<TState>(
            LogLevel logLevel,
            EventId eventId,
            TState state,
            Exception? exception,
            Func<TState, Exception?, string> formatter
        )
        {
            if (IsEnabled(logLevel) && exception is not null)
            {
                Add(exception.ToString());
            }
        }

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public void Dispose() { }
    }
}
