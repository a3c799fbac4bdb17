using System.Collections.Concurrent;
using System.Diagnostics;

namespace RaftStore.Testing.Tests;

public sealed class IncrementFailoverTests
{
    [Fact]
    [Trait("Category", "Extended")]
    public async Task Increment_EightClientsWhileTheLeaderDies_GivesEachNumberOnce()
    {
        const int Clients = 8,
            CallersEach = 4,
            CallsEach = 20,
            Total = Clients * CallersEach * CallsEach;
        await using RaftStoreTestCluster cluster = await RaftStoreTestCluster.StartAsync(
            new() { UseTls = true, UseAuthentication = true }
        );
        RaftStoreTestNode leader = await cluster.WaitForLeaderAsync();
        RaftStoreClient[] clients =
        [
            .. Enumerable
                .Range(0, Clients)
                .Select(_ => cluster.CreateClient(options => options.Timeout = Eventually.Deadline)),
        ];
        await Task.WhenAll(clients.Select(client => client.PutAsync("visits", 0)));
        ConcurrentQueue<(long Number, TimeSpan Time)> calls = [];

        await Concurrently.RunAsync(Clients * CallersEach, async caller =>
        {
            for (int i = 0; i < CallsEach; i++)
            {
                long start = Stopwatch.GetTimestamp();
                long number = await clients[caller % Clients].IncrementAsync("visits");
                calls.Enqueue((number, Stopwatch.GetElapsedTime(start)));
                await (number == Total / 2 ? leader.KillAsync() : Task.CompletedTask);
            }
        });

        TimeSpan[] times = [.. calls.Select(call => call.Time).Order()];
        TestContext.Current.TestOutputHelper!.WriteLine(
            $"The median call took {times[Total / 2]}, and the slowest {times[^1]}."
        );
        Assert.Equal(Enumerable.Range(1, Total).Select(i => (long)i), calls.Select(call => call.Number).Order());
        Assert.Equal(Total, (await clients[0].GetAsync<int>("visits"))!.Value);
    }
}
