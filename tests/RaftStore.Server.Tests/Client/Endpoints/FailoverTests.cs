using System.Diagnostics;

namespace RaftStore.Client.Tests.Endpoints;

/// <summary>The client against three server processes whose leader is frozen or killed.</summary>
[Trait("Category", "Processes")]
public sealed class FailoverTests
{
    [Fact]
    public async Task Leader_FrozenAndThenKilled_NoIncrementLockOrChangeIsLost()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartSecuredAsync(3);

        // The timeouts are out of reach, so only the probes can move a call. The only endpoint is the node that will
        // freeze.
        TestNode frozen = await cluster.LeaderAsync();
        await using RaftStoreClient store = new(
            $"{frozen.ClientAddress};{cluster.RootLogin};Timeout=10m;AttemptTimeout=10m"
        );
        await cluster.HoldsAsync("the client knows all nodes", async () =>
            (await Concurrently.RunAsync(3, _ => store.ReadAsync("n", new() { Consistency = ReadConsistency.Stale })))
                .DistinctBy(read => read.Node)
                .Count() == 3
        );
        await using ILockHandle held = await store.Locks.AcquireAsync(
            "job",
            new LockOptions { Ttl = TimeSpan.FromHours(1) }
        );
        Task<ILockHandle> waiting = store.Locks.AcquireAsync("job", new LockOptions { Ttl = TimeSpan.FromHours(1) });
        Task<List<string>> watched = store
            .WatchAsync("n")
            .Select(update => update.Changes[0].Entry.Value.ToString())
            .Take(30)
            .ToListAsync()
            .AsTask();
        await IncrementAsync();

        frozen.Pause();
        await IncrementAsync();
        frozen.Resume();
        await cluster.AllReadyAsync();
        Task during = IncrementAsync();
        (await cluster.LeaderAsync()).Kill();
        await during;
        await held.DisposeAsync();

        await using ILockHandle next = await waiting.WaitAsync(Eventually.Deadline);
        Assert.Equal(Enumerable.Range(1, 30).Select(n => $"{n}"), await watched.WaitAsync(Eventually.Deadline));
        Assert.Equal("30", await store.GetStringAsync("n"));

        async Task IncrementAsync()
        {
            Stopwatch clock = Stopwatch.StartNew();
            await Concurrently
                .RunAsync(10, _ => store.UpdateAsync("n", RealNodeTests.Json.Default.Int32, n => n + 1, held.Fence))
                .WaitAsync(Eventually.Deadline);
            TestContext.Current.TestOutputHelper!.WriteLine($"Ten increments took {clock.ElapsedMilliseconds} ms.");
        }
    }
}
