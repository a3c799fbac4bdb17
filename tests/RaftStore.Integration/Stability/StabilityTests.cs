using System.Diagnostics;
using RaftStore.Client;

namespace RaftStore.Integration.Stability;

/// <summary>
/// Hard conditions must not look like a silent leader (ADR 59). Each may cost one election, and no lease. The clusters
/// have TLS and users.
/// </summary>
public sealed class StabilityTests(ITestOutputHelper output) : IAsyncLifetime
{
    private static readonly TimeSpan Duration = TimeSpan.FromSeconds(Knobs.Number("STABILITY_SECONDS") ?? 600);

    private readonly List<IDisposable> _owned = [];
    private LoopbackCluster _cluster = null!;
    private int _keys;

    public async ValueTask InitializeAsync() =>
        _cluster = await LoopbackCluster.StartSecuredAsync(3, "--enable-fault-injection");

    public ValueTask DisposeAsync()
    {
        _cluster.Dispose();
        _owned.ForEach(item => item.Dispose());
        return ValueTask.CompletedTask;
    }

    [Fact]
    public Task Leader_FloodedOnBusyCores_Stays()
    {
        _owned.AddRange(
            Enumerable
                .Range(0, Environment.ProcessorCount)
                .Select(_ => ServerProcess.StartProgram(["sha256sum", "/dev/zero"]))
        );
        return RunAsync(callers: 120, async client =>
        {
            await PutHundredAsync(client, keyCount: 5000);
            await client.ListAsync("k/");
        });
    }

    [Fact]
    public async Task Leader_LimitedTo100Millicores_Stays()
    {
        foreach (TestNode node in _cluster.Nodes)
        {
            Cgroup group = Cgroup.Create(limitBytes: 512 << 20);
            _owned.Add(group);
            group.LimitCpu(millicores: 100);
            node.Kill();
            node.Start(group.Runner);
        }

        await _cluster.AllReadyAsync();
        await RunAsync(callers: 32, client => client.PutAsync("k", "v"));
    }

    [Fact]
    public Task Leader_200MsAwayWithJitter_Stays() => RunAsync(callers: 1, async client =>
        {
            foreach (TestNode node in _cluster.Nodes)
            {
                string peers = string.Join(',', _cluster.Nodes.Except([node]).Select(peer => $"\"{peer.Name}\""));
                await node.Http.ExpectOkAsync(
                    HttpMethod.Post,
                    "/v1/faults",
                    $$"""{"to":[{{peers}}],"delayMs":{{Random.Shared.Next(50, 150)}}}"""
                );
            }

            await client.PutAsync("k", "v");
        });

    [Fact]
    public async Task Leader_WithSyncsOf500Ms_Stays()
    {
        await Task.WhenAll(
            _cluster.Nodes.Select(node =>
                node.Http.ExpectOkAsync(HttpMethod.Post, "/v1/faults", """{"stallLogMs":500}""")
            )
        );
        await RunAsync(callers: 32, client => client.PutAsync("k", "v"));
    }

    [Fact]
    public async Task Leader_TakingSnapshotsOfAMillionKeys_Stays()
    {
        const int keyCount = 1_000_000;
        await using RaftStoreClient filler = Connect(_cluster.Nodes);
        await Parallel.ForAsync(0, keyCount / 100, async (_, _) => await PutHundredAsync(filler, keyCount));
        long snapshotIndex = await LoopbackCluster.StatusNumberAsync(_cluster.Nodes[0], "snapshotIndex");

        await RunAsync(callers: 4, client => PutHundredAsync(client, keyCount));

        Assert.True(
            await LoopbackCluster.StatusNumberAsync(_cluster.Nodes[0], "snapshotIndex") > snapshotIndex,
            "The run was too short for a snapshot."
        );
    }

    [Fact]
    public Task Leader_PausingFor400Ms_Stays() => RunAsync(callers: 1, async client =>
        {
            await Eventually.PassAsync(TimeSpan.FromSeconds(3));
            TestNode leader = await _cluster.LeaderAsync();
            leader.Pause();
            await Eventually.PassAsync(TimeSpan.FromMilliseconds(400));
            leader.Resume();
            await client.PutAsync("k", "v");
        });

    private RaftStoreClient Connect(IEnumerable<TestNode> nodes) =>
        new($"{string.Join(',', nodes.Select(node => node.ClientAddress))};{_cluster.RootLogin};Timeout=1m");

    private async Task PutHundredAsync(RaftStoreClient client, int keyCount)
    {
        int end = Interlocked.Add(ref _keys, 100);
        TxnBuilder transaction = client.Txn();
        for (int number = end - 100; number < end; number++)
        {
            transaction.Put($"k/{number % keyCount}", new string('v', 256));
        }

        await transaction.CommitAsync();
    }

    /// <summary>Repeats a step while another client holds a lock with a lease of 10 s.</summary>
    private async Task RunAsync(int callers, Func<RaftStoreClient, Task> step)
    {
        await using RaftStoreClient holder = Connect(_cluster.Nodes);
        await using RaftStoreClient client = Connect(_cluster.Nodes);
        await using ILockHandle held = await holder.Locks.AcquireAsync(
            "held",
            new LockOptions { Ttl = TimeSpan.FromSeconds(10) }
        );
        long firstTerm = await _cluster.TermAsync();
        int steps = 0;
        Stopwatch clock = Stopwatch.StartNew();
        await Concurrently.RunAsync(callers, async _ =>
        {
            while (clock.Elapsed < Duration)
            {
                try
                {
                    await step(client);
                    Interlocked.Increment(ref steps);
                }
                catch (RaftStoreException refused) when (refused.IsTransient)
                {
                    // An overloaded node may refuse.
                }
            }
        });

        long elections = await _cluster.TermAsync() - firstTerm;
        output.WriteLine($"{elections} elections and {steps} steps in {Duration.TotalSeconds} s.");
        Assert.True(elections <= 1 && steps > 0, _cluster.Logs);
        Assert.False(held.Lost.IsCancellationRequested, _cluster.Logs);
    }
}
