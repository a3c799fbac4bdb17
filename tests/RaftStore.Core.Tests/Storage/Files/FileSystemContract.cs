using RaftStore.Raft;
using RaftStore.Raft.State;
using RaftStore.Storage.Files;
using RaftStore.Storage.Snapshots;
using RaftStore.Storage.Tests.Snapshots;
using RaftStore.Storage.Tests.Wal;
using RaftStore.Storage.Wal;

namespace RaftStore.Storage.Tests.Files;

/// <summary>The contract of <see cref="IFileSystem"/>. Each implementation runs these tests.</summary>
public abstract class FileSystemContract : IDisposable
{
    private readonly string _root = Directory.CreateTempSubdirectory("raftstore-storage-").FullName;
    private readonly IFileSystem _files;

    protected FileSystemContract(IFileSystem files)
    {
        _files = files;
        _files.CreateDirectory(_root);
    }

    protected string Root => _root;

    protected IFileSystem Files => _files;

    public void Dispose()
    {
        Directory.Delete(_root, recursive: true);
        GC.SuppressFinalize(this);
    }

    [Fact]
    public void Stat_FileThatGrowsAndMoves_KeepsItsId()
    {
        using IFile file = _files.Open(_root + "/a", FileOpenMode.CreateNew);
        FileId id = _files.Stat(_root + "/a")!.Value.Id;

        file.Write(0, "abc"u8);
        _files.Rename(_root + "/a", _root + "/b");

        Assert.Equal(new FileStatus(id, 3), _files.Stat(_root + "/b"));
        Assert.Equal(id.Device, _files.Stat(_root)!.Value.Id.Device);
        Assert.Null(_files.Stat(_root + "/a"));
        Assert.Null(_files.Stat(_root + "/b/c"));
    }

    [Fact]
    public void DataDirectory_Reopened_HasItsLogAndSnapshot()
    {
        string path = _root + "/a/b";
        WalOptions options = new() { SegmentBytes = 1 << 20 };
        using (DataDirectory directory = DataDirectory.Open(_files, path))
        {
            directory.WriteIdentity(DataDirectoryTests.Identity());
            using WriteAheadLog log = WriteAheadLog.Open(
                _files,
                directory.WalPath,
                directory.Identity!.Cluster,
                options,
                EntryId.Zero,
                out _
            );
            log.Append(
                new PersistRequest
                {
                    Token = new PersistToken(1),
                    HardState = new HardState(1, N2),
                    Batches = [LogDriver.Batch(1, 1, 3, 2 << 20)],
                }
            );
            log.Sync();
            SnapshotStoreTests.Write(
                SnapshotStore.Open(_files, directory.SnapshotPath, directory.Identity.Cluster),
                SnapshotStoreTests.Metadata(3, 1),
                [1, 2, 3]
            );
        }

        using (DataDirectory directory = DataDirectory.Open(_files, path))
        {
            SnapshotStore snapshots = SnapshotStore.Open(_files, directory.SnapshotPath, directory.Identity!.Cluster);
            Assert.Equal(new byte[] { 1, 2, 3 }, SnapshotStoreTests.Read(snapshots, snapshots.Latest!));
            using WriteAheadLog log = WriteAheadLog.Open(
                _files,
                directory.WalPath,
                directory.Identity.Cluster,
                options,
                EntryId.Zero,
                out RecoveredLog recovered
            );
            Assert.Equal("[1..3]/1", LogDriver.Describe(recovered.Batches));
        }
    }

    [Fact]
    public void DataDirectory_ReplacedTwice_HasTheLastIdentityAndArchivesTheOthers()
    {
        using DataDirectory directory = DataDirectory.Open(_files, _root + "/data");
        directory.WriteIdentity(DataDirectoryTests.Identity());
        foreach (ClusterId cluster in new ClusterId[] { new(7), new(8) })
        {
            using (DataDirectory replacement = DataDirectory.Open(_files, directory.ReplacementPath))
            {
                replacement.WriteIdentity(DataDirectoryTests.Identity() with { Cluster = cluster });
            }

            directory.CommitReplacement();

            Assert.Equal(cluster, directory.Identity!.Cluster);
            Assert.True(_files.FileExists(directory.ArchivePath(cluster) + "/wal/hardstate"));
        }
    }

