using RaftStore.Raft;
using RaftStore.Raft.State;
using RaftStore.Simulation.Disk;
using RaftStore.Storage.Files;
using RaftStore.Storage.Snapshots;
using RaftStore.Storage.Tests.Snapshots;
using RaftStore.Storage.Tests.Wal;
using RaftStore.Storage.Wal;

namespace RaftStore.Storage.Tests.Files;

/// <summary>Files that vanish under a running node. Source: bitnami/charts issue 36480.</summary>
public sealed class GuardedFileSystemTests
{
    private const string Segment = "data/wal/0000000000000002.wal";

    [Theory]
    [InlineData("data/LOCK")]
    [InlineData("data/identity.json")]
    [InlineData("data/quarantine.json")]
    [InlineData("data/wal/hardstate")]
    [InlineData("data/wal/durable")]
    [InlineData("data/wal/checkpoint")]
    [InlineData("data/wal/0000000000000001.wal")]
    [InlineData(Segment)]
    [InlineData("data/snapshots/0000000000000001-0000000000000001.snap")]
    [InlineData("data/wal")]
    [InlineData("data/snapshots")]
    public void Check_PathWasRemoved_WritesItAgainAndContinuesThere(string path)
    {
        Owner node = new();
        node.Directory.Quarantine.Write(new QuarantineInfo(1, "a", "b", HasMajority: true));
        string[] paths = [.. node.Disk.Paths];
        Assert.NotNull(node.Disk.Exchange(path, replacement: null));

        Assert.True(node.Files.Check());

        Assert.Equal(new FileLoss(path, Obstacle: null), node.Files.LastRepaired);
        Assert.Equal(paths, node.Disk.Paths);
        Assert.Null(node.Disk.TryLock("data/LOCK"));
        node.Write(new HardState(5, N3));
        Assert.Equal(node.Promised, Recover(node.Disk.CopyDurable()));
    }

    [Fact]
    public void Check_NothingIsLost_WritesNothing()
    {
        Owner node = new();
        int operations = node.Disk.Journal.Count;

        Assert.True(node.Files.Check());

        Assert.Equal(operations, node.Disk.Journal.Count);
        Assert.Null(node.Files.LastRepaired);
    }

    // The copy is consistent, so only the marker tells that it lacks a vote and an entry.
    [Fact]
    public void Rewrite_PowerCutAtAnyOperation_NeverStartsWithLess()
    {
        int refusals = 0;
        bool isRewritten = false;
        for (int operation = 4; !isRewritten; operation++)
        {
            Owner node = new();
            object older = node.Disk.Clone().Exchange("data/wal", replacement: null)!;
            node.Write(new HardState(1, N2));
            node.Disk.Exchange("data/wal", older);

            // The first three operations make the marker durable. Until then, the node is in the position of one that
            // has not noticed the loss.
            node.Disk.CrashAt(operation);
            isRewritten = Record.Exception(() => node.Files.Check()) is not CrashException;
            node.Disk.PowerCut(seed: operation);

            string? found = Recover(node.Disk);
            refusals += found is null ? 1 : 0;
            Assert.True(
                found == node.Promised || (found is null && !isRewritten),
                $"a power cut at operation {operation} leaves: {found}"
            );
        }

        Assert.True(refusals > 20);
    }

    [Fact]
    public void Rewrite_AnyOperationFails_IsTriedAgain()
    {
        bool hasFailed = true;
        for (int operation = 1; hasFailed; operation++)
        {
            Owner node = new();
            node.Disk.Exchange("data/wal", replacement: null);
            node.Disk.FailAt(operation);

            hasFailed = !node.Files.Check();

            Assert.Equal(hasFailed, node.Files.Loss?.Obstacle is not null);
            if (hasFailed && !node.Disk.HasGivenUp)
            {
                Assert.True(node.Files.Check());
                Assert.Equal(node.Promised, Recover(node.Disk.CopyDurable()));
            }
        }
    }

