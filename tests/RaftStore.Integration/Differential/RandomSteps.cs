namespace RaftStore.Integration.Differential;

/// <summary>What a sequence is about.</summary>
public enum Topic
{
    /// <summary>Keys, transactions, leases, compaction and watches.</summary>
    Keys,

    /// <summary>Users and roles, and what they may do.</summary>
    Auth,

    /// <summary>Locks and elections.</summary>
    Queues,
}

/// <summary>
/// Makes random calls over so few keys, leases and names that they meet often. It avoids the differences that
/// <c>docs/reference/etcd.md</c> lists, such as which of two faults of a request is named.
/// </summary>
internal sealed class RandomSteps(Topic topic, int seed)
{
    public static readonly string[] Keys = ["a", "a/1", "a/2", "b", "b\0", "c"];

    private const int Length = 50;

    private static readonly string[] Users = ["ada", "bob@b.example", "root"];

    private readonly Random _random = new(seed);
    private readonly Dictionary<string, string?> _ends = [];
    private string _lastKey = "";

    public List<Step> Make() =>
        [
            .. Enumerable
                .Range(1, topic == Topic.Queues ? 4 : 2)
                .Select(id => Step.Of("lease/grant", new { ID = id, TTL = 600 })),
            .. topic == Topic.Auth ? EnableAuth() : [],
            .. Enumerable
                .Range(0, Length)
                .Select(_ =>
                    topic switch
                    {
                        Topic.Keys => KeyStep(),
                        Topic.Auth => AuthStep(),
                        _ => QueueStep(),
                    }
                ),
        ];

    private IEnumerable<Step> EnableAuth() =>
        [
            .. Users.SelectMany(name =>
                new[]
                {
                    Step.Of("auth/user/add", new { name, password = "first" }),
                    Step.Of("auth/role/add", new { name }),
                    Step.Of("auth/user/grant", new { user = name, role = name }),
                    Grant(name),
                    Grant(name),
                }
            ),
            Step.Of("auth/enable"),
        ];

    private Step KeyStep() =>
        _random.Next(20) switch
        {
            < 5 => Step.Of("kv/put", Put(mayKeep: true)),
            < 8 => Step.Of("kv/range", Range()),
            < 9 => Step.Of("kv/deleterange", Delete()),
            < 14 => Step.Of("kv/txn", Txn(depth: 2)),
            < 15 => Step.Of("kv/compaction", new { revision = Revision(), physical = true }),
            < 17 => Watch(),
            _ => LeaseStep(),
        };

    private Step LeaseStep() =>
        _random.Next(6) switch
        {
            < 2 => Step.Of("lease/grant", new { ID = Lease(), TTL = One(600, 900) }),
            2 => Step.Of("lease/revoke", new { ID = Lease() }),
            3 => Step.Of("lease/keepalive", new { ID = Lease() }),
            4 => Step.Of("lease/timetolive", new { ID = Lease(), keys = Chance(2) }),
            _ => Step.Of("lease/leases"),
        };

    private Step AuthStep()
    {
        (string name, string role) = (One(Users), One([.. Users, "none"]));
        string? admin = Chance(5) ? One(Sender(), Sender(), null) : "root";
        return _random.Next(36) switch
        {
            < 3 => One(Step.Of("kv/range", Range()), Step.Of("kv/put", Put(mayKeep: false)), Watch(), LeaseStep()) with
            {
                User = One(null, Session.Forger),
            },
            < 18 => FromAnybody(KeyStep()),
            18 => Step.Of("auth/user/add", new { name, password = "first" }, admin),
            19 => Step.Of("auth/user/delete", new { name }, admin),
            20 => Step.Of("auth/user/changepw", new { name = One(Users[..^1]), password = "second" }, "root"),
            21 or 22 => Step.Of("auth/user/grant", new { user = name, role }, admin),
            23 => Step.Of("auth/user/revoke", new { name, role }, admin),
            24 => Step.Of("auth/user/get", new { name }, Sender()),
            25 => Step.Of("auth/role/add", new { name = role }, admin),
            26 => Step.Of("auth/role/delete", new { role }, admin),
            27 or 28 or 29 => Grant(role) with { User = admin },
            30 or 31 => Step.Of(
                "auth/role/revoke",
                new
                {
                    role,
                    key = Key(),
                    range_end = End(),
                },
                admin
            ),
            32 or 33 => Step.Of("auth/role/get", new { role }, Sender()),
            34 => Step.Of(One("auth/user/list", "auth/role/list"), user: admin),
            _ => Step.Of(One("auth/enable", "auth/enable", "auth/disable"), user: admin),
        };
    }

    /// <summary>Only root renews leases, because a forbidden renewal is one of the listed differences.</summary>
    private Step FromAnybody(Step step) => step with { User = step.Path == "lease/keepalive" ? "root" : Sender() };

