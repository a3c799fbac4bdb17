using System.Text.Json;

namespace RaftStore.EndToEnd.Tests;

/// <summary>
/// Nodes that find each other through DNS, and members that come back at new addresses. The test runs its own name
/// server; the nodes use 127.0.0.1, 127.0.0.2 and so on, which all are this machine.
/// </summary>
public sealed class DiscoveryTests
{
    private const string Name = DiscoveringNode.DnsName;

    public DiscoveryTests() => Requires.Linux("its nodes listen on 127.0.0.2 and up");

    [Fact]
    public async Task Nodes_FoundByDns_FormOneClusterAndKeepAFourthAsASpare()
    {
        using DnsResponder dns = new();
        using LoopbackCluster cluster = new(Launchers.Any, size: 0);
        int port = Ports.Next();
        DiscoveringNode[] nodes =
        [
            .. Enumerable
                .Range(1, 4)
                .Select(number => new DiscoveringNode(cluster, $"n{number}", host: number, port, dns, expect: 3)),
        ];

        // Two of three: no cluster is bootstrapped, and the log names the missing node.
        dns.Show(Name, nodes[0].Host, nodes[1].Host);
        nodes[0].Start();
        nodes[1].Start();
        await cluster.HoldsAsync("it says that it found two", () =>
            Task.FromResult(nodes[0].Output.Contains("found 2 of 3"))
        );
        Assert.False(await nodes[0].Http.IsReadyAsync());

        dns.Show(Name, [.. nodes.Take(3).Select(node => node.Host)]);
        nodes[2].Start();
        await AllReadyAsync(cluster, nodes.Take(3));
        Assert.Equal(1, await CountClustersAsync(nodes.Take(3)));

        // The fourth expects three as well, and finds a formed cluster.
        dns.Show(Name, [.. nodes.Select(node => node.Host)]);
        nodes[3].Start();
        await AllReadyAsync(cluster, nodes);
        await cluster.HoldsAsync("kvctl says why the fourth waits", async () =>
            (await ServerProcess.KvctlAsync("member", "list", "--endpoints", nodes[0].Http.Address)).Output.Contains(
                "n4 waits as a spare"
            )
        );
        Assert.Equal("learner", await RoleAsync(nodes[0], "n4"));

        // The spare forwards the change to the leader.
        await cluster.HoldsAsync("four voters are wanted", async () =>
            (
                await nodes[3].Http.SendJsonAsync(HttpMethod.Patch, "/v1/cluster/settings", """{"voters":4}""")
            ).Body.Contains("\"voters\":4")
        );
        await cluster.HoldsAsync(
            "the fourth has a vote",
            async () => await RoleAsync(nodes[0], "n4") == "voter",
            TimeSpan.FromMinutes(2)
        );
        Assert.Equal(1, await CountClustersAsync(nodes));

        Dispose(nodes);
    }

    [Fact]
    public async Task Node_EmptyBesideTheBackupsOfAnotherCluster_JoinsItButFormsNoNewOne()
    {
        using DnsResponder dns = new();
        using TempDirectory directory = new();
        string backups = directory.PathOf("backups");
        using LoopbackCluster cluster = new(Launchers.Any, size: 0, "--backup-to", backups);
        int port = Ports.Next();
        using DiscoveringNode first = new(cluster, "n1", host: 1, port, dns, expect: 1);
        using DiscoveringNode joiner = new(cluster, "n2", host: 2, port, dns, expect: 1);
        using DiscoveringNode successor = new(cluster, "n3", host: 3, port, dns, expect: 1);
        dns.Show(Name, first.Host);
        first.Start();
        await cluster.HoldsAsync("there is a backup", async () =>
            (await first.Http.JsonAsync("/v1/backups"))?.GetProperty("backups").GetArrayLength() > 0
        );
        joiner.Start();
        await AllReadyAsync(cluster, [joiner]);

        dns.Show(Name, successor.Host);
        successor.Start();

        string earlier = Path.GetFileName(Assert.Single(Directory.GetDirectories(backups)));
        await successor.Server.PrintsAsync($"holds the backups of cluster {earlier}");
        Assert.False(await successor.Http.IsReadyAsync());
    }

