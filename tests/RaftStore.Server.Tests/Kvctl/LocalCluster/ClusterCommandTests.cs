using RaftStore.Kvctl.LocalCluster;
using RaftStore.Kvctl.Tests.Fakes;
using RaftStore.Raft;
using RaftStore.Raft.Membership;
using RaftStore.Storage;
using RaftStore.Storage.Files;

namespace RaftStore.Kvctl.Tests.LocalCluster;

/// <summary>
/// <c>kvctl cluster</c> without servers: <c>sleep</c> stands in for a node. The tests of <c>scripts/cluster.sh</c> run
/// real ones.
/// </summary>
public sealed class ClusterCommandTests : IDisposable
{
    private readonly ClusterDirectory _cluster = new(Directory.CreateTempSubdirectory("kvctl-cluster-").FullName)
    {
        Size = 3,
        InitialSize = 3,
        BasePort = 1000,
    };

    public ClusterCommandTests()
    {
        _cluster.Save();
        _cluster.MarkBootstrapped();
        Directory.CreateDirectory(Path.Combine(_cluster.Root, "logs"));
    }

    [Fact]
    public async Task Kill_PidBelongsToAnotherProcessNow_LeavesItAlone()
    {
        Requires.Unix("it runs sleep, and sends signals");
        string pidFile = _cluster.RunFile(1, "pid");
        Assert.True(NodeProcess.TryStart(["sleep", "600"], _cluster.Log(1), pidFile));
        string recorded = await File.ReadAllTextAsync(pidFile);
        await File.WriteAllTextAsync(pidFile, $"{recorded.Split(' ')[0]} 1\n");
        Shell.Ran refused = await RunAsync("kill 1");
        await File.WriteAllTextAsync(pidFile, recorded);
        Shell.Ran killed = await RunAsync("kill n1");

        Assert.Equal((1, "n1 is not running.\n"), (refused.Code, refused.Error));
        killed.AssertExit(0, "n1 was killed.\n");
        Assert.False(File.Exists(pidFile));
    }

    [Fact]
    public async Task Kill_IdOfAReplacedNode_NamesThatNode()
    {
        using (DataDirectory directory = DataDirectory.Open(FileSystems.Default, _cluster.Data(2)))
        {
            Member member = new(new NodeId(14), "n2", "127.0.0.1:1102", "");
            directory.WriteIdentity(new(new ClusterId(1), member.Id, "n2", BootstrapPhase.Formed, new([member])));
        }

        Assert.Equal("n2 is not running.\n", (await RunAsync("kill 14")).Error);
    }

    [Fact]
    public async Task Down_PausedNode_EndsWithoutBeingKilled()
    {
        Requires.Unix("it runs sleep, and sends signals");
        Assert.True(NodeProcess.TryStart(["sleep", "600"], _cluster.Log(2), _cluster.RunFile(2, "pid")));
        Shell.Ran paused = await RunAsync("pause 2");
        await Eventually.HoldsAsync("the process is paused", () => _cluster.Find(2) is { IsPaused: true });
        Shell.Ran down = await RunAsync("down");

        paused.AssertExit(0, "n2 is paused.\n");
        Assert.Equal((0, ""), (down.Code, down.Error));
        Assert.Null(_cluster.Find(2));
    }

    [Fact]
    public async Task ResumeAndStop_PausedNode_WakeItAndThenEndIt()
    {
        Requires.Unix("it runs sleep, and sends signals");
        Assert.True(NodeProcess.TryStart(["sleep", "600"], _cluster.Log(2), _cluster.RunFile(2, "pid")));
        await RunAsync("pause 2");
        await Eventually.HoldsAsync("the process is paused", () => _cluster.Find(2) is { IsPaused: true });

        (await RunAsync("resume 2")).AssertExit(0, "n2 is running again.\n");
        (await RunAsync("stop 2")).AssertExit(0, "n2 has stopped.\n");

        Assert.Null(_cluster.Find(2));
    }

    [Theory]
    [InlineData("status")]
    [InlineData("partition 1 2,3")]
    [InlineData("isolate 1")]
    [InlineData("heal")]
    [InlineData("add")]
    [InlineData("remove 1")]
    [InlineData("replace 1")]
    public async Task Command_NoNodeRuns_SaysHowToStartThem(string line) =>
        (await RunAsync(line)).AssertReports(1, "No node of this cluster runs; start them with");

    [Fact]
    public async Task Logs_LongLog_ShowsTheLast200Lines()
    {
        await File.WriteAllTextAsync(
            _cluster.Log(1),
            string.Concat(Enumerable.Range(1, 300).Select(line => $"line {line}\n"))
        );

        Assert.Equal(
            string.Concat(Enumerable.Range(101, 200).Select(line => $"line {line}\n")),
            (await RunAsync("logs 1")).Text
        );
    }

    [Fact]
    public async Task Start_NodeHasMarkedItsRemoval_IsRefused()
    {
        using (DataDirectory directory = DataDirectory.Open(FileSystems.Default, _cluster.Data(3)))
        {
            directory.MarkAsRemoved();
        }

        Shell.Ran ran = await RunAsync("start 3");

        ran.AssertReports(2, "kvctl cluster add' adds another node");
        DataDirectory.Open(FileSystems.Default, _cluster.Data(3)).Dispose();
        Assert.False(_cluster.HasLeft(3));
    }

    [Fact]
    public async Task Wipe_OtherFilesInTheDirectory_Stay()
    {
        string other = Path.Combine(_cluster.Root, "notes.txt");
        await File.WriteAllTextAsync(other, "");
        Directory.CreateDirectory(_cluster.Data(1));

        Assert.Equal(0, (await RunAsync("wipe")).Code);
        Assert.Equal([other], Directory.GetFileSystemEntries(_cluster.Root));
    }

    [Theory]
    [InlineData("up 4", "A cluster has 3 or 5 nodes, not '4'.")]
    [InlineData("up --tls", "DATA_DIR holds a cluster without TLS.")]
    [InlineData("kill", "Which node?")]
    [InlineData("kill 4", "there is no node '4'; there are n1, n2, n3")]
    [InlineData("wipe --endpoints 127.0.0.1:1", "kvctl: --endpoints does not apply")]
    public async Task Command_WrongArgument_ExitsWith2(string line, string message)
    {
        Shell.Ran ran = await RunAsync(line);

        Assert.Equal(2, ran.Code);
        Assert.StartsWith(message, ran.Error.Replace(_cluster.Root, "DATA_DIR"));
    }

    [Fact]
    public async Task Down_ConfigurationCannotBeRead_ReportsTheErrorAndNotAMissingCluster()
    {
        // Unlike a missing permission, this also stops root.
        string configuration = Path.Combine(_cluster.Root, "cluster.conf");
        File.Delete(configuration);
        Directory.CreateDirectory(configuration);

        (await RunAsync("down")).AssertReports(1, configuration);
    }

    public void Dispose()
    {
        Array.ForEach(_cluster.Nodes, node => _cluster.Find(node)?.Kill());
        Directory.Delete(_cluster.Root, recursive: true);
    }

    private Task<Shell.Ran> RunAsync(string line) =>
        Shell.RunAsync(["cluster", .. line.Split(' ')], [], isTerminal: false, name =>
            name == "DATA_DIR" ? _cluster.Root : null
        );
}
