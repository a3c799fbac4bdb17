using System.Text;
using RaftStore.Raft.Core;
using RaftStore.Raft.Log;
using RaftStore.Raft.Membership;
using RaftStore.Raft.Protocol;
using RaftStore.Raft.State;

namespace RaftStore.Raft.Tests.Cluster;

/// <summary>How the network of an <see cref="InMemoryCluster"/> treats messages.</summary>
internal sealed record NetworkConditions(int LossPercent = 0, int DuplicatePercent = 0, int LongDelayPercent = 0);

/// <summary>
/// Several cores on one thread in virtual time, with a network that can lose, delay, repeat and cut off messages, and
/// disks that take time. The seed decides the run. The safety checks run after every event.
/// </summary>
internal sealed class InMemoryCluster
{
    private const int TickMs = 10;

    private readonly Prng _prng;
    private readonly PriorityQueue<Action, (long AtMs, long Order)> _events = new();
    private readonly List<TestMember> _members = [];
    private readonly HashSet<(NodeId From, NodeId To)> _cuts = [];
    private readonly SnapshotTransfers _transfers;
    private readonly Dictionary<ReadId, long> _readFloors = [];
    private readonly Configuration _configuration;
    private readonly RaftOptions _options;
    private readonly SafetyChecker _checker;
    private long _order;
    private long _nextRead;

    public InMemoryCluster(int size, ulong seed, RaftOptions? options = null)
    {
        _prng = new Prng(seed);
        _configuration = new Configuration(
            Enumerable.Range(1, size).Select(i => new Member(new NodeId((uint)i), $"n{i}", $"127.0.0.1:{7500 + i}", ""))
        );
        options ??= new RaftOptions { Id = N1, Seed = 1 };
        foreach (NodeId id in _configuration.VoterIds)
        {
            _members.Add(new TestMember(id, options, _configuration, Send));
        }

        _options = options;
        _checker = new SafetyChecker(_members, _configuration);
        _transfers = new SnapshotTransfers(_prng, Send);
        foreach (TestMember member in _members)
        {
            member.Start(NowMs, _prng.Next());
            ScheduleTick(member, member.LivesLived);
        }
    }

    public long NowMs { get; private set; } = 1000;

    public NetworkConditions Network { get; set; } = new();

    /// <summary>Takes a snapshot each time this many entries have been applied; 0 for never.</summary>
    public int SnapshotEvery { get; set; }

    /// <summary>Disk latency of a write, in milliseconds.</summary>
    public int DiskMs { get; set; } = 1;

    /// <summary>The nodes whose disks do not respond.</summary>
    public HashSet<NodeId> HangingDisks { get; } = [];

    /// <summary>Receives every message before the network treats it; returning false drops the message.</summary>
    public Func<Message, bool>? Filter { get; set; }

    /// <summary>Gives the delay that the network adds to a message, in milliseconds.</summary>
    public Func<Message, int>? ExtraDelayMs { get; set; }

    /// <summary>Whether the nodes probe each other, as they do in a server.</summary>
    public bool MeasuresRoundTrips { get; set; }

    public long MessagesSent { get; private set; }

    public long EntryBytesSent { get; private set; }

    /// <summary>How many times a leader read entries for a follower from its disk.</summary>
    public int BacklogsRead { get; private set; }

    public int SnapshotsInstalled => _transfers.Installed;

    public long HighestTerm => _checker.HighestTerm;

    /// <summary>Everybody who was ever a member, initial members first.</summary>
    public IReadOnlyList<TestMember> Members => _members;

    /// <summary>
    /// Whether an invalid message fails the run. If members come and go, a leader may receive a response that it no
    /// longer expects.
    /// </summary>
    public bool AllowsDroppedMessages { get; set; }

    public TestMember this[int id] => _members.Single(member => member.Id.Value == id);

    /// <summary>The established leader of the highest term that can reach a majority, or null.</summary>
    public TestMember? Leader =>
        _members
            .Where(member =>
                member.Raft is { IsEstablishedLeader: true, TransferTarget.IsNone: true } && CanReachMajority(member)
            )
            .OrderByDescending(member => member.Raft!.Term)
            .FirstOrDefault();

    /// <summary>Lets virtual time pass.</summary>
    public void Run(long ms) => RunUntil(() => false, ms, mustHold: false);

    /// <summary>Lets virtual time pass until the condition holds.</summary>
    public void RunUntil(Func<bool> condition, long withinMs, bool mustHold = true)
    {
        long deadlineMs = NowMs + withinMs;
        while (!condition())
        {
            if (!_events.TryPeek(out _, out (long AtMs, long Order) next) || next.AtMs > deadlineMs)
            {
                NowMs = deadlineMs;
                Assert.False(mustHold, $"not within {withinMs} ms: {Describe()}");
                return;
            }

            Action action = _events.Dequeue();
            NowMs = next.AtMs;
            action();
        }
    }

    public TestMember WaitForLeader(long withinMs = 20_000)
    {
        RunUntil(() => Leader is not null, withinMs);
        return Leader!;
    }