    [Fact]
    public async Task Node_EmptyBesideBackupsThatCannotBeRead_FormsNoCluster()
    {
        Requires.Unix("a link to itself is unreadable, also for root");
        using DnsResponder dns = new();
        using TempDirectory directory = new();
        string parent = directory.PathOf("parent");
        File.CreateSymbolicLink(parent, parent);
        using LoopbackCluster cluster = new(Launchers.Any, size: 0, "--backup-to", $"{parent}/backups");
        using DiscoveringNode node = new(cluster, "n1", host: 1, Ports.Next(), dns, expect: 1);
        dns.Show(Name, node.Host);

        node.Start();

        await node.Server.PrintsAsync("--backup-to cannot be listed");
        Assert.False(await node.Http.IsReadyAsync());
    }

    [Fact]
    public async Task Voter_LosesItsDirectoryButKeepsRunning_IsReplacedByASpare()
    {
        using DnsResponder dns = new();
        using LoopbackCluster cluster = new(Launchers.Any, size: 0, "--dead-member-timeout", "5s");
        int port = Ports.Next();
        DiscoveringNode[] nodes =
        [
            .. Enumerable
                .Range(1, 4)
                .Select(number => new DiscoveringNode(cluster, $"n{number}", host: number, port, dns, expect: 3)),
        ];
        dns.Show(Name, [.. nodes[..3].Select(node => node.Host)]);
        Array.ForEach(nodes[..3], node => node.Start());
        await AllReadyAsync(cluster, nodes[..3]);
        Directory.Move(Path.Combine(cluster.Directory, "n3"), Path.Combine(cluster.Directory, "away"));

        nodes[3].Start();

        await cluster.HoldsAsync("the spare has a vote", async () => await RoleAsync(nodes[0], "n4") == "voter");
        Dispose(nodes);
    }

    [Fact]
    public async Task Node_ProbedByAMemberOfAnotherCluster_DoesNotJoinThatCluster()
    {
        using DnsResponder dns = new();
        using LoopbackCluster old = await LoopbackCluster.StartAsync(Launchers.Any, 3);
        old.Nodes[2].Kill();

        // The old members keep asking who is at the address of their missing voter.
        using LoopbackCluster cluster = new(Launchers.Any, size: 0);
        DiscoveringNode[] nodes =
        [
            .. Enumerable
                .Range(1, 3)
                .Select(number => new DiscoveringNode(
                    cluster,
                    $"t{number}",
                    host: number,
                    old.Nodes[2].PeerPort,
                    dns,
                    expect: 3
                )),
        ];
        dns.Show(Name, [.. nodes.Select(node => node.Host)]);
        nodes[0].Start();
        await nodes[0].Server.PrintsAsync("found 1 of 3");
        Assert.Equal(0, await old.Nodes[0].StopAsync());
        old.Nodes[0].Start();
        await old.AllReadyAsync();
        nodes[1].Start();
        nodes[2].Start();

        await AllReadyAsync(cluster, nodes);
        Assert.Equal("voter", await RoleAsync(nodes[0], "t1"));
        Assert.Null(await old.RoleOfAsync("t1"));
        Dispose(nodes);
    }

