using System.Text;
using System.Text.Json.Nodes;

namespace RaftStore.Integration.Differential;

/// <summary>
/// Runs one sequence on one store, and writes down all that a client sees. It waits for streams and locks only where
/// both stores must have returned, so that equal stores give equal transcripts. It leaves the store empty.
/// </summary>
internal sealed class Session(EtcdTransport store) : IDisposable
{
    /// <summary>A user with an invalid token.</summary>
    public const string Forger = "forger";

    private static readonly string[] RevisionFields =
    [
        "revision",
        "create_revision",
        "mod_revision",
        "compact_revision",
        "rev",
    ];

    private readonly CancellationTokenSource _end = new(TimeSpan.FromSeconds(30));
    private readonly List<string> _transcript = [];
    private readonly Dictionary<string, string> _passwords = [],
        _tokens = new() { [Forger] = "forged.1" };
    private readonly List<Stream> _watches = [],
        _observers = [];
    private readonly List<Waiter> _waiters = [];
    private long _first,
        _current;
    private bool _checksPermissions;

    /// <summary>A stream that is being read.</summary>
    /// <param name="Revision">The revision of the last change that it has told.</param>
    private sealed record Stream(Step Step, JsonNode Request, IAsyncEnumerator<JsonObject> Responses, long Revision = 0)
    {
        public long Revision { get; set; } = Revision;
    }

    /// <summary>A call that waits for a lock or an election.</summary>
    private sealed record Waiter(Step Step, string Name, string Key, long Created, Task<JsonObject> Response);

    public void Dispose() => _end.Dispose();

    /// <returns>One line for each response.</returns>
    public async Task<List<string>> RunAsync(IEnumerable<Step> steps)
    {
        await AskAsync("kv/put", new { key = "start" });
        await AskAsync("kv/deleterange", new { key = "start" });
        await AskAsync("kv/put", new { key = "a" });
        await AskAsync("kv/compaction", new { revision = "@0", physical = true });
        _first = _current;

        // A user who does not exist has no token, and would be nobody.
        foreach (
            Step step in steps.Where(step =>
                step.User is not { } user || _passwords.ContainsKey(user) || _tokens.ContainsKey(user)
            )
        )
        {
            await (
                step.Path switch
                {
                    "watch" or "election/observe" => OpenAsync(step),
                    "lock/lock" or "election/campaign" => EnqueueAsync(step),
                    _ => CallAsync(step),
                }
            );
            await SettleQueuesAsync();
        }

        await ReadWatchesAsync();
        await CallAsync(Step.Of("kv/range", new { key = "\0", range_end = "\0" }, "root"));
        await CleanUpAsync();
        return _transcript;
    }

    private static long Number(JsonNode? field) => field is null ? 0 : long.Parse(field.ToString());

    private static string Text(JsonNode? bytes) =>
        Encoding.Latin1.GetString(Convert.FromBase64String((string?)bytes ?? ""));

    private static JsonNode[] List(JsonNode? field) => [.. (field?.AsArray() ?? []).OfType<JsonNode>()];

    private async Task CallAsync(Step step)
    {
        if (step.Path == "kv/compaction")
        {
            // A watch that is still behind would race with it.
            await ReadWatchesAsync();
        }

        JsonObject response = await (await SendAsync(step)).FirstAsync();
        Note(step, response);
        JsonNode request = JsonNode.Parse(step.Request)!;
        switch (response["code"] is null ? step.Path : null)
        {
            case "auth/enable" or "auth/disable":
                _checksPermissions = step.Path == "auth/enable";
                break;
            case "auth/user/add" or "auth/user/changepw":
                _passwords[(string)request["name"]!] = (string)request["password"]!;
                break;
            case "auth/user/delete":
                _passwords.Remove((string)request["name"]!);
                break;
        }

        if (step.Path is "auth/enable" or "auth/user/changepw" or "auth/user/delete")
        {
            await TryTokensAsync();
        }
    }

    /// <summary>Notes which tokens still work, and forgets the others.</summary>
    private async Task TryTokensAsync()
    {
        foreach (
            string user in _tokens
                .Keys.Where(user => user != Forger && _checksPermissions)
                .Order(StringComparer.Ordinal)
                .ToList()
        )
        {
            Step probe = Step.Of("kv/range", new { key = "a" }, user);
            JsonObject response = await (await SendAsync(probe)).FirstAsync();
            Note(probe, response);
            if ((int?)response["code"] == (int)Grpc.Core.StatusCode.Unauthenticated)
            {
                _tokens.Remove(user);
            }
        }
    }

