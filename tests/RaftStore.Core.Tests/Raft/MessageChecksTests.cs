using System.Collections.Immutable;
using RaftStore.Raft.Log;
using RaftStore.Raft.Protocol;
using RaftStore.Raft.Tests.Cluster;
using static RaftStore.Raft.Tests.Cluster.Driver;

namespace RaftStore.Raft.Tests;

/// <summary>Peers may have bugs: no message may cause an exception, and invalid ones change nothing.</summary>
public sealed class MessageChecksTests
{
    private const long Huge = long.MaxValue;

    public static TheoryData<Message> Nonsense()
    {
        SnapshotMetadata snapshot = new(new EntryId(5, 1), 0, ConfigurationOf(3), 10);
        return
        [
            new HeartbeatResponse(IdOf(9), N1, 1, 0, 0, 0),
            new Heartbeat(N1, N1, 1, 0, 0, -1, 0, 0),
            new Heartbeat(NodeId.None, N1, 1, 0, 0, -1, 0, 0),
            new Heartbeat(N2, N3, 1, 0, 0, -1, 0, 0),
            HeartbeatFrom(N2, 0),
            HeartbeatFrom(N2, -1),
            HeartbeatFrom(N2, Huge),
            new Heartbeat(N2, N1, 1, -1, 0, -1, 0, 0),
            new Heartbeat(N2, N1, 1, Huge, 0, -1, 0, 0),
            new Heartbeat(N2, N1, 1, 0, -1, -1, 0, 0),
            new Heartbeat(N2, N1, 1, 0, 0, -2, 0, 0),
            new Heartbeat(N2, N1, 1, 0, 0, -1, -1, 0),
            new Heartbeat(N2, N1, 1, 0, 0, -1, 0, -1),
            new HeartbeatResponse(N2, N1, 1, -1, 0, 0),
            new HeartbeatResponse(N2, N1, 1, 0, Huge, 0),
            new HeartbeatResponse(N2, N1, 1, 0, 0, -5),
            new VoteRequest(N2, N1, 1, new EntryId(0, 1)),
            new VoteRequest(N2, N1, 1, new EntryId(1, 0)),
            new VoteRequest(N2, N1, 1, new EntryId(-1, -1)),
            new PreVoteRequest(N2, N1, Huge, EntryId.Zero),
            new PreVoteRequest(N2, N1, 1, new EntryId(Huge, Huge)),
            new PreVoteResponse(N2, N1, -1, true),
            new VoteResponse(N2, N1, 0, true),
            AppendFrom(N2, 1, new EntryId(-1, 0), 0),
            AppendFrom(N2, 1, new EntryId(1, 2), 0),
            AppendFrom(N2, 1, EntryId.Zero, -1),
            AppendFrom(N2, 1, EntryId.Zero, 0, Batch(2, 1)),
            AppendFrom(N2, 1, EntryId.Zero, 0, Batch(1, 2)),
            AppendFrom(N2, 1, EntryId.Zero, 0, Batch(1, 1), Batch(3, 1)),
            AppendFrom(N2, 1, EntryId.Zero, 0, Batch(1, 1), Batch(1, 1)),
            AppendFrom(N2, 2, EntryId.Zero, 0, Batch(1, 2), Batch(2, 1)),
            AppendFrom(N2, 1, EntryId.Zero, 0, Batch(1, 1, clusterTimeMs: 5), Batch(2, 1, clusterTimeMs: 4)),
            AppendFrom(N2, 9, new EntryId(Huge - 5, 1), 0),
            new AppendEntriesResponse(N2, N1, 1, true, -1, 0, EntryId.Zero),
            new AppendEntriesResponse(N2, N1, 1, true, 0, Huge, EntryId.Zero),
            new AppendEntriesResponse(N2, N1, 1, false, 0, 0, new EntryId(-9, 3)),
            new ReadIndexResponse(N2, N1, 1, new ReadId(1), -2),
            new InstallSnapshot(N2, N1, 1, snapshot, -1, new byte[1]),
            new InstallSnapshot(N2, N1, 1, snapshot, 5, new byte[6]),
            new InstallSnapshot(N2, N1, 1, snapshot, Huge, new byte[6]),
            new InstallSnapshot(N2, N1, 1, snapshot with { LastIncluded = EntryId.Zero }, 0, new byte[1]),
            new InstallSnapshot(N2, N1, 1, snapshot with { LastIncluded = new EntryId(5, 2) }, 0, new byte[1]),
            new InstallSnapshot(N2, N1, 1, snapshot with { LengthBytes = -1 }, 0, new byte[1]),
            new InstallSnapshotResponse(N2, N1, 1, new EntryId(5, 1), -1),
        ];
    }