    /// <summary>
    /// Proposes through the current leader, and retries after a change of leader, until every running node connected to
    /// it has applied the commands.
    /// </summary>
    public void Agree(string command, int expectedOn, long withinMs = 20_000)
    {
        long deadlineMs = NowMs + withinMs;
        while (true)
        {
            TestMember leader = WaitForLeader(Math.Max(1, deadlineMs - NowMs));
            if (Propose(leader, command))
            {
                RunUntil(() => CountApplied(command) >= expectedOn, 3000, mustHold: false);
            }
            else
            {
                // Too many of its entries are unapplied; it is asking its followers how far they are.
                Run(10);
            }

            if (CountApplied(command) >= expectedOn)
            {
                return;
            }

            Assert.True(NowMs < deadlineMs, $"no agreement on {command}: {Describe()}");
        }
    }

    public bool Propose(TestMember member, params string[] commands)
    {
        if (member.Raft is not { } raft)
        {
            return false;
        }

        ReadOnlyMemory<byte>[] encoded =
        [
            .. commands.Select(command => (ReadOnlyMemory<byte>)Encoding.UTF8.GetBytes(command)),
        ];
        return Ask(member, _ => raft.Propose(encoded)).Status == ProposeStatus.Appended;
    }

    public MembershipResult Change(TestMember member, MembershipChange change) =>
        Ask(member, raft => raft.ChangeMembership(change));

    public TransferStatus Transfer(TestMember member, NodeId target) =>
        Ask(member, raft => raft.TransferLeadership(target));

    public ReadId ReadIndex(TestMember member)
    {
        var id = new ReadId(++_nextRead);
        _readFloors.Add(id, _checker.CommittedIndex);
        member.Raft!.ReadIndex(id);
        Drain(member);
        return id;
    }

    public int CountApplied(string command) => _members.Count(member => member.Commands.Contains(command));

    /// <summary>All running nodes have applied the same commands, and at least <paramref name="count"/>.</summary>
    public bool HaveConverged(int count) =>
        Present is [var first, ..] present
        && present.All(member =>
            member.IsUp
            && member.Commands.Count >= count
            && member.Applied == first.Applied
            && member.Commands.SequenceEqual(first.Commands)
        );

    /// <summary>The members according to the leader's applied configuration; everybody if there is no leader.</summary>
    public IReadOnlyList<TestMember> Present =>
        [.. _members.Where(member => Leader?.Raft?.AppliedConfiguration.IsMember(member.Id) ?? true)];

    public void Crash(TestMember member)
    {
        member.Crash();
        _transfers.Forget(member);
    }

    public void Restart(TestMember member)
    {
        Assert.False(member.IsUp);
        member.Start(NowMs, _prng.Next());
        ScheduleTick(member, member.LivesLived);
        Drain(member);
    }

    /// <summary>Cuts a node off from all others.</summary>
    public void Disconnect(TestMember member) => Partition([member]);

    /// <summary>Cuts the given nodes off from all others.</summary>
    public void Partition(IReadOnlyCollection<TestMember> group)
    {
        foreach (TestMember inside in group)
        {
            foreach (TestMember outside in _members.Where(member => !group.Contains(member)))
            {
                Cut(inside, outside);
                Cut(outside, inside);
            }
        }
    }

    /// <summary>Cuts one direction.</summary>
    public void Cut(TestMember from, TestMember to) => _cuts.Add((from.Id, to.Id));

    public void Heal() => _cuts.Clear();

    /// <summary>Reconnects a node with all others.</summary>
    public void Connect(TestMember member) => _cuts.RemoveWhere(cut => cut.From == member.Id || cut.To == member.Id);

    public string Describe() =>
        string.Join(
            "; ",
            _members.Select(member =>
                member.Raft is { } raft
                    ? $"{member.Id}: {raft.Role} {raft.Term}, log {raft.LastEntry}, commit {raft.CommitIndex}, "
                        + $"applied {raft.AppliedIndex}, durable {raft.DurableIndex}"
                    : $"{member.Id}: down"
            )
        );

    /// <summary>Executes the core's requests until there are none.</summary>
    public void Drain(TestMember member)
    {
        while (member.Raft is { } raft)
        {
            Ready ready = raft.TakeReady();
            List<EntryBatch> applied = member.IsApplyPaused ? [] : raft.ApplyAll();
            if (ready.IsEmpty && applied.Count == 0)
            {
                break;
            }

            if (ready.Persist is { } request)
            {
                member.Enqueue(request);
                ScheduleWrite(member, member.LivesLived);
            }

            ready.MessagesAfterPersist.ForEach(member.Held.Add);
            ready.Messages.ForEach(Send);
            foreach (EntryBatch batch in applied)
            {
                _checker.Applied(member, batch, NowMs);
                member.Apply(batch);
            }

            StartNewcomers(raft.AppliedConfiguration);

            foreach (ConfirmedRead read in ready.ConfirmedReads)
            {
                SafetyChecker.ReadConfirmed(member, read, _readFloors[read.Id]);
                member.ConfirmedReads.Add(read);
            }

            member.FailedReads.AddRange(ready.FailedReads.Select(failed => failed.Id));
            TakeSnapshotWhenDue(member);
            ready.LogFetchRequests.ForEach(request => Read(member, request, member.LivesLived));
            ready.SnapshotsWanted.ForEach(follower => _transfers.Begin(member, follower));
            ready.SnapshotChunks.ForEach(chunk => _transfers.Receive(member, chunk));
            if (raft.AppliedConfiguration.WasRemoved(member.Id))
            {
                member.Leave();
                _transfers.Forget(member);
            }
        }

        _checker.Check(member);
    }