    private async Task OpenAsync(Step step)
    {
        Stream stream = new(
            step,
            JsonNode.Parse(await EncodeAsync(step))!,
            (await SendAsync(step)).GetAsyncEnumerator()
        );
        if (step.Path != "watch")
        {
            // It sends nothing while there is no leader, so nobody can tell when it has begun.
            _observers.AddRange(await OldestAsync(Text(stream.Request["name"])) is null ? [] : [stream]);
            return;
        }

        JsonObject created = await NextAsync(stream);
        Note(step, created);

        // Unlike etcd, RaftStore ends a watch whose owner loses the permission.
        _watches.AddRange(
            created["code"] is null && created["canceled"] is null && step.User is null && _passwords.Count == 0
                ? [stream]
                : []
        );
    }

    /// <summary>Writes and deletes every key, and reads each watch up to there.</summary>
    private async Task ReadWatchesAsync()
    {
        if (_watches.Count == 0)
        {
            return;
        }

        await AskAsync("kv/txn", new { success = RandomSteps.Keys.Select(key => new { request_put = new { key } }) });
        await AskAsync("kv/deleterange", new { key = "\0", range_end = "\0" });
        foreach (Stream watch in _watches.ToList())
        {
            JsonNode create = watch.Request["create_request"]!;
            long last = List(create["filters"]).Any(filter => (string?)filter == "NODELETE") ? _current - 1 : _current;
            while (watch.Revision < last && Number(create["start_revision"]) <= last && _watches.Contains(watch))
            {
                JsonObject response = await NextAsync(watch);
                foreach (JsonNode change in List(response["events"]))
                {
                    watch.Revision = Number(change["kv"]!["mod_revision"]);
                    Note(watch.Step, change);
                }

                if (response["events"] is null)
                {
                    response.Remove("header");
                    Note(watch.Step, response);
                    _watches.Remove(watch);
                }
            }
        }
    }

    /// <summary>
    /// Begins a call that may have to wait, and returns once it has responded or has its place in the queue.
    /// </summary>
    private async Task EnqueueAsync(Step step)
    {
        JsonNode request = JsonNode.Parse(step.Request)!;
        (string name, string key) = ((string)request["name"]!, $"{request["name"]}/{request["lease"]}");
        if (await FindAsync(key) is { } own && Text((await OldestAsync(name))!["key"]) != key)
        {
            // A second waiter with the same key leaves no trace of having arrived.
            return;
        }

        Task<JsonObject> response = (await SendAsync(step)).FirstAsync().AsTask();
        while ((own = await FindAsync(key)) is null && !response.IsCompleted)
        {
            await Task.Yield();
        }

        _waiters.Add(new Waiter(step, name, key, Number((own ?? await FindAsync(key))?["create_revision"]), response));
    }

    /// <summary>Waits for the calls whose turn it is, and until observers know the leader.</summary>
    private async Task SettleQueuesAsync()
    {
        foreach (Waiter waiter in _waiters.ToList())
        {
            long oldest = Number((await OldestAsync(waiter.Name))?["create_revision"]);
            if (oldest == 0 || oldest >= waiter.Created)
            {
                _waiters.Remove(waiter);
                JsonObject response = await waiter.Response;

                // If its key was deleted, RaftStore says so at once, and etcd may even report success.
                Note(waiter.Step, waiter.Created == 0 || oldest == waiter.Created ? response : new JsonObject());
            }
        }

        foreach (Stream observer in _observers)
        {
            long proclaimed = Number((await OldestAsync(Text(observer.Request["name"])))?["mod_revision"]);
            while (proclaimed != 0 && observer.Revision != proclaimed)
            {
                JsonNode leader = (await NextAsync(observer))["kv"]!;
                observer.Revision = Number(leader["mod_revision"]);
                Note(observer.Step, leader);
            }
        }
    }

