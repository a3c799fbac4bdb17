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
    public void Erase_CrashAtAnyOperation_LeavesEverythingInPlaceOrNothing(bool isPowerCut, bool isReadReplica)
    {
        NodeIdentity identity = DataDirectoryTests.Identity();
        if (isReadReplica)
        {
            Member[] members = [.. identity.InitialMembers.Members];
            Member replica = members[1] with { IsReadReplica = true, Instance = 7 };
            identity = identity with { InitialMembers = new([members[0]], [], [replica], NodeId.None), Instance = 7 };
        }

        string aside = $"{Root}/{DataDirectory.SetAsideName}";
        HashSet<bool> seen = [];
        for (int first = 1; first <= 40; first++)
        {
            for (int second = 1; second <= 16; second++)
            {
                ScriptedDisk disk = new();
                Make(disk, Root, identity);
                Make(disk, aside, identity with { Cluster = Coming });
                Random random = new((first * 1000) + second);
                Crash(disk, first, isPowerCut, random, directory => directory.Erase());
                Crash(disk, second, isPowerCut: true, random, _ => { });

                using DataDirectory directory = DataDirectory.Open(disk, Root);
                seen.Add(directory.Identity is null);
                if (directory.Identity is null && isReadReplica)
                {
                    Assert.Equal([$"{Root}/LOCK"], disk.Paths);
                    continue;
                }

                // The copy that is kept is a whole data directory, and has replaced the earlier one.
                using DataDirectory? copy = directory.Identity is null ? DataDirectory.Open(disk, aside) : null;
                DataDirectory whole = copy ?? directory;
                Assert.Equal(identity.Cluster, whole.Identity!.Cluster);
                Assert.NotNull(SnapshotStore.Open(disk, whole.SnapshotPath, identity.Cluster).Latest);
            }
        }

        Assert.Equal(2, seen.Count);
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
