using RaftStore.Raft;
using RaftStore.Raft.Log;
using RaftStore.Raft.State;
using RaftStore.Storage.Files;
using RaftStore.Storage.Tests.Files;
using RaftStore.Storage.Wal;

namespace RaftStore.Storage.Tests.Wal;

public sealed class LogWriterTests
{
    private static readonly HardState Term1 = new(1, N1);

    private readonly LogDriver _driver = new LogDriver().Start();
    private long _clock;

    private static PersistRequest Request(long token, params EntryBatch[] batches) =>
        new()
        {
            Token = new PersistToken(token),
            HardState = Term1,
            Batches = batches,
        };

    private static int Syncs(ScriptedDisk disk) => disk.Journal.Count(line => line.StartsWith("fdatasync wal/0"));

    [Fact]
    public void RunOnce_ManyRequests_SyncsOnce()
    {
        LogWriter writer = new(_driver.Log!, () => ++_clock);
        for (int i = 1; i <= 10; i++)
        {
            writer.Enqueue(Request(i, LogDriver.Batch(i, 1)));
        }

        int before = Syncs(_driver.Disk);
        LogCompletion completion = writer.RunOnce()!.Value;

        Assert.Equal(new PersistToken(10), completion.Token);
        Assert.Equal(1, Syncs(_driver.Disk) - before);
        Assert.Equal(1, _driver.Disk.Journal.Count(line => line.StartsWith("pwrite wal/0000000000000001.wal 0+")));
        Assert.True(completion.SyncMicroseconds > 0);
        Assert.Equal(_driver.Log!.LengthBytes, completion.LogBytes);
        Assert.Equal(_driver.Log.ReservedBytes, completion.ReservedBytes);
    }

    // Defect: a slow disk that had much to write reported nothing for seconds, and was mistaken for one that hangs.
    [Fact]
    public void RunOnce_ManyLargeRequests_ReportsInBetween()
    {
        LogWriter writer = new(_driver.Log!, () => ++_clock);
        for (int i = 1; i <= 10; i++)
        {
            writer.Enqueue(Request(i, LogDriver.Batch(i, 1, 1, 1 << 20)));
        }

        writer.RequestPurge(2);
        List<long> tokens = [];
        while (tokens.LastOrDefault() < 10)
        {
            tokens.Add(writer.RunOnce()!.Value.Token.Value);
        }

        Assert.Equal([3, 6, 9, 10], tokens);
        Assert.Equal(0, _driver.Log!.CoveredIndex);
        while (writer.HasWork)
        {
            writer.RunOnce();
        }

        Assert.Equal(2, _driver.Log.CoveredIndex);
    }

    [Fact]
    public void RunOnce_NothingQueued_CreatesSpare()
    {
        LogWriter writer = new(_driver.Log!, () => ++_clock);
        writer.Enqueue(Request(7, LogDriver.Batch(1, 1)));
        long reserved = writer.RunOnce()!.Value.ReservedBytes;
        Assert.True(writer.HasWork);
        Assert.True(writer.WaitForWork(0));

        LogCompletion completion = writer.RunOnce()!.Value;

        Assert.Equal(new PersistToken(7), completion.Token);
        Assert.Equal(0, completion.SyncMicroseconds);
        Assert.Equal(reserved + LogDriver.Small.SegmentBytes - SegmentHeader.Bytes, completion.ReservedBytes);
        Assert.False(writer.HasWork);
        Assert.Null(writer.RunOnce());
    }

    [Fact]
    public void FullDisk_NoSpare_VotesAndRestOfSegmentStillWork()
    {
        long now = 0;
        LogWriter writer = new(_driver.Log!, () => now);
        writer.Enqueue(Request(1, LogDriver.Batch(1, 1)));
        Assert.True(writer.RunOnce()!.Value.IsPreallocating);
        _driver.Disk.CapacityBytes = 0;

        Assert.False(writer.RunOnce()!.Value.IsPreallocating);
        Assert.Null(writer.RunOnce());
        Assert.False(writer.HasWork);
        writer.Enqueue(
            new PersistRequest
            {
                Token = new PersistToken(2),
                HardState = new HardState(5, N2),
                Batches = [LogDriver.Batch(2, 1, 1, 30_000)],
            }
        );
        LogCompletion completion = writer.RunOnce()!.Value;
        Assert.Equal(new PersistToken(2), completion.Token);
        Assert.InRange(completion.ReservedBytes, 1, 36 << 10);
        Assert.False(completion.IsPreallocating);

        _driver.Disk.CapacityBytes = long.MaxValue;
        Assert.False(writer.HasWork);
        now += 1_000_000;
        Assert.True(writer.HasWork);
        Assert.InRange(writer.RunOnce()!.Value.ReservedBytes, 64 << 10, 128 << 10);
        _driver.Restart();
        Assert.Equal(new HardState(5, N2), _driver.Recovered.HardState);
        Assert.Equal(2, _driver.Recovered.Batches.Count);
    }

