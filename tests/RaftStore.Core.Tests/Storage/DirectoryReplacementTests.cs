using RaftStore.Raft;
using RaftStore.Raft.Membership;
using RaftStore.Storage.Snapshots;
using RaftStore.Storage.Tests.Files;
using RaftStore.Storage.Tests.Snapshots;
using RaftStore.Storage.Wal;

namespace RaftStore.Storage.Tests;

/// <summary>Replacing a directory's contents: all of the old or all of the new, whatever happens on the way.</summary>
public sealed class DirectoryReplacementTests
{
    private const string Root = "data/n2";
    private const string Aside = $"{Root}/{DataDirectory.SetAsideName}";

    private static readonly ClusterId Coming = new(0xFEDCBA9876543210);

    [Fact]
    public void CommitReplacement_Done_ArchivesTheOldContents()
    {
        ScriptedDisk disk = Prepared(out byte[] oldIdentity);
        using (DataDirectory directory = DataDirectory.Open(disk, Root))
        {
            directory.CommitReplacement();

            Assert.Equal(Coming, directory.Identity!.Cluster);
            Assert.Equal($"{Root}/before-{Coming}", directory.ArchivePath(Coming));
        }

        Assert.Equal(Coming, Held(disk));
        Assert.Equal(oldIdentity, disk.Content($"{Root}/before-{Coming}/identity.json"));
        Assert.Contains($"{Root}/before-{Coming}/wal/hardstate", disk.Paths);
        Assert.Contains(disk.Paths, path => path.StartsWith($"{Root}/before-{Coming}/snapshots/"));
    }

