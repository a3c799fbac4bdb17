using System.Buffers;
using System.IO.Compression;
using RaftStore.Backup.EtcdFiles;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Snapshots;
using RaftStore.Kv.Store;
using RaftStore.Node;
using RaftStore.Raft;
using RaftStore.Raft.Membership;
using RaftStore.Raft.Protocol;
using RaftStore.Storage.Files;

namespace RaftStore.Server.Tests.Fuzzing;

/// <summary>
/// A file of etcd with arbitrary bytes is refused with an offset, or gives a store that a node can load. The SHA-256 is
/// not checked, because it would refuse every input.
/// </summary>
[Trait("Category", "Fuzz")]
public sealed class EtcdFileFuzzTests
{
    [Theory]
    [InlineData(false, 61)]
    [InlineData(true, 62)]
    public async Task EtcdFiles_AnyBytes_AreReadOrRefused(bool isOwn, int seed)
    {
        byte[] sample = isOwn ? await SaveAgainAsync(Sample()) : Sample();

        // Most of the file is zeros. An input holds only the other bytes and their neighbours.
        int[] places =
        [
            .. Enumerable
                .Range(0, sample.Length)
                .Where(i => sample.AsSpan(Math.Max(0, i - 7)..(i + 1)).ContainsAnyExcept((byte)0)),
        ];
        IReadOnlyDictionary<string, int> paths = Fuzzer
            .Of(
                seed,
                [
                    [.. places.Select(i => sample[i])],
                ],
                input =>
                {
                    byte[] file = [.. sample];
                    for (int i = 0; i < Math.Min(input.Length, places.Length); i++)
                    {
                        file[places[i]] = input[i];
                    }

                    return Describe(file);
                },
                inputs: 2_000,
                maxAllocatedBytes: 4 << 20
            )
            .Run();

        Assert.True(paths.Count >= 10, string.Join('\n', paths));
    }

    private static byte[] Sample()
    {
        string path = Path.Combine(
            Repository.Root,
            "tests/RaftStore.Server.Tests/Kvctl/Snapshots/Files/etcd-3.5.30.db.gz"
        );
        using GZipStream file = new(File.OpenRead(path), CompressionMode.Decompress);
        using MemoryStream bytes = new();
        file.CopyTo(bytes);
        return bytes.ToArray();
    }

    private static KvStore Read(byte[] bytes)
    {
        MemoryFileSystem files = new();
        files.CreateDirectory("d");
        using (IFile file = files.Open("d/db", FileOpenMode.CreateNew))
        {
            file.Write(0, bytes);
        }

        return EtcdSnapshot.Read(files, "d/db", checksOnly: false, skipsHash: true).Store!;
    }

    private static string Describe(byte[] file)
    {
        try
        {
            using KvStore store = Read(file);
            (ArrayBufferWriter<byte> snapshot, KvSnapshotLoader loader) = (new(), new(SnapshotLoadMode.Check));
            store.Current.WriteSnapshot(snapshot);
            loader.Add(snapshot.WrittenSpan);
            return $"{loader.Check().Keys} keys";
        }
        catch (DataDirectoryException refused)
        {
            Assert.InRange(refused.OffsetBytes, 0, file.Length);
            return refused.Finding;
        }
    }

    private static async Task<byte[]> SaveAgainAsync(byte[] sample)
    {
        using KvStore store = Read(sample);
        store.Apply(2, clusterTimeMs: 0, PutCommand.Encode("a"u8, "3"u8));
        store.Publish();
        Configuration members = new([new Member(N1, "n1", "127.0.0.1:7501", "")]);
        using CapturedState captured = new(
            store.Current.OpenReader(),
            new SnapshotMetadata(new EntryId(2, 1), 0, members, 0),
            default
        );
        using MemoryStream file = new();
        await EtcdSnapshotWriter.WriteAsync(
            captured,
            new ClusterId(1),
            piece => file.WriteAsync(piece).AsTask(),
            CancellationToken.None
        );
        return file.ToArray();
    }
}
