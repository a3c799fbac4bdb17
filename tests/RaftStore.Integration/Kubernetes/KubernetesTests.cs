using System.Diagnostics;
using System.Net;
using System.Security.Cryptography;

namespace RaftStore.Integration.Kubernetes;

/// <summary>Kubernetes' control plane on three nodes with default settings.</summary>
public sealed class KubernetesTests(ITestOutputHelper output)
{
    private const string ConfigMaps = "/api/v1/namespaces/default/configmaps",
        Deployments = "/apis/apps/v1/namespaces/default/deployments";

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task ControlPlane_ThroughFailuresAndARestore_KeepsWorking(bool hasRetention)
    {
        Requires.Programs("kubeadm", "kube-apiserver", "kube-controller-manager", "etcdctl");
        using ControlPlane plane = await ControlPlane.CreateAsync();
        using Store store = new(plane.Pki, isEtcd: false);
        await store.StartAsync();
        if (hasRetention)
        {
            await Programs.RunAsync(store.KvctlCommand("retention", "set", "/registry/", "90d"));
        }

        string preflight = await plane.PreflightAsync(store);
        Assert.Contains("validating the external etcd version", preflight);
        Assert.DoesNotContain("ExternalEtcd", preflight);
        await plane.StartApiServerAsync(store, "--etcd-compaction-interval=5s");
        plane.StartControllers();

        await DeployAsync(plane, "web");
        await StoreLargeObjectsAsync(plane);
        await plane.HoldsAsync("it has compacted", async () =>
            (await store.EtcdctlAsync("get", "k", "--rev=2")).Output.Contains("compacted")
        );

        TestNode leader = await store.FindLeaderAsync();
        await WriteDuringAsync(plane, "kill", async () =>
        {
            leader.Kill();
            await ScaleAsync(plane, "web", 5);
            await store.StartAsync();
        });

        Assert.Equal(0, await WriteDuringAsync(plane, "restart", async () =>
            {
                foreach (TestNode node in store.Cluster.Nodes.Concat(store.Cluster.Nodes))
                {
                    await node.StopAsync();
                    await store.StartAsync();
                    await Eventually.PassAsync(TimeSpan.FromSeconds(3));
                }
            }));

        Assert.Equal(0, (await store.EtcdctlAsync("snapshot", "save", $"{plane.Pki}/backup")).Code);
        await plane.CreateAsync(ConfigMaps, ConfigMap("lost"));
        await store.RestoreAsync($"{plane.Pki}/backup");
        await plane.HoldsAsync("lists are those of the backup", async () =>
            await plane.ListAsync(ConfigMaps) is var names && names.Contains("large") && !names.Contains("lost")
        );
        await ScaleAsync(plane, "web", 2);
        await plane.SendAsync(HttpMethod.Delete, $"{Deployments}/web");
        await HasPodsAsync(plane, "web", 0);
    }

    [Fact]
    public async Task Move_FromAnEtcdSnapshot_ControllersGoOnWithoutARestart()
    {
        Requires.Programs("kubeadm", "kube-apiserver", "kube-controller-manager", "etcd", "etcdctl");
        using ControlPlane plane = await ControlPlane.CreateAsync();
        using Store etcd = new(plane.Pki, isEtcd: true),
            store = new(plane.Pki, isEtcd: false);
        await etcd.StartAsync();
        await plane.StartApiServerAsync(etcd);
        plane.StartControllers();
        await DeployAsync(plane, "before");

        List<string> names = await plane.ListAsync(ConfigMaps);
        plane.KillApiServer();
        Assert.Equal(0, (await etcd.EtcdctlAsync("snapshot", "save", $"{plane.Pki}/etcd.db")).Code);
        etcd.Kill();
        await store.RestoreAsync($"{plane.Pki}/etcd.db");
        await plane.StartApiServerAsync(store);

        Assert.Equal(names, await plane.ListAsync(ConfigMaps));
        await ScaleAsync(plane, "before", 5);
        await DeployAsync(plane, "after");
    }

    // It prints the costs and does not judge them. Set RAFTSTORE to measure the native build.
    [Fact]
    public Task Objects_FiftyThousand_AreListedInPagesOnBothStores()
    {
        Requires.Programs("kubeadm", "kube-apiserver", "etcd");
        return CompareCostsAsync(Settings);
    }

    // The worst case for memory: like keys and certificates, these cannot be compressed.
    [Fact]
    public Task Objects_FiftyThousandWithRandomText_AreListedInPagesOnBothStores()
    {
        Requires.Programs("kubeadm", "kube-apiserver", "etcd");
        return CompareCostsAsync(() => RandomNumberGenerator.GetHexString(1000));
    }

    /// <summary>1 kB of settings, each with a random value.</summary>
    private static string Settings() =>
        string.Concat(
            from service in (string[])["orders", "billing", "search", "mail", "users"]
            from setting in (string[])
                ["endpoint", "timeout-ms", "max-connections", "tls.server-name", "retry.backoff-ms", "log-level"]
            select $"{service}.{setting}: {RandomNumberGenerator.GetHexString(12)}\n"
        )[..1000];

    private async Task CompareCostsAsync(Func<string> text)
    {
        double[] theirs = await FillAndListAsync(isEtcd: true, text),
            ours = await FillAndListAsync(isEtcd: false, text);

        output.WriteLine("| | etcd | RaftStore | ratio |");
        foreach (
            (int i, string name) in new[]
            {
                "create, s",
                "list from the cache, s",
                "list from the store, s",
                "CPU, s",
                "peak memory, MiB",
            }.Index()
        )
        {
            output.WriteLine($"| {name} | {theirs[i]:0.0} | {ours[i]:0.0} | {ours[i] / theirs[i]:0.00} |");
        }
    }