    [Fact]
    public void CommitReplacement_Twice_Works()
    {
        ScriptedDisk disk = Prepared(out _);
        using DataDirectory directory = DataDirectory.Open(disk, Root);
        directory.CommitReplacement();
        ClusterId second = new(0x22);
        Make(disk, directory.ReplacementPath, DataDirectoryTests.Identity() with { Cluster = second });

        directory.CommitReplacement();

        Assert.Equal(second, directory.Identity!.Cluster);
        Assert.Contains($"{Root}/before-{second}/identity.json", disk.Paths);
        Assert.Contains($"{Root}/before-{Coming}/identity.json", disk.Paths);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void CommitReplacement_RepeatedCrashes_LeaveOldOrNew(bool isPowerCut)
    {
        int operations = OperationsOf(Prepared(out _));
        HashSet<ClusterId> seen = [];
        for (int first = 1; first <= operations + 1; first++)
        {
            for (int second = 1; second <= operations + 1; second++)
            {
                ScriptedDisk disk = Prepared(out _);
                Random random = new((first * 1000) + second);
                Crash(disk, first, isPowerCut, random, directory => directory.CommitReplacement());
                Crash(disk, second, isPowerCut, random, _ => { });

                seen.Add(Held(disk));
            }
        }

        Assert.Equal(
            [DataDirectoryTests.Identity().Cluster, Coming],
            seen.Order(Comparer<ClusterId>.Create((left, right) => left.Value.CompareTo(right.Value)))
        );
    }

    // The second crash is a power cut while the next start finishes the work.
    [Theory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public void Erase_CrashAtAnyOperation_LeavesEverythingInPlaceOrSetAside(bool isPowerCut, bool isReadReplica)
    {
        NodeIdentity identity = isReadReplica ? ReadReplica(instance: 7) : DataDirectoryTests.Identity();
        HashSet<bool> seen = [];
        foreach (ScriptedDisk disk in Crashes(isPowerCut, Prepare, directory => directory.Erase()))
        {
            using DataDirectory directory = DataDirectory.Open(disk, Root);
            seen.Add(directory.Identity is null);
            using DataDirectory? copy = directory.OpenSetAside();
            AssertIsWhole(disk, copy ?? directory, identity);
        }

        Assert.Equal(2, seen.Count);

        void Prepare(ScriptedDisk disk)
        {
            Make(disk, Root, identity);
            if (!isReadReplica)
            {
                Make(disk, Aside, identity with { Name = "earlier" });
            }
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Erase_ReadReplicaHasNotCaughtUp_KeepsTheEarlierCopyThroughAnyCrash(bool isPowerCut)
    {
        HashSet<bool> seen = [];
        foreach (ScriptedDisk disk in Crashes(isPowerCut, MakeRejoining, directory => directory.Erase()))
        {
            using DataDirectory directory = DataDirectory.Open(disk, Root);
            seen.Add(directory.Identity is null);
            using DataDirectory? copy = directory.OpenSetAside();
            AssertIsWhole(disk, copy!, ReadReplica(instance: 7));
        }

        Assert.Equal(2, seen.Count);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void DiscardSetAside_CrashAtAnyOperation_LeavesAWholeCopyOrNone(bool isPowerCut)
    {
        HashSet<bool> seen = [];
        foreach (ScriptedDisk disk in Crashes(isPowerCut, MakeRejoining, directory => directory.DiscardSetAside()))
        {
            using DataDirectory directory = DataDirectory.Open(disk, Root);
            using (DataDirectory? copy = directory.OpenSetAside())
            {
                seen.Add(copy is null);
                AssertIsWhole(disk, copy ?? directory, ReadReplica(instance: copy is null ? 8u : 7u));
            }

            directory.DiscardSetAside();
            Assert.Equal(["snapshots", "wal"], disk.ListDirectories(Root).Order());
        }

        Assert.Equal(2, seen.Count);
    }

    [Fact]
    public void DiscardSetAside_ReplicaHasJoinedAnotherCluster_KeepsTheCopyUnderAnotherName()
    {
        ScriptedDisk disk = new();
        NodeIdentity old = ReadReplica(instance: 7);
        Make(disk, Root, old with { Cluster = Coming });
        Make(disk, Aside, old);
        using DataDirectory directory = DataDirectory.Open(disk, Root);

        directory.DiscardSetAside();

        Assert.Null(directory.OpenSetAside());
        using DataDirectory kept = DataDirectory.Open(disk, $"{Aside}-{old.Cluster}");
        AssertIsWhole(disk, kept, old);
    }

    [Fact]
    public void Erase_WithoutACopy_DeletesTheEarlierOneToo()
    {
        ScriptedDisk disk = new();
        MakeRejoining(disk);
        using DataDirectory directory = DataDirectory.Open(disk, Root);

        directory.Erase(keepsCopy: false);

        Assert.Equal([$"{Root}/LOCK"], disk.Paths);
    }

    [Fact]
    public void Erase_AfterARecovery_LeavesADirectoryThatOpens()
    {
        ScriptedDisk disk = Prepared(out _);
        using (DataDirectory recovered = DataDirectory.Open(disk, Root))
        {
            recovered.CommitReplacement();
            recovered.Erase();
        }

        using DataDirectory directory = DataDirectory.Open(disk, Root);

        Assert.Null(directory.Identity);
    }

    private static NodeIdentity ReadReplica(ulong instance)
    {
        NodeIdentity identity = DataDirectoryTests.Identity();
        Member[] members = [.. identity.InitialMembers.Members];
        Member replica = members[1] with { IsReadReplica = true, Instance = instance };
        return identity with { InitialMembers = new([members[0]], [], [replica], NodeId.None), Instance = instance };
    }

    private static void MakeRejoining(ScriptedDisk disk)
    {
        Make(disk, Root, ReadReplica(instance: 8));
        Make(disk, Aside, ReadReplica(instance: 7));
    }

    private static void AssertIsWhole(ScriptedDisk disk, DataDirectory directory, NodeIdentity expected)
    {
        Assert.Equal((expected.Name, expected.Instance), (directory.Identity!.Name, directory.Identity.Instance));
        Assert.NotNull(SnapshotStore.Open(disk, directory.SnapshotPath, expected.Cluster).Latest);
    }

    /// <summary>The disks after a crash at each operation of a change, and another one during the next start.</summary>
    private static IEnumerable<ScriptedDisk> Crashes(
        bool isPowerCut,
        Action<ScriptedDisk> prepare,
        Action<DataDirectory> change
    )
    {
        for (int first = 1; first <= 44; first++)
        {
            for (int second = 1; second <= 16; second++)
            {
                ScriptedDisk disk = new();
                prepare(disk);
                Random random = new((first * 1000) + second);
                Crash(disk, first, isPowerCut, random, change);
                Crash(disk, second, isPowerCut: true, random, _ => { });
                yield return disk;
            }
        }
    }

    private static ScriptedDisk Prepared(out byte[] oldIdentity)
    {
        ScriptedDisk disk = new();
        Make(disk, Root, DataDirectoryTests.Identity());
        oldIdentity = disk.Content($"{Root}/identity.json");
        using DataDirectory directory = DataDirectory.Open(disk, Root);
        Make(disk, directory.ReplacementPath, DataDirectoryTests.Identity() with { Cluster = Coming });
        return disk;
    }

    private static void Make(ScriptedDisk disk, string path, NodeIdentity identity)
    {
        using DataDirectory directory = DataDirectory.Open(disk, path);
        SnapshotStore snapshots = SnapshotStore.Open(disk, directory.SnapshotPath, identity.Cluster);
        if (snapshots.Latest is null)
        {
            disk.CreateDirectory(directory.SnapshotPath);
            using SnapshotFileWriter writer = snapshots.Create(SnapshotStoreTests.Metadata(9));
            writer.GetSpan(1)[0] = (byte)(identity.Cluster.Value & 0xFF);
            writer.Advance(1);
            writer.Commit();
        }

        directory.WriteIdentity(identity);
    }

    private static int OperationsOf(ScriptedDisk disk)
    {
        using DataDirectory directory = DataDirectory.Open(disk, Root);
        int before = disk.Journal.Count;
        directory.CommitReplacement();
        return disk.Journal.Count - before;
    }

    private static void Crash(
        ScriptedDisk disk,
        int operation,
        bool isPowerCut,
        Random random,
        Action<DataDirectory> run
    )
    {
        try
        {
            if (operation > 0)
            {
                disk.CrashAt(operation);
            }

            using DataDirectory directory = DataDirectory.Open(disk, Root);
            run(directory);
        }
        catch (CrashException)
        {
            // The remaining files decide.
        }

        if (isPowerCut)
        {
            disk.PowerCut(random.Next());
        }

        disk.Restart();
    }

    /// <summary>The cluster that owns the directory; identity, log and snapshots must all belong to it.</summary>
    private static ClusterId Held(ScriptedDisk disk)
    {
        using DataDirectory directory = DataDirectory.Open(disk, Root);
        ClusterId cluster = directory.Identity!.Cluster;
        SnapshotStore snapshots = SnapshotStore.Open(disk, directory.SnapshotPath, cluster);
        Assert.Equal([(byte)(cluster.Value & 0xFF)], SnapshotStoreTests.Read(snapshots, snapshots.Latest!));
        using WriteAheadLog log = WriteAheadLog.Open(
            disk,
            directory.WalPath,
            cluster,
            new WalOptions { SegmentBytes = 64 << 10 },
            snapshots.Latest!.Metadata.LastIncluded,
            out RecoveredLog found
        );
        Assert.Empty(found.Batches);
        return cluster;
    }
}