    [Fact]
    public void Operations_OnPathsThatHaveJustVanished_Succeed()
    {
        Owner node = new();
        using SnapshotFileWriter snapshot = node.Snapshots.Create(SnapshotStoreTests.Metadata(3, 1));
        node.Disk.Exchange("data/snapshots", replacement: null);
        snapshot.Commit();
        node.Disk.Exchange("data/snapshots", replacement: null);
        node.Snapshots.DeleteOlder();
        node.Disk.Exchange("data/wal/0000000000000001.wal", new SimulatedFile());
        node.Log.Purge(3);

        Assert.Single(node.Disk.ListFiles("data/snapshots"));
        Assert.Equal(node.Promised, Recover(node.Disk.CopyDurable()));
    }

    [Fact]
    public void Check_DiskIsFull_WaitsForSpace()
    {
        Owner node = new();
        node.Disk.Exchange(Segment, replacement: null);
        node.Disk.CapacityBytes = node.Disk.UsedBytes + 100;

        Assert.False(node.Files.Check());
        Assert.Contains("free bytes", node.Files.Loss!.Obstacle);
        Assert.Null(Recover(node.Disk.CopyDurable()));

        node.Disk.CapacityBytes = long.MaxValue;
        Assert.True(node.Files.Check());
        Assert.Equal(node.Promised, Recover(node.Disk.CopyDurable()));
    }

    [Theory]
    [InlineData("data", "is gone")]
    [InlineData("data/wal", "no longer mounted")]
    public void Check_AnotherVolumeIsMounted_WritesNothingUntilItIsGone(string path, string obstacle)
    {
        Owner node = new();
        int operations = node.Disk.Journal.Count;
        object own = node.Disk.Exchange(path, new SimulatedDirectory())!;
        node.Disk.MountPoints.Add(path);

        Assert.False(node.Files.Check());
        Assert.Throws<StorageIoException>(() => node.Snapshots.Create(SnapshotStoreTests.Metadata(3, 1)));

        Assert.Equal(path, node.Files.Loss!.Path);
        Assert.Contains(obstacle, node.Files.Loss.Obstacle);
        Assert.Equal(operations, node.Disk.Journal.Count);
        node.Disk.MountPoints.Clear();
        node.Disk.Exchange(path, own);
        Assert.True(node.Files.Check());
    }

    [Fact]
    public void Check_CopyTookTheDirectorysPlace_KeepsTheNextProcessFromUsingIt()
    {
        Owner node = new();
        object copy = node.Disk.Clone().Exchange("data", replacement: null)!;
        node.Write(new HardState(1, N2));
        object own = node.Disk.Exchange("data", copy)!;

        Assert.False(node.Files.Check());

        Assert.Null(Recover(node.Disk.CopyDurable()));
        node.Disk.Exchange("data", own);
        Assert.True(node.Files.Check());
        Assert.Equal(node.Promised, Recover(node.Disk.CopyDurable()));
    }

    [Fact]
    public void Check_OlderLogWasPutBack_SetsItsPurgedSegmentsAside()
    {
        Owner node = new();
        object older = node.Disk.Clone().Exchange("data/wal", replacement: null)!;
        node.Write(new HardState(1, N2));
        SnapshotStoreTests.Write(node.Snapshots, SnapshotStoreTests.Metadata(4, 1), [1]);
        node.Log.Purge(4);
        node.Disk.Exchange("data/wal", older);

        Assert.True(node.Files.Check());

        Assert.Contains("data/wal/0000000000000001.wal.foreign", node.Disk.Paths);
        Assert.Equal(node.Promised, Recover(node.Disk.CopyDurable()));
    }

    [Fact]
    public void Operation_DirectoryIsAway_WaitsUntilItIsBack()
    {
        Owner node = new();
        object directory = node.Disk.Exchange("data", replacement: null)!;
        node.Files.Pause = () => node.Disk.Exchange("data", directory);

        SnapshotStoreTests.Write(node.Snapshots, SnapshotStoreTests.Metadata(3, 1), [1]);

        Assert.Equal("data", node.Files.LastRepaired!.Path);
        Assert.Equal(2, node.Disk.ListFiles("data/snapshots").Count);
    }

    [Fact]
    public void Check_AnotherProcessTookTheLock_NeverWritesAgain()
    {
        Owner node = new();
        node.Disk.Exchange("data/LOCK", replacement: null);
        using (node.Disk.TryLock("data/LOCK"))
        {
            Assert.False(node.Files.Check());
        }

        Assert.False(node.Files.Check());
        Assert.Contains("another process", node.Files.Loss!.Obstacle);
    }

