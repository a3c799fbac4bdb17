using System.Collections.Concurrent;
using System.Diagnostics;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Orleans.Runtime.Placement;

namespace RaftStore.Orleans.Tests.Silos;

public sealed class SiloFailoverTests : IAsyncLifetime
{
    private const int Counters = 3;

    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly List<TestSilo> _silos = [];
    private readonly List<IHost> _clients = [];
    private readonly CancellationTokenSource _stopLoad = new();

    /// <summary>For each counter: the id of every acknowledged increment, and the count that it returned.</summary>
    private readonly ConcurrentQueue<(int Id, int Count)>[] _acknowledged =
    [
        .. Enumerable.Range(0, Counters).Select(_ => new ConcurrentQueue<(int, int)>()),
    ];

    private RaftStoreTestCluster _store = null!;
    private Exception? _lastFailure;

    public async ValueTask InitializeAsync() =>
        _store = await RaftStoreTestCluster.StartAsync(new() { UseTls = true, UseAuthentication = true });

    public async ValueTask DisposeAsync()
    {
        await _stopLoad.CancelAsync();
        await Task.WhenAll(_clients.Select(client => client.StopAsync()));
        _clients.ForEach(client => client.Dispose());
        foreach (TestSilo silo in _silos)
        {
            await silo.DisposeAsync();
        }

        await _store.DisposeAsync();
        _stopLoad.Dispose();
    }

    [Fact]
    public async Task ThreeSilos_ASiloAndTheStoresLeaderAreKilled_KeepStateAndRemindersAndAcceptNewMembers()
    {
        TestSilo[] silos = [await StartSiloAsync("a"), await StartSiloAsync("b"), await StartSiloAsync("c")];
        IGrainFactory grains = await StartClientAsync(fromConfiguration: false);
        ICounterGrain[] counters = [.. Enumerable.Range(0, Counters).Select(i => grains.GetGrain<ICounterGrain>(i))];
        await Task.WhenAll(counters.Zip(silos, PlaceAsync));
        Task load = Task.WhenAll(counters.Select(IncrementAsync));
        await WaitForIncrementsAsync();

        // The victim hosts one counter, and fires the reminder of the first counter.
        string owner = (
            await CallAsync("a reminder fires", counters[0].ReadAsync, counter => counter.RemindedBy is not null)
        ).RemindedBy!;
        TestSilo victim = silos.Single(silo => silo.Name == owner);
        TestSilo[] survivors = [.. silos.Where(silo => silo != victim)];
        RaftStoreTestNode leader = await _store.WaitForLeaderAsync();
        victim.Kill();
        await leader.KillAsync();
        Log($"silo {victim.Name} and the leader {leader} are killed");

        // The votes are the survivors' own: a silo that says goodbye votes for itself.
        MembershipEntry dead = await WaitUntilDeadAsync(survivors[0].Table, victim);
        Assert.NotEmpty(dead.SuspectTimes!);
        Assert.All(dead.SuspectTimes!, vote => Assert.Contains(vote.Item1, survivors.Select(silo => silo.Address)));
        await WaitForIncrementsAsync();
        await CallAsync("a survivor fires the reminder", counters[0].ReadAsync, counter =>
            survivors.Any(silo => silo.Name == counter.RemindedBy)
        );

        TestSilo newcomer = await StartSiloAsync("d", fromConfiguration: true);
        IGrainFactory newClient = await StartClientAsync(fromConfiguration: true);
        await PlaceAsync(newClient.GetGrain<ICounterGrain>(Counters), newcomer);
        await WaitForIncrementsAsync();
        await _stopLoad.CancelAsync();
        await load;

        await AssertNoIncrementIsLostOrDoubledAsync(newClient);
        await CallAsync(
            "the caller of a grain gets the provider's exception",
            () => Record.ExceptionAsync(newClient.GetGrain<ICounterGrain>(-1).WriteOversizedAsync).AsTask(),
            failure => (_lastFailure = failure) is RaftStoreProviderException { Code: RaftStoreErrorCode.ValueTooLarge }
        );

        await newcomer.StopAsync();
        await WaitUntilDeadAsync(survivors[0].Table, newcomer);
        MembershipTableData table = await CallAsync(
            "the table is read",
            () => survivors[0].Table.ReadAllAsync(),
            _ => true
        );
        Assert.All(survivors, silo =>
            Assert.Equal((SiloStatus.Active, null), (table.TryGet(silo.Address)!.Item1.Status, silo.FatalError))
        );
    }