    [Fact]
    public void Log_PurgedManyTimes_RecyclesSegmentsAndRecovers()
    {
        const int batches = 40;
        using (
            WriteAheadLog log = WriteAheadLog.Open(
                _files,
                _root + "/wal",
                new ClusterId(1),
                LogDriver.Small,
                EntryId.Zero,
                out _
            )
        )
        {
            for (int index = 1; index <= batches; index++)
            {
                log.Append(
                    new PersistRequest
                    {
                        Token = new PersistToken(index),
                        HardState = new HardState(1, NodeId.None),
                        Batches = [LogDriver.Batch(index, 1, 1, 20 << 10)],
                    }
                );
                log.Sync();
                log.Purge(index - 1);
            }
        }

        using WriteAheadLog reopened = WriteAheadLog.Open(
            _files,
            _root + "/wal",
            new ClusterId(1),
            LogDriver.Small,
            new EntryId(batches - 1, 1),
            out RecoveredLog recovered
        );
        Assert.Equal("[40..40]/1", LogDriver.Describe(recovered.Batches));
        Assert.InRange(_files.ListFiles(_root + "/wal").Count(name => name.EndsWith(".wal")), 1, 5);
    }

    [Fact]
    public void DataDirectory_FileOrBelowFile_IsRefused()
    {
        _files.Open(_root + "/f", FileOpenMode.CreateNew).Dispose();

        Assert.Equal($"{_root}/f: it is a file, not a directory", Refused(_root + "/f"));
        Assert.Equal($"{_root}/f/d: {Path.Combine(_root, "f")} is a file, not a directory", Refused(_root + "/f/d"));

        string Refused(string path) =>
            Assert.Throws<DataDirectoryException>(() => DataDirectory.Open(_files, path)).Message;
    }

    [Fact]
    public void ReadAndWrite_AnyOffset_RoundTrip()
    {
        using (IFile file = _files.Open(_root + "/f", FileOpenMode.CreateNew))
        {
            file.Write(10, [1, 2, 3]);
            file.Write(11, [9]);
            file.DataSync();
            Assert.Equal(13, file.LengthBytes);
        }

        using IFile read = _files.Open(_root + "/f", FileOpenMode.Read);
        byte[] target = new byte[20];
        Assert.Equal(4, read.Read(9, target));
        Assert.Equal(new byte[] { 0, 1, 9, 3 }, target[..4]);
        Assert.Equal(0, read.Read(13, target));
        Assert.Equal(0, read.Read(99, target));
        StorageIoException failure = Assert.Throws<StorageIoException>(() => read.Write(5, [1]));
        Assert.Equal(("pwrite", _root + "/f", 5L), (failure.Operation, failure.Path, failure.OffsetBytes));
    }

    [Fact]
    public void Errors_NameOperationPathAndErrno()
    {
        const int notFound = 2;
        const int exists = 17;
        string missing = _root + "/missing";
        using IFile file = _files.Open(_root + "/f", FileOpenMode.CreateNew);

        Check("open", missing, notFound, () => _files.Open(missing, FileOpenMode.Read));
        Check("open", missing, notFound, () => _files.Open(missing, FileOpenMode.ReadWrite));
        Check("open", _root + "/f", exists, () => _files.Open(_root + "/f", FileOpenMode.CreateNew));
        Check("unlink", missing, notFound, () => _files.Delete(missing));
        Check("rename", missing, notFound, () => _files.Rename(missing, _root + "/g"));
        Check("mkdir", _root + "/f", exists, () => _files.CreateDirectory(_root + "/f"));
        Check("open", missing, notFound, () => _files.SyncDirectory(missing));
        Assert.Equal("readdir", Assert.Throws<StorageIoException>(() => _files.ListFiles(missing)).Operation);
    }