    private Step QueueStep()
    {
        (string name, int lease, string value) = (One("p", "p", "q"), _random.Next(1, 5), Value());
        var leader = new
        {
            name,
            key = $"{name}/{lease}",
            rev = Chance(6) ? Revision() : "@created",
            lease,
        };
        return _random.Next(18) switch
        {
            < 3 => Step.Of("lock/lock", new { name, lease }),
            < 5 => Step.Of("lock/unlock", new { leader.key }),
            < 8 => Step.Of(
                "election/campaign",
                new
                {
                    name,
                    lease,
                    value,
                }
            ),
            < 11 => Step.Of("election/proclaim", new { leader, value }),
            < 13 => Step.Of("election/resign", new { leader }),
            13 => Step.Of("election/leader", new { name }),
            14 => Step.Of("election/observe", new { name }),
            15 => Step.Of("kv/range", new { key = "p", range_end = "r" }),
            _ => LeaseStep(),
        };
    }

    private Step Watch() =>
        Step.Of(
            "watch",
            new
            {
                create_request = new
                {
                    key = One(Keys),
                    range_end = topic == Topic.Auth ? One(null, "d") : End(),
                    start_revision = Chance(2) ? Revision() : null,
                    prev_kv = Chance(2),
                    filters = One<string[]?>(null, null, ["NOPUT"], ["NODELETE"]),
                },
            }
        );

    /// <summary>
    /// Within a sequence, permissions that begin at one key have one end. Otherwise etcd may list one of them twice.
    /// </summary>
    private Step Grant(string name)
    {
        string key = Key();
        _ends.TryAdd(key, End());
        var perm = new
        {
            permType = One("READ", "WRITE", "READWRITE", "READWRITE"),
            key,
            range_end = _ends[key],
        };
        return Step.Of("auth/role/grant", new { name, perm });
    }

    private object Txn(int depth) =>
        new
        {
            compare = Some(2, Compare),
            success = Some(3, () => Operation(depth)),
            failure = Some(2, () => Operation(depth)),
        };

    private object Operation(int depth) =>
        _random.Next(depth > 0 ? 8 : 7) switch
        {
            < 3 => new { request_put = Put(mayKeep: false) },
            < 5 => new { request_range = Range(isInTxn: true) },
            < 7 => new { request_delete_range = Delete() },
            _ => new { request_txn = Txn(depth - 1) },
        };

    private Dictionary<string, object?> Compare()
    {
        (string target, string field, object value) = One<(string, string, object)>(
            ("VERSION", "version", _random.Next(3)),
            ("CREATE", "create_revision", Revision()),
            ("CREATE", "create_revision", 0),
            ("MOD", "mod_revision", Revision()),
            ("VALUE", "value", Value()),
            ("LEASE", "lease", _random.Next(3))
        );
        string result = One("EQUAL", "GREATER", "LESS", "NOT_EQUAL");
        return new()
        {
            ["key"] = Key(),
            ["range_end"] = Chance(3) ? End() : null,
            ["result"] = result,
            ["target"] = target,
            [field] = value,
        };
    }

    private object Put(bool mayKeep)
    {
        (bool ignore_value, bool ignore_lease) = (mayKeep && Chance(6), mayKeep && Chance(6));
        long lease = !ignore_lease && !ignore_value && Chance(3) ? (mayKeep ? Lease() : 1) : 0;
        return new
        {
            key = One(Keys),
            value = ignore_value ? null : Value(),
            lease,
            prev_kv = Chance(2),
            ignore_value,
            ignore_lease,
        };
    }

    private object Delete() =>
        new
        {
            key = Key(),
            range_end = End(),
            prev_kv = Chance(2),
        };

    private object Range(bool isInTxn = false)
    {
        string? sort_order = One(null, null, "ASCEND", "DESCEND");
        return new
        {
            key = Key(),
            range_end = End(),
            limit = One(0, 0, 1, 2),
            revision = !isInTxn && Chance(3) ? Revision() : null,
            sort_order,
            sort_target = sort_order is null ? null : One("KEY", "VERSION", "CREATE", "MOD", "VALUE"),
            serializable = Chance(4),
            keys_only = Chance(5),
            count_only = Chance(8),
            min_mod_revision = Chance(8) ? Revision() : null,
            max_create_revision = Chance(8) ? Revision() : null,
        };
    }

    private string Sender() => One(["ada", .. Users]);

    private string Key() => _lastKey = One(Keys);

    /// <summary>An end for the last key. With permissions, the range is never empty.</summary>
    private string? End() =>
        One(null, null, "a0", "b", "c", "d", "\0") is var end
        && topic == Topic.Auth
        && end is not (null or "\0")
        && string.CompareOrdinal(end, _lastKey) <= 0
            ? "d"
            : end;

    private string Value() => One("", "x", "y", "z");

    private string Revision() => $"@{_random.Next(-6, 2)}";

    private long Lease() => One(1, 2, 3, 4, -5);

    private bool Chance(int oneIn) => _random.Next(oneIn) == 0;

    private T One<T>(params T[] choices) => choices[_random.Next(choices.Length)];

    private object[] Some(int most, Func<object> make) =>
        [.. Enumerable.Range(0, _random.Next(most + 1)).Select(_ => make())];
}
