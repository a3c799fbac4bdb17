using System.Text;
using RaftStore.Raft.Core;
using RaftStore.Raft.Log;
using RaftStore.Raft.Membership;
using RaftStore.Raft.Protocol;
using RaftStore.Raft.State;

namespace RaftStore.Raft.Tests.Cluster;

/// <summary>
/// Drives one core by hand: time passes, messages arrive and the disk finishes only when the test says so.
/// </summary>
internal sealed class Driver
{
    private readonly Queue<PersistRequest> _writes = new();
    private readonly HeldMessages _held;
    private long _nextRead;

    /// <summary>
    /// Starts node <paramref name="id"/> of <paramref name="size"/>, with one durable entry (in its own batch) for each
    /// of <paramref name="logTerms"/>.
    /// </summary>
    public Driver(
        int size = 3,
        uint id = 1,
        long term = 0,
        uint votedFor = 0,
        long[]? logTerms = null,
        RaftOptions? options = null,
        long commitIndex = 0,
        Configuration? configuration = null
    )
    {
        Size = size;
        _held = new HeldMessages(Sent.Add);
        long[] terms = logTerms ?? [];
        Options = options ?? new RaftOptions { Id = new NodeId(id), Seed = id };
        Raft = new RaftNode(
            Options,
            new RaftInitialState
            {
                Configuration = configuration ?? ConfigurationOf(size),
                HardState = new HardState(Math.Max(term, terms.Length == 0 ? 0 : terms[^1]), new NodeId(votedFor)),
                Batches = [.. Batches(1, terms)],
                CommitIndex = commitIndex,
                NowMs = NowMs,
            }
        );
        Take();
    }

    public int Size { get; }

    public RaftOptions Options { get; }

    public RaftNode Raft { get; }

    /// <summary>True while the state machine applies nothing.</summary>
    public bool IsApplyPaused { get; set; }

    public NodeId Id => Raft.Id;

    public long NowMs { get; private set; } = 10_000;

    /// <summary>The messages sent since the last <see cref="Forget"/>.</summary>
    public List<Message> Sent { get; } = [];

    public IEnumerable<PersistRequest> Writes => _writes;

    public List<EntryBatch> Applied { get; } = [];

    public List<ConfirmedRead> Confirmed { get; } = [];

    public List<ReadId> Failed { get; } = [];

    public List<NodeId> SnapshotsWanted { get; } = [];

    public List<LogFetchRequest> LogFetchRequests { get; } = [];

    /// <summary>The responses of the log on disk; without this, that log begins where memory does.</summary>
    public TestDisk? Disk { get; init; }

    public List<InstallSnapshot> Chunks { get; } = [];

    public static Configuration ConfigurationOf(int size) =>
        new(
            Enumerable.Range(1, size).Select(i => new Member(new NodeId((uint)i), $"n{i}", $"127.0.0.1:{7500 + i}", ""))
        );

    public static NodeId IdOf(uint id) => new(id);

    /// <summary>One batch of one command.</summary>
    public static EntryBatch Batch(long index, long term, string command = "x", long clusterTimeMs = 0) =>
        EntryBatch.Seal(new EntryId(index, term), clusterTimeMs, EntryKind.Command, [Encoding.UTF8.GetBytes(command)]);

    /// <summary>One batch per term, from <paramref name="firstIndex"/> onwards.</summary>
    public static IEnumerable<EntryBatch> Batches(long firstIndex, params long[] terms) =>
        terms.Select((term, i) => Batch(firstIndex + i, term));

    public static AppendEntries Append(
        uint from,
        uint to,
        long term,
        EntryId prev,
        long commit,
        params EntryBatch[] batches
    ) => new(IdOf(from), IdOf(to), term, prev, [.. batches], commit);

    /// <summary>Entries for <see cref="N1"/>.</summary>
    public static AppendEntries AppendFrom(
        NodeId leader,
        long term,
        EntryId prev,
        long commit,
        params EntryBatch[] batches
    ) => new(leader, N1, term, prev, [.. batches], commit);

    /// <summary>A heartbeat to <see cref="N1"/> that commits nothing and confirms no read.</summary>
    public static Heartbeat HeartbeatFrom(NodeId leader, long term) => new(leader, N1, term, 0, 0, -1, 0, 0);

    /// <summary>A response to <see cref="N1"/> that only shows that its sender is alive.</summary>
    public static HeartbeatResponse HeartbeatResponseFrom(NodeId follower, long term) =>
        new(follower, N1, term, 0, 0, 0);

    public void AssertRole(RaftRole role, long term) => Assert.Equal((role, term), (Raft.Role, Raft.Term));

    public void ElapseUntil(RaftRole role) => ElapseUntil(() => Raft.Role == role);

    /// <summary>Lets time pass, and executes the resulting work.</summary>
    public void Elapse(long ms)
    {
        NowMs += ms;
        Raft.Tick(NowMs);
        Take();
    }

    /// <summary>Lets time pass in steps of 10 ms until the condition holds.</summary>
    public void ElapseUntil(Func<bool> condition, long withinMs = 10_000)
    {
        for (long passed = 0; !condition(); passed += 10)
        {
            Assert.True(passed < withinMs, $"not within {withinMs} ms");
            Elapse(10);
        }
    }

    public void Step(Message message)
    {
        Raft.Step(message);
        Take();
    }

