using System.Globalization;
using System.Text;
using RaftStore.Raft;
using RaftStore.Raft.Log;
using RaftStore.Raft.Membership;
using RaftStore.Storage.Files;
using RaftStore.Storage.Snapshots;
using RaftStore.Storage.Tests.Files;
using RaftStore.Storage.Tests.Snapshots;
using RaftStore.Storage.Tests.Wal;
using RaftStore.Storage.Wal;

namespace RaftStore.Storage.Tests.Fuzzing;

/// <summary>Files with arbitrary bytes are either opened, or refused with an error that names the file.</summary>
[Trait("Category", "Fuzz")]
public sealed class FileFuzzTests
{
    private const string Segment = "wal/0000000000000001.wal";

    /// <summary>
    /// An input is a whole log to open, which takes a third of a millisecond instead of microseconds.
    /// </summary>
    private const int FileInputs = 5_000;

    /// <summary>The data is at the beginning of a segment, followed by zeros.</summary>
    private const int SampleBytes = 1 << 10;

    [Fact]
    public void LogSegments_AnyBytes_AreOpenedOrRefused()
    {
        LogDriver driver = new LogDriver().Start();
        driver.Write(new HardState(2, N3), batches: [LogDriver.Batch(1, 1)]);
        driver.Write(new HardState(2, N3), batches: [LogDriver.Batch(2, 2, count: 3)]);
        driver.Log!.Dispose();
        int length = driver.Disk.Content(Segment).Length;
        byte[] sample = driver.Disk.Content(Segment)[..SampleBytes];
        Fuzzer
            .Of(
                21,
                [sample],
                bytes => Open(driver.Disk, Segment, [.. bytes, .. new byte[Math.Max(0, length - bytes.Length)]]),
                Seals.Segment,
                FileInputs,
                maxAllocatedBytes: 8 << 20
            )
            .Run(minPaths: 8);
    }

    [Theory]
    [InlineData("hardstate", 22)]
    [InlineData("durable", 25)]
    public void Slots_AnyBytes_AreOpenedOrRefused(string name, int seed)
    {
        LogDriver driver = new LogDriver().Start();
        driver.Write(new HardState(2, N3), batches: [LogDriver.Batch(1, 1)]);
        driver.Write(new HardState(3, N1), batches: [LogDriver.Batch(2, 3)]);
        driver.Log!.Dispose();
        string path = $"{LogDriver.Directory}/{name}";
        IReadOnlyDictionary<string, int> places = Fuzzer
            .Of(
                seed,
                [driver.Disk.Content(path)],
                bytes => Open(driver.Disk, path, bytes),
                Seals.Slots,
                FileInputs,
                maxAllocatedBytes: 8 << 20
            )
            .Run();

        Assert.True(places.Count >= 2, string.Join('\n', places));
    }

    [Fact]
    public void SnapshotFiles_AnyBytes_AreReadOrRefused()
    {
        ScriptedDisk whole = new();
        SnapshotFile file = SnapshotStoreTests.Write(
            SnapshotStore.Open(whole, SnapshotStoreTests.Directory, SnapshotStoreTests.Cluster),
            SnapshotStoreTests.Metadata(42),
            SnapshotStoreTests.Content(500)
        );
        string path = $"{SnapshotStoreTests.Directory}/{file.FileName}";
        Fuzzer
            .Of(
                23,
                [whole.Content(path)],
                bytes =>
                {
                    ScriptedDisk disk = whole.Clone();
                    disk.SetContent(path, bytes);
                    try
                    {
                        SnapshotStore store = SnapshotStore.Open(
                            disk,
                            SnapshotStoreTests.Directory,
                            SnapshotStoreTests.Cluster
                        );
                        return $"read {SnapshotStoreTests.Read(store, store.Latest!).Length} bytes";
                    }
                    catch (StorageException refusal)
                    {
                        return refusal.Message;
                    }
                },
                Seals.Snapshot,
                FileInputs,
                maxAllocatedBytes: 8 << 20
            )
            .Run(minPaths: 8);
    }

    [Fact]
    public void Identities_AnyBytes_AreReadOrRefused()
    {
        Configuration initialMembers = new([new Member(N1, "n1", "h1:1", ""), new Member(N2, "n2", "h2:2", "")]);
        byte[] sample = IdentityFile.Encode(
            new NodeIdentity(new ClusterId(5), N1, "n1", BootstrapPhase.Formed, initialMembers)
        );
        Fuzzer
            .Of(
                24,
                [sample],
                bytes =>
                {
                    try
                    {
                        return "read as " + IdentityFile.Decode("identity.json", bytes).State;
                    }
                    catch (DataDirectoryException refusal)
                    {
                        return refusal.Message;
                    }
                },
                ResealIdentity
            )
            .Run(minPaths: 4);
    }

    private static string Open(ScriptedDisk whole, string path, byte[] bytes)
    {
        ScriptedDisk disk = whole.Clone();
        disk.SetContent(path, bytes);
        try
        {
            using WriteAheadLog log = LogDriver.Open(disk, out RecoveredLog recovered);
            return $"opened, torn {recovered.TornBytes > 0}, batches {recovered.Batches.Count}";
        }
        catch (StorageException refusal)
        {
            return refusal.Message;
        }
    }

    /// <summary>Gives a modified text its correct checksum.</summary>
    private static byte[] ResealIdentity(byte[] bytes)
    {
        const string Start = ",\n  \"crc32c\": \"";
        int at = bytes.AsSpan().LastIndexOf(Encoding.ASCII.GetBytes(Start));
        if (at < 0 || bytes.Length < at + Start.Length + 8)
        {
            return bytes;
        }

        byte[] digits = Encoding.ASCII.GetBytes(
            Crc32C.Compute(bytes.AsSpan(0, at)).ToString("x8", CultureInfo.InvariantCulture)
        );
        digits.CopyTo(bytes, at + Start.Length);
        return bytes;
    }
}
