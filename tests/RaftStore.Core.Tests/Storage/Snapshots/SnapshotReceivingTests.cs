using System.Globalization;
using RaftStore.Raft;
using RaftStore.Raft.Protocol;
using RaftStore.Storage.Files;
using RaftStore.Storage.Snapshots;
using RaftStore.Storage.Tests.Files;
using static RaftStore.Storage.Tests.Snapshots.SnapshotDamageTests;

namespace RaftStore.Storage.Tests.Snapshots;

/// <summary>
/// Snapshots that arrive from another node in chunks: loss, disorder, damage, and a process that ends midway.
/// </summary>
public sealed class SnapshotReceivingTests
{
    private const string Dir = SnapshotStoreTests.Directory;

    [Fact]
    public void Receive_LossAndReordering_KeepsOnlyContiguousPart()
    {
        ScriptedDisk senderDisk = Holding(20, SnapshotStoreTests.Content(5000), out SnapshotFile sent);
        byte[] file = senderDisk.Content($"{Dir}/{sent.FileName}");
        SnapshotStore store = Open(new ScriptedDisk());
        Random random = new(4);
        long held = 0;
        while (held < file.Length)
        {
            int offset = Math.Max(0, (int)held + random.Next(-700, 300));
            int count = Math.Min(random.Next(900), file.Length - Math.Min(offset, file.Length));
            long before = held;
            held = offset >= file.Length ? held : store.Receive(sent.Metadata, offset, file.AsSpan(offset, count));
            Assert.Equal(offset <= before ? Math.Max(before, offset + count) : before, held);
        }

        Assert.Equal(
            SnapshotStoreTests.Content(5000),
            SnapshotStoreTests.Read(store, SnapshotStoreTests.Complete(store, sent.Metadata))
        );
    }

    [Fact]
    public void Receive_AnotherSnapshot_DropsFirst()
    {
        ScriptedDisk senderDisk = Holding(20, SnapshotStoreTests.Content(5000), out SnapshotFile sent);
        byte[] file = senderDisk.Content($"{Dir}/{sent.FileName}");
        SnapshotStore store = Open(new ScriptedDisk());
        Assert.Equal(
            1000,
            store.Receive(SnapshotStoreTests.Metadata(15) with { LengthBytes = 9999 }, 0, new byte[1000])
        );

        Assert.Equal(0, store.Receive(sent.Metadata, 1000, file.AsSpan(1000, 10)));
        Assert.Equal(file.Length, store.Receive(sent.Metadata, 0, file));
        Assert.Equal(sent.FileName, SnapshotStoreTests.Complete(store, sent.Metadata).FileName);
    }

    [Fact]
    public void Receive_AfterRestart_Continues()
    {
        ScriptedDisk senderDisk = Holding(20, SnapshotStoreTests.Content(50_000), out SnapshotFile sent);
        byte[] file = senderDisk.Content($"{Dir}/{sent.FileName}");
        ScriptedDisk disk = new();
        Assert.Equal(30_000, Open(disk).Receive(sent.Metadata, 0, file.AsSpan(0, 30_000)));

        SnapshotStore store = Open(disk);
        Assert.Equal(30_000, store.Receive(sent.Metadata, 0, file.AsSpan(0, 1000)));
        Assert.Equal(file.Length, store.Receive(sent.Metadata, 30_000, file.AsSpan(30_000)));
        Assert.Equal(
            SnapshotStoreTests.Content(50_000),
            SnapshotStoreTests.Read(store, SnapshotStoreTests.Complete(store, sent.Metadata))
        );

        // With a file of another snapshot, or none, it starts again.
        Open(disk).Receive(sent.Metadata, 0, file.AsSpan(0, 30_000));
        Assert.Equal(
            0,
            Open(disk).Receive(sent.Metadata with { LastIncluded = new EntryId(21, 2) }, 30_000, file.AsSpan(0, 10))
        );
    }