    private async Task CleanUpAsync()
    {
        _tokens.Remove("root");
        await AskAsync("auth/disable", null, "root");
        foreach (JsonNode name in List((await AskAsync("auth/user/list"))["users"]))
        {
            await AskAsync("auth/user/delete", new { name });
        }

        foreach (JsonNode role in List((await AskAsync("auth/role/list"))["roles"]))
        {
            await AskAsync("auth/role/delete", new { role });
        }

        await AskAsync("kv/deleterange", new { key = "\0", range_end = "\0" });
        await Task.WhenAll(_waiters.Select(waiter => waiter.Response));
        foreach (JsonNode lease in List((await AskAsync("lease/leases"))["leases"]))
        {
            await AskAsync("lease/revoke", lease);
        }

        await _end.CancelAsync();
    }

    private static async Task<JsonObject> NextAsync(Stream stream) =>
        await stream.Responses.MoveNextAsync() ? stream.Responses.Current : [];

    private async Task<JsonNode?> FindAsync(string key) => (await AskAsync("kv/range", new { key }))["kvs"]?[0];

    private async Task<JsonNode?> OldestAsync(string name) => (await AskAsync("election/leader", new { name }))["kv"];

    /// <summary>Makes a call that is not written down.</summary>
    private async Task<JsonObject> AskAsync(string path, object? request = null, string? user = null) =>
        await (await SendAsync(Step.Of(path, request, user))).FirstAsync();

    /// <summary>Logs in if that is needed, and makes a call.</summary>
    private async Task<IAsyncEnumerable<JsonObject>> SendAsync(Step step)
    {
        if (
            _checksPermissions
            && step.User is { } name
            && !_tokens.ContainsKey(name)
            && _passwords.TryGetValue(name, out string? password)
        )
        {
            JsonObject login = await AskAsync("auth/authenticate", new { name, password });
            _tokens[name] = (string?)login["token"]
                ?? throw new InvalidOperationException($"{name} cannot log in: {login}");
        }

        return store
            .CallAsync(step.Path, await EncodeAsync(step), _tokens.GetValueOrDefault(step.User ?? ""), _end.Token)
            .Select(response =>
            {
                _current = Math.Max(_current, Number(response["header"]?["revision"]));
                return response;
            });
    }

    /// <summary>A step's request as it is sent.</summary>
    private async Task<string> EncodeAsync(Step step)
    {
        JsonNode request = JsonNode.Parse(step.Request)!;
        long created = step.Request.Contains("@created")
            ? Number((await FindAsync((string)request["leader"]!["key"]!))?["create_revision"])
            : 0;
        return Map(request, "", (name, value) => value.ToString() switch
                {
                    "@created" => created == 0 ? _first : created,
                    ['@', .. string offset] => Math.Max(_first - 1, _current + int.Parse(offset)),
                    string text when IsBytes(step, name) => Convert.ToBase64String(Encoding.Latin1.GetBytes(text)),
                    _ => value,
                })!
            .ToJsonString();
    }

    /// <summary>
    /// Writes a response down, without ids of members, the seconds that a lease has left, and the order of leases and
    /// their keys.
    /// </summary>
    private void Note(Step step, JsonNode response)
    {
        JsonNode? plain = Map(response, "", (name, value) => name switch
            {
                "cluster_id" or "member_id" or "raft_term" => null,
                "TTL" when step.Path == "lease/timetolive" => Math.Sign(Number(value)),
                _ when RevisionFields.Contains(name) => Number(value) - _first + 1,
                _ => IsBytes(step, name) ? Text(value) : value,
            });
        _transcript.Add($"{step}\n    {plain!.ToJsonString()}");
    }

    private static bool IsBytes(Step step, string field) =>
        field is "key" or "range_end" or "value" || (field == "name" && !step.Path.StartsWith("auth/"));

    /// <summary>
    /// Copies JSON with its fields in order, and changes or drops its values. It also sorts the lists whose order etcd
    /// leaves open.
    /// </summary>
    private static JsonNode? Map(JsonNode? node, string name, Func<string, JsonNode, JsonNode?> change) =>
        node switch
        {
            null => null,
            JsonObject fields => new JsonObject(
                fields
                    .OrderBy(field => field.Key, StringComparer.Ordinal)
                    .Select(field => KeyValuePair.Create(field.Key, Map(field.Value, field.Key, change)))
                    .Where(field => field.Value is not null)
            ),
            JsonArray elements => new JsonArray([
                .. elements
                    .Select(element => Map(element, name, change))
                    .OrderBy(
                        element => name is "leases" or "keys" ? element!.ToJsonString() : "",
                        StringComparer.Ordinal
                    ),
            ]),
            _ => change(name, node.DeepClone()),
        };
}
