using RaftStore.Raft;
using RaftStore.Storage.Encryption;
using RaftStore.Storage.Files;
using RaftStore.Storage.Wal;

namespace RaftStore.Storage.Tests.Wal;

/// <summary>
/// A sync fails and the process ends. The next process reads data from memory that counts as written but is not on the
/// disk.
/// </summary>
public sealed class FailedSyncTests
{
    [Theory]
    [InlineData(100)]
    [InlineData(60_000)] // does not fit the segment any more: the sync that fails is the first one of the next
    public void FailedSync_RestartAndMoreWrites_SurvivePowerCut(int payloadBytes)
    {
        int found = 0;
        for (int seed = 0; seed < 20; seed++)
        {
            LogDriver driver = FailToSync(payloadBytes, seed).Restart();
            long last = driver.Recovered.Batches[^1].LastIndex;
            found += last == 2 ? 1 : 0;
            driver.Write(batches: [LogDriver.Batch(last + 1, 1)]);

            driver.Disk.PowerCut(seed);
            driver.Restart();
            Assert.Equal(last + 1, driver.Recovered.Batches[^1].LastIndex);
        }

        Assert.True(found > 0, "no start found what the failed sync was to make durable");
    }

    [Fact]
    public void LogTail_DroppedFromPageCache_NotTakenForDurable()
    {
        int dropped = 0;
        for (int seed = 0; seed < 20; seed++)
        {
            LogDriver driver = FailToSync(payloadBytes: 2000, seed);
            driver.Log!.Dispose();
            driver.Disk.Restart();
            using (
                DurableLogEndFile durable = DurableLogEndFile.Open(driver.Disk, LogDriver.Directory, LogDriver.Cluster)
            )
            {
                ScannedLog scanned = LogScanner.Scan(
                    driver.Disk,
                    LogDriver.Directory,
                    LogDriver.Cluster,
                    durable.Value,
                    wantedAfter: 0,
                    maxTerm: 1,
                    markStepBytes: 1
                );
                driver.Disk.DropCaches();
                if (
                    Record.Exception(() =>
                        LogTailRewriter.MakeDurable(
                            driver.Disk,
                            LogDriver.Directory,
                            durable.Value.Position,
                            scanned.End,
                            scanned.Chain,
                            DataKeys.None
                        )
                    ) is
                    { } refusal
                )
                {
                    Assert.Contains("Start this node again", Assert.IsType<StorageIoException>(refusal).Message);
                    dropped++;
                }
            }

            driver.Start();
            long last = driver.Recovered.Batches[^1].LastIndex;
            driver.Write(batches: [LogDriver.Batch(last + 1, 1)]);
            driver.Disk.PowerCut(seed);
            driver.Restart();
            Assert.Equal(last + 1, driver.Recovered.Batches[^1].LastIndex);
        }

        Assert.InRange(dropped, 1, 19);
    }

    [Fact]
    public void FailedSync_DiskSilentlyLostTheWriteBefore_RestartSavesItFromTheCache()
    {
        for (int seed = 0; seed < 20; seed++)
        {
            LogDriver driver = FailToSync(payloadBytes: 100, seed);
            using (
                IFile segment = driver.Disk.Open(
                    WalDirectory.SegmentPath(LogDriver.Directory, 1),
                    FileOpenMode.ReadWrite
                )
            )
            {
                // Leaves a part of the first entry in the cache only.
                byte[] part = new byte[8192];
                segment.Read(4096, part);
                segment.Write(4096, new byte[part.Length]);
                segment.DataSync();
                segment.Write(4096, part);
                driver.Disk.FailAt(1);
                Assert.Throws<StorageIoException>(segment.DataSync);
            }

            driver.Restart();
            driver.Disk.PowerCut(seed);
            Assert.Equal(1, driver.Restart().Recovered.Batches[0].LastIndex);
        }
    }

    /// <summary>A log with one durable entry, and a second one whose sync has failed.</summary>
    private static LogDriver FailToSync(int payloadBytes, int seed)
    {
        LogDriver driver = new LogDriver().Start();
        for (int i = 0; i < seed; i++)
        {
            driver.Disk.SyncDirectory(LogDriver.Directory); // what a failed sync writes is drawn by the number of operations
        }

        driver.Write(new HardState(1, default), batches: [LogDriver.Batch(1, 1, payloadBytes: 20_000)]);
        Assert.True(driver.Log!.PrepareSpare());
        driver.Log.Append(driver.Request(batches: [LogDriver.Batch(2, 1, payloadBytes: payloadBytes)]));
        driver.Disk.FailAt(2);
        Assert.Equal("fdatasync", Assert.Throws<StorageIoException>(driver.Log.Sync).Operation);
        return driver;
    }
}
