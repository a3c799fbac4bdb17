using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Web;

namespace RaftStore.Kvctl.Tests.Fakes;

/// <summary>A store in memory that serves the requests of <c>check</c>, and can return wrong results.</summary>
internal sealed class FaultyStore : IDisposable
{
    private readonly ScriptedServer _server;
    private readonly TaskCompletionSource _written = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Lock _lock = new();
    private readonly SortedDictionary<string, (string Value, long Revision)> _content = new(StringComparer.Ordinal);
    private readonly Dictionary<string, (string Value, long Revision)> _before = new(StringComparer.Ordinal);
    private readonly List<(long Revision, string Key, string? Value)> _changes = [];
    private readonly Func<int, bool> _lies;
    private readonly string _others;
    private long _revision;
    private int _reads;

    /// <param name="lies">Whether the n-th read of a key returns its previous value.</param>
    /// <param name="others">The other members that it reports.</param>
    public FaultyStore(Func<int, bool> lies, params string[] others)
    {
        _lies = lies;
        _others = string.Concat(others.Select(other => "," + other));
        _server = new ScriptedServer(Respond);
    }

    public Uri Endpoint => _server.Endpoint;

    /// <summary>Whether watches miss every tenth change, but not the newest.</summary>
    public bool WatchesMissChanges { get; init; }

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
                return _content.Count;
            }
        }
    }

    public void Dispose() => _server.Dispose();

    private Reply Respond(ScriptedRequest request)
    {
        lock (_lock)
        {
            (string path, _, string query) = request.Target.Split('?', 2) is [var first, var second]
                ? (first, '?', second) : (request.Target, '?', string.Empty);
            return Intercept?.Invoke(request) ?? path switch
            {
                "/v1/cluster" => Reply.Json(200,
                    $$"""{"clusterId":"c","leader":"n1","term":1,"commitIndex":1,"members":["""
                        + $$"""{"id":"1","name":"n1","role":"voter","client":"{{Endpoint.GetLeftPart(UriPartial.Authority)}}"}{{_others}}]}"""),
                "/v1/status" => Reply.Json(200, """{"name":"n1","appliedIndex":7,"version":"0","stateHash":{"index":7,"hash":"aa"}}"""),
                "/v1/watch" => Watch(long.Parse(HttpUtility.ParseQueryString(query)["from_revision"]!, CultureInfo.InvariantCulture)),
                "/v1/txn" => Transact(JsonElement.Parse(request.Body)),
                "/v1/kv" => Many(request, HttpUtility.ParseQueryString(query)),
                _ when path.StartsWith("/v1/kv/", StringComparison.Ordinal) => One(request, Uri.UnescapeDataString(path["/v1/kv/".Length..]),
                    HttpUtility.ParseQueryString(query)["revision"] is not null),
                _ => Reply.Problem(404, "not-found", null),
            };
        }
    }

    private Reply Many(ScriptedRequest request, System.Collections.Specialized.NameValueCollection query)
    {
        string start = query["start"] ?? query["prefix"] ?? string.Empty;
        string end = query["end"] ?? start + "\uFFFF";
        KeyValuePair<string,
            (string Value,
            long Revision)>[] found = [.. _content.Where(pair => string.CompareOrdinal(pair.Key, start) >= 0 && string.CompareOrdinal(pair.Key, end) < 0)];
        if (request.Method == "DELETE")
        {
            Array.ForEach(found, pair => _content.Remove(pair.Key));
            return Reply.Json(200, string.Create(CultureInfo.InvariantCulture, $"{{\"revision\":{++_revision},\"deleted\":{found.Length}}}"));
        }

        if (query["revision"] is not null)
        {
            return Reply.Problem(410, "compacted", null);
        }

        string items = string.Join(',', found.Select(pair => Item(pair.Key, pair.Value.Value, pair.Value.Revision)));
        return Reply.Json(200,
            string.Create(CultureInfo.InvariantCulture, $"{{\"revision\":{_revision},\"count\":{found.Length},\"more\":false,\"items\":[{items}]}}"), Revision);
    }

    private void Write(string key, string value)
    {
        _content[key] = (value, _revision);
        _changes.Add((_revision, key, value));
        _written.TrySetResult();
    }

    /// <summary>What has changed since a revision. Then the connection ends, and the client asks again.</summary>
    private Reply Watch(long from)
    {
        StringBuilder events = new(string.Create(CultureInfo.InvariantCulture, $"event: progress\nid: {from - 1}\ndata: {{\"revision\":{from - 1}}}\n\n"));
        foreach ((long revision, string key, string? value) in _changes.Where(change => change.Revision >= from))
        {
            if (WatchesMissChanges && revision % 10 == 0 && revision < _changes[^1].Revision)
            {
                continue;
            }

            string item = Item(key, value ?? "", revision);
            string type = value is null ? "delete" : "put";
            events.Append(CultureInfo.InvariantCulture,
                $"event: change\nid: {revision}\ndata: {{\"revision\":{revision},\"events\":[{{\"type\":\"{type}\",\"item\":{item}}}]}}\n\n");
        }

        return Reply.Binary(Encoding.UTF8.GetBytes(events.ToString()));
    }

    private static string Item(string key, string value, long revision) =>
        $$"""{"key":"{{Base64(key)}}","value":"{{Base64(value)}}","createRevision":{{revision}},"modRevision":{{revision}},"version":1}""";

    private static string Base64(string text) => Convert.ToBase64String(Encoding.UTF8.GetBytes(text));

    /// <summary>The only transaction that a check sends: one comparison, then a put or a get of the same key.</summary>
    private Reply Transact(JsonElement json)
    {
        JsonElement compare = json.GetProperty("compare")[0];
        string key = Encoding.UTF8.GetString(compare.GetProperty("key").GetBytesFromBase64());
        JsonElement wanted = compare.GetProperty("value");
        bool exists = _content.TryGetValue(key, out (string Value, long Revision) held);
        if (wanted.ValueKind == JsonValueKind.Number ? wanted.GetInt64() != held.Revision : wanted.GetBoolean() != exists)
        {
            string item = exists ? Item(key, held.Value, held.Revision) : "";
            return Reply.Json(200, string.Create(CultureInfo.InvariantCulture,
                $"{{\"succeeded\":false,\"revision\":{_revision},\"responses\":[{{\"get\":{{\"items\":[{item}]}}}}]}}"));
        }

        _revision++;
        Write(key, Encoding.UTF8.GetString(json.GetProperty("success")[0].GetProperty("put").GetProperty("value").GetBytesFromBase64()));
        return Reply.Json(200, string.Create(CultureInfo.InvariantCulture, $"{{\"succeeded\":true,\"revision\":{_revision},\"responses\":[]}}"));
    }

    private Reply One(ScriptedRequest request, string key, bool isPast)
    {
        bool exists = _content.TryGetValue(key, out (string Value, long Revision) held);
        if (request.Method == "GET")
        {
            if (isPast)
            {
                return Reply.Problem(410, "compacted", null);
            }

            if (_before.TryGetValue(key, out (string Value, long Revision) before) && _lies(++_reads))
            {
                return Reply.Binary(Encoding.UTF8.GetBytes(before.Value), Revision, Tag(before.Revision));
            }

            return exists ? Reply.Binary(Encoding.UTF8.GetBytes(held.Value), Revision, Tag(held.Revision)) : Reply.Json(404, "{}", Revision);
        }

        bool holds = request.Headers.TryGetValue("If-None-Match", out _) ? !exists : !request.Headers.TryGetValue("If-Match", out string? tag)
            || (exists && (tag == "*" || tag == $"\"{held.Revision.ToString(CultureInfo.InvariantCulture)}\""));
        if (!holds)
        {
            return Reply.Json(412, """{"outcome":"not-applied"}""", Revision, Tag(exists ? held.Revision : 0));
        }

        if (request.Method == "DELETE" && !exists)
        {
            return Reply.Json(200, JsonSerializer.Serialize(new Dictionary<string, long> { ["revision"] = _revision, ["deleted"] = 0 }));
        }

        _before[key] = exists ? held : _before.GetValueOrDefault(key, ("nothing", 0));
        _revision++;
        if (request.Method == "PUT")
        {
            Write(key, request.BodyText);
        }
        else
        {
            _content.Remove(key);
            _changes.Add((_revision, key, null));
        }

        if (_before[key].Revision == 0)
        {
            _before.Remove(key);
        }

        return Reply.Json(200, JsonSerializer.Serialize(new Dictionary<string, long> { ["revision"] = _revision, ["version"] = 1, ["deleted"] = 1 }));
    }

    private string Revision => "RaftStore-Revision: " + _revision.ToString(CultureInfo.InvariantCulture);

    private static string Tag(long revision) => $"ETag: \"{revision.ToString(CultureInfo.InvariantCulture)}\"";
}
