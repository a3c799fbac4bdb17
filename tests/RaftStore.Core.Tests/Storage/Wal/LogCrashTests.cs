using RaftStore.Raft;
using RaftStore.Raft.State;
using RaftStore.Storage.Files;
using RaftStore.Storage.Tests.Files;
using RaftStore.Storage.Wal;

namespace RaftStore.Storage.Tests.Wal;

/// <summary>
/// Power cuts and failing operations at every point of random workloads. The segments have 64 KiB, so that each
/// workload has many changes of segment, purges and recycled files.
/// </summary>
public sealed class LogCrashTests
{
    private const int Steps = 60;

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void PowerCut_AnyOperation_KeepsAcknowledgedWrites(int seed)
    {
        int operations = OperationsOf(seed);
        for (int at = 1; at <= operations; at++)
        {
            ScriptedDisk disk = new();
            RandomLogScript script = new(seed);
            string context = $"seed {seed}, power cut at operation {at}";
            disk.CrashAt(at);
            Assert.Throws<CrashException>(() => OpenAndRun(disk, script));
            disk.PowerCut(at);
            RecoverAndGoOn(disk, script, context);
        }
    }

    [Theory]
    [InlineData(11)]
    [InlineData(12)]
    public void PowerCut_Repeated_NeitherLosesNorInventsEntries(int seed)
    {
        Random random = new(seed);
        ScriptedDisk disk = new();
        RandomLogScript script = new(seed);
        long torn = 0;
        for (int life = 0; life < 300; life++)
        {
            disk.CrashAt(1 + random.Next(80));
            try
            {
                using WriteAheadLog log = LogDriver.Open(disk, out RecoveredLog recovered, script.Snapshot);
                torn += recovered.TornBytes;
                script.AcceptRecovered(recovered, $"seed {seed}, life {life}");
                script.Run(log, Steps);
                disk.Restart();
            }
            catch (CrashException)
            {
                if (random.Next(2) == 0)
                {
                    disk.PowerCut(random.Next());
                }

                disk.Restart();
            }
        }

        Assert.True(torn > 0, "no life ended in a torn tail");
    }

    [Fact]
    public void Spare_GapBeforeItsNumber_IsRenamedDurablyBeforeUse()
    {
        // A power cut in the middle of a purge: only the second of two renames survives.
        for (int seed = 0; seed < 8; seed++)
        {
            LogDriver driver = new LogDriver().Start();
            driver.Write(new HardState(1, default), batches: [LogDriver.Batch(1, 1, 1, 60_000)]);
            Assert.True(driver.Log!.PrepareSpare());
            driver.Disk.Rename("wal/0000000000000002.wal", "wal/0000000000000005.wal");
            driver.Disk.SyncDirectory("wal");
            driver.Restart();
            driver.Write(batches: [LogDriver.Batch(2, 1, 1, 30_000)]);
            driver.Disk.PowerCut(seed);
            driver.Restart();

            Assert.Equal("[1..1]/1 [2..2]/1", driver.RecoveredBatches);
        }
    }

    [Theory]
    [InlineData(21, 5)]
    [InlineData(22, 28)]
    public void DiskFailure_AnyOperation_NeverAcknowledged(int seed, int errno)
    {
        int operations = OperationsOf(seed);
        for (int at = 1; at <= operations; at++)
        {
            ScriptedDisk disk = new();
            disk.FailAt(at, errno);
            RandomLogScript script = new(seed);
            string context = $"seed {seed}, errno {errno} at operation {at}";
            WriteAheadLog? log = null;
            try
            {
                log = LogDriver.Open(disk, out RecoveredLog recovered, script.Snapshot);
                script.AcceptRecovered(recovered, context);
                script.Run(log, Steps);
            }
            catch (StorageIoException failure)
            {
                // After a failed sync of a directory, the file system fails everything with EIO.
                Assert.True(
                    failure.Errno == errno || (disk.HasGivenUp && failure.Errno == 5),
                    $"{context}: {failure.Message}"
                );
                if (log is not null)
                {
                    // Nothing is retried: the disk works again, and the log still refuses.
                    Assert.Throws<StorageIoException>(log.Sync);
                    Assert.Throws<StorageIoException>(() =>
                        log.Append(new PersistRequest { Token = new PersistToken(0) })
                    );
                    Assert.Throws<StorageIoException>(() => log.Purge(1));
                }
            }

            log?.Dispose();
            if (at % 2 == 0)
            {
                disk.PowerCut(at);
            }

            disk.Restart();
            RecoverAndGoOn(disk, script, context);
        }
    }

    private static void RecoverAndGoOn(ScriptedDisk disk, RandomLogScript script, string context)
    {
        using (WriteAheadLog log = LogDriver.Open(disk, out RecoveredLog recovered, script.Snapshot))
        {
            script.AcceptRecovered(recovered, context);
            script.Run(log, 10);
        }

        disk.PowerCut(1);
        using (LogDriver.Open(disk, out RecoveredLog recovered, script.Snapshot))
        {
            script.AcceptRecovered(recovered, context + ", and again");
        }
    }

    private static int OperationsOf(int seed)
    {
        ScriptedDisk disk = new();
        OpenAndRun(disk, new RandomLogScript(seed));
        return disk.Journal.Count;
    }

    private static void OpenAndRun(ScriptedDisk disk, RandomLogScript script)
    {
        using WriteAheadLog log = LogDriver.Open(disk, out RecoveredLog recovered, script.Snapshot);
        script.AcceptRecovered(recovered, "an empty disk");
        script.Run(log, Steps);
    }
}
