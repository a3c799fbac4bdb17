using System.Net;
using System.Net.Sockets;
using RaftStore.Cluster.Hosting;
using RaftStore.Cluster.Settings;
using RaftStore.Daemon;
using RaftStore.Node;
using RaftStore.Raft;
using RaftStore.Storage;
using RaftStore.Storage.Files;

namespace RaftStore.Cluster.Tests.Hosting;

public sealed class NodeHostTests
{
    [Fact]
    public async Task Host_Alone_FormsServesAndKeepsItsData()
    {
        await using HostCluster cluster = new(nodes: 1);
        await cluster.StartAsync("n1");
        cluster.AwaitLeader();
        await cluster.PutAsync("n1", "key", "value");
        ClusterId id = cluster["n1"].Cluster;
        Assert.Equal(N1, cluster["n1"].Id);

        await cluster.StopAsync("n1");
        await cluster.StartAsync("n1");
        Assert.NotNull(cluster["n1"].Replica);
        cluster.AwaitLeader();

        Assert.Equal(id, cluster["n1"].Cluster);
        Assert.Equal("value", await cluster.GetAsync("n1", "key"));
        Assert.Null(cluster.EndOf("n1"));
    }

    [Fact]
    public async Task ThreeHosts_Started_FormOneCluster()
    {
        await using HostCluster cluster = new(nodes: 3);
        await cluster.StartAllAsync();
        cluster.AwaitLeader();

        Assert.Single(cluster.Names.Select(name => cluster[name].Cluster).Distinct());
        Assert.Equal([1u, 2u, 3u], cluster.Names.Select(name => cluster[name].Id.Value));
        foreach (string name in cluster.Names)
        {
            await cluster.PutAsync(name, name, $"through {name}");
        }

        foreach (string reader in cluster.Names)
        {
            foreach (string key in cluster.Names)
            {
                Assert.Equal($"through {key}", await cluster.GetAsync(reader, key));
            }

            Assert.Equal(
                ["http://clients-of-n1", "http://clients-of-n2", "http://clients-of-n3"],
                cluster[reader].Members!.Voters.Select(member => member.ClientAddress)
            );
        }
    }

    [Fact]
    public async Task ThreeHosts_OneStoppedAndRestarted_CatchesUp()
    {
        await using HostCluster cluster = new(nodes: 3);
        await cluster.StartAllAsync();
        cluster.AwaitLeader();
        await cluster.PutAsync("n1", "before", "1");

        await cluster.StopAsync("n2");
        await cluster.PutAsync("n1", "meanwhile", "2");
        await cluster.PutAsync("n3", "meanwhile too", "3");
        await cluster.StartAsync("n2");
        cluster.AwaitLeader();

        Assert.Equal("1", await cluster.GetAsync("n2", "before"));
        Assert.Equal("2", await cluster.GetAsync("n2", "meanwhile"));
        Assert.Equal("3", await cluster.GetAsync("n2", "meanwhile too"));
        await cluster.PutAsync("n2", "after", "4");
        Assert.Equal("4", await cluster.GetAsync("n1", "after"));
    }

    // Defect: each waited until another had released its address.
    [Fact]
    public async Task ThreeHosts_RestartedAtEachOthersAddresses_AreListedThere()
    {
        await using HostCluster cluster = new(nodes: 3);
        await cluster.StartAllAsync();
        cluster.AwaitLeader();
        InitialMember[] moved =
        [
            new("n1", cluster.PeerAddressOf("n2")),
            new("n2", cluster.PeerAddressOf("n3")),
            new("n3", cluster.PeerAddressOf("n1")),
        ];
        foreach (string name in cluster.Names)
        {
            await cluster.StopAsync(name);
        }

        foreach (InitialMember member in moved)
        {
            await cluster.StartAsync(
                cluster.SettingsOf(member.Name) with
                {
                    PeerListen = member.PeerAddress,
                    PeerAdvertise = member.PeerAddress,
                    InitialMembers = [.. moved],
                }
            );
        }

        await Eventually.HoldsAsync("the list has the new addresses", () =>
            cluster["n1"]
                .Members!.Voters.Select(member => member.PeerAddress)
                .SequenceEqual(moved.Select(member => member.PeerAddress))
        );
        Assert.All(cluster.Names, name => Assert.Empty(cluster[name].Running!.Transport.Duplicates.Recent));
    }

