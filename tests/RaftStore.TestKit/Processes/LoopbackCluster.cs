using System.Text.Json;
using RaftStore.Testing;

namespace RaftStore.TestKit.Processes;

/// <summary>A cluster on loopback, with its data in a temporary directory. Both are gone afterwards.</summary>
public sealed class LoopbackCluster : IDisposable
{
    private readonly List<TestNode> _gone = [];
    private readonly IReadOnlyList<TestNode> _initialMembers;

    /// <summary>Creates a cluster of processes. No node runs yet.</summary>
    public LoopbackCluster(int size, params string[] extraArguments)
        : this(new ProcessLauncher(), size, extraArguments) { }

    /// <summary>Creates a cluster. No node runs yet.</summary>
    public LoopbackCluster(ILauncher launcher, int size, params string[] extraArguments)
        : this(launcher, size, isSecured: false, extraArguments) { }

    private LoopbackCluster(ILauncher launcher, int size, bool isSecured, string[] extraArguments)
    {
        Launcher = launcher;
        Directory = System.IO.Directory.CreateTempSubdirectory("raftstore-test-").FullName;
        ExtraArguments = extraArguments;
        if (isSecured)
        {
            Certificates = new RaftStoreTestCertificates();
            ExtraArguments =
            [
                .. extraArguments,
                "--tls-cert",
                Certificates.NodeFile,
                "--tls-key",
                Certificates.NodeFile,
                "--tls-client-ca",
                Certificates.CaFile,
            ];
        }

        Nodes = [.. Enumerable.Range(1, size).Select(number => new TestNode(this, $"n{number}"))];
        _initialMembers = Nodes;
    }

    /// <summary>
    /// Server flags for tests that need one leader throughout, even on a machine that stalls for seconds.
    /// </summary>
    public static string[] LongTimeouts =>
        ["--election-timeout-min", "6s", "--election-timeout-max", "7s", "--request-timeout", "14s"];

    /// <summary>The CA of a secured cluster; otherwise null.</summary>
    public RaftStoreTestCertificates? Certificates { get; }

    /// <summary>The part of a connection string that makes a client the user root of a secured cluster.</summary>
    public string RootLogin => $"CaFile={Certificates!.CaFile};User=root;Password=secret";

    /// <summary>
    /// The path of root's certificate and its key, without <c>.crt</c> and <c>.key</c>; null if the cluster is not
    /// secured.
    /// </summary>
    public string? RootFiles => field ??= WriteRootFiles();

    public ILauncher Launcher { get; }

    public string Directory { get; }

    /// <summary>The members. The list is replaced as a whole, because clients may be reading it.</summary>
    public IReadOnlyList<TestNode> Nodes { get; private set; }

    /// <summary>The value of <c>--cluster</c>.</summary>
    public string InitialMembers =>
        string.Join(',', _initialMembers.Select(node => $"{node.Name}={node.PeerAdvertise ?? node.PeerAddress}"));

    /// <summary>More flags for every node's next start.</summary>
    public IReadOnlyList<string> ExtraArguments { get; set; }

    /// <summary>The output of every node, for failure messages.</summary>
    public string Logs => string.Join("\n\n", Nodes.Select(node => $"--- {node.Name}\n{Tail(node.Output)}"));

    /// <summary>Starts every node as a process, and waits until all are ready.</summary>
    public static Task<LoopbackCluster> StartAsync(int size, params string[] extraArguments) =>
        StartAsync(new ProcessLauncher(), size, extraArguments);

    /// <summary>Starts every node and waits until all are ready.</summary>
    public static Task<LoopbackCluster> StartAsync(ILauncher launcher, int size, params string[] extraArguments) =>
        StartAsync(new LoopbackCluster(launcher, size, extraArguments));

    /// <summary>
    /// Starts every node as a process with TLS, and turns authentication on. Each node's <see cref="TestNode.Http"/> is
    /// the user root.
    /// </summary>
    public static Task<LoopbackCluster> StartSecuredAsync(int size, params string[] extraArguments) =>
        StartSecuredAsync(new ProcessLauncher(), size, extraArguments);

