using System.Runtime.Versioning;
using RaftStore.Raft;
using RaftStore.Raft.Log;
using RaftStore.Raft.State;
using RaftStore.Storage.Files;
using RaftStore.Storage.Wal;

namespace RaftStore.Storage.Tests.Wal;

/// <summary>Entries for followers that are behind, read while the log is in use.</summary>
[SupportedOSPlatform("linux")]
public sealed class LogReaderTests
{
    private static readonly HardState Term1 = new(1, NodeId.None);

    [Fact]
    public void Read_AfterAnyEntry_ReturnsFollowingBatches()
    {
        Random random = new(11);
        LogDriver driver = new LogDriver { Options = Keeping(1 << 30) }.Start();
        List<EntryBatch> kept = [];
        long term = 1;
        for (int round = 0; round < 300; round++)
        {
            if (kept.Count > 0 && random.Next(5) == 0)
            {
                int from = random.Next(Math.Max(0, kept.Count - 20), kept.Count);
                driver.Write(new HardState(++term, NodeId.None), truncateFrom: kept[from].FirstIndex);
                kept.RemoveRange(from, kept.Count - from);
            }

            EntryBatch batch = LogDriver.Batch(
                kept.Count == 0 ? 1 : kept[^1].LastIndex + 1,
                term,
                random.Next(1, 4),
                random.Next(1, 2000),
                (byte)(round % 251)
            );
            driver.Write(new HardState(term, NodeId.None), batches: [batch]);
            kept.Add(batch);
        }

        for (int place = 0; place < kept.Count; place++)
        {
            EntryId before = place == 0 ? EntryId.Zero : kept[place - 1].Last;
            LogSlice piece = driver.Log!.Reader.Read(before, kept[^1].LastIndex, 3000)!;

            Assert.Equal(before, piece.Before);
            Assert.Equal(
                kept.Skip(place).Take(piece.Batches.Count).Select(batch => batch.Crc),
                piece.Batches.Select(batch => batch.Crc)
            );
            Assert.True(piece.Batches.Count == 1 || piece.Batches.Sum(batch => batch.LengthBytes) <= 3000);
        }
    }

    [Fact]
    public void Read_BoundInsideBatchOrOlderTerm_StartsAfterLastMatch()
    {
        LogDriver driver = new LogDriver().Start();
        driver.Write(Term1, batches: [LogDriver.Batch(1, 1, 2), LogDriver.Batch(3, 1, 3)]);
        driver.Write(new HardState(4, NodeId.None), batches: [LogDriver.Batch(6, 4), LogDriver.Batch(7, 4)]);
        LogReader reader = driver.Log!.Reader;

        Assert.Equal(new EntryId(2, 1), reader.Read(new EntryId(4, 1), 7, 1)!.Before);
        Assert.Equal(new EntryId(5, 1), reader.Read(new EntryId(6, 3), 7, 1)!.Before);
        Assert.Equal(new EntryId(6, 4), reader.Read(new EntryId(6, long.MaxValue), 7, 1)!.Before);
        Assert.Equal(EntryId.Zero, reader.Read(new EntryId(1, 1), 7, 1)!.Before);
    }

    [Fact]
    public void Purge_NeededEntries_KeptWithinLimit()
    {
        LogDriver driver = new LogDriver { Options = Keeping(300_000) }.Start();
        driver.Write(Term1);
        for (long index = 1; index <= 200; index++)
        {
            driver.Write(batches: [LogDriver.Batch(index, 1, 1, 3000)]);
        }

        driver.Log!.Purge(190, neededAfter: 150);
        Assert.Equal(150, driver.Log.Reader.Base.Index);
        Assert.Equal(151, driver.Log.Reader.Read(new EntryId(150, 1), 200, 1)!.Batches[0].FirstIndex);
        Assert.Null(driver.Log.Reader.Read(new EntryId(149, 1), 200, 1));
        Assert.InRange(driver.Log.LengthBytes, 10 * 3000, 12 * 3200);

        driver.Log.Purge(195, neededAfter: 0);
        Assert.Equal(150, driver.Log.Reader.Base.Index);
        for (long index = 201; index <= 300; index++)
        {
            driver.Write(batches: [LogDriver.Batch(index, 1, 1, 3000)]);
        }

        driver.Log.Purge(299, neededAfter: 160);
        Assert.InRange(driver.Log.Reader.Base.Index, 200, 205);
    }