    // Defect: only the members' memory held the refusal. The clone kept dialling, and took over when they restarted.
    [Fact]
    public async Task Clone_RefusedWhileItsOriginalRuns_ExitsAndNeverStartsAgain()
    {
        await using HostCluster cluster = new(nodes: 2);
        await cluster.StartAllAsync();
        cluster.AwaitLeader();
        await cluster.StopAsync("n2");
        foreach (string file in Directory.GetFiles(cluster.PathOf("n2"), "*", SearchOption.AllDirectories))
        {
            string target = Path.Combine(cluster.PathOf("clone"), Path.GetRelativePath(cluster.PathOf("n2"), file));
            Directory.CreateDirectory(Path.GetDirectoryName(target)!);
            File.Copy(file, target);
        }

        Directory.CreateDirectory(Path.Combine(cluster.PathOf("clone"), "snapshots"));
        await cluster.StartAsync("n2");
        cluster.AwaitLeader();
        string address = $"127.0.0.1:{Ports.Next()}";
        ServerSettings settings = cluster.SettingsOf("n2") with
        {
            DataPath = cluster.PathOf("clone"),
            PeerListen = address,
            PeerAdvertise = address,
        };
        Exception? failure = null;
        await using (TestHost clone = new(settings, loggers: null, fatal => Volatile.Write(ref failure, fatal)))
        {
            await clone.StartAsync();
            await Eventually.HoldsAsync("the clone exits", () => Volatile.Read(ref failure) is not null);
        }

        Assert.Contains("claimed to be n2", Assert.IsType<DataDirectoryException>(failure).Message);
        Assert.Null(cluster.EndOf("n2"));
        await using TestHost again = new(settings);
        await Assert.ThrowsAsync<DataDirectoryException>(() => again.StartAsync());
    }

    // A report may time out, so the test repeats the start, as a supervisor does.
    [Fact]
    public async Task Directory_RefusedAtTheStart_IsReportedUntilTheMemberIsBack()
    {
        await using HostCluster cluster = new(nodes: 2);
        await cluster.StartAllAsync();
        cluster.AwaitLeader();
        await cluster.StopAsync("n2");
        string marker = Path.Combine(cluster.PathOf("n2"), DataDirectory.OlderCopyName);
        await File.Create(marker).DisposeAsync();

        await Eventually.HoldsAsync("n1 knows why n2 is down", async () =>
        {
            await using TestHost refused = new(cluster.SettingsOf("n2"));
            await Assert.ThrowsAsync<DataDirectoryException>(() => refused.StartAsync());
            return cluster["n1"].Running!.OlderCopyPeers.Any(member => member.Name == "n2");
        });

        File.Delete(marker);
        await cluster.StartAsync("n2");
        await Eventually.HoldsAsync("n1 forgets it", () => !cluster["n1"].Running!.OlderCopyPeers.Any());
    }

    [Fact]
    public async Task InitialMember_Alone_NamesTheMissingMembers()
    {
        await using HostCluster cluster = new(nodes: 3);
        await cluster.StartAsync("n2");
        await cluster.StartAsync("n1");

        Eventually.True(
            () => cluster["n1"].DescribeStart().StartsWith($"waiting to meet n3 ({cluster.PeerAddressOf("n3")}"),
            $"n1 names n3; it says: {cluster["n1"].DescribeStart()}"
        );
        Assert.Equal(NodePhase.Forming, cluster["n1"].Phase);
        Assert.Null(cluster["n1"].Replica);
        Assert.Null(cluster["n1"].Members);
        Assert.Equal(ClusterId.None, cluster["n1"].Cluster);
    }

    [Fact]
    public async Task InitialMember_GivenAnotherList_ReportsTheDifference()
    {
        await using HostCluster cluster = new(nodes: 3);
        ServerSettings settings = cluster.SettingsOf("n2");
        await cluster.StartAsync("n1");
        await cluster.StartAsync("n3");
        await cluster.StartAsync(
            settings with
            {
                InitialMembers = [.. settings.InitialMembers, new InitialMember("n4", "127.0.0.1:1")],
            }
        );

        Eventually.True(
            () =>
                cluster["n1"].DescribeStart().Contains("n2 lists n4=127.0.0.1:1, which n1 does not list")
                && cluster["n2"].DescribeStart().Contains("n2 lists n4=127.0.0.1:1, which n1 does not list"),
            "both say in what the lists differ"
        );
        Assert.Equal(NodePhase.Forming, cluster["n3"].Phase);
    }