    private void Read(TestMember member, LogFetchRequest request, long life) => Schedule(DiskMs, () =>
        {
            if (member.IsUp && member.LivesLived == life)
            {
                LogFetchResponse fetched = member.Disk.Read(request);
                BacklogsRead += fetched.Before is null ? 0 : 1;
                member.Raft!.LogFetched(fetched);
                Drain(member);
            }
        });

    // A process starts for each node that a committed entry made a member, with that entry's members as its initial
    // configuration.
    private void StartNewcomers(Configuration configuration)
    {
        foreach (
            Member newcomer in configuration.Members.Where(one => _members.TrueForAll(member => member.Id != one.Id))
        )
        {
            var member = new TestMember(newcomer.Id, _options, configuration, Send);
            _members.Add(member);
            member.Start(NowMs, _prng.Next());
            ScheduleTick(member, member.LivesLived);
        }
    }

    private T Ask<T>(TestMember member, Func<RaftNode, T> verb)
    {
        T result = verb(member.Raft!);
        Drain(member);
        return result;
    }

    private bool CanReachMajority(TestMember member)
    {
        Configuration configuration = member.Raft!.Configuration;
        return Reaches(configuration.VoterIds) && (!configuration.IsJoint || Reaches(configuration.OutgoingIds));

        bool Reaches(IReadOnlyCollection<NodeId> voters) =>
            voters.Count(voter =>
                voter == member.Id
                || (
                    this[(int)voter.Value].IsUp
                    && !_cuts.Contains((member.Id, voter))
                    && !_cuts.Contains((voter, member.Id))
                )
            )
            > voters.Count / 2;
    }

    private void Schedule(long inMs, Action action) => _events.Enqueue(action, (NowMs + inMs, _order++));

    private void ScheduleTick(TestMember member, long life) => Schedule(TickMs, () =>
        {
            if (member.IsUp && member.LivesLived == life)
            {
                member.Raft!.MeasuresRoundTrips = MeasuresRoundTrips;
                member.Raft.Tick(NowMs);
                Drain(member);
                _checker.CheckStaleness(member, NowMs);
                _transfers.Resend(member);
                ScheduleTick(member, life);
            }
        });

    private void ScheduleWrite(TestMember member, long life) =>
        Schedule(HangingDisks.Contains(member.Id) ? TickMs : DiskMs, () =>
        {
            if (!member.IsUp || member.LivesLived != life)
            {
                return;
            }

            if (HangingDisks.Contains(member.Id))
            {
                ScheduleWrite(member, life);
                return;
            }

            PersistRequest request = member.CompleteWrite();
            _checker.Wrote(member, request);
            member.Held.Persisted(request.Token, member.Raft!.Term);
            Drain(member);
        });

    private void Send(Message message)
    {
        MessagesSent++;
        _checker.Sent(message);
        if (message is AppendEntries append)
        {
            EntryBytesSent += append.Batches.Sum(batch => batch.LengthBytes);
        }

        if (Filter is { } filter && !filter(message))
        {
            return;
        }

        bool isRepeated = _prng.NextBetween(1, 100) <= Network.DuplicatePercent;
        for (int copy = 0; copy <= (isRepeated ? 1 : 0); copy++)
        {
            if (_prng.NextBetween(1, 100) <= Network.LossPercent)
            {
                continue;
            }

            int delayMs =
                _prng.NextBetween(1, 100) <= Network.LongDelayPercent
                    ? _prng.NextBetween(1, 300)
                    : _prng.NextBetween(1, 3);
            Schedule(delayMs + (ExtraDelayMs?.Invoke(message) ?? 0), () => Deliver(message));
        }
    }

    private void Deliver(Message message)
    {
        TestMember? receiver = _members.Find(member => member.Id == message.To);
        if (receiver?.Raft is not { } raft || _cuts.Contains((message.From, message.To)))
        {
            return;
        }

        raft.Step(message);
        Assert.True(AllowsDroppedMessages || raft.DroppedMessages == 0, $"node {receiver.Id} drops {message}");
        if (message is InstallSnapshotResponse response)
        {
            _transfers.OnResponse(receiver, response);
        }

        Drain(receiver);
    }

    private void TakeSnapshotWhenDue(TestMember member)
    {
        long covered = member.Disk.Snapshot?.Metadata.LastIncluded.Index ?? 0;
        if (SnapshotEvery > 0 && member.Applied.Index - covered >= SnapshotEvery)
        {
            member.Disk.Save(member.TakeSnapshot());
            if (member.WritesUnderWay == 0)
            {
                member.Disk.Purge();
            }
        }
    }
}
