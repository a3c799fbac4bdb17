using System.Text;
using RaftStore.Kv;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Reads;
using RaftStore.Node.Recovery;
using RaftStore.Raft;
using RaftStore.Raft.Log;
using RaftStore.Raft.Membership;
using RaftStore.Raft.Protocol;
using RaftStore.Raft.State;
using RaftStore.Storage;
using RaftStore.Storage.Files;
using RaftStore.Storage.Snapshots;
using RaftStore.Storage.Tests.Files;
using RaftStore.Storage.Tests.Wal;
using RaftStore.Storage.Wal;

namespace RaftStore.Node.Tests.Recovery;

/// <summary>
/// The last good state of a damaged directory. Entry 1 sets the rules, and each later entry puts a key. The segments
/// begin with the entries 1, 17 and 32. Source: etcd-io/etcd issue 19601.
/// </summary>
public sealed class DamagedDirectoryTests
{
    private const int LastIndex = 40;

    private static readonly ClusterId Cluster = new(7);

    private readonly ScriptedDisk _disk = new();

    [Theory]
    [InlineData(0, 38, 37)] // near the end
    [InlineData(0, 40, 39)] // the last record
    [InlineData(0, 5, 4)] // an older segment
    [InlineData(20, 21, 20)] // the first record after the snapshot
    [InlineData(20, 32, 31)] // the first record of a segment
    [InlineData(20, 5, LastIndex)] // an older segment that the snapshot covers
    [InlineData(20, 20, LastIndex)] // the snapshot's last entry
    public void Record_Damaged_GivesTheStateBeforeIt(int snapshot, int damaged, int last)
    {
        Write(snapshot);
        string path = _disk.Paths.Single(path =>
            path.EndsWith(".wal") && _disk.Content(path).AsSpan().IndexOf(Key(damaged)) >= 0
        );
        _disk.Damage(path, _disk.Content(path).AsSpan().IndexOf(Key(damaged)), [0]);

        QuorumLossRecovery state = AssertState(last);

        Assert.Contains(path, state.Damage!.Diagnosis);
        Assert.Equal(
            Enumerable.Range(last + 2, Math.Max(0, LastIndex - last - 1)),
            state.Damage.Readable.Select(entry => (int)entry.Id.Index)
        );
    }

    [Theory]
    [InlineData(0, 1, LastIndex)]
    [InlineData(0, 2, 16)]
    [InlineData(20, 2, LastIndex)]
    [InlineData(20, 3, 31)]
    public void SegmentHeader_Damaged_GivesTheStateBeforeIt(int snapshot, int segment, int last)
    {
        Write(snapshot);
        _disk.Damage(WalDirectory.SegmentPath("data/wal", segment), 20, [0xFF]);

        AssertState(last);
    }

    [Fact]
    public void Segments_AllMissing_GivesTheSnapshot()
    {
        Write(20);
        _disk.Paths.Where(path => path.EndsWith(".wal")).ToList().ForEach(_disk.Delete);

        Assert.Empty(AssertState(20).Damage!.Readable);
    }

    [Theory]
    [InlineData("hardstate", false, true)]
    [InlineData("hardstate", true, true)]
    [InlineData("durable", false, false)]
    [InlineData("durable", true, false)]
    public void SmallFile_MissingOrZeroed_GivesEveryEntry(string name, bool isZeroed, bool isEndKnown)
    {
        Write(20);
        if (isZeroed)
        {
            _disk.Damage($"data/wal/{name}", 0, new byte[DoubleBufferedFile.SlotBytes]);
            _disk.Damage(
                $"data/wal/{name}",
                DoubleBufferedFile.SlotStrideBytes,
                new byte[DoubleBufferedFile.SlotBytes]
            );
        }
        else
        {
            _disk.Delete($"data/wal/{name}");
        }

        Assert.Equal(isEndKnown, AssertState(LastIndex).Damage!.IsEndKnown);
    }