    [Theory]
    [MemberData(nameof(Nonsense), DisableDiscoveryEnumeration = true)]
    public void Step_InvalidMessage_DroppedAndCounted(Message message)
    {
        var node = new Driver();

        node.Step(message);

        Assert.Equal(1, node.Raft.DroppedMessages);
        Assert.Equal((0L, RaftRole.Follower, EntryId.Zero), (node.Raft.Term, node.Raft.Role, node.Raft.LastEntry));
        Assert.Empty(node.Sent);
        Assert.Empty(node.Writes);
    }

    // A message that would replace a committed entry.
    [Fact]
    public void Step_ConflictWithCommittedEntry_DroppedAndCounted()
    {
        Driver node = new Driver(logTerms: [1, 1, 1], commitIndex: 2).Following(2, 5);

        node.Step(AppendFrom(N2, 5, new EntryId(1, 1), 0, Batch(2, 4)));

        Assert.Equal(1, node.Raft.DroppedMessages);
        Assert.Equal(new EntryId(3, 1), node.Raft.LastEntry);
        Assert.Empty(node.Sent);
    }

    [Fact]
    public void Step_MisalignedBatch_DroppedAndCounted()
    {
        Driver node = new Driver().Following(2, 4);
        node.Raft.InstallSnapshot(new SnapshotMetadata(new EntryId(4, 3), 100, ConfigurationOf(3), 1));
        node.Step(AppendFrom(N2, 4, new EntryId(4, 3), 4, Batch(5, 4, clusterTimeMs: 100)));
        ReadOnlyMemory<byte>[] two = [new byte[1], new byte[1]];

        node.Step(
            AppendFrom(N2, 4, new EntryId(3, 3), 4, EntryBatch.Seal(new EntryId(4, 3), 100, EntryKind.Command, two))
        );
        node.Step(
            AppendFrom(N2, 4, new EntryId(4, 3), 4, EntryBatch.Seal(new EntryId(5, 4), 100, EntryKind.Command, two))
        );
        node.Step(AppendFrom(N2, 4, new EntryId(5, 4), 4, Batch(6, 4, clusterTimeMs: 99)));
        node.Step(AppendFrom(N2, 4, new EntryId(2, 1), 4, Batch(3, 1), Batch(4, 1), Batch(5, 1), Batch(6, 2)));

        Assert.Equal(4, node.Raft.DroppedMessages);
        Assert.Equal(new EntryId(5, 4), node.Raft.LastEntry);
    }

    [Fact]
    public void Step_SecondLeaderInTerm_DroppedAndCounted()
    {
        Driver node = new Driver().Following(2, 1);

        node.Step(AppendFrom(N3, 1, EntryId.Zero, 0, Batch(1, 1)));

        Assert.Equal((1L, N2, EntryId.Zero), (node.Raft.DroppedMessages, node.Raft.Leader, node.Raft.LastEntry));
    }