    [Fact]
    public void Check_FileWasTruncated_NeverTrustsItAgain()
    {
        string root = Directory.CreateTempSubdirectory("raftstore-storage-").FullName;
        using (DataDirectory directory = DataDirectory.Open(FileSystems.Default, root))
        {
            directory.WriteIdentity(DataDirectoryTests.Identity());
            GuardedFileSystem files = directory.Guard();
            byte[] identity = File.ReadAllBytes($"{root}/identity.json");

            File.WriteAllBytes($"{root}/identity.json", []);
            Assert.False(files.Check());
            File.WriteAllBytes($"{root}/identity.json", identity);
            Assert.False(files.Check());

            Assert.Contains("truncated", files.Loss!.Obstacle);
            Assert.True(directory.IsOlderCopy);
        }

        Directory.Delete(root, recursive: true);
    }

    // Defect: only the length before the copy was checked, so a short copy took the file's place.
    [Fact]
    public void Rewrite_FileIsTruncatedWhileItIsCopied_PutsNothingInItsPlace()
    {
        Requires.Unix("it overwrites an open file");
        string root = Directory.CreateTempSubdirectory("raftstore-storage-").FullName;
        File.WriteAllBytes($"{root}/moved", new byte[8 << 20]);
        HeldFile held = new(FileSystems.Default);
        held.Open($"{root}/moved", FileOpenMode.ReadWrite);

        string? obstacle = held.Rewrite($"{root}/original", copied: () => File.WriteAllBytes($"{root}/moved", []));

        held.Close();
        Assert.Contains("truncated", obstacle);
        Assert.False(File.Exists($"{root}/original"));
        Directory.Delete(root, recursive: true);
    }

    /// <summary>
    /// The vote and the last entry with which a node would start; null if it would refuse the directory.
    /// </summary>
    private static string? Recover(SimulatedDisk disk)
    {
        using DataDirectory directory = DataDirectory.Open(disk, "data");
        if (directory.IsOlderCopy)
        {
            return null;
        }

        ClusterId cluster = directory.Identity!.Cluster;
        EntryId snapshot = SnapshotStore
            .OpenReadOnly(disk, directory.SnapshotPath, cluster)
            .Latest!.Metadata.LastIncluded;
        RecoveredLog log = WriteAheadLog.Read(disk, directory.WalPath, cluster, LogDriver.Small, snapshot);
        return $"{log.HardState}, {log.Batches[^1].Last}";
    }

    /// <summary>A directory in use, with a snapshot and two segments.</summary>
    private sealed class Owner
    {
        private long _lastIndex;

        public Owner()
        {
            NodeIdentity identity = DataDirectoryTests.Identity();
            Directory = DataDirectory.Open(Disk, "data");
            Directory.WriteIdentity(identity);
            Files = Directory.Guard();
            Snapshots = SnapshotStore.Open(Files, Directory.SnapshotPath, identity.Cluster);
            Log = WriteAheadLog.Open(Files, Directory.WalPath, identity.Cluster, LogDriver.Small, EntryId.Zero, out _);
            for (int i = 0; i < 4; i++)
            {
                Write(new HardState(1, NodeId.None));
            }

            SnapshotStoreTests.Write(Snapshots, SnapshotStoreTests.Metadata(1, 1), [1, 2, 3]);
        }

        public ScriptedDisk Disk { get; } = new();

        public DataDirectory Directory { get; }

        public GuardedFileSystem Files { get; }

        public SnapshotStore Snapshots { get; }

        public WriteAheadLog Log { get; }

        /// <summary>The last vote and the last entry.</summary>
        public string Promised { get; private set; } = "";

        public void Write(HardState vote)
        {
            EntryId entry = new(++_lastIndex, vote.Term);
            Log.Append(
                new PersistRequest
                {
                    Token = new PersistToken(entry.Index),
                    HardState = vote,
                    Batches = [LogDriver.Batch(entry.Index, entry.Term, payloadBytes: 20_000)],
                }
            );
            Log.Sync();
            Promised = $"{vote}, {entry}";
        }
    }
}
