using RaftStore.Raft;
using RaftStore.Raft.Log;
using RaftStore.Storage.Files;
using RaftStore.Storage.Wal;

namespace RaftStore.Storage.Tests.Wal;

public sealed class WriteAheadLogTests
{
    private static readonly HardState Term1 = new(1, N1);

    [Fact]
    public void Open_EmptyDirectory_ReturnsEmptyLog()
    {
        LogDriver driver = new LogDriver().Start();

        Assert.Equal(default, driver.Recovered.HardState);
        Assert.Equal(EntryId.Zero, driver.Recovered.Base);
        Assert.Empty(driver.Recovered.Batches);
        Assert.Equal(0, driver.Recovered.TornBytes);
        Assert.Equal(0, driver.Log!.LengthBytes);
        Assert.True(driver.Log.ReservedBytes > 60 << 10);
    }

    [Fact]
    public void Restart_SyncedBatches_AreUnchanged()
    {
        LogDriver driver = new LogDriver().Start();
        EntryBatch[] batches = [LogDriver.Batch(1, 1, 3), LogDriver.Batch(4, 1, 1, 3000), LogDriver.Batch(5, 1, 2, 0)];

        driver.Write(Term1, commit: 0, batches: batches[0]);
        driver.Write(commit: 3, batches: [batches[1], batches[2]]);
        driver.Restart();

        Assert.Equal(Term1, driver.Recovered.HardState);
        Assert.Equal(
            batches.Select(batch => Convert.ToHexString(batch.Bytes.Span)),
            driver.Recovered.Batches.Select(batch => Convert.ToHexString(batch.Bytes.Span))
        );
        Assert.Equal(3, driver.Recovered.CommitIndex);
    }

    [Fact]
    public void Sync_IntoANewPage_WritesThatPageCompletely()
    {
        LogDriver driver = new LogDriver().Start();
        driver.Write(Term1, batches: LogDriver.Batch(1, 1));
        string path = WalDirectory.SegmentPath(LogDriver.Directory, 1);
        byte[] recycled = driver.Disk.Content(path);
        recycled.AsSpan(4096).Fill(0xEE);
        using IFile segment = driver.Disk.Open(path, FileOpenMode.ReadWrite);
        segment.Write(0, recycled);

        driver.Write(batches: LogDriver.Batch(2, 1, payloadBytes: 5000));

        byte[] written = driver.Disk.Content(path);
        Assert.Equal(new byte[2048], written[6144..8192]);
        Assert.Equal(recycled[8192..], written[8192..]);
    }

    [Fact]
    public void Restart_AfterConflict_HasNewSuffix()
    {
        LogDriver driver = new LogDriver().Start();
        driver.Write(Term1, batches: [LogDriver.Batch(1, 1), LogDriver.Batch(2, 1), LogDriver.Batch(3, 1)]);
        driver.Write(new HardState(2, default), truncateFrom: 2, batches: [LogDriver.Batch(2, 2, 4)]);
        driver.Restart();

        Assert.Equal("[1..1]/1 [2..5]/2", driver.RecoveredBatches);
        driver.Write(batches: [LogDriver.Batch(6, 2)]);
        driver.Restart();
        Assert.Equal("[1..1]/1 [2..5]/2 [6..6]/2", driver.RecoveredBatches);
    }

    [Fact]
    public void Restart_AfterReset_ContinuesAfterSnapshot()
    {
        LogDriver driver = new LogDriver().Start();
        driver.Write(Term1, batches: [LogDriver.Batch(1, 1, 5)]);
        driver.Write(
            new HardState(3, default),
            resetTo: new EntryId(100, 3),
            commit: 100,
            batches: [LogDriver.Batch(101, 3)]
        );
        driver.Restart(new EntryId(100, 3));

        Assert.Equal(new EntryId(100, 3), driver.Recovered.Base);
        Assert.Equal("[101..101]/3", LogDriver.Describe(driver.Recovered.Batches));
        Assert.Equal(100, driver.Recovered.CommitIndex);
    }

