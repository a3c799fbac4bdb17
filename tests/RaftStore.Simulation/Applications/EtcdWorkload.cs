using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Kv.Tables;
using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Http;
using RaftStore.Simulation.Leases;
using RaftStore.Simulation.Tenants;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Applications;

/// <summary>
/// An application that logs in, and uses etcd's API over gRPC. Each call goes to a random node, and each response is
/// compared with the committed changes.
/// </summary>
internal sealed class EtcdWorkload(Application app, SimulatedServers servers)
{
    private const string Prefix = Application.Prefix + "key/";
    private const string LockName = Application.Prefix + "lock";
    private const string ForeignKey = "foreign";
    private const int KeyCount = 4;

    private static readonly RangeRequest AllKeys = new()
    {
        Key = Bytes(Prefix),
        RangeEnd = KvRange.Prefix(Bytes(Prefix)).End!.Value,
    };

    private readonly int _faultsPerMille = app.DrawFaultsPerMille();
    private readonly string _lastKey = $"{Prefix}last-{app.Machine.Name}";
    private readonly HashSet<string> _committedValues = [];

    // For each lease that the application has not revoked: the true time until which it must live.
    private readonly SortedDictionary<long, long> _promises = [];
    private string? _token;
    private int _values;

    private CommittedKeys Keys => app.Keys;

    private long NowMs => app.Machine.World.Events.NowMs;

    public async Task RunAsync()
    {
        Keys.Changed += change =>
            SimAssert.That(
                !change.Key.StartsWith(Prefix) || _committedValues.Add(change.Value!),
                $"the put {change} takes effect twice"
            );
        Keys.Committed += CheckPromises;
        AuthenticateRequest login = new()
        {
            Name = Application.User,
            Password = ServiceClient.PasswordOf(Application.User),
        };
        while (_token is null)
        {
            AuthenticateResponse? response = await TryAsync("login", () =>
                Connect().CallAsync(EtcdMethods.Authenticate, login)
            );
            _token = response?.Token;
        }

        await Task.WhenAll(
            app.Machine.Start("puts", PutAllAsync),
            app.Machine.Start("ranges", () => app.RepeatAsync(maxPauseMs: 200, ReadAsync)),
            app.Machine.Start("trespasses", () => app.RepeatAsync(maxPauseMs: 1_000, TrespassAsync)),
            app.Machine.Start("watch", WatchAsync),
            app.Machine.Start("leases", () => app.RepeatAsync(maxPauseMs: 300, HoldLeaseAsync))
        );
    }

    private static byte[] Bytes(string text) => Encoding.UTF8.GetBytes(text);

    private static KeyVersion VersionOf(KeyValue item) =>
        new(Encoding.UTF8.GetString(item.Key.Span), Encoding.UTF8.GetString(item.Value.Span), item.ModRevision);

    private async Task PutAllAsync()
    {
        await app.RepeatAsync(maxPauseMs: 200, () => PutAsync($"{Prefix}{app.Random.Below(KeyCount)}"));
        await PutAsync(_lastKey);
    }

    /// <summary>
    /// A put has taken effect at the revision of its response. Half of the puts are transactions that compare and swap.
    /// </summary>
    private async Task PutAsync(string key)
    {
        string value = $"{app.Machine.Name}.{_values++}";
        PutRequest put = new() { Key = Bytes(key), Value = Bytes(value) };
        ResponseHeader? header = await TryAsync($"put '{value}'", async () =>
        {
            if (key == _lastKey || app.Random.OneIn(2))
            {
                PutResponse response = await Connect().CallAsync(EtcdMethods.Put, put);
                return response.Header;
            }

            long expected = Keys.At(key, Keys.View.Revision)?.Revision ?? 0;
            Compare unchanged = new()
            {
                Key = put.Key,
                Target = CompareTarget.Mod,
                ModRevision = expected,
            };
            TxnResponse swap = await Connect()
                .CallAsync(
                    EtcdMethods.Txn,
                    new TxnRequest { Compare = [unchanged], Success = [new() { RequestPut = put }] }
                );
            long found = Keys.At(key, swap.Header!.Revision - (swap.Succeeded ? 1 : 0))?.Revision ?? 0;
            SimAssert.That(
                swap.Succeeded == (found == expected),
                $"a transaction expects {key} at {expected}, finds {found}, and says {swap.Succeeded}"
            );
            app.Coverage.Hit("comparison failed over gRPC", swap.Succeeded ? 0 : 1);
            return swap.Succeeded ? swap.Header : null;
        });
        if (header is not null)
        {
            SimAssert.That(
                Keys.At(key, header.Revision) == new KeyVersion(key, value, header.Revision),
                $"revision {header.Revision} lacks '{value}'"
            );
            Keys.Observe(header.Revision);
        }
    }

