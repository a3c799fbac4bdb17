using RaftStore.Contracts;
using RaftStore.Etcd;
using RaftStore.Kv.Commands;
using RaftStore.Node.Runtime;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;
using RaftStore.Services.Keys;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Tenants;

/// <summary>
/// An account that sends valid requests of random sizes, as many at once as it likes, and reads its responses when it
/// likes. Its requests may fail. Those of other clients may not.
/// </summary>
internal sealed class HostileTenant(ClientContext context, LeaseClients victims, int number)
{
    /// <summary>The quota of the tenant's prefix.</summary>
    public const int MaxBytes = 768 << 10,
        MaxKeys = 3_000;

    private const int Workers = 3;
    private const int HotKeys = 200;
    private const int MaxValueBytes = 24 << 10;
    private const int MaxReadBytes = 256 << 10;

    private readonly RandomStream _random = context.RandomFor($"tenant {number}");

    // These two only keep a run short.
    private int _requestsLeft = 2_500;
    private long _bytesLeft = 5 << 20;

    public ServiceClient Client { get; } = new(context, $"tenant{number}", address: 10 + number) { Connections = 8 };

    /// <summary>
    /// The prefixes of the tenant's role. Most of its keys are under the first, and only that has a quota.
    /// </summary>
    public string[] Prefixes { get; } = [.. "tuv".Select(letter => $"{letter}{number}/")];

    public string Prefix => Prefixes[0];

    private KvRange Keys => KvRange.Prefix(Bytes(Prefix));

    private bool MayGoOn => !context.IsEnding && _requestsLeft > 0;

    public void Start()
    {
        // Each run leaves out some actions, so that the others go further (swarm testing).
        Func<Task>[] all =
        [
            FillAsync,
            FloodAsync,
            FloodAsync,
            TransactAsync,
            CountAsync,
            WatchAsync,
            WatchAsync,
            RenewAsync,
            DrainAsync,
            TrespassAsync,
            TryLimitsAsync,
            UndoAsync,
        ];
        Func<Task>[] actions = [FloodAsync, .. all.Where(_ => !_random.OneIn(3))];
        for (int i = 0; i < Workers; i++)
        {
            context.Start(async () =>
            {
                for (; !context.IsEnding; await context.DelayAsync(_random.Between(1, 1_000)))
                {
                    await actions[_random.Below(actions.Length)]();
                }
            });
        }
    }

    private static byte[] Bytes(string text) => Encoding.ASCII.GetBytes(text);

    private string KeyOf(int key, int prefix = 0) => $"{Prefixes[prefix]}{key:D4}";

    /// <summary>
    /// A number from 1 to the maximum. Each order of magnitude is about equally likely, and so is the maximum.
    /// </summary>
    private int DrawSize(int most) =>
        _random.OneIn(3) ? most : (int)_random.Between(1, Math.Max(1, most >> _random.Below(1 + int.Log2(most))));

    /// <summary>Sends a random number of requests, with a random concurrency and pace.</summary>
    private Task RepeatAsync(int mostRequests, Func<Task> request)
    {
        (int left, int pauseMs) = (DrawSize(mostRequests), _random.Below(10));
        return Task.WhenAll(
            Enumerable
                .Range(0, _random.OneIn(2) ? 1 : DrawSize(left))
                .Select(async _ =>
                {
                    for (; MayGoOn && left-- > 0; await context.DelayAsync(pauseMs))
                    {
                        _requestsLeft--;
                        await request();
                    }
                })
        );
    }