    private static async Task<double[]> FillAndListAsync(bool isEtcd, Func<string> text)
    {
        const int Count = 50_000;
        using ControlPlane plane = await ControlPlane.CreateAsync();
        using Store store = new(plane.Pki, isEtcd);
        await store.StartAsync();
        await plane.StartApiServerAsync(store);
        await plane.HoldsAsync("the namespace exists", async () =>
            (await plane.ListAsync("/api/v1/namespaces")).Contains("default")
        );

        double create = await TimeAsync(() =>
            Parallel.ForAsync(0, Count, new ParallelOptions { MaxDegreeOfParallelism = 32 }, async (i, _) =>
                await plane.CreateAsync(ConfigMaps, ConfigMap($"c{i}", text()))
            )
        );
        double cached = await TimeAsync(ListAllAsync);
        plane.KillApiServer();
        await plane.StartApiServerAsync(store, "--watch-cache=false");
        double direct = await TimeAsync(ListAllAsync);

        return [create, cached, direct, store.Usage.Cpu.TotalSeconds, store.Usage.PeakBytes / 1048576.0];

        async Task ListAllAsync() =>
            Assert.Equal(
                Enumerable.Range(0, Count).Select(i => $"c{i}").Order(StringComparer.Ordinal),
                await plane.ListAsync(ConfigMaps)
            );

        static async Task<double> TimeAsync(Func<Task> work)
        {
            long start = Stopwatch.GetTimestamp();
            await work();
            return Stopwatch.GetElapsedTime(start).TotalSeconds;
        }
    }

    private static object ConfigMap(string name, string? text = null) =>
        new { metadata = new { name }, data = new { text = text ?? Settings() } };

    private static async Task DeployAsync(ControlPlane plane, string name)
    {
        var labels = new { app = name };
        var template = new
        {
            metadata = new { labels },
            spec = new { containers = new[] { new { name, image = "none" } } },
        };
        await plane.CreateAsync(
            Deployments,
            new
            {
                metadata = new { name },
                spec = new
                {
                    replicas = 3,
                    selector = new { matchLabels = labels },
                    template,
                },
            }
        );
        await HasPodsAsync(plane, name, 3);
    }

    private static async Task ScaleAsync(ControlPlane plane, string name, int replicas)
    {
        await plane.HoldsAsync("it is scaled", async () =>
            await plane.SendAsync(HttpMethod.Patch, $"{Deployments}/{name}", new { spec = new { replicas } })
            == HttpStatusCode.OK
        );
        await HasPodsAsync(plane, name, replicas);
    }

    private static Task HasPodsAsync(ControlPlane plane, string name, int count) =>
        plane.HoldsAsync($"{name} has {count} pods", async () =>
            (await plane.ListAsync("/api/v1/namespaces/default/pods", $"labelSelector=app={name}")).Count == count
        );

    /// <summary>A ConfigMap of 1 MiB, a CustomResourceDefinition of 1.2 MB, and a resource of that kind.</summary>
    private static async Task StoreLargeObjectsAsync(ControlPlane plane)
    {
        const string Widgets = "/apis/store.test/v1/widgets";
        await plane.CreateAsync(ConfigMaps, ConfigMap("large", new string('x', (1 << 20) - 4)));
        var properties = new { text = new { type = "string" } };
        var schema = new
        {
            openAPIV3Schema = new
            {
                type = "object",
                description = new string('d', 1_200_000),
                properties,
            },
        };
        await plane.CreateAsync(
            "/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
            new
            {
                metadata = new { name = "widgets.store.test" },
                spec = new
                {
                    group = "store.test",
                    scope = "Cluster",
                    names = new { plural = "widgets", kind = "Widget" },
                    versions = new[]
                    {
                        new
                        {
                            name = "v1",
                            served = true,
                            storage = true,
                            schema,
                        },
                    },
                },
            }
        );
        await plane.HoldsAsync("the kind is served", async () =>
            await plane.SendAsync(HttpMethod.Get, Widgets) == HttpStatusCode.OK
        );
        await plane.CreateAsync(
            Widgets,
            new
            {
                apiVersion = "store.test/v1",
                kind = "Widget",
                metadata = new { name = "w" },
                text = new string('w', 1 << 20),
            }
        );
        Assert.Equal(1 << 20, ((string)(await plane.GetAsync($"{Widgets}/w"))["text"]!).Length);
    }

    /// <summary>Creates objects during a disturbance, and checks that none which was acknowledged is lost.</summary>
    /// <returns>How many writes failed.</returns>
    private async Task<int> WriteDuringAsync(ControlPlane plane, string prefix, Func<Task> disturb)
    {
        Task disturbance = Task.Run(disturb);
        (string Name, HttpStatusCode Status)[] writes =
        [
            .. (await Concurrently.RunAsync(4, WriteAsync)).SelectMany(some => some),
        ];
        await disturbance;

        Assert.Empty(
            writes
                .Where(write => write.Status == HttpStatusCode.Created)
                .Select(write => write.Name)
                .Except(await plane.ListAsync(ConfigMaps))
        );
        int failed = writes.Count(write => write.Status != HttpStatusCode.Created);
        output.WriteLine($"{prefix}: {failed} of {writes.Length} writes failed");
        return failed;

        async Task<List<(string, HttpStatusCode)>> WriteAsync(int writer)
        {
            List<(string, HttpStatusCode)> done = [];
            while (!disturbance.IsCompleted)
            {
                string name = $"{prefix}-{writer}-{done.Count}";
                done.Add((name, await plane.SendAsync(HttpMethod.Post, ConfigMaps, ConfigMap(name))));
            }

            return done;
        }
    }
}
