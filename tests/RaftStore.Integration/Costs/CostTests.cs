using RaftStore.Etcd;

namespace RaftStore.Integration.Costs;

/// <summary>
/// No request may take much more than its size and its metered cost explain. tests/VERIFICATION.md describes the search.
/// </summary>
public sealed class CostTests(ITestOutputHelper output)
{
    /// <summary>Half the default, which keeps each admitted request short.</summary>
    private const int SearchCostLimit = 1_500_000;

    /// <summary>The most findings that are shrunk, so that each gets some time.</summary>
    private const int MaxShrunk = 4;

    /// <summary>Small scenarios that once took far more than their size, or that <c>SCENARIO</c> names.</summary>
    public static TheoryData<string> Known =>
        Environment.GetEnvironmentVariable("SCENARIO") is { } text
            ? [.. text.Split(';')]
            :
            [
                "Txn Keys=16384 Compares=128 Puts=1 RangeKeys=16384",
                "Txn Keys=4096 Prefixes=2 LeasedKeys=4096 Puts=512 WithLease=1",
                "Delete Keys=128 RangeKeys=16384 Watches=4096 DistinctWatches=1",
            ];

    [Theory]
    [MemberData(nameof(Known))]
    public async Task KnownRequest_OnRealNodes_StaysWithinItsBounds(string scenario)
    {
        using TrialRunner runner = new(
            Environment.GetEnvironmentVariable("SCENARIO") is null ? 40_000 : SearchCostLimit
        );
        List<Trial> trials = [];
        foreach (Trial trial in await runner.RunAsync(Scenario.Parse(scenario)))
        {
            trials.Add(await runner.ConfirmAsync(trial));
        }

        output.WriteLine(string.Join('\n', trials));
        Assert.DoesNotContain(trials, trial => trial.Score > 1);
    }

    [Fact]
    public async Task Writes_AsLargeAsTheDefaultsAllow_HoldUpOthersForLessThanHalfOfAFill()
    {
        const int Lease = 7;
        int cost = Kv.KvLimits.Default.MaxRequestCost;
        int reverted = cost / 9;
        using MeteredCluster cluster = new(cost, maxMemory: "768MiB");
        await cluster.StartAsync();
        AccountClient root = cluster.Root;
        await root.CallAsync(EtcdMethods.LeaseGrant, new LeaseGrantRequest { Id = Lease, Ttl = 3600 });
        Dictionary<string, double> blockedMs = [];

        await FillAsync("l/", cost / 3, Lease);
        await Assert.ThrowsAsync<Grpc.Core.RpcException>(() => FillAsync("more/", count: 1, Lease));
        await BlockAsync("revoke", () => root.CallAsync(EtcdMethods.LeaseRevoke, new() { Id = Lease }));
        double fillMs = await cluster.CpuMsOfAsync(() => FillAsync("d/", cost / 2, lease: 0));
        output.WriteLine($"fill: {fillMs:F0} ms");
        await BlockAsync("delete", () => root.JsonAsync(HttpMethod.Delete, "/v1/kv?prefix=d/"));
        long empty = await RevisionAsync();
        await FillAsync("r/", reverted, lease: 0);
        long full = await RevisionAsync();
        await BlockAsync("revert to nothing", () => RevertAsync(empty));
        await BlockAsync("revert to all", () => RevertAsync(full));

        Assert.All(blockedMs, write => Assert.InRange(write.Value, 0, fillMs / 2));

        async Task BlockAsync(string name, Func<Task> send)
        {
            (string? refusal, blockedMs[name]) = await cluster.BlockAsync(send);
            output.WriteLine($"{name}: {blockedMs[name]:F0} ms");
            Assert.Null(refusal);
        }

        // The keys are written in a scattered order, so that their versions are scattered in memory too.
        Task FillAsync(string prefix, int count, long lease) =>
            root.WriteAsync(
                Enumerable
                    .Range(0, count)
                    .Select(i => EtcdCaller.Bytes($"{prefix}{i * 7_919L % count:D7}"))
                    .Select(key => new RequestOp
                    {
                        RequestPut = new() { Key = key, Lease = lease },
                    }),
                bytesEach: 64
            );
        Task RevertAsync(long revision) =>
            root.JsonAsync(HttpMethod.Post, "/v1/revert?prefix=r/", new { to = $"{revision}" });
        async Task<long> RevisionAsync() => (await root.CallAsync(EtcdMethods.Status, new())).Header!.Revision;
    }