    /// <summary>
    /// A range is the state of its revision, which is no older than anything that was seen before the call.
    /// </summary>
    private async Task ReadAsync()
    {
        long oldest = Keys.Observed;
        RangeResponse? range = await TryAsync("range", () => Connect().CallAsync(EtcdMethods.Range, AllKeys));
        if (range is not null)
        {
            long revision = range.Header!.Revision;
            KeyVersion[] found = [.. (range.Kvs ?? []).Select(VersionOf)];
            SimAssert.That(
                revision >= oldest && found.SequenceEqual(Keys.AllAt(Prefix, revision)),
                $"after revision {oldest} was seen, a range of revision {revision} has [{string.Join(", ", found.AsEnumerable())}]"
            );
            Keys.Observe(revision);
        }
    }

    /// <summary>Nobody reads or writes a key without a token, or outside the prefix of its account.</summary>
    private async Task TrespassAsync()
    {
        bool isAnonymous = app.Random.OneIn(2);
        bool isPut = app.Random.OneIn(2);
        GrpcCaller caller = isAnonymous ? Connect(token: null) : Connect();
        byte[] key = Bytes(isAnonymous ? Prefix : ForeignKey);
        StatusCode refusal = isAnonymous ? StatusCode.InvalidArgument : StatusCode.PermissionDenied;
        await TryAsync<object?>("trespass", async () =>
        {
            try
            {
                Task call = isPut
                    ? caller.CallAsync(EtcdMethods.Put, new() { Key = key })
                    : caller.CallAsync(EtcdMethods.Range, new() { Key = key });
                await call;
            }
            catch (RpcException refused) when (refused.StatusCode == refusal)
            {
                app.Coverage.Hit(isAnonymous ? "call without a token refused" : "call outside the permissions refused");
                return null;
            }

            throw new SimulationFailureException(
                $"{app.Machine.Name} may use {Encoding.UTF8.GetString(key)} {(isAnonymous ? "without" : "with")} its token"
            );
        });
    }

    /// <summary>
    /// A watch reports every change once and in order, also when it continues on another node, until it sees the
    /// application's last put.
    /// </summary>
    private async Task WatchAsync()
    {
        long position = Keys.View.Revision;
        bool hasSeenLast = false;
        for (int streams = 0; !hasSeenLast; streams++)
        {
            WatchCreateRequest create = new()
            {
                Key = AllKeys.Key,
                RangeEnd = AllKeys.RangeEnd,
                StartRevision = position + 1,
            };
            using GrpcStream<WatchRequest, WatchResponse> stream = Connect()
                .Open(EtcdMethods.Watch, new() { CreateRequest = create });
            while (!hasSeenLast && await TryAsync("watch", stream.ReadAsync, mustSucceed: false) is { } response)
            {
                if (response.Canceled)
                {
                    SimAssert.That(
                        response.CompactRevision > position
                            && response.CompactRevision <= Keys.View.CompactedRevision + 1,
                        $"a watch after revision {position} is cancelled: '{response.CancelReason}', compacted up to {response.CompactRevision}"
                    );
                    position = response.CompactRevision;
                    hasSeenLast = Keys.At(_lastKey, position) is not null;
                    break;
                }

                if (response.Events is [.., { Kv.ModRevision: var newest }])
                {
                    KeyVersion[] reported = [.. response.Events.Select(change => VersionOf(change.Kv!))];
                    SimAssert.That(
                        newest > position && reported.SequenceEqual(Keys.Changes(Prefix, position, newest)),
                        $"after revision {position}, a watch of {app.Machine.Name} reports [{string.Join(", ", reported.AsEnumerable())}]"
                    );
                    app.Coverage.Hit("watch continued on another gRPC stream", streams > 0 ? 1 : 0);
                    position = newest;
                    hasSeenLast = Keys.At(_lastKey, position) is not null;
                }
            }
        }
    }

    /// <summary>
    /// Grants a lease, and waits for a lock while a stream keeps the lease alive. Then it revokes or abandons the
    /// lease.
    /// </summary>
    private async Task HoldLeaseAsync()
    {
        long sentMs = NowMs;
        LeaseGrantResponse? lease = await TryAsync("grant", () =>
            Connect().CallAsync(EtcdMethods.LeaseGrant, new() { Ttl = app.Random.Between(2, 4) })
        );
        if (lease is null)
        {
            return;
        }

        _promises[lease.Id] = sentMs + (1000 * lease.Ttl);
        await Task.WhenAll(KeepAliveAsync(lease.Id), LockAsync(lease.Id));
        if (!app.Random.OneIn(4))
        {
            _promises.Remove(lease.Id);
            await TryAsync(
                "revoke",
                () => Connect().CallAsync(EtcdMethods.LeaseRevoke, new() { Id = lease.Id }),
                lease.Id
            );
        }
    }

