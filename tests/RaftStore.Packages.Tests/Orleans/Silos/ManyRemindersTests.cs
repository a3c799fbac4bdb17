using System.Collections.Concurrent;
using System.Diagnostics;
using RaftStore.TestKit.Processes;

namespace RaftStore.Orleans.Tests.Silos;

public interface IAlarmGrain : IGrainWithIntegerKey
{
    Task SetAsync(TimeSpan period);
}

/// <summary>
/// Records its reminder's first tick on each silo in the store. A slow machine could not keep up with writing every
/// tick.
/// </summary>
public sealed class AlarmGrain([PersistentState("ticks")] IPersistentState<int> ticks, ILocalSiloDetails silo)
    : Grain,
        IAlarmGrain,
        IRemindable
{
    /// <summary>The silo and key of each grain that has recorded a tick.</summary>
    public static ConcurrentDictionary<(SiloAddress Silo, long Key), bool> Rung { get; } = [];

    public Task SetAsync(TimeSpan period) => this.RegisterOrUpdateReminder("ring", period, period);

    public async Task ReceiveReminder(string reminderName, TickStatus status)
    {
        (SiloAddress, long) grain = (silo.SiloAddress, this.GetPrimaryKeyLong());
        if (!Rung.ContainsKey(grain))
        {
            ticks.State++;
            await ticks.WriteStateAsync();
            Rung[grain] = true;
        }
    }
}

/// <summary>
/// The silo's activations fill this process's thread pool. So this test runs alone, and its nodes are processes.
/// </summary>
[CollectionDefinition(nameof(ManyRemindersTests), DisableParallelization = true)]
[Collection(nameof(ManyRemindersTests))]
[Trait("Category", "Extended")]
public sealed class ManyRemindersTests
{
    private const int Reminders = 10_000;

    [Fact]
    public async Task Silo_TenThousandReminders_StartsAndFiresAll()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartSecuredAsync(3);
        string store =
            $"{string.Join(',', cluster.Nodes.Select(node => node.ClientAddress))};{cluster.RootLogin};Timeout=2m";
        Stopwatch clock = Stopwatch.StartNew();
        await using (TestSilo first = new(store, "first", responseTimeout: Eventually.Deadline))
        {
            await first.StartAsync();
            Log("the first silo runs");

            // A call also waits for the others in its chunk, and that counts toward its timeout.
            foreach (int[] keys in Enumerable.Range(0, Reminders).Chunk(200))
            {
                await Task.WhenAll(
                    keys.Select(key => first.Grains.GetGrain<IAlarmGrain>(key).SetAsync(TimeSpan.FromSeconds(30)))
                );
            }

            Log("all reminders are registered");
            await first.StopAsync();
        }

        await using TestSilo second = new(store, "second", responseTimeout: Eventually.Deadline);
        await second.StartAsync();
        Log("the second silo runs");

        // The time limit is for each step, so a slow machine passes as long as reminders keep firing.
        for (int goal = 1_000; goal <= Reminders; goal += 1_000)
        {
            await Eventually.HoldsAsync($"{goal} reminders fire", () => Fired() >= goal, () => $"{Fired()} have fired");
        }

        Log("all reminders have fired");

        int Fired() => AlarmGrain.Rung.Count(rung => rung.Key.Silo.Equals(second.Address));

        void Log(string what) =>
            TestContext.Current.TestOutputHelper!.WriteLine($"{clock.Elapsed.TotalSeconds, 5:F1} s: {what}");
    }
}