    private async Task FillAsync()
    {
        int prefixes = 1 + _random.Below(Prefixes.Length);
        LeaseBinding lease =
            _random.OneIn(2)
            && (await Client.WriteAsync(new GrantLeaseCommand(0, _random.Between(1_000, 20_000)))).Result.Lease
                is { } granted
                ? LeaseBinding.Of(granted.Id)
                : LeaseBinding.None;
        Moment before = Moment.FromRevision(context.Reference.View.Revision);
        for (int key = HotKeys; key < MaxKeys && MayGoOn; )
        {
            KvOperations puts = new();
            for (int i = 0; i < 100; i++)
            {
                puts.Put(
                    new PutCommand(
                        Bytes(KeyOf(key++, prefix: _random.OneIn(50) ? _random.Below(prefixes) : 0)),
                        "small"u8,
                        lease: lease
                    )
                );
            }

            _requestsLeft -= 10;
            await Client.WriteAsync(new KvTransaction([], puts, new KvOperations()));

            // A revert of all the keys would cost too much.
            if (key == HotKeys + 300 && _random.OneIn(2))
            {
                await RevertAsync(before);
            }
        }

        context.World.Coverage.Hit("store had thousands of keys", context.Reference.View.KeyCount > 2000 ? 1 : 0);
    }

    private Task FloodAsync()
    {
        (byte[] value, int keys, bool deletes) = (
            new byte[DrawSize(MaxValueBytes)],
            DrawSize(HotKeys),
            _random.OneIn(2)
        );
        return RepeatAsync((int)Math.Clamp(_bytesLeft / 2 / value.Length, 1, 800), async () =>
        {
            string key = KeyOf(_random.Below(keys));
            _bytesLeft -= value.Length;
            await Client.PutAsync(key, value);
            if (deletes)
            {
                await Client.WriteAsync((host, call) => host.Store.WriteAsync(call, new DeleteCommand(Bytes(key))));
            }
        });
    }

    /// <summary>
    /// Puts a key and a value that are each small, at their limit or just above it. Any exception in the node fails the
    /// run.
    /// </summary>
    private async Task TryLimitsAsync()
    {
        (int keyBytes, int valueBytes) = (DrawAround(HardLimits.MaxKeyBytes), DrawAround(HardLimits.MaxValueBytes));

        // The simulated log is too small for a long value that the node would accept.
        if (valueBytes != HardLimits.MaxValueBytes || keyBytes + valueBytes > Replica.MaxCommandBytes)
        {
            (_, Problem? problem) = await Client.PutAsync(Prefix.PadRight(keyBytes, 'k'), new byte[valueBytes]);
            SimAssert.That(
                problem is not null || (keyBytes <= HardLimits.MaxKeyBytes && valueBytes <= HardLimits.MaxValueBytes),
                $"a key of {keyBytes} bytes with a value of {valueBytes} is stored"
            );
        }

        int DrawAround(int limit) => _random.OneIn(3) ? 0 : limit + _random.Below(2);
    }

    private Task TransactAsync() => RepeatAsync(mostRequests: 8, async () =>
        {
            KvCompare compare = new(
                Keys.Start,
                Keys,
                KvCompareTarget.Version,
                KvCompareOperator.Greater,
                Number: -1,
                Value: default
            );
            KvOperations operations = new();
            for (int left = DrawSize(60); left > 0; left--)
            {
                operations.Read(
                    new RangeQuery(Keys)
                    {
                        CountOnly = _random.OneIn(2),
                        Limit = 1,
                        Order = (RangeSortOrder)_random.Below(3),
                    }
                );
            }

            KvCompare[] compares = [.. Enumerable.Repeat(compare, DrawSize(60))];
            for (int left = DrawSize(8) - 1; left > 0; left--)
            {
                operations.Transact(new KvTransaction(compares, new KvOperations(), new KvOperations()));
            }

            operations.Delete(new DeleteCommand(Bytes(KeyOf(0))));
            (_, Problem? problem) = await Client.WriteAsync(
                new KvTransaction(compares, operations, new KvOperations())
            );
            context.World.Coverage.Hit("costly request refused", problem?.Type == ProblemType.RangeTooLarge ? 1 : 0);
        });