    /// <summary>
    /// Orleans 10.4.2 ignores a table with a lower version, and stops a silo that a higher version lacks. Source:
    /// MembershipTableManager.cs.
    /// </summary>
    [Fact]
    public async Task ThreeSilos_StoreIsRestoredFromAnOlderMembership_LiveOnAndAcceptNewMembers()
    {
        (TestSilo a, TestSilo gone) = (await StartSiloAsync("a"), await StartSiloAsync("gone"));
        ICounterGrain counter = a.Grains.GetGrain<ICounterGrain>(0);
        await PlaceAsync(counter, a);
        await counter.IncrementAsync(1);
        RaftStoreTestSnapshot backup = await _store.SaveSnapshotAsync();
        await gone.StopAsync();
        TestSilo[] silos = [a, await StartSiloAsync("b"), await StartSiloAsync("c")];
        await CallAsync("a write is made after the backup", () => counter.IncrementAsync(2), _ => true);
        int version = (await a.Table.ReadAllAsync()).Version.Version;

        await _store.RestoreAsync(backup);

        // No silo is asked to read the table: each one repairs it by itself.
        RaftStoreClient root = _store.CreateClient();
        await CallAsync(
            "the version is raised",
            () => root.GetStringAsync("orleans/clusters/default/default/version"),
            text => int.Parse(text!) > version
        );
        TestSilo newcomer = await StartSiloAsync("d");
        HashSet<SiloAddress> active = [.. silos.Append(newcomer).Select(silo => silo.Address)];
        await CallAsync(
            "all silos agree",
            () => Task.FromResult(silos.Append(newcomer).All(silo => active.SetEquals(silo.ActivePeers))),
            agree => agree
        );

        // The activation's ETag belongs to the lost history, so its write conflicts. The next activation continues from
        // the backup.
        await CallAsync("the counter advances", () => counter.IncrementAsync(3), _ => true);
        Assert.Equal(
            [1, 3],
            (await CallAsync("the counter is read", counter.ReadAsync, _ => true)).Increments.Distinct()
        );
        long revision = await root.GetRevisionAsync();
        await CallAsync(
            "the reminder writes",
            () => root.ListAsync("orleans/state/"),
            states => states.Entries.Any(state => state.ModRevision > revision)
        );
        Assert.All(silos, silo => Assert.Null(silo.FatalError));
    }

    private async Task AssertNoIncrementIsLostOrDoubledAsync(IGrainFactory grains)
    {
        for (int i = 0; i < Counters; i++)
        {
            List<int> stored = (
                await CallAsync("the counter is read", grains.GetGrain<ICounterGrain>(i).ReadAsync, _ => true)
            ).Increments;
            Assert.Distinct(stored);
            Assert.All(_acknowledged[i], increment => Assert.Equal(increment.Count, stored.IndexOf(increment.Id) + 1));
            Log($"counter {i} has {stored.Count} increments, of which {_acknowledged[i].Count} were acknowledged");
        }
    }

    /// <summary>
    /// Increments until the load is stopped. A failed increment may or may not count, so it is never repeated.
    /// </summary>
    private async Task IncrementAsync(ICounterGrain counter, int index)
    {
        for (int id = 0; !_stopLoad.IsCancellationRequested; id++)
        {
            _lastFailure = await Record.ExceptionAsync(async () =>
                _acknowledged[index].Enqueue((id, await counter.IncrementAsync(id)))
            ) ?? _lastFailure;
            await Eventually.PassAsync(TimeSpan.FromMilliseconds(30));
        }
    }

    private Task WaitForIncrementsAsync()
    {
        int[] goals = [.. _acknowledged.Select(increments => increments.Count + 5)];
        return Eventually.HoldsAsync(
            "every counter advances",
            () => Task.FromResult(_acknowledged.Index().All(counter => counter.Item.Count >= goals[counter.Index])),
            LastFailure
        );
    }

    private async Task<MembershipEntry> WaitUntilDeadAsync(IMembershipTable table, TestSilo silo) =>
        await CallAsync(
            $"silo {silo.Name} is dead",
            async () => (await table.ReadRowAsync(silo.Address)).Members[0].Item1,
            entry => entry.Status == SiloStatus.Dead
        );

    /// <summary>Activates a counter on a given silo. Orleans ignores the hint until it knows that silo.</summary>
    private async Task PlaceAsync(ICounterGrain counter, TestSilo silo)
    {
        RequestContext.Set(IPlacementDirector.PlacementHintKey, silo.Address);
        await CallAsync(
            $"silo {silo.Name} hosts a counter",
            () => counter.StartAsync(silo.Address),
            isThere => isThere
        );
    }

    /// <summary>Repeats a call until it succeeds with an acceptable result.</summary>
    private async Task<T> CallAsync<T>(string what, Func<Task<T>> call, Func<T, bool> isAcceptable)
    {
        T result = default!;
        await Eventually.HoldsAsync(
            what,
            async () =>
            {
                Exception? failure = await Record.ExceptionAsync(async () => result = await call());
                _lastFailure = failure ?? _lastFailure;
                return failure is null && isAcceptable(result);
            },
            LastFailure
        );
        Log(what);
        return result;
    }

    private void Log(string what) =>
        TestContext.Current.TestOutputHelper!.WriteLine($"{_clock.Elapsed.TotalSeconds, 5:F1} s: {what}");

    private string LastFailure() => $"The last failure was: {_lastFailure}";

    private async Task<TestSilo> StartSiloAsync(string name, bool fromConfiguration = false)
    {
        _silos.Add(new TestSilo(_store, name, fromConfiguration));
        await _silos[^1].StartAsync();
        Log($"silo {name} has joined");
        return _silos[^1];
    }

    private async Task<IGrainFactory> StartClientAsync(bool fromConfiguration)
    {
        HostApplicationBuilder builder = TestSilo.CreateBuilder(
            _store.ConnectionString,
            fromConfiguration ? ["Clustering"] : []
        );
        builder.AddRaftStoreClient("store", options => options.Timeout = Eventually.Deadline);
        builder.UseOrleansClient(client =>
            (fromConfiguration ? client : client.UseRaftStoreClustering()).Configure<ClientMessagingOptions>(options =>
                options.ResponseTimeout = TimeSpan.FromSeconds(5)
            )
        );
        _clients.Add(builder.Build());
        await _clients[^1].StartAsync();
        return _clients[^1].Services.GetRequiredService<IGrainFactory>();
    }
}
