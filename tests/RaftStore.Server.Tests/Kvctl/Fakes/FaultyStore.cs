using System.Collections.Specialized;
using System.Text;
using System.Text.Json;
using System.Web;
using RaftStore.Kv;
using RaftStore.Kv.Commands;
using static RaftStore.Kvctl.Tests.Fakes.RecordedStore;

namespace RaftStore.Kvctl.Tests.Fakes;

/// <summary>Serves the requests of <c>check</c> from a real state machine, and can return wrong results.</summary>
internal sealed class FaultyStore : IDisposable
{
    private readonly ScriptedServer _server;
    private readonly TaskCompletionSource _written = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Lock _lock = new();
    private readonly RecordedStore _store = new();
    private readonly Func<int, bool> _lies;
    private readonly string _others;
    private int _reads;
    private bool _isDisposed;

    /// <param name="lies">Whether the n-th read of a key returns its previous value.</param>
    /// <param name="others">The other members that it reports.</param>
    public FaultyStore(Func<int, bool> lies, params string[] others)
    {
        _lies = lies;
        _others = string.Concat(others.Select(other => "," + other));
        _server = new ScriptedServer(Respond);
    }

    public Uri Endpoint => _server.Endpoint;

    /// <summary>
    /// How often watches show every tenth change, unless it is the newest. Anything but 1 is a fault.
    /// </summary>
    public int CopiesOfTenthChange { get; init; } = 1;

    /// <summary>Sees each request first, one at a time. The store responds if this returns null.</summary>
    public Func<ScriptedRequest, Reply?>? Intercept { get; init; }

    /// <summary>Completes at the first write.</summary>
    public Task Written => _written.Task;

    /// <summary>The existing keys.</summary>
    public int Keys
    {
        get
        {
            lock (_lock)
            {
                return _store.Keys.Count;
            }
        }
    }

    private string RevisionHeader => $"RaftStore-Revision: {_store.Revision}";

    public void Dispose()
    {
        _server.Dispose();
        lock (_lock)
        {
            _isDisposed = true;
            _store.Dispose();
        }
    }

    private static string Tag(long revision) => $"\"{revision}\"";

    private static string ToJson(StoredItem item) =>
        $$"""{"key":"{{Convert.ToBase64String(item.Key.Span)}}","value":"{{Convert.ToBase64String(item.Value.Span)}}","""
        + $$"""
            "createRevision":{{item.CreateRevision}},"modRevision":{{item.ModRevision}},"version":{{item.Version}}}
            """;

    private Reply Respond(ScriptedRequest request)
    {
        lock (_lock)
        {
            if (_isDisposed)
            {
                return Reply.Empty(503);
            }

            string[] target = request.Target.Split('?', 2);
            string path = target[0];
            NameValueCollection query = HttpUtility.ParseQueryString(target.ElementAtOrDefault(1) ?? "");
            return Intercept?.Invoke(request)
                ?? path switch
                {
                    "/v1/cluster" => Reply.Json(
                        200,
                        $$"""{"clusterId":"c","leader":"n1","term":1,"commitIndex":1,"members":["""
                            + $$"""{"id":"1","name":"n1","role":"voter","client":"{{Endpoint.GetLeftPart(UriPartial.Authority)}}"}{{_others}}]}"""
                    ),
                    "/v1/status" => Reply.Json(
                        200,
                        """{"name":"n1","appliedIndex":7,"version":"0","stateHash":{"index":7,"hash":"aa"}}"""
                    ),
                    "/v1/watch" => Watch(long.Parse(query["from_revision"]!)),
                    "/v1/txn" => Transact(JsonElement.Parse(request.Body)),
                    _ when !path.StartsWith("/v1/kv") => Reply.Problem(404, "not-found", null),
                    _ when query["revision"] is not null => Reply.Problem(410, "compacted", null),
                    "/v1/kv" => Many(request, query),
                    _ when request.Method == "GET" => Get(KeyOf(path)),
                    _ => Change(request, KeyOf(path)),
                };
        }

        static string KeyOf(string path) => Uri.UnescapeDataString(path["/v1/kv/".Length..]);
    }

    private Reply Many(ScriptedRequest request, NameValueCollection query)
    {
        byte[] start = Bytes(query["start"] ?? query["prefix"] ?? "");
        KvRange range = query["end"] is { } end ? KvRange.Between(start, Bytes(end)) : KvRange.Prefix(start);
        StoredItem[] found = [.. _store.Keys.Values.Where(item => range.Contains(item.Key.Span))];
        if (request.Method == "DELETE")
        {
            _store.Apply(new DeleteRangeCommand(range).Encode());
            return Reply.Json(200, $$"""{"revision":{{_store.Revision}},"deleted":{{found.Length}}}""");
        }

        string items = string.Join(',', found.Select(ToJson));
        return Reply.Json(
            200,
            $$"""{"revision":{{_store.Revision}},"count":{{found.Length}},"more":false,"items":[{{items}}]}""",
            RevisionHeader
        );
    }

