using System.Globalization;

namespace RaftStore.EndToEnd.Tests;

/// <summary>
/// Far more writes than the nodes can hold: the rest is refused, the leader stays, and everything recovers.
/// </summary>
[Collection(ExclusiveCollection.Name)]
[Trait("Category", "Extended")]
public sealed class OverloadTests
{
    private const int ValueBytes = 1_000_000;

    /// <summary>
    /// What one node accepts before anything is applied: 64 MiB in its log, and 32 MiB waiting for it.
    /// </summary>
    private const int MaxHeldBytes = 96 << 20;

    private static readonly TimeSpan Deadline = TimeSpan.FromMinutes(2);

    [Fact]
    public async Task EndlessWrites_NothingCommits_AreShedWithoutAnElection()
    {
        // Long elections, because this tests that heartbeats overtake the load and not how fast the machine is. A small
        // budget, because filling the default one takes most of the request timeout.
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(
            3,
            "--enable-fault-injection",
            "--max-memory",
            "320MiB",
            "--request-timeout",
            "2m",
            "--heartbeat-interval",
            "200ms",
            "--election-timeout-min",
            "4s",
            "--election-timeout-max",
            "5s"
        );
        TestNode leader = await cluster.LeaderAsync();
        TestNode[] followers = [.. cluster.Nodes.Where(node => node != leader)];
        await cluster.PutAsync(leader, "before", "v");
        long term = await cluster.TermAsync();
        foreach (TestNode follower in followers)
        {
            await follower.Http.ExpectOkAsync(HttpMethod.Post, "/v1/faults", """{"stallLogMs":600000}""");
        }

        using var http = new HttpClient { Timeout = TimeSpan.FromMinutes(5) };
        byte[] value = new byte[ValueBytes];
        int shed = 0;
        List<Task<(string Key, int Status)>> writes = [];
        await cluster.HoldsAsync(
            "writes are shed",
            async () =>
            {
                writes.AddRange(
                    Enumerable.Range(writes.Count, 20).Select(number => PutAsync(http, leader, $"load/{number}", value))
                );
                await Eventually.PassAsync(TimeSpan.FromMilliseconds(100));
                shed = writes.Count(write => write is { IsCompletedSuccessfully: true, Result.Status: 429 or 503 });
                return shed >= 60;
            },
            Deadline
        );

        await cluster.HoldsAsync(
            $"no more than {MaxHeldBytes} bytes wait",
            () => Task.FromResult(writes.Count(write => !write.IsCompleted) <= MaxHeldBytes / ValueBytes),
            Deadline
        );
        long bytesInLog = await MetricAsync(http, leader, "raftstore_raft_unapplied_bytes");
        Assert.InRange(bytesInLog, ValueBytes, 64 << 20);
        Assert.Equal("v", (await leader.Http.GetAsync("before")).Value);
        Assert.Equal((leader.Name, term), ((await cluster.LeaderAsync()).Name, await cluster.TermAsync()));

        foreach (TestNode follower in followers)
        {
            await follower.Http.ExpectOkAsync(HttpMethod.Delete, "/v1/faults");
        }

        (string Key, int Status)[] ends = await Task.WhenAll(writes);
        Assert.All(ends, end => Assert.Contains(end.Status, (int[])[200, 429, 503]));
        int done = ends.Count(end => end.Status == 200);
        Assert.True(
            done >= bytesInLog / (ValueBytes + 1000),
            $"{bytesInLog} bytes of writes were in the log of a leader that stayed, and {done} succeeded\n{cluster.Logs}"
        );
        Assert.Equal((leader.Name, term), ((await cluster.LeaderAsync()).Name, await cluster.TermAsync()));
        foreach (TestNode node in cluster.Nodes)
        {
            await cluster.PutAsync(node, $"after/{node.Name}", "v");
            await cluster.HoldsAsync(
                $"{node.Name} holds nothing back",
                async () => await MetricAsync(http, node, "raftstore_raft_unapplied_bytes") == 0,
                Deadline
            );
        }

        for (int number = 0; number < ends.Length; number++)
        {
            NodeResponse read = await cluster.GetAsync(cluster.Nodes[number % 3], ends[number].Key);
            Assert.Equal(ends[number].Status == 200 ? ValueBytes : null, read.Value?.Length);
        }
    }

    private static async Task<(string Key, int Status)> PutAsync(
        HttpClient http,
        TestNode node,
        string key,
        byte[] value
    )
    {
        using HttpResponseMessage response = await http.PutAsync(
            $"{node.ClientAddress}/v1/kv/{Uri.EscapeDataString(key)}",
            new ByteArrayContent(value)
        );
        if (!response.IsSuccessStatusCode)
        {
            string body = await response.Content.ReadAsStringAsync();
            Assert.Contains("\"outcome\":\"not-applied\"", body);
            Assert.True(response.Headers.Contains("Retry-After"), body);
        }

        return (key, (int)response.StatusCode);
    }

    private static async Task<long> MetricAsync(HttpClient http, TestNode node, string name)
    {
        string text = await http.GetStringAsync($"{node.ClientAddress}/metrics");
        string line = text.Split('\n').Single(line => line.StartsWith($"{name} "));
        return long.Parse(line[(name.Length + 1)..], NumberStyles.Float, CultureInfo.InvariantCulture);
    }
}
