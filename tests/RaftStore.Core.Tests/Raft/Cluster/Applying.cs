using RaftStore.Raft.Core;
using RaftStore.Raft.Log;

namespace RaftStore.Raft.Tests.Cluster;

/// <summary>A state machine that applies everything at once.</summary>
internal static class Applying
{
    /// <summary>Applies every batch that may be applied.</summary>
    /// <returns>The batches, in order.</returns>
    public static List<EntryBatch> ApplyAll(this RaftNode raft)
    {
        List<EntryBatch> applied = [];
        while (raft.NextToApply(raft.AppliedIndex) is { } batch)
        {
            applied.Add(batch);
            raft.Applied(batch.LastIndex);
        }

        return applied;
    }
}
