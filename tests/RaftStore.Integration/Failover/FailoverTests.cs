using System.Diagnostics;
using RaftStore.Client;
using RaftStore.Etcd;
using RaftStore.Testing.Network;

namespace RaftStore.Integration.Failover;

/// <summary>
/// Real processes and sockets: a dead leader is replaced without a timeout, and a live one is not replaced (ADR 32).
/// </summary>
public sealed class FailoverTests : IDisposable
{
    private static readonly string[] LongTimeouts = ["--election-timeout-min", "4s", "--election-timeout-max", "5s"];

    private readonly List<IDisposable> _owned = [];
    private readonly Dictionary<TestNode, TcpRelay> _proxies = [];
    private readonly Dictionary<TestNode, ResettableLink> _links = [];

    public void Dispose() => _owned.ForEach(item => item.Dispose());

    [Theory]
    [InlineData(3, false, false)]
    [InlineData(3, true, false)]
    [InlineData(5, false, false)]
    [InlineData(3, false, true)]
    public async Task Leader_EndsDuringWrites_EveryWriteSucceedsOnceAndNoneWaitsForATimeout(
        int size,
        bool hasProxies,
        bool isGraceful
    )
    {
        LoopbackCluster cluster = await StartAsync(size, hasProxies, LongTimeouts);
        for (int round = 0; round < 3; round++)
        {
            TestNode leader = await cluster.LeaderAsync();
            long term = await cluster.TermAsync();

            TimeSpan longest = await WriteDuringAsync(
                cluster,
                [.. cluster.Nodes.Where(node => node != leader)],
                async () =>
                {
                    await Eventually.PassAsync(TimeSpan.FromSeconds(1));
                    if (isGraceful)
                    {
                        await leader.StopAsync();
                    }
                    else
                    {
                        leader.Kill();
                    }

                    await Eventually.PassAsync(TimeSpan.FromMilliseconds(300));
                }
            );

            Report($"{leader.Name} ended; the slowest write took {longest.TotalMilliseconds:F0} ms");
            Assert.True(longest < TimeSpan.FromSeconds(3), $"a write took {longest}\n{cluster.Logs}");
            Assert.Equal(term + 1, await cluster.TermAsync());
            leader.Start();
            await cluster.AllReadyAsync();
        }
    }

    [Fact]
    public async Task Watches_TheirNodeFreezes_MoveToAnotherNode()
    {
        Requires.Programs("etcdctl");
        LoopbackCluster cluster = await StartAsync(3, hasProxies: false, []);
        string endpoints = string.Join(',', cluster.Nodes.Select(node => node.ClientAddress));
        using ServerProcess etcdctl = ServerProcess.StartProgram([
            "etcdctl",
            $"--endpoints={endpoints}",
            "--keepalive-time=10s",
            "--keepalive-timeout=2s",
            "watch",
            "--rev=1",
            "k",
        ]);
        await using RaftStoreClient client = new(endpoints);
        await using IAsyncEnumerator<WatchUpdate> watch = client
            .WatchAsync("k", new WatchOptions { FromRevision = 1 })
            .GetAsyncEnumerator();
        await ChangeAsync(cluster.Nodes[0], "nothing is frozen");

        // Each watch is on one of them.
        foreach (TestNode frozen in cluster.Nodes)
        {
            await Eventually.PassAsync(TimeSpan.FromSeconds(2));
            frozen.Pause();
            await ChangeAsync(cluster.Nodes.First(node => node != frozen), $"{frozen.Name} is frozen");
            await Eventually.PassAsync(TimeSpan.FromSeconds(1));
            frozen.Resume();
            await cluster.AllReadyAsync();
        }

        async Task ChangeAsync(TestNode node, string value)
        {
            Stopwatch clock = Stopwatch.StartNew();
            Task<bool> next = watch.MoveNextAsync().AsTask();
            await cluster.PutAsync(node, "k", value);
            Assert.True(await next.WaitAsync(Eventually.Deadline));
            Assert.Equal(value, watch.Current.Changes[0].Entry.Value.ToString());
            long oursMs = clock.ElapsedMilliseconds;
            await etcdctl.PrintsAsync(value);
            Report(
                $"{value}: our client had the change after {oursMs} ms, and etcdctl after at most {clock.ElapsedMilliseconds} ms"
            );
        }
    }