    [Fact]
    public async Task Host_WipedInAFormedCluster_Exits3()
    {
        await using HostCluster cluster = new(nodes: 3);
        await cluster.StartAllAsync();
        cluster.AwaitLeader();
        await cluster.StopAsync("n3");
        Directory.Delete(cluster.PathOf("n3"), recursive: true);

        await cluster.StartAsync("n3");

        Eventually.True(() => cluster.EndOf("n3") is not null, "the wiped node ends");
        Assert.Equal(3, cluster.EndOf("n3")!.Value.ExitCode);
        Assert.Contains("already has a member named n3", cluster.EndOf("n3")!.Value.Line);
        await cluster.StopAsync("n3");
        await cluster.PutAsync("n1", "key", "value");
        Assert.Equal("value", await cluster.GetAsync("n2", "key"));
    }

    [Fact]
    public async Task Host_DirectoryOfAnotherNode_IsRefused()
    {
        await using HostCluster cluster = new(nodes: 1);
        await cluster.StartAsync("n1");
        cluster.AwaitLeader();
        await cluster.StopAsync("n1");

        ServerSettings settings = cluster.SettingsOf("n1") with
        {
            Name = "other",
            InitialMembers = [new InitialMember("other", cluster.PeerAddressOf("n1"))],
        };
        DataDirectoryException e = await Assert.ThrowsAsync<DataDirectoryException>(() => cluster.StartAsync(settings));

        Assert.Equal(3, NodeFailure.From(e).ExitCode);
        Assert.Contains("belongs to node n1", e.Message);
    }

    [Fact]
    public async Task Host_DirectoryInUse_IsRefused()
    {
        await using HostCluster cluster = new(nodes: 1);
        await cluster.StartAsync("n1");
        cluster.AwaitLeader();
        await using TestHost second = new(cluster.SettingsOf("n1") with { PeerListen = "127.0.0.1:0" });

        await Assert.ThrowsAsync<DataDirectoryException>(() => second.StartAsync());

        await cluster.PutAsync("n1", "key", "value");
    }

    [Fact]
    public async Task Host_PeerPortInUse_IsRefusedAndReleasesItsDirectory()
    {
        await using HostCluster cluster = new(nodes: 1);
        using (Socket taken = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp))
        {
            taken.Bind(IPEndPoint.Parse(cluster.PeerAddressOf("n1")));
            taken.Listen();
            IOException e = await Assert.ThrowsAsync<IOException>(() => cluster.StartAsync("n1"));
            Assert.Equal(2, NodeFailure.From(e).ExitCode);
            Assert.Contains("--peer-listen", e.Message);
        }