    // Whatever the numbers in a message and the node's role, no exception is thrown, and the node keeps its promises.
    [Fact]
    public void Step_RandomMessages_NeverThrow()
    {
        for (ulong seed = 1; seed <= 60; seed++)
        {
            var prng = new Prng(seed);
            var node = new Driver(size: 3, logTerms: [1, 1, 2, 3, 3], commitIndex: (long)(seed % 4));
            for (int step = 0; step < 400; step++)
            {
                long term = node.Raft.Term;
                long commitIndex = node.Raft.CommitIndex;
                node.Step(RandomMessage(prng, node));
                Assert.True(node.Raft.Term >= term && node.Raft.CommitIndex >= commitIndex);
                switch (prng.NextBetween(0, 9))
                {
                    case 0:
                        node.Elapse(prng.NextBetween(0, 3000));
                        break;
                    case 1:
                        node.Sync();
                        break;
                    case 2:
                        node.Propose("a");
                        node.ReadIndex();
                        break;
                    case 3:
                        node.Raft.PeerUnreachable(IdOf((uint)prng.NextBetween(0, 4)));
                        node.Raft.SnapshotSendingEnded(IdOf((uint)prng.NextBetween(0, 4)));
                        break;
                }
            }
        }
    }

    private static Message RandomMessage(Prng prng, Driver node)
    {
        NodeId from = IdOf((uint)prng.NextBetween(0, 4));
        NodeId to = IdOf((uint)Math.Min(prng.NextBetween(1, 10), 2) == 2 && prng.NextBetween(0, 9) == 0 ? 2u : 1u);
        long term = node.Raft.Term + Math.Max(-2, prng.NextBetween(-12, 1));
        EntryId entry = RandomEntry(prng);
        return prng.NextBetween(0, 11) switch
        {
            0 => new PreVoteRequest(from, to, term, entry),
            1 => new PreVoteResponse(from, to, term + 1, prng.NextBetween(0, 1) == 0),
            2 => new VoteRequest(from, to, term, entry),
            3 => new VoteResponse(from, to, term, prng.NextBetween(0, 1) == 0),
            4 or 5 => new AppendEntries(from, to, term, entry, RandomBatches(prng, entry), Number(prng)),
            6 => new AppendEntriesResponse(
                from,
                to,
                term,
                prng.NextBetween(0, 1) == 0,
                Number(prng),
                Number(prng),
                entry
            ),

            // At most what was acknowledged; beyond that a node stops, as Figure2AppendEntriesTests shows.
            7 => new Heartbeat(
                from,
                to,
                term,
                Math.Min(Number(prng), node.Raft.DurableIndex),
                Number(prng),
                Number(prng),
                Number(prng),
                Number(prng)
            ),
            8 => new HeartbeatResponse(from, to, term, Number(prng), Number(prng), Number(prng)),
            9 => new ReadIndexRequest(from, to, term, new ReadId(Number(prng))),
            10 => new ReadIndexResponse(from, to, term, new ReadId(Number(prng)), Number(prng)),
            _ => new InstallSnapshot(
                from,
                to,
                term,
                new SnapshotMetadata(entry, 0, ConfigurationOf(3), Number(prng)),
                Number(prng),
                new byte[prng.NextBetween(0, 9)]
            ),
        };
    }

    private static ImmutableArray<EntryBatch> RandomBatches(Prng prng, EntryId prev)
    {
        long first = prev.Index is >= 0 and < 1000 ? prev.Index + 1 : 1;
        long term = prev.Term is > 0 and < 1000 ? prev.Term : 1;
        return
        [
            .. Enumerable.Range(0, prng.NextBetween(0, 3)).Select(i => Batch(first + i, term + prng.NextBetween(0, 1))),
        ];
    }

    private static EntryId RandomEntry(Prng prng) =>
        prng.NextBetween(0, 5) == 0
            ? new EntryId(Number(prng), Number(prng))
            : new EntryId(prng.NextBetween(0, 7), prng.NextBetween(0, 4));

    private static long Number(Prng prng) =>
        prng.NextBetween(0, 19) switch
        {
            0 => long.MaxValue,
            1 => long.MinValue,
            2 => -1,
            3 => unchecked((long)(prng.Next() >> prng.NextBetween(0, 63))),
            _ => prng.NextBetween(0, 9),
        };
}