    [Fact]
    public async Task Calls_ThatFailWithoutALeader_SucceedDuringAFailover()
    {
        LoopbackCluster cluster = await StartAsync(3, hasProxies: false, LongTimeouts);
        TestNode leader = await cluster.LeaderAsync();
        await leader.Http.ExpectOkAsync(HttpMethod.Post, "/v1/locks/held", """{"ttl":"5m"}""");
        IReadOnlyList<TestNode> followers = await cluster.FollowersAsync();

        await WriteDuringAsync(cluster, followers, async () =>
        {
            Task failover = FailOverAsync();
            await Task.WhenAll(
                followers.Select(async node =>
                {
                    using EtcdCaller etcd = new(node.ClientUrl);
                    await Task.WhenAll(
                        RepeatAsync(() =>
                            etcd.CallAsync(
                                EtcdMethods.Range,
                                new() { Key = "k"u8.ToArray(), Serializable = true },
                                [new("hasleader", "true")]
                            )
                        ),
                        RepeatAsync(async () =>
                            Assert.Equal(
                                ServingStatus.Serving,
                                (await etcd.CallAsync(EtcdMethods.HealthCheck, new())).Status
                            )
                        ),
                        RepeatAsync(async () => await node.Http.ExpectOkAsync(HttpMethod.Get, "/health")),
                        RepeatAsync(async () =>
                            Assert.Equal(
                                409,
                                (
                                    await node.Http.SendJsonAsync(
                                        HttpMethod.Post,
                                        "/v1/locks/held",
                                        """{"wait":"10ms"}"""
                                    )
                                ).Status
                            )
                        )
                    );
                })
            );

            async Task RepeatAsync(Func<Task> call)
            {
                while (!failover.IsCompleted)
                {
                    await call();
                }

                await failover;
            }
        });

        async Task FailOverAsync()
        {
            await Eventually.PassAsync(TimeSpan.FromSeconds(2));
            leader.Kill();
            await cluster.LeaderAsync(otherThan: leader);
        }
    }

    [Fact]
    public async Task Proxies_RestartedInEveryCombination_DeposeNoLeader()
    {
        LoopbackCluster cluster = await StartAsync(3, hasProxies: true, []);
        long term = await cluster.TermAsync();

        await WriteDuringAsync(cluster, cluster.Nodes, async () =>
        {
            for (int combination = 1; combination < 8; combination++)
            {
                await Eventually.PassAsync(TimeSpan.FromSeconds(1.5));
                List<TestNode> restarted = [.. cluster.Nodes.Where((_, i) => ((combination >> i) & 1) == 1)];
                restarted.ForEach(node => _proxies[node].StopListening());
                restarted.ForEach(node => _links[node].ResetAll());
                restarted.ForEach(node => _proxies[node].Dispose());
                await Eventually.PassAsync(TimeSpan.FromMilliseconds(200));
                restarted.ForEach(node => StartProxy(node, _proxies[node].Address.Port));
            }

            await Eventually.PassAsync(TimeSpan.FromSeconds(1.5));
        });

        Assert.True(term == await cluster.TermAsync(), cluster.Logs);
    }