    /// <summary>
    /// Counts and compares its keys in a read-only transaction, while writes are applied between the time slices.
    /// </summary>
    private async Task CountAsync() =>
        await Client.CallAsync<bool>(
            async (host, call) =>
            {
                using ReadOutcome read = await host.Store.ScanAsync(call, default);
                if (read.Reader is not { } reader)
                {
                    return default;
                }

                KvOperations counts = new();
                for (int left = DrawSize(16); left > 0; left--)
                {
                    counts.Read(new RangeQuery(Keys) { CountOnly = true });
                }

                KvCompare isOld = new(
                    Keys.Start,
                    Keys with
                    {
                        End = Bytes(KeyOf(HotKeys)),
                    },
                    KvCompareTarget.ModRevision,
                    KvCompareOperator.Less,
                    reader.View.Revision + 1,
                    Value: default
                );
                long expected = CountItems(reader, new RangeQuery(Keys) { KeysOnly = true });
                ReadOnlyTransaction reading = reader.Read(new KvTransaction([isOld], counts, new KvOperations()));
                try
                {
                    KvResult result;
                    do
                    {
                        await host.Node.DelayAsync(_random.Below(1_000));
                    } while (!reading.TryFinish(out result));

                    SimAssert.That(
                        result.Status != KvStatus.ComparisonFailed
                            && result.Parts.All(part => part.Deleted == expected),
                        $"a read of {expected} keys on {host.Node.Id} sees later writes"
                    );
                    bool isOvertaken =
                        result.Parts.Count > 0 && host.Node.StartedReplica.View?.Revision > result.Revision;
                    context.World.Coverage.Hit("count corrected for later writes", isOvertaken ? 1 : 0);
                }
                catch (RevisionCompactedException)
                {
                    // The reader may expire, but it may not lie.
                }

                return default;
            }
        );

    /// <summary>
    /// Reads the history of the whole store, and reverts its own prefix back and forth. I16: the history shows only its
    /// own keys.
    /// </summary>
    private Task UndoAsync() => RepeatAsync(mostRequests: 20, async () =>
        {
            Moment moment = _random.OneIn(3)
                ? Moment.FromAge(TimeSpan.FromMilliseconds(DrawSize(10_000)))
                : Moment.FromRevision(
                    _random.Between(context.Reference.View.CompactedRevision, context.Reference.View.Revision)
                );
            if (_random.OneIn(2))
            {
                await RevertAsync(moment);
                return;
            }

            IEnumerable<byte[]>? shown = _random.OneIn(2)
                ? (await Client.DiffAsync("", moment, to: null, DrawSize(1000))).Value
                : (await Client.ListChangesAsync("", moment, DrawSize(1000))).Value?.Revisions.SelectMany(
                    revision => revision.Changes,
                    (_, change) => change.Key
                );
            foreach (
                string key in context.Profile.HasAccounts
                    ? (shown ?? []).Select(bytes => Encoding.ASCII.GetString(bytes))
                    : []
            )
            {
                SimAssert.That(
                    Prefixes.Any(prefix => key.StartsWith(prefix)),
                    $"the history shows {key} to {Client.User}"
                );
            }
        });

    private async Task RevertAsync(Moment moment)
    {
        RevertResponse? reverted = (await Client.RevertAsync(Prefix, moment, unchangedSince: null)).Value;
        context.World.Coverage.Hit("revert of hundreds of keys", reverted?.Puts + reverted?.Deletes > 200 ? 1 : 0);
    }

    private async Task RenewAsync()
    {
        if ((await Client.WriteAsync(new GrantLeaseCommand(0, TtlMs: 1000))).Result.Lease is { Id: var id })
        {
            await RepeatAsync(mostRequests: 400, () =>
                Client.WriteAsync((host, call) => host.Leases.RenewAsync(call, id), RequiredPermission.Authenticated)
            );
        }
    }

    /// <summary>Opens many watches, and leaves them open in the background.</summary>
    private Task WatchAsync()
    {
        WatchConnection connection = Client.Watch(isGrpc: true);
        (int shape, long start) = (_random.Below(3), _random.OneIn(4) ? context.Reference.View.WatchableRevision : 0);
        for (int i = DrawSize(600); i > 0; i--)
        {
            // One key each, the same range for all, or different ranges that cover the same keys.
            byte[] key = shape == 0 ? Bytes(KeyOf(i % HotKeys)) : Bytes(Prefix);
            ReadOnlyMemory<byte> end =
                shape == 0 ? default
                : shape == 1 ? Keys.End!.Value
                : Bytes(KeyOf(HotKeys + i));
            connection.Send(
                new WatchRequest
                {
                    CreateRequest = new()
                    {
                        Key = key,
                        RangeEnd = end,
                        StartRevision = start,
                        PrevKv = _random.OneIn(2),
                    },
                }
            );
        }

        context.Start(() => ReadLazilyAsync(connection));
        return Task.CompletedTask;
    }