    // Regression: a start kept the snapshot's state and every later batch in memory, so a node that had filled two
    // thirds of its memory could not restart.
    [Fact]
    public void Open_CommittedEntries_AreDeliveredWhileReading()
    {
        LogDriver driver = new LogDriver().Start();
        driver.Write(Term1);
        for (long index = 1; index <= 300; index++)
        {
            driver.Write(commit: Math.Max(0, index - 2), batches: [LogDriver.Batch(index, 1, payloadBytes: 1000)]);
        }

        driver.Log!.Dispose();
        List<long> committed = [];
        List<(int Segment, long Committed)> begun = [];
        using WriteAheadLog log = WriteAheadLog.Open(
            driver.Disk,
            LogDriver.Directory,
            LogDriver.Cluster,
            LogDriver.Small,
            EntryId.Zero,
            out RecoveredLog rest,
            new ReplaySink(
                batch => committed.Add(batch.FirstIndex),
                (segment, _) => begun.Add((segment, committed.Count))
            )
        );

        Assert.Equal(Enumerable.Range(1, 298).Select(index => (long)index), committed);
        Assert.Equal("[299..299]/1 [300..300]/1", LogDriver.Describe(rest.Batches));
        Assert.Equal((new EntryId(298, 1), 298), (rest.Base, rest.CommitIndex));

        // Before each segment, nearly all earlier entries had been delivered.
        Assert.True(begun.Count >= 5);
        Assert.All(begun, segment =>
            Assert.InRange(segment.Committed, (segment.Segment - 1) * 55, (segment.Segment - 1) * 62)
        );
    }

    [Fact]
    public void Open_TruncatedCommittedEntries_IsRefused()
    {
        LogDriver driver = new LogDriver().Start();
        driver.Write(Term1, batches: [LogDriver.Batch(1, 1), LogDriver.Batch(2, 1)]);
        driver.Write(commit: 2, batches: [LogDriver.Batch(3, 1, payloadBytes: 2000)]);
        driver.Write(new HardState(2, default), truncateFrom: 2, commit: 2, batches: [LogDriver.Batch(2, 2)]);
        driver.Log!.Dispose();

        DataDirectoryException refusal = Assert.Throws<DataDirectoryException>(() =>
            WriteAheadLog.Open(
                driver.Disk,
                LogDriver.Directory,
                LogDriver.Cluster,
                LogDriver.Small,
                EntryId.Zero,
                out _,
                new ReplaySink(_ => { }, (_, _) => { })
            )
        );

        Assert.Contains("was committed", refusal.Message);
    }

    [Fact]
    public void Append_ManySegments_RecyclesSnapshottedOnes()
    {
        LogDriver driver = new LogDriver().Start();
        driver.Write(Term1);
        for (long index = 1; index <= 200; index++)
        {
            driver.Write(commit: index - 1, batches: [LogDriver.Batch(index, 1, 1, 3000)]);
            if (driver.Log!.WantsSpare)
            {
                Assert.True(driver.Log.PrepareSpare());
            }

            if (index % 50 == 0)
            {
                driver.Log.Purge(index - 10);
                Assert.InRange(driver.Log.LengthBytes, 10 * 3000, 12 * 3200);
            }
        }

        Assert.InRange(driver.Disk.Paths.Count(path => path.EndsWith(".wal")), 2, 6);
        driver.Restart(new EntryId(190, 1));
        Assert.Equal(
            Enumerable.Range(191, 10).Select(index => (long)index),
            driver.Recovered.Batches.Select(batch => batch.FirstIndex)
        );
        Assert.InRange(driver.Log!.LengthBytes, 10 * 3000, 12 * 3200);
    }

    [Fact]
    public void Append_BatchLargerThanSegment_ExtendsIt()
    {
        LogDriver driver = new LogDriver().Start();
        driver.Write(Term1, batches: [LogDriver.Batch(1, 1), LogDriver.Batch(2, 1, 1, 3 << 20), LogDriver.Batch(3, 1)]);
        driver.Restart();

        Assert.Equal("[1..1]/1 [2..2]/1 [3..3]/1", driver.RecoveredBatches);
        Assert.Equal(
            3 << 20,
            driver.Recovered.Batches[1].LengthBytes - EntryBatch.HeaderBytes - EntryBatch.EntryHeaderBytes
        );
    }
}
