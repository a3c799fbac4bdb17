using System.Text;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Store;
using RaftStore.Raft;
using RaftStore.Raft.Log;
using RaftStore.Raft.Protocol;
using RaftStore.Storage;
using RaftStore.Storage.Files;
using RaftStore.Storage.Snapshots;
using RaftStore.Storage.Wal;

namespace RaftStore.TestKit.Processes;

/// <summary>Makes the state of a stopped node differ from the others'.</summary>
public static class DivergentState
{
    /// <summary>
    /// Writes a snapshot with valid checksums in which that key has a different value, as a bug in the state machine
    /// could do.
    /// </summary>
    public static void Write(string path, string key, string value)
    {
        IFileSystem files = FileSystems.Default;
        using DataDirectory directory = DataDirectory.Open(files, path);
        NodeIdentity identity = directory.Identity!;
        RecoveredLog log = WriteAheadLog.Read(
            files,
            directory.WalPath,
            identity.Cluster,
            new WalOptions(),
            EntryId.Zero
        );
        KvStore store = new();
        EntryBatch last = log.Batches[0];
        foreach (EntryBatch batch in log.Batches.Where(batch => batch.LastIndex <= log.CommitIndex))
        {
            foreach (Entry entry in batch)
            {
                ReadOnlySpan<byte> command = entry.Kind == EntryKind.Command ? entry.Payload : default;
                bool isIt = command.IndexOf(Encoding.UTF8.GetBytes(key)) >= 0;
                store.Apply(
                    entry.Id.Index,
                    batch.ClusterTimeMs,
                    isIt ? PutCommand.Encode(Encoding.UTF8.GetBytes(key), Encoding.UTF8.GetBytes(value)) : command
                );
            }

            last = batch;
        }

        store.Publish();
        SnapshotStore snapshots = SnapshotStore.Open(files, directory.SnapshotPath, identity.Cluster);
        using SnapshotFileWriter writer = snapshots.Create(
            new SnapshotMetadata(last.Last, last.ClusterTimeMs, identity.InitialMembers, LengthBytes: 0)
        );
        store.Current.WriteSnapshot(writer);
        writer.Commit();

        // It may name a later entry than the snapshot. Then the node would notice by itself, and not start.
        File.Delete(CheckpointFile.PathIn(directory.WalPath));
    }
}