    // A snapshot of entries that are still queued here and replace others: only with them does the log on disk reach
    // the purged index.
    [Fact]
    public void Purge_ReplacementQueued_WaitsForIt()
    {
        LogWriter writer = new(_driver.Log!, () => 0);
        for (int i = 1; i <= 5; i++)
        {
            writer.Enqueue(Request(i, LogDriver.Batch(i, 1, 1, 100)));
        }

        writer.RunOnce();
        HardState second = new(2, NodeId.None);
        writer.Enqueue(
            new PersistRequest
            {
                Token = new PersistToken(6),
                HardState = second,
                TruncateFrom = 4,
                Batches = [LogDriver.Batch(4, 2), LogDriver.Batch(5, 2)],
            }
        );
        writer.RequestPurge(5);

        Assert.Equal(new PersistToken(6), writer.RunOnce()!.Value.Token);
        Assert.True(writer.HasWork);
        writer.RunOnce();
        Assert.Equal(0, writer.LogBytes);
    }

    // Otherwise the event loop would take another snapshot of the same entries.
    [Fact]
    public void Purge_WaitingForWrite_PurgedBytesDoNotCount()
    {
        LogWriter writer = new(_driver.Log!, () => 0);
        writer.Enqueue(Request(1, LogDriver.Batch(1, 1, 1, 4000)));
        writer.RequestPurge(1);
        writer.Enqueue(Request(2, LogDriver.Batch(2, 1, 1, 100)));

        LogCompletion both = writer.RunOnce()!.Value;
        Assert.Equal((new PersistToken(2), 0L), (both.Token, both.LogBytes));
        LogCompletion purged = writer.RunOnce()!.Value;
        Assert.InRange(purged.LogBytes, 100, 1000);
    }

    [Fact]
    public void FullDisk_PurgeFreesSegment_WritesResume()
    {
        long now = 0;
        LogWriter writer = new(_driver.Log!, () => now);
        for (int i = 1; i <= 20; i++)
        {
            writer.Enqueue(Request(i, LogDriver.Batch(i, 1, 1, 4000)));
            writer.RunOnce();
        }

        while (_driver.Log!.WantsSpare)
        {
            writer.RunOnce();
        }

        _driver.Disk.CapacityBytes = 0;
        int next = 21;
        while (!_driver.Log.WantsSpare)
        {
            writer.Enqueue(Request(next, LogDriver.Batch(next, 1, 1, 4000)));
            writer.RunOnce();
            next++;
        }

        Assert.False(writer.RunOnce()!.Value.IsPreallocating);
        writer.RequestPurge(next - 2);
        writer.RunOnce();
        Assert.False(_driver.Log.WantsSpare);

        _driver.Disk.CapacityBytes = long.MaxValue;
        now += 1_000_000;
        while (!_driver.Log.WantsSpare)
        {
            writer.Enqueue(Request(next, LogDriver.Batch(next, 1, 1, 4000)));
            writer.RunOnce();
            next++;
        }

        Assert.True(writer.IsPreallocating);
    }

    [Fact]
    public void FullDisk_NoSegmentLeft_FailsWithoutAcknowledging()
    {
        LogWriter writer = new(_driver.Log!, () => ++_clock);
        writer.Enqueue(Request(1, LogDriver.Batch(1, 1, 1, 60_000)));
        writer.RunOnce();
        _driver.Disk.CapacityBytes = 0;
        writer.Enqueue(Request(2, LogDriver.Batch(2, 1, 1, 60_000)));

        Assert.True(Assert.Throws<StorageIoException>(() => writer.RunOnce()).IsDiskFull);
        Assert.Throws<StorageIoException>(() => writer.RunOnce());
    }