    /// <summary>Starts every node with TLS, and turns authentication on.</summary>
    public static Task<LoopbackCluster> StartSecuredAsync(
        ILauncher launcher,
        int size,
        params string[] extraArguments
    ) => StartAsync(new LoopbackCluster(launcher, size, isSecured: true, extraArguments));

    private static async Task<LoopbackCluster> StartAsync(LoopbackCluster cluster)
    {
        try
        {
            foreach (TestNode node in cluster.Nodes)
            {
                node.Start();
            }

            await cluster.AllReadyAsync();
            if (cluster.Certificates is not null)
            {
                NodeClient http = cluster.Nodes[0].Http;
                await cluster.HoldsAsync("authentication is on", async () =>
                    await http.SendJsonAsync(
                        HttpMethod.Put,
                        "/v1/auth/users/root",
                        """{"password":"secret","roles":["root"]}"""
                    )
                        is (200, _)
                    && await http.SendJsonAsync(HttpMethod.Post, "/v1/auth/enable", null) is (200, _)
                );
            }

            return cluster;
        }
        catch
        {
            cluster.Dispose();
            throw;
        }
    }

    /// <summary>Starts another node, which joins, and waits until it has a vote.</summary>
    /// <param name="replaced">
    /// A member that the new one replaces; the new one has the same name, but its own directory and ports.
    /// </param>
    /// <param name="dllPath">Another build of the server.</param>
    public async Task<TestNode> JoinAsync(string name, TestNode? replaced = null, string? dllPath = null)
    {
        var node = new TestNode(this, name)
        {
            Joins = string.Join(',', Nodes.Where(other => other != replaced).Select(other => other.ClientAddress)),
        };
        if (replaced is not null)
        {
            node.DataPath += "-again";
            TestNode asked = Nodes.First(other => other.IsRunning && other != replaced);
            await HoldsAsync($"{name} is replaced", async () =>
            {
                (int status, string body) = await asked.Http.SendJsonAsync(
                    HttpMethod.Post,
                    $"/v1/cluster/members/{name}/replace",
                    $$"""{"name":"{{name}}","peer":"{{node.PeerAddress}}"}"""
                );
                Assert.True(status == 200 || IsTransient(status, body), $"{status} {body}");
                return status == 200;
            });
        }

        node.DllPath = dllPath;
        node.Start();
        Nodes = [.. Nodes.Where(other => other != replaced), node];
        _gone.AddRange(replaced is null ? [] : [replaced]);
        await HoldsAsync(
            $"{name} has a vote",
            async () => await RoleOfAsync(name) == "voter" && await node.Http.IsReadyAsync(),
            TimeSpan.FromMinutes(2)
        );
        return node;
    }

    /// <summary>Removes a node, waits until it has ended, and returns its exit code.</summary>
    public async Task<int> RemoveAsync(TestNode node)
    {
        TestNode asked = Nodes.First(other => other.IsRunning && other != node);
        await HoldsAsync($"{node.Name} is removed", async () =>
        {
            (int status, string body) = await asked.Http.SendJsonAsync(
                HttpMethod.Delete,
                $"/v1/cluster/members/{node.Name}",
                null
            );
            Assert.True(status is 200 or 404 || IsTransient(status, body), $"{status} {body}");
            return status is 200 or 404;
        });
        Nodes = [.. Nodes.Where(other => other != node)];
        _gone.Add(node);
        return await node.Server.ExitCodeAsync();
    }

    /// <summary>The role that the leader reports for the member with that name; null if there is no response.</summary>
    public async Task<string?> RoleOfAsync(string name)
    {
        foreach (TestNode node in Nodes.Where(node => node.IsRunning))
        {
            if (await node.Http.JsonAsync("/v1/cluster") is { } cluster)
            {
                JsonElement member = cluster.Items("members").LastOrDefault(member => member.Text("name") == name);
                return member.ValueKind == JsonValueKind.Object ? member.Text("role") : null;
            }
        }

        return null;
    }

