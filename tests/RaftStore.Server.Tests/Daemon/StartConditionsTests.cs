using RaftStore.Cluster.Settings;
using RaftStore.Testing;

namespace RaftStore.Daemon.Tests;

/// <summary>What may come late is waited for. Source: tailscale/tailscale, issue 11504.</summary>
public sealed class StartConditionsTests : IDisposable
{
    /// <summary>An address for documentation (RFC 5737), which no machine has. It is only bound.</summary>
    private const string Unassigned = "192.0.2.1";

    private readonly TempDirectory _directory = new();

    private string Fstab => _directory.PathOf("fstab");

    private ServerSettings Settings =>
        new()
        {
            DataPath = _directory.PathOf("a volume", "data"),
            Listen = ["http://127.0.0.1:1"],
            PeerListen = "127.0.0.1:2",
        };

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void Address_NotAssigned_IsMissingForEachFlag()
    {
        Assert.Null(Find(Settings));
        Assert.Contains($"{Unassigned} (--listen)", Find(Settings with { Listen = [$"https://{Unassigned}:1"] }));
        Assert.Contains(
            $"{Unassigned} (--metrics-listen)",
            Find(Settings with { MetricsListen = [$"http://{Unassigned}:1"] })
        );
        Assert.Contains($"{Unassigned} (--peer-listen)", Find(Settings with { PeerListen = $"{Unassigned}:1" }));
    }

    [Fact]
    public void Volume_InFstabButNotMounted_IsMissingUnlessTheDataIsThere()
    {
        Requires.Linux("a node waits for its volume only there");
        string volume = _directory.PathOf("a volume");
        File.WriteAllText(
            Fstab,
            $"# a comment\n\nproc /proc proc defaults\nLABEL=x\t{volume.Replace(" ", @"\040")}/ ext4 nofail 0 2\n"
        );
        Assert.Contains($"the volume {volume} ", Find(Settings));
        Assert.Null(Find(Settings with { DataPath = volume + "2" }));
        Assert.Null(Find(Settings with { DataPath = "/proc/data" }));

        Directory.CreateDirectory(Settings.DataPath);
        File.WriteAllText(Path.Combine(Settings.DataPath, "identity.json"), "");
        Assert.Null(Find(Settings));
    }

    [Fact]
    public void Volume_ReachedThroughALink_IsJudgedByItsRealPath()
    {
        Requires.Linux("a node waits for its volume only there");
        string mountPoint = Directory.CreateDirectory(_directory.PathOf("mnt")).FullName;
        Directory.CreateSymbolicLink(_directory.PathOf("a volume"), "mnt");
        Directory.CreateSymbolicLink(_directory.PathOf("mounted"), "/proc");
        File.WriteAllText(
            Fstab,
            $"LABEL=x {mountPoint} ext4 nofail\nproc {_directory.PathOf("mounted")} proc defaults\n"
        );

        Assert.Contains($"the volume {mountPoint} ", Find(Settings));
        Assert.Null(Find(Settings with { DataPath = "/proc/data" }));
    }

    [Fact]
    public void Volume_IsABindMount_IsMountedOnceItShowsItsSource()
    {
        Requires.Linux("a node waits for its volume only there");
        string mountPoint = Directory.CreateDirectory(_directory.PathOf("mnt")).FullName;
        ServerSettings settings = Settings with { DataPath = mountPoint };
        File.WriteAllText(Fstab, $"/proc {mountPoint} none nofail,bind\n");
        Assert.NotNull(Find(settings));

        File.WriteAllText(Fstab, $"{mountPoint} {mountPoint} none nofail,bind\n");
        Assert.Null(Find(settings));
    }

    [Fact]
    public void Certificate_KeyIsOfTheOneBefore_IsMissingUntilBothAreRenewed()
    {
        using RaftStoreTestCertificates certificates = new();
        TlsPaths old = certificates.IssueFiles("old", "localhost");
        TlsPaths renewed = certificates.IssueFiles("renewed", "localhost");

        Assert.Contains("a usable certificate", Find(Settings with { PeerTls = renewed with { Key = old.Key } }));
        Assert.Null(Find(Settings with { PeerTls = renewed }));
    }

    [Fact]
    public void Link_ToAVolumeThatComesLate_IsMissingUntilItsTargetExists()
    {
        Requires.Linux("a node waits for its volume only there");
        string target = _directory.PathOf("mnt", "raftstore");
        Directory.CreateSymbolicLink(_directory.PathOf("a volume"), target);
        Assert.StartsWith(target, Find(Settings));

        Directory.CreateDirectory(target);
        Assert.Null(Find(Settings));
    }

    [Fact]
    [Trait("Category", "Processes")]
    public async Task Program_CertificateComesLate_WaitsAndStarts()
    {
        using RaftStoreTestCertificates certificates = new();
        string file = _directory.PathOf("node.pem");
        string address = $"https://127.0.0.1:{Ports.Next()}";
        using NodeClient client = new(address, certificates.ClientOptions("root"));
        await File.WriteAllTextAsync(file, "");
        using ServerProcess node = ServerProcess.Start([
            "--data",
            Settings.DataPath,
            "--listen",
            address,
            "--peer-listen",
            "127.0.0.1:0",
            "--tls-cert",
            file,
            "--tls-key",
            file,
        ]);

        await node.PrintsAsync($"Waiting for a usable certificate in {file}");
        Assert.False(Directory.Exists(Settings.DataPath));
        File.Move(certificates.NodeFile, file, overwrite: true);

        await Eventually.HoldsAsync("the node is ready", client.IsReadyAsync, () => node.Output);
    }

    // Nobody can create a directory in /proc. The unit restarts a node after exit code 4, but not after 3.
    [Fact]
    public async Task Program_MountPointIsNotWritable_ExitsSoThatSystemdTriesAgain()
    {
        using IRunningProgram node = Launchers.Any.Start([
            "--data",
            "/proc/raftstore",
            "--listen",
            "http://127.0.0.1:0",
            "--peer-listen",
            "127.0.0.1:0",
        ]);

        Assert.Equal(4, await node.ExitCodeAsync());
        Assert.Contains("Mount its volume", node.Output);
    }

    private string? Find(ServerSettings settings) => StartConditions.FindMissing(settings, Fstab);
}