    [Theory]
    [InlineData(0, 10)] // its header, with only the log
    [InlineData(0, 600)] // its content
    [InlineData(20, 10)]
    [InlineData(20, 600)]
    public void NewestSnapshot_Damaged_CostsNothingIfTheLogReachesFarEnough(int older, int offsetBytes)
    {
        Write(older, 35);
        _disk.Damage(_disk.Paths.Last(path => path.EndsWith(".snap")), offsetBytes, [0xFF, 0xFE]);

        Assert.Equal(older, AssertState(LastIndex).Snapshot.Index);
    }

    [Fact]
    public void OnlySnapshot_DamagedAndTheLogIsPurged_IsRefused()
    {
        Write(20);
        _disk.Delete(WalDirectory.SegmentPath("data/wal", 1));
        _disk.Damage(_disk.Paths.Single(path => path.EndsWith(".snap")), 600, [0xFF, 0xFE]);

        using DataDirectory directory = DataDirectory.Open(_disk, "data");
        DataDirectoryException refusal = Assert.Throws<DataDirectoryException>(() =>
            QuorumLossRecovery.Read(_disk, directory)
        );

        Assert.Contains(".snap", refusal.Path);
        Assert.Contains("restore a backup", refusal.Message);
    }

    private static byte[] Key(int index) => Encoding.ASCII.GetBytes($"key-{index:d2}");

    private QuorumLossRecovery AssertState(int last)
    {
        using DataDirectory directory = DataDirectory.Open(_disk, "data", requiresLog: false);
        int operations = _disk.Journal.Count;

        QuorumLossRecovery state = QuorumLossRecovery.Read(_disk, directory);

        Assert.Equal(operations, _disk.Journal.Count);
        Assert.Equal(last, state.Last.Index);
        Assert.Equal(last - 1, state.Store.Current.KeyCount);
        Assert.Equal(last == LastIndex ? null : LastIndex, state.Damage!.LastLostIndex);
        return state;
    }

    /// <param name="snapshots">The last entries of the snapshots; 0 stands for none.</param>
    private void Write(params int[] snapshots)
    {
        Configuration members = new([new Member(N1, "n1", "127.0.0.1:7501", "")]);
        using DataDirectory directory = DataDirectory.Open(_disk, "data");
        directory.WriteIdentity(new NodeIdentity(Cluster, N1, "n1", BootstrapPhase.Formed, members));
        SnapshotStore store = SnapshotStore.Open(_disk, directory.SnapshotPath, Cluster);
        StateReplay replay = new(store, members, maxKeptBytes: 0);
        using WriteAheadLog log = WriteAheadLog.Open(
            _disk,
            directory.WalPath,
            Cluster,
            LogDriver.Small,
            EntryId.Zero,
            out _
        );
        for (int index = 1; index <= LastIndex; index++)
        {
            ReadOnlyMemory<byte> command =
                index == 1
                    ? new UpgradeRulesCommand(RulesVersion.Latest).Encode()
                    : PutCommand.Encode(Key(index), Incompressible.Bytes(4100));
            EntryBatch batch = EntryBatch.Seal(
                new EntryId(index, 1),
                clusterTimeMs: index,
                EntryKind.Command,
                [command]
            );
            log.Append(
                new PersistRequest
                {
                    Token = new PersistToken(index),
                    HardState = new HardState(1, N1),
                    Batches = [batch],
                    CommitIndex = index - 1,
                }
            );
            log.Sync();
            replay.Apply(batch);
            if (snapshots.Contains(index))
            {
                using KvReader reader = replay.Store.OpenReader(ReaderKind.Node)!;
                using SnapshotFileWriter writer = store.Create(
                    new SnapshotMetadata(batch.Last, index, members, LengthBytes: 0)
                );
                reader.WriteSnapshot(writer);
                writer.Commit();
            }
        }
    }
}
