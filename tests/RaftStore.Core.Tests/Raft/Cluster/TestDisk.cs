using RaftStore.Raft.Log;
using RaftStore.Raft.Membership;
using RaftStore.Raft.Protocol;
using RaftStore.Raft.State;

namespace RaftStore.Raft.Tests.Cluster;

/// <summary>
/// The contents of a node's disk. They change only when a request completes, and only they survive a crash.
/// </summary>
internal sealed class TestDisk
{
    private readonly List<EntryBatch> _batches = [];

    public HardState HardState { get; set; }

    /// <summary>The last entry of <see cref="Snapshot"/>, after which the log continues.</summary>
    public EntryId Base { get; private set; }

    public TestSnapshot? Snapshot { get; private set; }

    public long CommitIndex { get; private set; }

    public IReadOnlyList<EntryBatch> Batches => _batches;

    public EntryId Last => _batches.Count == 0 ? Base : _batches[^1].Last;

    /// <summary>Installs a log as if it had been written earlier.</summary>
    public void Preload(IEnumerable<EntryBatch> batches) => _batches.AddRange(batches);

    public void Complete(PersistRequest request)
    {
        if (request.HardState is { } hardState)
        {
            Assert.True(
                hardState.Term >= HardState.Term,
                $"the durable term fell from {HardState.Term} to {hardState.Term}"
            );
            Assert.True(
                hardState.Term > HardState.Term
                    || HardState.VotedFor.IsNone
                    || HardState.VotedFor == hardState.VotedFor,
                $"a second durable vote in term {hardState.Term}: {HardState.VotedFor}, then {hardState.VotedFor}"
            );
            HardState = hardState;
        }

        if (request.ResetTo is { } resetTo)
        {
            Assert.True(
                Snapshot is not null && Snapshot.Metadata.LastIncluded.Index >= resetTo.Index,
                $"reset to {resetTo} without its snapshot"
            );
            _batches.Clear();
            Base = resetTo;
        }

        if (request.TruncateFrom is { } from)
        {
            Assert.Equal(from, _batches.Find(batch => batch.LastIndex >= from)?.FirstIndex ?? from);
            _batches.RemoveAll(batch => batch.FirstIndex >= from);
        }

        foreach (EntryBatch batch in request.Batches)
        {
            Assert.Equal(Last.Index + 1, batch.FirstIndex);
            Assert.True(
                batch.Term >= Last.Term && batch.Term <= HardState.Term,
                $"batch of term {batch.Term} after {Last} in durable term {HardState.Term}"
            );
            _batches.Add(batch);
        }

        CommitIndex = Math.Max(CommitIndex, request.CommitIndex);
    }

    /// <summary>Called when a snapshot was written or received, and is durable.</summary>
    public void Save(TestSnapshot snapshot)
    {
        if (Snapshot is null || Snapshot.Metadata.LastIncluded.Index < snapshot.Metadata.LastIncluded.Index)
        {
            Snapshot = snapshot;
        }
    }

    /// <summary>Drops the part of the log that the snapshot covers.</summary>
    public void Purge()
    {
        if (Snapshot is { } snapshot && Holds(snapshot.Metadata.LastIncluded))
        {
            _batches.RemoveAll(batch => batch.LastIndex <= snapshot.Metadata.LastIncluded.Index);
            Base = snapshot.Metadata.LastIncluded;
        }
    }

    /// <summary>True if the durable log or its snapshot contains that entry.</summary>
    public bool Holds(EntryId entry) =>
        entry == Base
        || _batches.Exists(batch =>
            batch.FirstIndex <= entry.Index && entry.Index <= batch.LastIndex && batch.Term == entry.Term
        );

    /// <summary>Returns the entries that a follower needs, if the log still has them.</summary>
    public LogFetchResponse Read(LogFetchRequest request)
    {
        EntryId? before = Base.Index <= request.NotAfter.Index && Base.Term <= request.NotAfter.Term ? Base : null;
        List<EntryBatch> batches = [];
        long bytes = 0;
        foreach (EntryBatch batch in before is null ? [] : _batches)
        {
            if (batch.LastIndex <= request.NotAfter.Index && batch.Term <= request.NotAfter.Term)
            {
                before = batch.Last;
                continue;
            }

            bytes += batch.LengthBytes;
            if (batch.FirstIndex > request.UpTo || (batches.Count > 0 && bytes > request.MaxBytes))
            {
                break;
            }

            batches.Add(batch);
        }

        return new LogFetchResponse(request, before, batches, Base.Index);
    }

    /// <summary>A start discards a log that does not have the snapshot's last entry.</summary>
    public RaftInitialState Recover(Configuration configuration, long nowMs)
    {
        EntryId snapshotLast = Snapshot?.Metadata.LastIncluded ?? EntryId.Zero;
        if (Base != snapshotLast)
        {
            List<EntryBatch> suffix = Holds(snapshotLast)
                ? _batches.FindAll(batch => batch.FirstIndex > snapshotLast.Index)
                : [];
            _batches.Clear();
            _batches.AddRange(suffix);
            Base = snapshotLast;
        }

        if (HardState.Term < snapshotLast.Term)
        {
            // Its entries were applied before the disk had their term. The node gave no vote in that term.
            HardState = new HardState(snapshotLast.Term, NodeId.None);
        }

        return new RaftInitialState
        {
            Configuration = Snapshot?.Metadata.Configuration ?? configuration,
            HardState = HardState,
            Base = snapshotLast,
            BaseClusterTimeMs = Snapshot?.Metadata.ClusterTimeMs ?? 0,
            Batches = [.. _batches],
            CommitIndex = CommitIndex,
            NowMs = nowMs,
        };
    }
}

/// <summary>A snapshot: the commands applied so far.</summary>
internal sealed record TestSnapshot(SnapshotMetadata Metadata, IReadOnlyList<string> Commands);