    [Fact]
    public void Names_OfEachKind_AreListedInOrdinalOrder()
    {
        foreach (string name in new[] { "b", "C", "a", "ä" })
        {
            _files.Open($"{_root}/{name}", FileOpenMode.CreateNew).Dispose();
        }

        _files.CreateDirectory(_root + "/dir");

        Assert.Equal(new[] { "C", "a", "b", "ä" }, _files.ListFiles(_root));
        Assert.Equal(new[] { "dir" }, _files.ListDirectories(_root));
        Assert.True(_files.FileExists(_root + "/a"));
        Assert.False(_files.FileExists(_root + "/dir"));
        Assert.False(_files.FileExists(_root + "/a/b"));
        Assert.True(_files.DirectoryExists(_root + "/dir"));
        Assert.False(_files.DirectoryExists(_root + "/a"));
        _files.Rename(_root + "/a", _root + "/b");
        _files.Delete(_root + "/C");
        Assert.Equal(new[] { "b", "ä" }, _files.ListFiles(_root));
    }

    [Fact]
    public void File_RenamedAndDeletedWhileOpen_StaysReadable()
    {
        Requires.Unix("a deleted file may keep its name there until it is closed");
        using IFile file = _files.Open(_root + "/f", FileOpenMode.CreateNew);
        using IFile reader = _files.Open(_root + "/f", FileOpenMode.Read);

        _files.Rename(_root + "/f", _root + "/g");
        file.Write(0, [1, 2]);
        _files.Delete(_root + "/g");

        Assert.Equal(2, reader.Read(0, new byte[4]));
        Assert.Empty(_files.ListFiles(_root));
    }

    [Fact]
    public void Directory_NotEmpty_IsNeitherReplacedNorDeleted()
    {
        _files.CreateDirectory(_root + "/full/inner");
        _files.CreateDirectory(_root + "/empty");

        Assert.Throws<StorageIoException>(() => _files.Rename(_root + "/empty", _root + "/full"));
        Assert.Throws<StorageIoException>(() => _files.DeleteDirectory(_root + "/full"));
        Assert.Throws<StorageIoException>(() => _files.Delete(_root + "/full"));
        _files.Rename(_root + "/full", _root + "/empty");
        Assert.Equal(new[] { "empty" }, _files.ListDirectories(_root));
        Assert.Equal(new[] { "inner" }, _files.ListDirectories(_root + "/empty"));
    }

    [Fact]
    public void FreeBytes_OfADirectory_IsPositive() => Assert.True(_files.FreeBytes(_root) > 0);

    [Fact]
    public void Lock_Held_ExcludesOthersUntilReleased()
    {
        IDisposable held = _files.TryLock(_root + "/LOCK")!;

        Assert.Null(_files.TryLock(_root + "/LOCK"));
        held.Dispose();
        using IDisposable? again = _files.TryLock(_root + "/LOCK");
        Assert.NotNull(again);
    }

    [Fact]
    public void File_Disposed_CannotTouchAnotherFile()
    {
        IFile closed = _files.Open(_root + "/f", FileOpenMode.CreateNew);
        closed.Dispose();
        closed.Dispose();
        using IFile other = _files.Open(_root + "/g", FileOpenMode.CreateNew);

        Assert.Throws<ObjectDisposedException>(() => closed.Write(0, [1]));
        Assert.Throws<ObjectDisposedException>(closed.DataSync);
        Assert.Equal(0, other.LengthBytes);
    }

    protected static void Check(string operation, string path, int errno, Action action)
    {
        StorageIoException failure = Assert.Throws<StorageIoException>(action);
        Assert.Equal((operation, path, errno), (failure.Operation, failure.Path, failure.Errno));
        Assert.Contains(path, failure.Message);
    }
}