        await cluster.StartAsync("n1");
        cluster.AwaitLeader();
    }

    [Fact]
    public async Task Host_FormedAloneAndGivenAList_KeepsItsOwnAndIsStray()
    {
        await using HostCluster cluster = new(nodes: 1);
        await cluster.StartAsync("n1");
        cluster.AwaitLeader();
        await cluster.StopAsync("n1");

        ServerSettings settings = cluster.SettingsOf("n1");
        await cluster.StartAsync(
            settings with
            {
                InitialMembers = [.. settings.InitialMembers, new InitialMember("n2", "127.0.0.1:1")],
            }
        );
        cluster.AwaitLeader();

        Assert.Equal(["n1"], cluster["n1"].Members!.Voters.Select(member => member.Name));
        Assert.True(cluster["n1"].State.IsStray);
    }

    [Theory]
    [InlineData(1, false)]
    [InlineData(3, true)]
    [InlineData(0, true)]
    public async Task Host_FormedAloneAndToldToDiscover_IsStrayUnlessItExpectsNoOther(int expected, bool isStray)
    {
        await using HostCluster cluster = new(nodes: 1);
        await cluster.StartAsync("n1");
        cluster.AwaitLeader();
        ServerSettings settings = cluster.SettingsOf("n1") with
        {
            Discover = new("cluster.invalid", Port: 1, Server: null),
            BootstrapExpect = expected,
        };

        Assert.Equal(
            isStray,
            RaftStore.Cluster.Successors.ForeignNodes.IsStray(settings, cluster["n1"].DataDirectory.Identity!)
        );
    }

    // Defect: a start without --cluster warned that --cluster differs.
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Host_FormedAndAnotherList_WarnsOnlyIfItWasGiven(bool isGiven)
    {
        await using HostCluster cluster = new(nodes: 1);
        await cluster.StartAsync("n1");
        cluster.AwaitLeader();
        await cluster.StopAsync("n1");
        ServerSettings settings = cluster.SettingsOf("n1") with
        {
            InitialMembers = [new InitialMember("n1", "127.0.0.1:1")],
            AreInitialMembersGiven = isGiven,
        };
        using LineLogger log = new();

        await using TestHost host = new(settings, log);
        await host.StartAsync();

        Assert.Equal(isGiven, log.Lines.Any(line => line.Contains("--cluster")));
    }

    // Defect: the token wrapped the callback's exception, which escaped, and nobody heard of the failure.
    [Fact]
    public async Task Fail_MemoryRunsOutWhileConnectionsAreAborted_StillTellsTheOwner()
    {
        await using HostCluster cluster = new(nodes: 1);
        using LineLogger log = new();
        List<Exception> reported = [];
        await using TestHost host = new(cluster.SettingsOf("n1"), log, reported.Add);
        host.Host.Node.Failed.Register(() => throw new InsufficientMemoryException());
        IOException failure = new("the disk failed");

        host.Host.Fail(failure);

        Assert.Same(failure, Assert.Single(reported));
    }

    [Fact]
    public async Task Host_StoppedWhileForming_StopsAndCanStartAgain()
    {
        await using HostCluster cluster = new(nodes: 2);
        await cluster.StartAsync("n1");
        await cluster.StopAsync("n1");

        await cluster.StartAllAsync();
        cluster.AwaitLeader();
    }

    [Fact]
    public async Task Host_Stopped_RefusesRequests()
    {
        await using HostCluster cluster = new(nodes: 1);
        await cluster.StartAsync("n1");
        cluster.AwaitLeader();
        LocalNode host = cluster["n1"];
        Node.Runtime.Replica replica = host.Replica!;
        await cluster.StopAsync("n1");

        Assert.True(host.State.IsStopping);
        ProposalOutcome outcome = await replica.WriteAsync(
            Kv.Commands.PutCommand.Encode("k"u8, "v"u8),
            Node.NodeClock.SystemMs + 100
        );
        Assert.Equal(Node.WriteCertainty.NotApplied, outcome.Certainty);
        Assert.Equal(0, host.Machine.Bootstrap.Peers.Sockets.Meter.Snapshot.ConnectionsOpen);
    }

    [Theory]
    [InlineData("identity.json")]
    [InlineData("wal/hardstate")]
    [InlineData("wal/0000000000000001.wal")]
    public async Task Host_DamagedFile_IsRefusedByName(string file)
    {
        await using HostCluster cluster = new(nodes: 1);
        await cluster.StartAsync("n1");
        cluster.AwaitLeader();
        for (int i = 0; i < 10; i++)
        {
            await cluster.PutAsync("n1", $"key {i}", "value");
        }

        await cluster.StopAsync("n1");
        Damage(Path.Combine(cluster.PathOf("n1"), file));

        DataDirectoryException e = await Assert.ThrowsAsync<DataDirectoryException>(() => cluster.StartAsync("n1"));

        Assert.EndsWith(file, e.Path);
        Assert.Equal(3, NodeFailure.From(e).ExitCode);
    }

    private static void Damage(string path)
    {
        using FileStream stream = new(path, FileMode.Open, FileAccess.ReadWrite);

        // Every byte of the first kilobytes except the very first, so that copies and spares are damaged too.
        byte[] bytes = new byte[Math.Min(stream.Length, 16 << 10)];
        stream.ReadExactly(bytes);
        for (int i = 1; i < bytes.Length; i++)
        {
            bytes[i] ^= 0x55;
        }

        stream.Position = 0;
        stream.Write(bytes);
    }
}
