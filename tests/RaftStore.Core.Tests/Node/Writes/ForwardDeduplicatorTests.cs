using RaftStore.Node.Writes;
using RaftStore.Raft;

namespace RaftStore.Node.Tests.Writes;

public sealed class ForwardDeduplicatorTests
{
    private const ulong Run = 5UL << 32;
    private static readonly NodeId Peer = new(2);

    [Fact]
    public void Check_SameIdAgain_IsRejected()
    {
        ForwardDeduplicator gate = Leading(1);

        Assert.Equal(DeduplicationResult.New, gate.Check(1, Peer, Run + 7));
        Assert.Equal(DeduplicationResult.MaybeDuplicate, gate.Check(1, Peer, Run + 7));
    }

    [Fact]
    public void Check_OvertakenId_IsAcceptedOnce()
    {
        ForwardDeduplicator gate = Leading(1);

        Assert.Equal(DeduplicationResult.New, gate.Check(1, Peer, Run + 100));
        Assert.Equal(DeduplicationResult.New, gate.Check(1, Peer, Run + 3));
        Assert.Equal(DeduplicationResult.MaybeDuplicate, gate.Check(1, Peer, Run + 3));
    }

    [Fact]
    public void Check_SameIdFromAnotherSenderOrRun_IsAccepted()
    {
        ForwardDeduplicator gate = Leading(1);

        Assert.Equal(DeduplicationResult.New, gate.Check(1, Peer, Run + 7));
        Assert.Equal(DeduplicationResult.New, gate.Check(1, N3, Run + 7));
        Assert.Equal(DeduplicationResult.New, gate.Check(1, Peer, Run + Run + 7));
        Assert.Equal(DeduplicationResult.MaybeDuplicate, gate.Check(1, Peer, Run + 7));
    }

    [Fact]
    public void Check_IdTooOldToTell_IsRejected()
    {
        ForwardDeduplicator gate = Leading(1);

        Assert.Equal(DeduplicationResult.New, gate.Check(1, Peer, Run + 200_000));
        Assert.Equal(DeduplicationResult.MaybeDuplicate, gate.Check(1, Peer, Run + 5));
        Assert.Equal(DeduplicationResult.New, gate.Check(1, Peer, Run + 200_000 - 65_535));
    }

    [Fact]
    public void Check_RandomOrder_AcceptsEachIdOnce()
    {
        ForwardDeduplicator gate = Leading(1);
        Random random = new(5);
        HashSet<ulong> seen = [];
        ulong newest = 0;
        for (int round = 0; round < 100_000; round++)
        {
            ulong id = (ulong)Math.Max(0, (long)newest + random.Next(-30_000, 40));
            newest = Math.Max(newest, id);
            Assert.Equal(seen.Add(id), gate.Check(1, Peer, Run + id) == DeduplicationResult.New);
        }
    }

    [Fact]
    public void Check_TermNeverLed_IsUnknown()
    {
        ForwardDeduplicator gate = Leading(5);

        Assert.Equal(DeduplicationResult.MaybeDuplicate, gate.Check(4, Peer, Run + 1));
        Assert.Equal(DeduplicationResult.MaybeDuplicate, gate.Check(6, Peer, Run + 1));
    }

    [Fact]
    public void Check_TermLedRecently_RemembersItsIds()
    {
        ForwardDeduplicator gate = Leading(5);
        Assert.Equal(DeduplicationResult.New, gate.Check(5, Peer, Run + 1));
        gate.Lead(7);

        Assert.Equal(DeduplicationResult.MaybeDuplicate, gate.Check(5, Peer, Run + 1));
        Assert.Equal(DeduplicationResult.New, gate.Check(5, Peer, Run + 2));
        Assert.Equal(DeduplicationResult.MaybeDuplicate, gate.Check(5, Peer, Run + 2));
    }

    [Fact]
    public void Check_TermLedLongAgo_IsUnknown()
    {
        ForwardDeduplicator gate = Leading(1);
        for (long term = 2; term <= 5; term++)
        {
            gate.Lead(term);
        }

        Assert.Equal(DeduplicationResult.MaybeDuplicate, gate.Check(1, Peer, Run + 1));
        Assert.Equal(DeduplicationResult.New, gate.Check(2, Peer, Run + 1));
    }

    // A forgotten command looks lost to a query, so its sender would forward it a second time.
    [Fact]
    public void Check_ManySendersComeAndGo_RemembersAnActiveSender()
    {
        ForwardDeduplicator gate = Leading(1);
        for (uint other = 0; other < 2 * ForwardDeduplicator.MaxSenders; other++)
        {
            Assert.Equal(DeduplicationResult.New, gate.Check(1, Peer, Run + other));
            Assert.Equal(DeduplicationResult.New, gate.Check(1, new NodeId(10 + other), Run));
            Assert.Equal(DeduplicationResult.MaybeDuplicate, gate.Check(1, Peer, Run + other));
        }

        Assert.Equal(ForwardDeduplicator.MaxSenders, gate.SenderCount);
    }

    private static ForwardDeduplicator Leading(long term)
    {
        ForwardDeduplicator gate = new();
        gate.Lead(term);
        return gate;
    }
}