    /// <summary>Waits until every running node serves linearizable reads.</summary>
    public Task AllReadyAsync() => HoldsAsync("every running node is ready", async () =>
        {
            foreach (TestNode node in Nodes.Where(node => node.IsRunning))
            {
                if (!await node.Http.IsReadyAsync())
                {
                    return false;
                }
            }

            return true;
        });

    /// <summary>Waits until one running node says that it leads and no other contradicts it.</summary>
    public async Task<TestNode> LeaderAsync(TestNode? otherThan = null)
    {
        TestNode? leader = null;
        await HoldsAsync("some node leads", async () =>
        {
            long highest = -1;
            foreach (TestNode node in Nodes.Where(node => node.IsRunning && node != otherThan))
            {
                if (
                    await node.Http.JsonAsync("/v1/status") is { } status
                    && status.Text("role") == "leader"
                    && status.Number("term") > highest
                )
                {
                    highest = status.Number("term");
                    leader = node;
                }
            }

            return leader is not null;
        });
        return leader!;
    }

    public async Task<IReadOnlyList<TestNode>> FollowersAsync()
    {
        TestNode leader = await LeaderAsync();
        return [.. Nodes.Where(node => node != leader)];
    }

    /// <summary>Waits for a leader, and returns the first of the other nodes.</summary>
    public async Task<TestNode> FollowerAsync() => (await FollowersAsync())[0];

    /// <summary>The highest term that any node knows.</summary>
    public async Task<long> TermAsync()
    {
        long term = 0;
        foreach (TestNode node in Nodes)
        {
            // A node that is about to start has no term yet.
            term = Math.Max(term, await StatusNumberAsync(node, "term"));
        }

        return term;
    }

    /// <summary>
    /// Writes until it succeeds, for tests that are not about failing writes. An attempt with an unknown outcome may
    /// have been applied, so use unique values.
    /// </summary>
    public async Task<NodeResponse> PutAsync(TestNode node, string key, string value)
    {
        NodeResponse? response = null;
        await Eventually.HoldsAsync(
            $"a put of {key} at {node.Name} succeeds",
            async () => (response = await node.Http.PutAsync(key, value)).Outcome == Outcome.Done,
            () => $"The last response: {response}\n{Logs}"
        );
        return response!;
    }

    /// <summary>Reads until it succeeds.</summary>
    public async Task<NodeResponse> GetAsync(TestNode node, string key)
    {
        NodeResponse? response = null;
        await Eventually.HoldsAsync(
            $"a get of {key} at {node.Name} succeeds",
            async () => (response = await node.Http.GetAsync(key)).Outcome == Outcome.Done,
            () => $"The last response: {response}\n{Logs}"
        );
        return response!;
    }

    public Task HoldsAsync(string what, Func<Task<bool>> condition, TimeSpan? deadline = null) =>
        Eventually.HoldsAsync(what, condition, () => Logs, deadline);

    /// <summary>A number from a node's status; -1 if it does not respond.</summary>
    public static async Task<long> StatusNumberAsync(TestNode node, string name) =>
        await node.Http.JsonAsync("/v1/status") is { } status && status.TryGetProperty(name, out JsonElement value)
            ? value.GetInt64()
            : -1;

    public void Dispose()
    {
        foreach (TestNode node in Nodes.Concat(_gone))
        {
            node.Dispose();
        }

        Certificates?.Dispose();
        System.IO.Directory.Delete(Directory, recursive: true);
    }

    /// <summary>
    /// Whether a membership change failed only because of an election, or because a voter responded late.
    /// </summary>
    private static bool IsTransient(int status, string body) =>
        status is 503 or 504 || body.Contains("too few voters would respond");

    private string? WriteRootFiles()
    {
        if (Certificates is null)
        {
            return null;
        }

        string path = Path.Combine(Directory, "root");
        (string certificate, string key) = Certificates.Issue("root");
        File.WriteAllText($"{path}.crt", certificate);
        File.WriteAllText($"{path}.key", key);
        return path;
    }

    private static string Tail(string output) =>
        output.Length <= 6000 ? output : string.Concat("…", output.AsSpan(output.Length - 6000));
}
