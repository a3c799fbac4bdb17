using RaftStore.Raft;
using RaftStore.Raft.Log;
using RaftStore.Simulation.Invariants;
using RaftStore.Storage.Encryption;
using RaftStore.Storage.Files;
using RaftStore.Storage.Snapshots;
using RaftStore.Storage.Tests.Files;
using RaftStore.Storage.Tests.Snapshots;
using RaftStore.Storage.Tests.Wal;
using RaftStore.Storage.Wal;

namespace RaftStore.Storage.Tests;

/// <summary>The log and the snapshots with a data key (ADR 57).</summary>
public sealed class EncryptionTests
{
    private const string Segment = "wal/0000000000000001.wal";

    private static readonly byte[] Old = "old"u8.ToArray();
    private static readonly byte[] New = "new"u8.ToArray();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void PowerCut_AnyOperationOfAKeyChange_KeepsAcknowledgedWrites(bool hadKey)
    {
        WalOptions before = hadKey ? With(Old) : LogDriver.Small;
        bool hasFinished = false;
        for (int at = 1; !hasFinished; at++)
        {
            ScriptedDisk disk = new();
            RandomLogScript script = new(seed: 5);
            Run(disk, script, before, steps: 30);
            disk.Restart();
            disk.CrashAt(at);
            hasFinished = Record.Exception(() => Run(disk, script, With(New, Old), steps: 30)) switch
            {
                null => true,
                CrashException => false,
                var failure => throw new InvalidOperationException($"before operation {at}", failure),
            };
            disk.PowerCut(at);

            Run(disk, script, With(New, Old), steps: 5);
        }
    }

    [Fact]
    public void Purge_AfterAKeyChange_LeavesNoByteOfTheOldLog()
    {
        LogDriver plain = new LogDriver().Start();
        for (int index = 1; index <= 10; index++)
        {
            plain.Write(new HardState(1, default), batches: [LogDriver.Batch(index, 1, payloadBytes: 30_000)]);
        }

        plain.Log!.Purge(5);
        LogDriver encrypted = new LogDriver(plain.Disk.Clone()) { Options = With(New) }.Start(snapshot: new(5, 1));
        encrypted.Write(batches: [LogDriver.Batch(11, 1, payloadBytes: 30_000)]);
        Assert.Equal(10, encrypted.Log!.LastIndexOfOldKeys);

        encrypted.Log.Purge(10, neededAfter: 0);

        Assert.Null(encrypted.Log.LastIndexOfOldKeys);
        Assert.DoesNotContain(encrypted.Disk.Paths, path =>
            encrypted.Disk.Content(path).AsSpan().IndexOf("ZZZZZZZZ"u8) >= 0
        );
    }

    // The record is after the durable end, so a wrong checksum means a torn write. A torn write cannot have a right
    // checksum.
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void LastRecord_Changed_IsTornOnlyIfItsChecksumIsWrong(bool isResealed)
    {
        LogDriver driver = new LogDriver { Options = With(New) }.Start();
        driver.Write(new HardState(1, default));
        byte[] durable = driver.Disk.Content("wal/durable");
        driver.Write(batches: [LogDriver.Batch(1, 1)]);
        driver.Log!.Dispose();
        byte[] content = driver.Disk.Content(Segment);
        int offset = FindEncryptedRecord(content, out RecordHeader header);
        Span<byte> body = content.AsSpan(offset + RecordHeader.Bytes, (int)header.BodyBytes);
        body[^1] ^= 1;
        if (isResealed)
        {
            (header with { BodyCrc = Crc32C.Compute(body) }).Encode(content.AsSpan(offset));
        }

        driver.Disk.SetContent(Segment, content);
        driver.Disk.SetContent("wal/durable", durable);

        if (isResealed)
        {
            Assert.Equal(offset, Assert.Throws<DataDirectoryException>(() => driver.Start()).OffsetBytes);
        }
        else
        {
            Assert.Equal("", driver.Start().RecoveredBatches);
        }
    }

    [Fact]
    public void Copies_OfOneDisk_ChooseDifferentNonces()
    {
        LogDriver original = new LogDriver { Options = With(New) }.Start();
        original.Write(new HardState(1, default));

        Assert.NotEqual(NextNonce(), NextNonce());

        byte[] NextNonce()
        {
            LogDriver copy = new LogDriver(original.Disk.Clone()) { Options = With(New) }.Start();
            copy.Write(batches: [LogDriver.Batch(1, 1)]);
            byte[] content = copy.Disk.Content(Segment);
            return content
                .AsSpan(FindEncryptedRecord(content, out _) + RecordHeader.Bytes + sizeof(uint), Cipher.NonceBytes)
                .ToArray();
        }
    }