    [Fact]
    public void Writer_DiskFull_DropsEntriesKeptForFollowers()
    {
        LogDriver driver = new LogDriver { Options = Keeping(1 << 30) }.Start();
        LogWriter writer = new(driver.Log!, () => 0);
        writer.Enqueue(driver.Request(Term1));
        for (long index = 1; index <= 100; index++)
        {
            writer.Enqueue(driver.Request(batches: [LogDriver.Batch(index, 1, 1, 3000)]));
        }

        writer.RunOnce();
        writer.RequestPurge(95, neededAfter: 0);
        while (writer.RunOnce() is not null) { }

        Assert.Equal(0, writer.Reader.Base.Index);
        for (long index = 101; index <= 120; index++)
        {
            writer.Enqueue(driver.Request(batches: [LogDriver.Batch(index, 1, 1, 3000)]));
        }

        writer.RunOnce();
        Assert.True(driver.Log!.WantsSpare);
        driver.Disk.FailAt(1, errno: 28);
        writer.RunOnce();

        Assert.Equal(95, writer.Reader.Base.Index);
        Assert.False(driver.Log.WantsSpare);
    }

    [Fact]
    public void Read_DamagedRecord_RefusedWithOffset()
    {
        LogDriver driver = new LogDriver { Options = Keeping(1 << 30) }.Start();
        driver.Write(Term1);
        for (long index = 1; index <= 60; index++)
        {
            driver.Write(batches: [LogDriver.Batch(index, 1, 1, 3000)]);
        }

        const string second = "wal/0000000000000002.wal";
        byte[] content = driver.Disk.Content(second);
        content[content.Length / 2] ^= 1;
        driver.Disk.SetContent(second, content);

        DataDirectoryException damage = Assert.Throws<DataDirectoryException>(() =>
        {
            EntryId last = EntryId.Zero;
            while (last.Index < 60)
            {
                last = driver.Log!.Reader.Read(last, 60, 10_000)!.Batches[^1].Last;
            }
        });
        Assert.Equal(second, damage.Path);
        Assert.True(damage.OffsetBytes > 0);
    }

    [Fact]
    public async Task Read_DuringWritesAndPurges_ReturnsLogOrNull()
    {
        const long last = 4000;
        string root = Directory.CreateTempSubdirectory("raftstore-reader").FullName;
        try
        {
            using WriteAheadLog log = WriteAheadLog.Open(
                FileSystems.Default,
                root + "/wal",
                LogDriver.Cluster,
                Keeping(0),
                EntryId.Zero,
                out _
            );
            long durable = 0;
            log.Append(new PersistRequest { Token = new PersistToken(1), HardState = Term1 });
            Task writing = Task.Run(() =>
            {
                for (long index = 1; index <= last; index++)
                {
                    log.Append(
                        new PersistRequest
                        {
                            Token = new PersistToken(index + 1),
                            Batches = [LogDriver.Batch(index, 1, 1, 1500, (byte)(index % 251))],
                        }
                    );
                    log.Sync();
                    Volatile.Write(ref durable, index);
                    if (index % 40 == 0)
                    {
                        log.Purge(index - 10);
                    }
                }
            });

            int read = 0;
            for (EntryId before = EntryId.Zero; before.Index < last; )
            {
                long upTo = Volatile.Read(ref durable);
                if (upTo <= before.Index)
                {
                    await Task.Yield();
                    continue;
                }

                if (log.Reader.Read(before, upTo, 100_000) is not { } piece)
                {
                    Assert.True(log.Reader.Base.Index > before.Index);
                    before = log.Reader.Base;
                    continue;
                }

                Assert.Equal(before, piece.Before);
                Assert.All(piece.Batches, batch =>
                    Assert.Equal(
                        LogDriver.Batch(batch.FirstIndex, 1, 1, 1500, (byte)(batch.FirstIndex % 251)).Crc,
                        batch.Crc
                    )
                );
                before = piece.Batches[^1].Last;
                read += piece.Batches.Count;
            }

            await writing;
            Assert.True(read > 0);
        }
        finally
        {
            Directory.Delete(root, recursive: true);
        }
    }

    private static WalOptions Keeping(long bytes) =>
        new()
        {
            SegmentBytes = 64 << 10,
            MaxRecycledSegments = 1,
            MaxRetainedBytes = bytes,
        };
}