    /// <summary>Steps, and returns the only message of that type that was sent at once.</summary>
    public T StepFor<T>(Message message)
        where T : Message
    {
        Forget();
        Step(message);
        return Only<T>();
    }

    public ProposeResult Propose(params string[] commands)
    {
        ProposeResult result = Raft.Propose([
            .. commands.Select(command => (ReadOnlyMemory<byte>)Encoding.UTF8.GetBytes(command)),
        ]);
        Take();
        return result;
    }

    public MembershipResult Change(MembershipChange change)
    {
        MembershipResult result = Raft.ChangeMembership(change);
        Take();
        return result;
    }

    public TransferStatus Transfer(uint target)
    {
        TransferStatus status = Raft.TransferLeadership(IdOf(target));
        Take();
        return status;
    }

    /// <summary>
    /// Lets time pass while all <paramref name="followers"/> keep responding to heartbeats and acknowledging the whole
    /// log.
    /// </summary>
    public void KeepUp(long ms, params uint[] followers)
    {
        for (long passed = 0; passed < ms; passed += 50)
        {
            foreach (uint follower in followers)
            {
                Acknowledge(follower, Raft.LastEntry.Index);
                Step(new HeartbeatResponse(IdOf(follower), Id, Raft.Term, 0, NowMs, Raft.CommitIndex));
            }

            Sync();
            Elapse(50);
        }
    }

    public ReadId ReadIndex()
    {
        var id = new ReadId(++_nextRead);
        Raft.ReadIndex(id);
        Take();
        return id;
    }

    /// <summary>The disk finishes all requests, oldest first.</summary>
    public void Sync()
    {
        while (_writes.Count > 0)
        {
            SyncOne();
        }
    }

    /// <summary>The disk finishes the oldest request.</summary>
    public void SyncOne()
    {
        PersistRequest request = _writes.Dequeue();
        Disk?.Complete(request);
        Raft.Persisted(request.Token);
        _held.Persisted(request.Token, Raft.Term);
        Take();
    }

    public void Forget() => Sent.Clear();

    public T Only<T>()
        where T : Message => Assert.Single(Sent.OfType<T>());

    public IEnumerable<T> SentTo<T>(uint to)
        where T : Message => Sent.OfType<T>().Where(message => message.To == IdOf(to));

    /// <summary>Lets the node time out and win the election; its no-op is durable everywhere and applied.</summary>
    public Driver Elected(bool noOpCommitted = true)
    {
        ElapseUntil(() => Raft.Role != RaftRole.Follower);
        foreach (uint voter in Others())
        {
            Step(new PreVoteResponse(IdOf(voter), Id, Raft.Term + 1, true));
        }

        Sync();
        foreach (uint voter in Others())
        {
            Step(new VoteResponse(IdOf(voter), Id, Raft.Term, true));
        }

        Assert.Equal(RaftRole.Leader, Raft.Role);
        if (noOpCommitted)
        {
            Sync();
            AcknowledgeAll();
            Assert.True(Raft.IsEstablishedLeader);
        }

        Forget();
        return this;
    }

    /// <summary>Every follower acknowledges all entries.</summary>
    public void AcknowledgeAll()
    {
        foreach (uint voter in Others())
        {
            Acknowledge(voter, Raft.LastEntry.Index);
        }
    }

    public void Acknowledge(uint from, long matchIndex) =>
        Step(
            new AppendEntriesResponse(
                IdOf(from),
                Id,
                Raft.Term,
                true,
                Math.Max(0, matchIndex - 1),
                matchIndex,
                EntryId.Zero
            )
        );

    public void Refuse(uint from, long prevLogIndex, EntryId hint) =>
        Step(new AppendEntriesResponse(IdOf(from), Id, Raft.Term, false, prevLogIndex, 0, hint));

    /// <summary>Makes the node follow <paramref name="leader"/>.</summary>
    public Driver Following(uint leader, long term)
    {
        Step(new Heartbeat(IdOf(leader), Id, term, 0, 0, -1, 0, 0));
        Sync();
        Forget();
        return this;
    }

    public IEnumerable<uint> Others() => Enumerable.Range(1, Size).Select(i => (uint)i).Where(i => IdOf(i) != Id);

    public MemberProgress ProgressOf(uint id) => Raft.Progress.Single(member => member.Id == IdOf(id));

    /// <summary>Executes the core's requests, but leaves writes to <see cref="Sync"/>.</summary>
    public void Take()
    {
        while (true)
        {
            Ready ready = Raft.TakeReady();
            List<EntryBatch> applied = IsApplyPaused ? [] : Raft.ApplyAll();
            if (ready.IsEmpty && applied.Count == 0)
            {
                return;
            }

            if (ready.Persist is { } request)
            {
                _writes.Enqueue(request);
            }

            ready.MessagesAfterPersist.ForEach(_held.Add);
            Sent.AddRange(ready.Messages);
            Applied.AddRange(applied);
            Confirmed.AddRange(ready.ConfirmedReads);
            Failed.AddRange(ready.FailedReads.Select(failed => failed.Id));
            SnapshotsWanted.AddRange(ready.SnapshotsWanted);
            LogFetchRequests.AddRange(ready.LogFetchRequests);
            foreach (LogFetchRequest wanted in ready.LogFetchRequests.ToList())
            {
                Raft.LogFetched(Disk?.Read(wanted) ?? new LogFetchResponse(wanted, null, [], wanted.UpTo));
            }

            Chunks.AddRange(ready.SnapshotChunks);
        }
    }
}