    private async Task KeepAliveAsync(long id)
    {
        long sentMs = NowMs;
        LeaseKeepAliveRequest renewal = new() { Id = id };
        using GrpcStream<LeaseKeepAliveRequest, LeaseKeepAliveResponse> stream = Connect()
            .Open(EtcdMethods.LeaseKeepAlive, renewal);
        for (
            long left = app.Random.Between(1, 5);
            left > 0 && await TryAsync("renewal", stream.ReadAsync, mustSucceed: false) is { } renewed;
            left--
        )
        {
            if (renewed.Ttl == 0)
            {
                SimAssert.That(!IsAlive(id), $"a node says that lease {id} has ended, but it has not");
                return;
            }

            _promises[id] = Math.Max(_promises.GetValueOrDefault(id), sentMs + (1000 * renewed.Ttl));
            app.Coverage.Hit("lease renewed on a gRPC stream");
            await app.Machine.DelayAsync(app.Random.Between(1, 700));
            sentMs = NowMs;
            stream.Write(renewal);
        }
    }

    /// <summary>When a lock is granted, no older claim is left.</summary>
    private async Task LockAsync(long lease)
    {
        LockRequest request = new() { Name = Bytes(LockName), Lease = lease };
        bool mustWait = Keys.AllAt(LockName, Keys.View.Revision).Any();
        LockResponse? granted = await TryAsync(
            "lock",
            () => Connect().CallAsync(EtcdMethods.Lock, request),
            lease,
            mustSucceed: false
        );
        KeyVersion? own = granted is null
            ? null
            : Keys.At(Encoding.UTF8.GetString(granted.Key.Span), Keys.View.Revision);
        if (own is not null)
        {
            KeyVersion oldest = Keys.AllAt(LockName, Keys.View.Revision).MinBy(claim => claim.Revision)!;
            SimAssert.That(oldest == own, $"the lock is granted to {own}, although {oldest} is older");
            app.Coverage.Hit("lock granted over gRPC after a wait", mustWait ? 1 : 0);
        }
    }

    private bool IsAlive(long lease) => Keys.View.Table<LeasesView>().Find(lease) is not null;

    private void CheckPromises()
    {
        foreach ((long id, long untilMs) in _promises.Where(promise => !IsAlive(promise.Key)).ToArray())
        {
            SimAssert.That(
                NowMs >= untilMs - LeaseInvariants.ToleranceMs,
                $"lease {id} ends {untilMs - NowMs} ms sooner than its holder was told"
            );
            app.Coverage.Hit("lease of a gRPC client expired");
            _promises.Remove(id);
        }
    }

    private GrpcCaller Connect() => Connect(_token);

    private GrpcCaller Connect(string? token)
    {
        // A learner refuses most calls, as in etcd.
        Uri[] voters =
        [
            .. app.Machine.World.Invariants.CommittedConfiguration.Configuration.Voters.Select(voter =>
                SimulatedServers.AddressOf(voter.Name)
            ),
        ];
        return new GrpcCaller(app.Machine, servers, voters[app.Random.Below(voters.Length)], _faultsPerMille)
        {
            Token = token,
            RequiresLeader = app.Random.OneIn(2),
            Timeout = TimeSpan.FromSeconds(app.Random.Between(2, 8)),
        };
    }

    /// <summary>
    /// Makes a call. During the faults it may fail, but only with a status that a client would retry, or on a
    /// quarantined node.
    /// </summary>
    /// <param name="lease">The call may also fail if this lease has ended.</param>
    /// <param name="mustSucceed">False for a call that may outlast its timeout even without faults.</param>
    /// <returns>Null if the call has failed.</returns>
    private async Task<T?> TryAsync<T>(string what, Func<Task<T>> call, long? lease = null, bool mustSucceed = true)
        where T : class?
    {
        bool mayFail = !app.IsCalm || !mustSucceed;
        try
        {
            T response = await call();
            app.Coverage.Hit("call served after the faults", mayFail ? 0 : 1);
            return response;
        }
        catch (RpcException failure)
        {
            app.Machine.World.Trace.Print(
                $"{app.Machine.Name}: {what} fails with {failure.StatusCode}: {failure.Status.Detail}"
            );
            bool isTransient = failure.StatusCode is StatusCode.Unavailable or StatusCode.ResourceExhausted;

            // A quarantined node answers as a corrupt member of etcd does.
            bool isQuarantined =
                failure.StatusCode == StatusCode.DataLoss && app.Machine.World.Profile.Has(Fault.FalseHashes);
            SimAssert.That(
                (mayFail && (isTransient || isQuarantined)) || (lease is { } id && !IsAlive(id)),
                $"{what} of {app.Machine.Name} fails {(mayFail ? "without a cause" : "after the faults")} with {failure.StatusCode}: {failure.Status.Detail}"
            );
            await app.Machine.DelayAsync(app.Random.Between(1, 100));
            return default;
        }
    }
}