    [Fact]
    public async Task Writes_OnAMillionMostlyDeletedKeys_HoldUpOthersForLessThanHalfOfTheFill()
    {
        const int Keys = 1_000_000,
            Gap = 4000;
        using MeteredCluster cluster = new(Kv.KvLimits.Default.MaxRequestCost, maxMemory: "4GiB");
        await cluster.StartAsync();
        AccountClient root = cluster.Root;
        double fillMs = await cluster.CpuMsOfAsync(() =>
            root.WriteAsync(
                Enumerable.Range(0, Keys).Select(key => Operations.Put($"t/{key:D7}", new byte[16])),
                bytesEach: 64
            )
        );
        output.WriteLine($"fill: {fillMs:F0} ms");
        long filled = (await root.CallAsync(EtcdMethods.Range, new RangeRequest { Key = Key(0) })).Header!.Revision;
        Compare compare = new()
        {
            Key = Key(0),
            RangeEnd = Key(Keys),
            Result = CompareResult.Greater,
        };
        RequestOp compares = new() { RequestTxn = new() { Compare = [.. Enumerable.Repeat(compare, 10)] } };
        RequestOp read = new()
        {
            RequestRange = new()
            {
                Key = Key(0),
                RangeEnd = Key(Keys),
                Limit = 1,
                SortTarget = SortTarget.Value,
            },
        };
        (string Name, bool IsAccepted, Func<Task> Send)[] writes =
        [
            ("compare all keys", false, () => TransactAsync([compares])),
            ("delete most keys", true, () =>
                TransactAsync(Enumerable.Range(0, Keys / Gap).Select(i => Delete((i * Gap) + 1, (i + 1) * Gap)))
            ),
            ("compare 1,190 times", true, () => TransactAsync(Enumerable.Repeat(compares, 119))),
            ("compare 5,900 times", false, () => TransactAsync(Enumerable.Repeat(compares, 590))),
            ("sort 5,900 times", true, () => TransactAsync(Enumerable.Repeat(read, 5900))),
            ("set a quota", true, () => root.JsonAsync(HttpMethod.Put, "/v1/quotas?prefix=t/", new { maxKeys = Keys })),
            ("revert all keys", false, () => RevertAsync("t/")),
            ("revert 100,000 keys", true, () => RevertAsync("t/00")),
            ("delete 5,900 times", true, () => TransactAsync(Enumerable.Repeat(Delete(0, Keys), 5900))),
            ("compact all of that", true, CompactAsync),
        ];
        List<string> failures = [];
        foreach ((string name, bool isAccepted, Func<Task> send) in writes)
        {
            (string? refusal, double blockingMs) = await cluster.BlockAsync(send);
            output.WriteLine($"{name}: {blockingMs:F0} ms. {refusal}");
            bool isAsExpected = isAccepted ? refusal is null : refusal?.Contains("requestCostMax") == true;
            if (!isAsExpected || blockingMs > fillMs / 2)
            {
                failures.Add(name);
            }
        }

        Assert.Empty(failures);

        static ReadOnlyMemory<byte> Key(int number) => EtcdCaller.Bytes($"t/{number:D7}");
        static RequestOp Delete(int start, int end) =>
            new()
            {
                RequestDeleteRange = new() { Key = Key(start), RangeEnd = Key(end) },
            };
        Task RevertAsync(string prefix) =>
            root.JsonAsync(HttpMethod.Post, $"/v1/revert?prefix={prefix}", new { to = $"{filled}" });
        Task TransactAsync(IEnumerable<RequestOp> operations) =>
            root.CallAsync(
                EtcdMethods.Txn,
                new TxnRequest { Success = Operations.Nest([.. operations, Operations.Put("written", new byte[1])]) }
            );

        async Task CompactAsync()
        {
            long revision = (await root.CallAsync(EtcdMethods.Range, new RangeRequest { Key = Key(0) }))
                .Header!
                .Revision;
            await root.CallAsync(EtcdMethods.Compact, new CompactionRequest { Revision = revision });
            await Eventually.HoldsAsync("the million deletes are dropped", async () =>
                (await root.MetricsAsync())["raftstore_quota_history_bytes"] < 64 << 20
            );
        }
    }

    [Fact]
    public async Task RandomRequests_OnRealNodes_StayWithinTheirBounds()
    {
        Assert.SkipUnless(
            Environment.GetEnvironmentVariable("SCENARIO") is null,
            "SCENARIO names the requests to measure."
        );
        (int seed, TimeSpan time) = (Knobs.Seed, TimeSpan.FromSeconds(Knobs.Number("SEARCH_SECONDS") ?? 300));
        using TrialRunner runner = new(SearchCostLimit);
        CostSearch search = new(runner, seed, output.WriteLine);
        await search.SearchAsync(time * 0.75);

        Trial[] found = [.. search.Worst.Where(trial => trial.Score > 1).DistinctBy(trial => trial.Scenario)];
        Trial[] worst = found.Length > 0 ? [.. found.Take(MaxShrunk)] : [search.Worst.First()];
        List<Trial> shrunk = [];
        foreach (Trial trial in worst)
        {
            shrunk.Add(await search.ShrinkAsync(trial, time * 0.25 / worst.Length));
        }

        output.WriteLine(
            $"SEED={seed}: {runner.Runs} requests. Deleting a key takes {runner.KeyMs * 1000:F1} µs. The worst for each resource:"
        );
        output.WriteLine(string.Join('\n', search.Worst.DistinctBy(trial => trial.Resource)));
        output.WriteLine($"Shrunk:\n{string.Join('\n', shrunk)}");
        Assert.True(
            found.Length == 0,
            $"SEED={seed}. Repeat one with SCENARIO='…':\n{string.Join('\n', shrunk.Concat(found.Skip(MaxShrunk)))}"
        );
        Assert.True(
            runner.Refusals.Count < runner.Runs / 4,
            $"Too few requests were admitted:\n{string.Join('\n', runner.Refusals.Distinct())}"
        );
        output.WriteLine(
            $"{runner.Refusals.Count} refusals:\n{string.Join('\n', runner.Refusals.Distinct().Take(10))}"
        );
    }
}