    [Fact]
    public void RequestPurge_Queued_RunsBeforeNextWrite()
    {
        LogWriter writer = new(_driver.Log!, () => ++_clock);
        for (int i = 1; i <= 40; i++)
        {
            writer.Enqueue(Request(i, LogDriver.Batch(i, 1, 1, 4000)));
            writer.RunOnce();
        }

        while (_driver.Log!.WantsSpare)
        {
            writer.RunOnce();
        }

        writer.RequestPurge(38);
        writer.RequestPurge(20);
        Assert.True(writer.HasWork);

        LogCompletion completion = writer.RunOnce()!.Value;
        Assert.Equal(new PersistToken(40), completion.Token);
        Assert.InRange(completion.LogBytes, 2 * 4000, 2 * 4200);
        Assert.Contains(_driver.Disk.Journal, line => line.StartsWith("rename wal/0000000000000001.wal"));
    }

    [Fact]
    public void RunOnce_UnderLoad_CreatesSpareInTime()
    {
        LogWriter writer = new(_driver.Log!, () => ++_clock);
        for (int i = 1; i <= 13; i++)
        {
            writer.Enqueue(Request(i, LogDriver.Batch(i, 1, 1, 4000)));
            writer.RunOnce();
            Assert.Equal(i <= 4, _driver.Log!.WantsSpare);
        }
    }

    [Fact]
    public void Sync_Failed_ThrowsAndIsNeverRetried()
    {
        LogWriter writer = new(_driver.Log!, () => ++_clock);
        writer.Enqueue(Request(1, LogDriver.Batch(1, 1)));
        writer.RunOnce();
        writer.Enqueue(Request(2, LogDriver.Batch(2, 1)));
        _driver.Disk.FailAt(2);

        Assert.Equal("fdatasync", Assert.Throws<StorageIoException>(() => writer.RunOnce()).Operation);
        int operations = _driver.Disk.Journal.Count;
        writer.Enqueue(Request(3, LogDriver.Batch(3, 1)));
        Assert.Throws<StorageIoException>(() => writer.RunOnce());
        Assert.Equal(operations, _driver.Disk.Journal.Count);
    }

    [Fact]
    public void Stop_DuringWait_EndsIt()
    {
        while (_driver.Log!.WantsSpare)
        {
            _driver.Log.PrepareSpare();
        }

        LogWriter writer = new(_driver.Log, () => 0);
        Thread waiter = new(() => writer.WaitForWork(Timeout.Infinite));
        waiter.Start();
        writer.Stop();

        Assert.True(waiter.Join(TimeSpan.FromSeconds(30)));
        Assert.False(writer.WaitForWork(Timeout.Infinite));
    }

    [Fact]
    public void Requests_FromManyThreads_WrittenInQueueOrder()
    {
        const int threads = 4;
        const int each = 500;
        LogDriver driver = new LogDriver { Options = new WalOptions { SegmentBytes = 1 << 20 } }.Start();
        LogWriter writer = new(driver.Log!, () => Environment.TickCount64 * 1000);
        object order = new();
        long next = 1;
        long reported = 0;
        Thread log = new(() =>
        {
            while (Volatile.Read(ref reported) < threads * each && writer.WaitForWork(30_000))
            {
                if (writer.RunOnce() is { } completion)
                {
                    Assert.True(completion.Token.Value >= reported);
                    Volatile.Write(ref reported, completion.Token.Value);
                }
            }
        });
        log.Start();
        Thread[] producers =
        [
            .. Enumerable
                .Range(0, threads)
                .Select(_ => new Thread(() =>
                {
                    for (int i = 0; i < each; i++)
                    {
                        lock (order)
                        {
                            writer.Enqueue(Request(next, LogDriver.Batch(next, 1)));
                            next++;
                        }
                    }
                })),
        ];
        Array.ForEach(producers, thread => thread.Start());
        Array.ForEach(producers, thread => thread.Join());

        Assert.True(log.Join(TimeSpan.FromSeconds(60)));
        Assert.Equal(threads * each, reported);
        driver.Restart();
        Assert.Equal(
            Enumerable.Range(1, threads * each).Select(index => (long)index),
            driver.Recovered.Batches.Select(batch => batch.FirstIndex)
        );
    }
}