    [Fact]
    public async Task Node_BackAtNewAddresses_TellsTheMembers()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 3);
        TestNode moved = await cluster.LeaderAsync();
        TestNode other = cluster.Nodes.First(node => node != moved);
        await cluster.PutAsync(other, "k", "before");
        Assert.Equal(0, await moved.StopAsync());

        // The others do not know its new address. It connects to them and tells them.
        using TestNode again = new(cluster, moved.Name) { Joins = other.ClientAddress, DataPath = moved.DataPath };
        again.Start();

        await cluster.HoldsAsync(
            "the members have its new addresses",
            async () => await AddressesAsync(other, moved.Name) == (again.PeerAddress, again.ClientAddress),
            TimeSpan.FromMinutes(1)
        );
        await cluster.HoldsAsync("it is ready", () => again.Http.IsReadyAsync());
        Assert.Equal("before", (await cluster.GetAsync(again, "k")).Value);
    }

    [Fact]
    public async Task AllNodes_BackAtNewAddresses_FindEachOtherByDns()
    {
        using DnsResponder dns = new();
        using LoopbackCluster cluster = new(Launchers.Any, size: 0);
        DiscoveringNode[] before = Make(firstHost: 1);
        dns.Show(Name, [.. before.Select(node => node.Host)]);
        foreach (DiscoveringNode node in before)
        {
            node.Start();
        }

        await AllReadyAsync(cluster, before);
        await cluster.HoldsAsync("a put succeeds", async () =>
            (await before[0].Http.PutAsync("k", "kept")).Outcome == Outcome.Done
        );
        Dispose(before);

        DiscoveringNode[] after = Make(firstHost: 11);
        dns.Show(Name, [.. after.Select(node => node.Host)]);
        foreach (DiscoveringNode node in after)
        {
            node.Start();
        }

        await AllReadyAsync(cluster, after);
        NodeResponse? response = null;
        await cluster.HoldsAsync("a read succeeds", async () =>
            (response = await after[2].Http.GetAsync("k")).Outcome == Outcome.Done
        );
        Assert.Equal("kept", response!.Value);
        foreach (DiscoveringNode node in after)
        {
            await cluster.HoldsAsync(
                $"the members know where {node.Name} is",
                async () => (await AddressesAsync(after[0].Http, node.Name)).Peer == node.PeerAddress,
                TimeSpan.FromMinutes(1)
            );
        }

        Dispose(after);

        DiscoveringNode[] Make(int firstHost)
        {
            int port = Ports.Next();
            return
            [
                .. Enumerable
                    .Range(0, 3)
                    .Select(i => new DiscoveringNode(cluster, $"n{i + 1}", firstHost + i, port, dns, expect: 3)),
            ];
        }
    }

    [Fact]
    public async Task Nodes_WithTheSameNameInDns_FoundNothing()
    {
        using DnsResponder dns = new();
        using LoopbackCluster cluster = new(Launchers.Any, size: 0);
        int port = Ports.Next();
        DiscoveringNode[] nodes =
        [
            new(cluster, "n1", 1, port, dns, expect: 2),
            new(cluster, "n1", 2, port, dns, expect: 2, directory: "other"),
        ];
        dns.Show(Name, [.. nodes.Select(node => node.Host)]);
        foreach (DiscoveringNode node in nodes)
        {
            node.Start();
        }

        foreach (DiscoveringNode node in nodes)
        {
            await cluster.HoldsAsync("it says so", () =>
                Task.FromResult(node.Output.Contains("two nodes call themselves n1"))
            );
        }

        Assert.False(await nodes[0].Http.IsReadyAsync());
        Dispose(nodes);
    }

    private static async Task AllReadyAsync(LoopbackCluster cluster, IEnumerable<DiscoveringNode> nodes)
    {
        foreach (DiscoveringNode node in nodes)
        {
            await Eventually.HoldsAsync(
                $"{node.Name} is ready",
                () => node.Http.IsReadyAsync(),
                () => string.Join("\n\n", nodes.Select(one => one.Output)),
                TimeSpan.FromMinutes(2)
            );
        }
    }

    private static async Task<int> CountClustersAsync(IEnumerable<DiscoveringNode> nodes)
    {
        HashSet<string?> ids = [];
        foreach (DiscoveringNode node in nodes)
        {
            ids.Add((await node.Http.JsonAsync("/v1/status"))?.Text("clusterId"));
        }

        return ids.Count;
    }

    private static async Task<string?> RoleAsync(DiscoveringNode asked, string name) =>
        (await MemberAsync(asked.Http, name))?.Text("role");

    private static Task<(string? Peer, string? Client)> AddressesAsync(TestNode asked, string name) =>
        AddressesAsync(asked.Http, name);

    private static async Task<(string? Peer, string? Client)> AddressesAsync(NodeClient asked, string name) =>
        await MemberAsync(asked, name) is { } member ? (member.Text("peer"), member.Text("client")) : default;

    private static async Task<JsonElement?> MemberAsync(NodeClient asked, string name) =>
        await asked.JsonAsync("/v1/cluster") is { } view
        && view.Items("members").LastOrDefault(member => member.Text("name") == name)
            is { ValueKind: JsonValueKind.Object } found
            ? found
            : null;

    private static void Dispose(DiscoveringNode[] nodes)
    {
        foreach (DiscoveringNode node in nodes)
        {
            node.Dispose();
        }
    }
}