    [Fact]
    public void Receive_EarlierPartNeverReachedDisk_IsRewritten()
    {
        ScriptedDisk senderDisk = Holding(20, SnapshotStoreTests.Content(50_000), out SnapshotFile sent);
        byte[] file = senderDisk.Content($"{Dir}/{sent.FileName}");
        for (int seed = 0; seed < 8; seed++)
        {
            ScriptedDisk disk = new();
            Open(disk).Receive(sent.Metadata, 0, file.AsSpan(0, 30_000 + seed));
            disk.FailWriteback(seed);

            SnapshotStore store = Open(disk);
            int held = (int)store.Receive(sent.Metadata, 0, []);
            Assert.Equal(file.Length, store.Receive(sent.Metadata, held, file.AsSpan(held)));
            SnapshotStoreTests.Complete(store, sent.Metadata);
            disk.PowerCut(seed);
            store = Open(disk);
            Assert.Equal(SnapshotStoreTests.Content(50_000), SnapshotStoreTests.Read(store, store.Latest!));
        }
    }

    [Fact]
    public void LargeSnapshot_WrittenOrReceived_SyncsInSmallSteps()
    {
        ScriptedDisk disk = new();
        SnapshotFile sent = SnapshotStoreTests.Write(
            Open(disk),
            SnapshotStoreTests.Metadata(20),
            SnapshotStoreTests.Content(9 << 20)
        );
        AssertSyncedSteadily(disk);

        byte[] file = disk.Content($"{Dir}/{sent.FileName}");
        disk = new ScriptedDisk();
        SnapshotStore store = Open(disk);
        const int chunkBytes = 700_000;
        for (int offset = 0; offset < file.Length; offset += chunkBytes)
        {
            store.Receive(sent.Metadata, offset, file.AsSpan(offset, Math.Min(chunkBytes, file.Length - offset)));
        }

        SnapshotStoreTests.Complete(store, sent.Metadata);
        AssertSyncedSteadily(disk);
    }

    private static void AssertSyncedSteadily(ScriptedDisk disk)
    {
        int unsynced = 0,
            syncs = 0;
        foreach (string line in disk.Journal)
        {
            if (line.StartsWith("pwrite"))
            {
                unsynced += int.Parse(line[(line.LastIndexOf('+') + 1)..], CultureInfo.InvariantCulture);
                Assert.InRange(unsynced, 0, PeriodicSyncWriter.MaxUnsyncedBytes);
            }
            else if (line.StartsWith("fdatasync"))
            {
                unsynced = 0;
                syncs++;
            }
        }

        Assert.Equal(5, syncs);
    }

    [Fact]
    public void Receive_AfterPowerCut_CompletesOrRestarts()
    {
        ScriptedDisk senderDisk = Holding(20, SnapshotStoreTests.Content(50_000), out SnapshotFile sent);
        byte[] file = senderDisk.Content($"{Dir}/{sent.FileName}");
        int resumed = 0,
            refused = 0;
        for (int seed = 0; seed < 60; seed++)
        {
            ScriptedDisk disk = new();
            SnapshotStore before = Open(disk);
            for (int offset = 0; offset < 40_000; offset += 1000)
            {
                before.Receive(sent.Metadata, offset, file.AsSpan(offset, 1000));
            }

            if (seed % 2 == 0)
            {
                disk.SyncDirectory(Dir);
            }

            disk.PowerCut(seed);
            SnapshotStore store = Open(disk);
            int held = (int)store.Receive(sent.Metadata, 0, []);
            resumed += held > 0 ? 1 : 0;
            store.Receive(sent.Metadata, held, file.AsSpan(held));
            try
            {
                SnapshotStoreTests.Complete(store, sent.Metadata);
            }
            catch (DataDirectoryException)
            {
                refused++;
                Assert.Equal(file.Length, store.Receive(sent.Metadata, 0, file));
                SnapshotStoreTests.Complete(store, sent.Metadata);
            }

            Assert.Equal(SnapshotStoreTests.Content(50_000), SnapshotStoreTests.Read(store, store.Latest!));
        }

        Assert.True(resumed > 0 && refused > 0, $"{resumed} went on, {refused} of them with what the disk had lost");
    }

