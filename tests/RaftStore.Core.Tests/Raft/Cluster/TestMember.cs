using System.Text;
using RaftStore.Raft.Core;
using RaftStore.Raft.Log;
using RaftStore.Raft.Membership;
using RaftStore.Raft.Protocol;
using RaftStore.Raft.State;

namespace RaftStore.Raft.Tests.Cluster;

/// <summary>A member: the core, its disk, and a state machine that lists the applied commands.</summary>
internal sealed class TestMember(NodeId id, RaftOptions options, Configuration configuration, Action<Message> send)
{
    private readonly Queue<PersistRequest> _writes = new();
    private readonly List<string> _commands = [];
    private long _appliedClusterTimeMs;

    public NodeId Id { get; } = id;

    public TestDisk Disk { get; } = new();

    /// <summary>The core; null while the process is down.</summary>
    public RaftNode? Raft { get; private set; }

    /// <summary>True while the state machine applies nothing.</summary>
    public bool IsApplyPaused { get; set; }

    public bool IsUp => Raft is not null;

    /// <summary>True once it has applied the entry that removes it: its process has ended permanently.</summary>
    public bool HasLeft { get; private set; }

    public EntryId Applied { get; private set; }

    /// <summary>Every command applied, in order.</summary>
    public IReadOnlyList<string> Commands => _commands;

    /// <summary>Messages waiting for the disk.</summary>
    public HeldMessages Held { get; private set; } = new(send);

    public int WritesUnderWay => _writes.Count;

    public List<ConfirmedRead> ConfirmedReads { get; } = [];

    public List<ReadId> FailedReads { get; } = [];

    /// <summary>Counts the starts. Events scheduled for an earlier life are ignored.</summary>
    public long LivesLived { get; private set; }

    public void Start(long nowMs, ulong seed)
    {
        LivesLived++;
        RaftInitialState initial = Disk.Recover(configuration, nowMs);
        _commands.Clear();
        Applied = initial.Base;
        _appliedClusterTimeMs = initial.BaseClusterTimeMs;
        if (Disk.Snapshot is { } snapshot)
        {
            _commands.AddRange(snapshot.Commands);
        }

        var seeded = new RaftOptions
        {
            Id = Id,
            Seed = seed,
            MinElectionTimeoutMs = options.MinElectionTimeoutMs,
            MaxElectionTimeoutMs = options.MaxElectionTimeoutMs,
            HeartbeatIntervalMs = options.HeartbeatIntervalMs,
            MaxUnappliedBytes = options.MaxUnappliedBytes,
            CatchUpBytes = options.CatchUpBytes,
            LogFetchBytes = options.LogFetchBytes,
            MaxAppendBytes = options.MaxAppendBytes,
            MaxInflightBytes = options.MaxInflightBytes,
            MaxInflightMessages = options.MaxInflightMessages,
            MaxPendingReads = options.MaxPendingReads,
            DeadMemberTimeoutMs = options.DeadMemberTimeoutMs,
        };
        Raft = new RaftNode(seeded, initial);
    }

    /// <summary>The process stops, because it is no longer a member.</summary>
    public void Leave()
    {
        HasLeft = true;
        Crash();
    }

    /// <summary>The process crashes: writes that the disk had not finished are lost.</summary>
    public void Crash()
    {
        Raft = null;
        _writes.Clear();
        Held = new HeldMessages(send);
        _commands.Clear();
        Applied = EntryId.Zero;
    }

    public void Enqueue(PersistRequest request) => _writes.Enqueue(request);

    /// <summary>The disk finishes the oldest request.</summary>
    public PersistRequest CompleteWrite()
    {
        PersistRequest request = _writes.Dequeue();
        Disk.Complete(request);
        Raft!.Persisted(request.Token);
        return request;
    }

    public void Apply(EntryBatch batch)
    {
        Assert.True(batch.FirstIndex == Applied.Index + 1, $"node {Id} applies {batch.FirstIndex} after {Applied}");
        Assert.True(batch.ClusterTimeMs >= _appliedClusterTimeMs, $"cluster time goes back at {batch.Last}");
        foreach (Entry entry in batch)
        {
            if (entry.Kind == EntryKind.Command)
            {
                _commands.Add(Encoding.UTF8.GetString(entry.Payload));
            }
        }

        Applied = batch.Last;
        _appliedClusterTimeMs = batch.ClusterTimeMs;
    }

    /// <summary>Writes a snapshot of the applied state.</summary>
    public TestSnapshot TakeSnapshot()
    {
        int length = Encoding.UTF8.GetByteCount(string.Join('\n', _commands));
        return new TestSnapshot(
            new SnapshotMetadata(Applied, _appliedClusterTimeMs, Raft!.AppliedConfiguration, Math.Max(length, 1)),
            [.. _commands]
        );
    }

    /// <summary>A received snapshot replaces the state if it is newer.</summary>
    public bool Install(TestSnapshot snapshot)
    {
        // The file is durable before the core is told.
        Disk.Save(snapshot);
        if (!Raft!.InstallSnapshot(snapshot.Metadata))
        {
            return false;
        }

        Assert.True(
            snapshot.Metadata.LastIncluded.Index > Applied.Index,
            $"applied goes back from {Applied} to {snapshot.Metadata.LastIncluded}"
        );
        _commands.Clear();
        _commands.AddRange(snapshot.Commands);
        Applied = snapshot.Metadata.LastIncluded;
        _appliedClusterTimeMs = snapshot.Metadata.ClusterTimeMs;
        return true;
    }
}
