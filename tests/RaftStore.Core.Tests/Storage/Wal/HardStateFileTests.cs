using RaftStore.Raft;
using RaftStore.Storage.Files;
using RaftStore.Storage.Tests.Files;
using RaftStore.Storage.Wal;

namespace RaftStore.Storage.Tests.Wal;

public sealed class HardStateFileTests
{
    private const string Path = "wal/hardstate";
    private static readonly ClusterId Cluster = new(5);
    private static readonly HardState First = new(3, N2);
    private static readonly HardState Second = new(4, N1);

    private static ScriptedDisk Holding(HardState value)
    {
        ScriptedDisk disk = new();
        DurableFiles.CreateDirectory(disk, "wal");
        HardStateFile.Create(disk, "wal", Cluster);
        using HardStateFile file = HardStateFile.Open(disk, "wal", Cluster);
        file.Write(value);
        return disk;
    }

    [Fact]
    public void PowerCut_DuringVoteWrite_LeavesOldOrNewVote()
    {
        for (int step = 1; step <= 4; step++)
        {
            for (int seed = 0; seed < 8; seed++)
            {
                ScriptedDisk disk = Holding(First);
                using (HardStateFile file = HardStateFile.Open(disk, "wal", Cluster))
                {
                    disk.CrashAt(step);
                    Assert.Throws<CrashException>(() => file.Write(Second));
                    disk.PowerCut(seed);
                }

                using HardStateFile reopened = HardStateFile.Open(disk, "wal", Cluster);
                Assert.Contains(reopened.Value, new[] { First, Second });

                // A value that was read once must stay readable, because a vote may rely on it.
                HardState read = reopened.Value;
                reopened.Repair();
                disk.PowerCut(seed);
                using HardStateFile again = HardStateFile.Open(disk, "wal", Cluster);
                Assert.Equal(read, again.Value);
            }
        }
    }

    [Fact]
    public void Write_CopiesTornInTurn_OneStaysWhole()
    {
        // A failed write may leave anything in its sector; here it is noise.
        foreach (int tornSlot in new[] { 0, 4096 })
        {
            ScriptedDisk disk = Holding(First);
            byte[] content = disk.Content(Path);
            new Random(1).NextBytes(content.AsSpan(tornSlot, 512));
            disk.SetContent(Path, content);
            using HardStateFile file = HardStateFile.Open(disk, "wal", Cluster);
            Assert.Equal(First, file.Value);

            // The repair writes the damaged copy first, so that a crash during it leaves the good one alone.
            disk.CrashAt(2);
            Assert.Throws<CrashException>(file.Repair);
            disk.Restart();
            content = disk.Content(Path);
            new Random(2).NextBytes(content.AsSpan(tornSlot, 512));
            disk.SetContent(Path, content);
            using HardStateFile again = HardStateFile.Open(disk, "wal", Cluster);
            Assert.Equal(First, again.Value);
        }
    }

    [Fact]
    public void Repair_OneCopyNeverReachedDisk_RewritesBoth()
    {
        for (int seed = 0; seed < 8; seed++)
        {
            ScriptedDisk disk = Holding(First);
            using (HardStateFile file = HardStateFile.Open(disk, "wal", Cluster))
            {
                // The second copy is written, but its sync fails.
                disk.FailAt(4);
                Assert.Throws<StorageIoException>(() => file.Write(Second));
                disk.Restart();
            }

            using (HardStateFile file = HardStateFile.Open(disk, "wal", Cluster))
            {
                Assert.Equal(Second, file.Value);
                file.Repair();
            }

            disk.PowerCut(seed);
            foreach (int rottenSlot in new[] { 0, 4096 })
            {
                ScriptedDisk rotten = disk.Clone();
                byte[] content = rotten.Content(Path);
                content[rottenSlot + 40] ^= 1;
                rotten.SetContent(Path, content);
                using HardStateFile file = HardStateFile.Open(rotten, "wal", Cluster);
                Assert.Equal(Second, file.Value);
            }
        }
    }

    [Fact]
    public void Write_AnyValue_KeepsFileLength()
    {
        ScriptedDisk disk = Holding(First);
        int length = disk.Content(Path).Length;
        disk.CapacityBytes = 0;
        using HardStateFile file = HardStateFile.Open(disk, "wal", Cluster);
        file.Write(Second);

        Assert.Equal(length, disk.Content(Path).Length);
        Assert.Equal(Second, file.Value);
    }
}