    /// <summary>What has changed since a revision. Then the connection ends, and the client asks again.</summary>
    private Reply Watch(long from)
    {
        StringBuilder events = new($"event: progress\nid: {from - 1}\ndata: {{\"revision\":{from - 1}}}\n\n");
        for (long revision = Math.Max(from, 2); revision <= _store.Revision; revision++)
        {
            int copies = revision % 10 == 0 && revision < _store.Revision ? CopiesOfTenthChange : 1;
            for (int copy = 0; copy < copies; copy++)
            {
                string changes = string.Join(',', ChangesAt(revision));
                events.Append(
                    $"event: change\nid: {revision}\ndata: {{\"revision\":{revision},\"events\":[{changes}]}}\n\n"
                );
            }
        }

        return Reply.Binary(Encoding.UTF8.GetBytes(events.ToString()));
    }

    private IEnumerable<string> ChangesAt(long revision)
    {
        Dictionary<string, StoredItem> after = _store.At(revision);
        foreach (StoredItem item in after.Values.Where(item => item.ModRevision == revision))
        {
            yield return $$"""{"type":"put","item":{{ToJson(item)}}}""";
        }

        foreach (StoredItem item in _store.At(revision - 1).Values.Where(item => !after.ContainsKey(Text(item.Key))))
        {
            yield return $$"""{"type":"delete","item":{{ToJson(item with { Value = default, ModRevision = revision })}}}""";
        }
    }

    /// <summary>The only transaction that a check sends: one comparison, then a put or a get of the same key.</summary>
    private Reply Transact(JsonElement json)
    {
        JsonElement compare = json.GetProperty("compare")[0];
        string key = Text(compare.GetProperty("key").GetBytesFromBase64());
        JsonElement wanted = compare.GetProperty("value");
        bool exists = _store.Keys.TryGetValue(key, out StoredItem held);
        if (
            wanted.ValueKind == JsonValueKind.Number
                ? wanted.GetInt64() != held.ModRevision
                : wanted.GetBoolean() != exists
        )
        {
            string item = exists ? ToJson(held) : "";
            return Reply.Json(
                200,
                $$$"""{"succeeded":false,"revision":{{{_store.Revision}}},"responses":[{"get":{"items":[{{{item}}}]}}]}"""
            );
        }

        Put(key, json.GetProperty("success")[0].GetProperty("put").GetProperty("value").GetBytesFromBase64());
        return Reply.Json(200, $$"""{"succeeded":true,"revision":{{_store.Revision}},"responses":[]}""");
    }

    private Reply Get(string key)
    {
        if (!_store.Keys.TryGetValue(key, out StoredItem held))
        {
            return Reply.Json(404, "{}", RevisionHeader);
        }

        if (_store.At(held.ModRevision - 1).TryGetValue(key, out StoredItem before) && _lies(++_reads))
        {
            held = before;
        }

        return Reply.Binary(held.Value.ToArray(), RevisionHeader, "ETag: " + Tag(held.ModRevision));
    }

    private Reply Change(ScriptedRequest request, string key)
    {
        bool exists = _store.Keys.TryGetValue(key, out StoredItem held);
        bool mustNotExist = request.Headers.TryGetValue("If-None-Match", out _);
        bool mismatches =
            request.Headers.TryGetValue("If-Match", out string? tag)
            && !(exists && (tag == "*" || tag == Tag(held.ModRevision)));
        if ((mustNotExist && exists) || mismatches)
        {
            return Reply.Json(412, """{"outcome":"not-applied"}""", RevisionHeader, "ETag: " + Tag(held.ModRevision));
        }

        if (request.Method == "PUT")
        {
            Put(key, Bytes(request.BodyText));
            return Reply.Json(200, $$"""{"revision":{{_store.Revision}},"version":{{_store.Keys[key].Version}}}""");
        }

        _store.Apply(new DeleteRangeCommand(KvRange.Only(Bytes(key))).Encode());
        return Reply.Json(200, $$"""{"revision":{{_store.Revision}},"deleted":{{(exists ? 1 : 0)}}}""");
    }

    private void Put(string key, byte[] value)
    {
        _store.Apply(new PutCommand(Bytes(key), value).Encode());
        _written.TrySetResult();
    }
}
