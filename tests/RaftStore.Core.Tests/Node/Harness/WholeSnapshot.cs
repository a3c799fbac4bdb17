using RaftStore.Node.Snapshots;
using RaftStore.Raft;
using RaftStore.Raft.Protocol;
using RaftStore.Storage.Files;
using RaftStore.Storage.Snapshots;

namespace RaftStore.Node.Tests.Harness;

/// <summary>A snapshot in one chunk, as a small state has.</summary>
internal static class WholeSnapshot
{
    /// <summary>A node's current state as a snapshot message.</summary>
    public static InstallSnapshot Of(ReplicaCluster cluster, TestNode node)
    {
        using CapturedState captured = cluster.Await(node.Replica.CaptureAsync())!;
        SnapshotStore store = SnapshotStore.Open(new MemoryFileSystem(), "snapshots", ReplicaCluster.ClusterId);
        using SnapshotFileWriter writer = store.Create(captured.Metadata);
        captured.Reader.WriteSnapshot(writer);
        SnapshotFile file = writer.Commit();
        byte[] bytes = new byte[file.Metadata.LengthBytes];
        Assert.Equal(bytes.Length, store.ReadRaw(file, 0, bytes));
        return new InstallSnapshot(node.Id, NodeId.None, node.Status.Term, file.Metadata, OffsetBytes: 0, bytes);
    }

    /// <summary>Lets a node's worker receive and check it without telling the event loop yet.</summary>
    public static void Receive(ReplicaCluster cluster, TestNode node, StoreChunkJob order)
    {
        node.Replica.SnapshotWorker.Enqueue(order);
        while (node.Replica.SnapshotWorker.RunOnce(cluster.NowMs)) { }
    }
}