    [Fact]
    public void SimulatorsCheck_CopiesOfOneDiskChooseOneNonce_Fails()
    {
        WalOptions broken = LogDriver.Small with { Keys = new DataKeys([New]) { FillRandom = nonce => nonce.Clear() } };
        LogDriver original = new LogDriver { Options = broken }.Start();
        original.Write(new HardState(1, default));
        NonceInvariants nonces = new();

        Assert.Equal(1, nonces.Scan(CopyWith(payload: 1), LogDriver.Directory));
        Assert.Contains(
            "uses the nonce",
            Assert.ThrowsAny<Exception>(() => nonces.Scan(CopyWith(payload: 2), LogDriver.Directory)).Message
        );

        ScriptedDisk CopyWith(byte payload)
        {
            LogDriver copy = new LogDriver(original.Disk.Clone()) { Options = broken }.Start();
            copy.Write(batches: [LogDriver.Batch(1, 1, payload: payload)]);
            return copy.Disk;
        }
    }

    [Fact]
    public void KeyChange_OnAFullDisk_NamesTheCauseAndLeavesTheOldKeyInUse()
    {
        LogDriver old = new LogDriver { Options = With(Old) }.Start();
        old.Write(new HardState(1, default), batches: [LogDriver.Batch(1, 1)]);
        ScriptedDisk disk = old.Disk.Clone();
        disk.CapacityBytes = disk.UsedBytes + 4096;

        StorageIoException full = Assert.Throws<StorageIoException>(() =>
            new LogDriver(disk) { Options = With(New, Old) }.Start()
        );

        Assert.Contains("a new data key needs", full.Message);
        Assert.Single(
            new LogDriver(disk) { Options = With(Old) }
                .Start()
                .Recovered.Batches
        );
    }

    [Fact]
    public void File_WrittenAndReadAnywhere_BehavesLikeAPlainOne()
    {
        Random random = new(1);
        ScriptedDisk disk = new();
        using MemoryStream model = new();
        using IFile file = EncryptedFile.Create(disk.Open("file", FileOpenMode.CreateNew), new DataKeys([New]));
        for (int step = 0; step < 60; step++)
        {
            byte[] bytes = new byte[random.Next(3) == 0 ? EncryptedFile.ChunkBytes : random.Next(100_000)];
            random.NextBytes(bytes);
            long offset = random.Next(2) == 0 ? model.Length : random.NextInt64(model.Length + 1);
            file.Write(offset, bytes);
            model.Position = offset;
            model.Write(bytes);

            using IFile reopened = EncryptedFile.Open(
                disk.Open("file", FileOpenMode.Read),
                "file",
                new DataKeys([Old, New])
            );
            int from = random.Next((int)model.Length);
            byte[] read = new byte[model.Length];
            Assert.True(
                model.ToArray().AsSpan(from).SequenceEqual(read.AsSpan(0, reopened.Read(from, read))),
                $"step {step}"
            );
        }
    }

    [Fact]
    public void Snapshot_AnyBitFlippedOrAnyEndCut_IsRefused()
    {
        ScriptedDisk whole = new();
        SnapshotFile file = SnapshotStoreTests.Write(
            Open(whole),
            SnapshotStoreTests.Metadata(42),
            SnapshotStoreTests.Content(300)
        );
        string path = $"{SnapshotStoreTests.Directory}/{file.FileName}";
        byte[] content = whole.Content(path);
        Assert.Equal(SnapshotStoreTests.Content(300), SnapshotStoreTests.Read(Open(whole), file));
        for (int place = 0; place < content.Length; place++)
        {
            byte[] flipped = [.. content];
            flipped[place] ^= (byte)(1 << (place % 8));
            foreach (byte[] damaged in new[] { flipped, content[..place] })
            {
                ScriptedDisk disk = whole.Clone();
                disk.SetContent(path, damaged);
                DataDirectoryException refusal = Assert.Throws<DataDirectoryException>(() =>
                    SnapshotStoreTests.Read(Open(disk), file)
                );
                Assert.False(refusal.IsKeyMissing, refusal.Message);
            }
        }

        static SnapshotStore Open(IFileSystem disk) =>
            SnapshotStore.Open(disk, SnapshotStoreTests.Directory, SnapshotStoreTests.Cluster, new DataKeys([New]));
    }

    private static WalOptions With(params byte[][] secrets) => LogDriver.Small with { Keys = new DataKeys(secrets) };

    private static void Run(ScriptedDisk disk, RandomLogScript script, WalOptions options, int steps)
    {
        using WriteAheadLog log = LogDriver.Open(disk, out RecoveredLog recovered, script.Snapshot, options);
        script.AcceptRecovered(recovered, "a start");
        script.Run(log, steps);
    }

    private static int FindEncryptedRecord(byte[] segment, out RecordHeader header)
    {
        int offset = SegmentHeader.Bytes;
        while (
            !RecordHeader.TryDecode(segment.AsSpan(offset), out header, out _)
            || header.Kind != RecordKind.EncryptedBatch
        )
        {
            offset += RecordHeader.Alignment;
        }

        return offset;
    }
}
