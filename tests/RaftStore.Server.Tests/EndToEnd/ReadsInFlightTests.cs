using RaftStore.EndToEnd.Tests.Chaos;
using RaftStore.Simulation.Clients;

namespace RaftStore.EndToEnd.Tests;

/// <summary>Linearizable reads that are pending when the leader freezes, or when another node takes over.</summary>
public sealed class ReadsInFlightTests
{
    private const string Key = "k";
    private const int Readers = 12;
    private static readonly TimeSpan Deadline = TimeSpan.FromMinutes(2);

    [Fact]
    [Trait("Category", "Extended")]
    public async Task Leader_PausedDuringReads_ServesNoStaleOnes()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(3);
        var history = new AcknowledgedHistory();
        int underWay = 0;

        // On a busy machine, a pause may come while all readers are between two reads. Then more rounds follow.
        for (int round = 0; round < (underWay > 0 ? 3 : 20); round++)
        {
            await cluster.AllReadyAsync();
            TestNode stopped = await cluster.LeaderAsync();
            await WriteAsync(cluster, stopped, history, $"{round}.before");
            int served = 0;
            using var stop = new CancellationTokenSource();
            Task[] readers =
            [
                .. Enumerable
                    .Range(0, Readers)
                    .Select(_ =>
                        Task.Run(async () =>
                        {
                            while (!stop.IsCancellationRequested)
                            {
                                await ReadAsync(stopped, history);
                                Interlocked.Increment(ref served);
                            }
                        })
                    ),
            ];
            await cluster.HoldsAsync(
                "reads are served",
                () => Task.FromResult(Volatile.Read(ref served) >= 100),
                Deadline
            );

            stopped.Pause();
            await stop.CancelAsync();
            TestNode next = await cluster.LeaderAsync(otherThan: stopped);
            underWay += readers.Count(reader => !reader.IsCompleted);
            await WriteAsync(cluster, next, history, $"{round}.during");

            // Sent to the frozen leader after that response. When it wakes up, they are in its sockets next to the
            // reads that it had started.
            Task[] late = [.. Enumerable.Range(0, Readers).Select(_ => Task.Run(() => ReadAsync(stopped, history)))];
            await WriteAsync(cluster, next, history, $"{round}.at the end");
            stopped.Resume();
            await Task.WhenAll([.. readers, .. late]);
        }

        await cluster.AllReadyAsync();
        foreach (TestNode node in cluster.Nodes)
        {
            await cluster.HoldsAsync($"{node.Name} responds", () => ReadAsync(node, history), Deadline);
        }

        IReadOnlyList<string> violations = history.FindViolations();
        Assert.True(violations.Count == 0, $"{string.Join('\n', violations)}\n{cluster.Logs}");
        Assert.True(underWay > 0, "no read was under way when its leader stopped");
    }

    [Fact]
    public async Task ReadsAndWrites_DuringTransfers_AreNeverStale()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 3);
        var history = new AcknowledgedHistory();
        using var load = new ClientLoad(cluster, history, seed: 13, clients: 8, keys: 4);
        load.Start();
        int moved = 0;
        for (int turn = 0; turn < 6; turn++)
        {
            await load.DoneAsync(60);
            TestNode leader = await cluster.LeaderAsync();
            TestNode next = cluster.Nodes.First(node => node != leader);
            if (turn % 3 == 2)
            {
                // An election, not a transfer.
                leader.Kill();
                await cluster.LeaderAsync(otherThan: leader);
                leader.Start();
                await cluster.AllReadyAsync();
                continue;
            }

            (int status, string body) = await leader.Http.SendJsonAsync(
                HttpMethod.Post,
                "/v1/cluster/transfer",
                $$"""{"to":"{{next.Name}}"}"""
            );
            Assert.True(status is 200 or 409 or 503 or 504, $"{status} {body}");
            moved += status == 200 ? 1 : 0;
        }

        await load.DoneAsync(60);
        await load.StopAsync();
        await load.CheckAsync();
        Assert.True(moved > 0, $"leadership was never transferred\n{cluster.Logs}");
    }

    private static async Task WriteAsync(
        LoopbackCluster cluster,
        TestNode node,
        AcknowledgedHistory history,
        string value
    )
    {
        await cluster.HoldsAsync(
            $"a write at {node.Name} succeeds",
            async () =>
            {
                // Each attempt has its own value, because one with an unknown outcome may have been applied.
                string attempt = $"{value}.{Guid.NewGuid():n}";
                long begun = history.Begin();
                NodeResponse response = await node.Http.PutAsync(Key, attempt);
                if (response.Outcome == Outcome.Unknown)
                {
                    history.WriteUnknown(Key, attempt);
                }
                else if (response.Outcome == Outcome.Done)
                {
                    history.WriteAcknowledged(Key, attempt, response.Revision, begun);
                }

                return response.Outcome == Outcome.Done;
            },
            Deadline
        );
    }

    private static async Task<bool> ReadAsync(TestNode node, AcknowledgedHistory history)
    {
        long begun = history.Begin();
        NodeResponse response = await node.Http.GetAsync(Key);
        if (response.Outcome == Outcome.Done)
        {
            history.ReadCompleted(Key, response.Value, response.ModRevision, response.Revision, begun);
        }

        return response.Outcome == Outcome.Done;
    }
}