    [Fact]
    public void Commit_AbandonedReceivedFile_IsRemoved()
    {
        ScriptedDisk senderDisk = Holding(20, SnapshotStoreTests.Content(5000), out SnapshotFile sent);
        ScriptedDisk disk = new();
        Open(disk).Receive(sent.Metadata, 0, senderDisk.Content($"{Dir}/{sent.FileName}").AsSpan(0, 1000));
        Assert.Single(disk.ListFiles(Dir));

        SnapshotStore store = Open(disk);
        SnapshotFile own = SnapshotStoreTests.Write(store, SnapshotStoreTests.Metadata(25), [1]);
        Assert.Equal([own.FileName], disk.ListFiles(Dir));
    }

    [Fact]
    public void Receive_BeyondLength_ChangesNothing()
    {
        SnapshotStore store = Open(new ScriptedDisk());
        SnapshotMetadata metadata = SnapshotStoreTests.Metadata(15) with { LengthBytes = 100 };

        Assert.Equal(0, store.Receive(metadata, 0, new byte[101]));
        Assert.Equal(0, store.Receive(metadata, long.MaxValue, new byte[1]));
        Assert.Equal(0, store.Receive(metadata, -1, new byte[1]));
        Assert.Equal(50, store.Receive(metadata, 0, new byte[50]));
        Assert.Equal(50, store.Receive(metadata, 50, new byte[51]));
    }

    [Fact]
    public void OpenReceived_DamagedFile_RefusedAndCanRestart()
    {
        ScriptedDisk senderDisk = Holding(20, SnapshotStoreTests.Content(5000), out SnapshotFile sent);
        byte[] file = senderDisk.Content($"{Dir}/{sent.FileName}");
        ScriptedDisk disk = new();
        SnapshotStore store = Open(disk);
        foreach (int place in new[] { 3, 30, 200, file.Length - 40, file.Length - 1 })
        {
            byte[] damaged = [.. file];
            damaged[place] ^= 0x10;
            store.Receive(sent.Metadata, 0, damaged);
            Assert.Throws<DataDirectoryException>(() => SnapshotStoreTests.Complete(store, sent.Metadata));
            Assert.Null(store.Latest);
            Assert.Empty(disk.ListFiles(Dir));
        }

        store.Receive(sent.Metadata, 0, file);
        Assert.Equal(sent.FileName, SnapshotStoreTests.Complete(store, sent.Metadata).FileName);
    }

    [Fact]
    public void CompleteReceived_NotFullyRead_IsRefused()
    {
        ScriptedDisk senderDisk = Holding(20, SnapshotStoreTests.Content(400_000), out SnapshotFile sent);
        SnapshotStore store = Open(new ScriptedDisk());
        store.Receive(sent.Metadata, 0, senderDisk.Content($"{Dir}/{sent.FileName}"));
        using (SnapshotFileReader reader = store.OpenReceived(sent.Metadata))
        {
            Assert.False(reader.ReadBlock().IsEmpty);
        }

        Assert.Throws<RaftInvariantException>(() => store.CompleteReceived(sent.Metadata));
        Assert.Null(store.Latest);
    }

    [Fact]
    public void OpenReceived_WrongSnapshot_IsDropped()
    {
        ScriptedDisk senderDisk = Holding(20, SnapshotStoreTests.Content(50), out SnapshotFile sent);
        byte[] file = senderDisk.Content($"{Dir}/{sent.FileName}");
        SnapshotStore store = Open(new ScriptedDisk());
        SnapshotMetadata announced = sent.Metadata with { LastIncluded = new EntryId(21, 2) };
        store.Receive(announced, 0, file);

        Assert.Throws<DataDirectoryException>(() => SnapshotStoreTests.Complete(store, announced));
        Assert.Null(store.Latest);
    }
}