    [Fact]
    public async Task Links_ResetAtRandomUnderCpuOverload_CauseNoElection()
    {
        TimeSpan duration = TimeSpan.FromSeconds(
            int.Parse(Environment.GetEnvironmentVariable("OVERLOAD_SECONDS") ?? "60")
        );
        LoopbackCluster cluster = await StartAsync(3, hasProxies: true, ["--enable-fault-injection"]);
        long term = await cluster.TermAsync();
        Random random = new(1);
        int resets = 0;
        List<Process> burners =
        [
            .. Enumerable.Range(0, 4 * Environment.ProcessorCount).Select(_ => Process.Start("sha256sum", "/dev/zero")),
        ];
        _owned.AddRange(burners);
        try
        {
            TimeSpan longest = await WriteDuringAsync(cluster, cluster.Nodes, async () =>
            {
                for (Stopwatch clock = Stopwatch.StartNew(); clock.Elapsed < duration; resets++)
                {
                    await Eventually.PassAsync(TimeSpan.FromMilliseconds(random.Next(50, 400)));
                    TestNode[] pair = [.. cluster.Nodes.OrderBy(_ => random.Next())];
                    if (random.Next(2) == 0)
                    {
                        _links[pair[0]].ResetAny(random);
                    }
                    else
                    {
                        await pair[0]
                            .Http.ExpectOkAsync(HttpMethod.Post, "/v1/faults", $$"""{"reset":["{{pair[1].Name}}"]}""");
                    }
                }
            });
            Report($"{resets} resets in {duration}; the slowest write took {longest.TotalMilliseconds:F0} ms");
        }
        finally
        {
            burners.ForEach(burner => burner.Kill());
        }

        Assert.True(term == await cluster.TermAsync(), cluster.Logs);
    }

    private static void Report(string line) => TestContext.Current.TestOutputHelper!.WriteLine(line);

    /// <summary>
    /// Writes through the nodes while a disturbance lasts. Every write must succeed, and take effect exactly once.
    /// </summary>
    /// <returns>How long the slowest write took.</returns>
    private static async Task<TimeSpan> WriteDuringAsync(
        LoopbackCluster cluster,
        IReadOnlyList<TestNode> nodes,
        Func<Task> disturb
    )
    {
        // A node's first write is slow, because its code is compiled then.
        await Task.WhenAll(nodes.Select(node => cluster.PutAsync(node, "start", "")));
        string key = $"{Guid.NewGuid()}";
        Task disturbing = disturb();
        (int Count, TimeSpan Longest)[] writers = await Task.WhenAll(nodes.Concat(nodes).Select(WriteAsync));
        await disturbing;
        NodeResponse last = await cluster.PutAsync(nodes[0], key, "");
        Assert.Matches($@"""version"":{writers.Sum(writer => writer.Count) + 1}\b", last.Body);
        return writers.Max(writer => writer.Longest);

        async Task<(int Count, TimeSpan Longest)> WriteAsync(TestNode node)
        {
            (int count, TimeSpan longest) = (0, TimeSpan.Zero);
            for (; !disturbing.IsCompleted; count++)
            {
                Stopwatch clock = Stopwatch.StartNew();
                NodeResponse response = await node.Http.PutAsync(key, "v");
                if (response.Outcome != Outcome.Done)
                {
                    Assert.Fail($"{node.Name}: {response}\n{cluster.Logs}");
                }

                longest = clock.Elapsed > longest ? clock.Elapsed : longest;
            }

            return (count, longest);
        }
    }

    /// <summary>Starts a proxy in front of a node's peer port, and makes the node advertise it.</summary>
    private void StartProxy(TestNode node, int port)
    {
        _links[node] = new ResettableLink(new RelayLink());
        TcpRelay proxy = new(port, node.PeerPort, _links[node]);
        _owned.Add(proxy);
        _proxies[node] = proxy;
        node.PeerAdvertise = proxy.Address.ToString();
    }

    private async Task<LoopbackCluster> StartAsync(int size, bool hasProxies, string[] arguments)
    {
        LoopbackCluster cluster = new(size, arguments);
        _owned.Add(cluster);
        foreach (TestNode node in hasProxies ? cluster.Nodes : [])
        {
            StartProxy(node, Ports.Next());
        }

        foreach (TestNode node in cluster.Nodes)
        {
            node.Start();
        }

        await cluster.AllReadyAsync();
        return cluster;
    }
}