    /// <summary>Reads quickly or slowly, and then stops reading, like a client that hangs or has vanished.</summary>
    private async Task ReadLazilyAsync(WatchConnection connection)
    {
        (long stopMs, long closeMs) = (
            context.NowMs + _random.Between(100, 4_000),
            context.NowMs + _random.Between(100, 12_000)
        );
        int pauseMs = _random.OneIn(2) ? 0 : DrawSize(100);
        for (
            ;
            context.NowMs < stopMs && connection.SentBytes < MaxReadBytes && !connection.IsClosed;
            await context.DelayAsync(pauseMs)
        )
        {
            WatchResponse? response = await connection.ReadAsync(timeoutMs: 100);
            context.World.Coverage.Hit(
                "watch refused for lack of memory",
                response is { Created: true, Canceled: true } ? 1 : 0
            );
        }

        while (context.NowMs < closeMs && !context.IsEnding)
        {
            await context.DelayAsync(100);
        }

        connection.Close();
    }

    /// <summary>
    /// Deletes all keys as a queue's consumer does, and pauses before it reads them. Nobody else has them, so the
    /// response must be whole.
    /// </summary>
    private async Task DrainAsync() =>
        await Client.CallAsync<bool>(
            async (host, call) =>
            {
                long installed = host.Node.StartedReplica.Counters.SnapshotsInstalled;
                using ChangeOutcome outcome = await host.Store.DeleteWithPreviousAsync(call, Keys);
                if (outcome is { Problem: null, Result.Deferred: { } deleted })
                {
                    await host.Node.DelayAsync(_random.Below(6_000));
                    long count = CountItems(outcome.Reader!, deleted);
                    SimAssert.That(
                        count == outcome.Result.Deleted
                            || host.Node.StartedReplica.Counters.SnapshotsInstalled > installed
                            || host.Node.StartedReplica.View is null,
                        $"{host.Node.Id} returns {count} of {outcome.Result.Deleted} deleted keys to a client that paused"
                    );
                    context.World.Coverage.Hit(
                        "deleted values read after their compaction",
                        host.Node.StartedReplica.View?.CompactedRevision > deleted.Revision ? 1 : 0
                    );
                }

                return default;
            }
        );

    private static long CountItems(KvReader reader, RangeQuery query)
    {
        try
        {
            return reader.Read(query).Items().Count();
        }
        catch (RevisionCompactedException)
        {
            return 0;
        }
    }

    /// <summary>I16: nothing that belongs to another account can be read or changed.</summary>
    private async Task TrespassAsync()
    {
        if (!context.Profile.HasAccounts)
        {
            return;
        }

        long lease = victims.LockLease;
        AcquireLockCommand acquire = new(
            Encoding.UTF8.GetBytes(LeaseClients.LockName),
            Owner: "",
            TtlMs: 1000,
            Waits: false
        );
        (string What, Problem? Problem)[] attempts =
        [
            ("reads a key", (await Client.GetAsync("key0")).Problem),
            ("writes a key", (await Client.PutAsync("key0", [])).Problem),
            (
                "reverts a prefix",
                (
                    await Client.RevertAsync(
                        "key",
                        Moment.FromRevision(context.Reference.View.Revision),
                        unchangedSince: null
                    )
                ).Problem
            ),
            ("takes the lock", (await Client.WriteAsync(acquire)).Problem),
            (
                "revokes a lease",
                lease == 0
                    ? Authorizer.Refuse(isAuthenticated: true)
                    : (await Client.WriteAsync(new RevokeLeaseCommand(lease))).Problem
            ),
        ];
        foreach ((string what, Problem? problem) in attempts)
        {
            SimAssert.That(problem is not null, $"{Client.User} {what} of another account");
            context.World.Coverage.Hit("trespass forbidden", problem?.Type == ProblemType.Forbidden ? 1 : 0);
        }
    }
}
