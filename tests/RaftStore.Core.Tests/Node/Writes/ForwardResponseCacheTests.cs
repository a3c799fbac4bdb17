using RaftStore.Kv;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Store;
using RaftStore.Node.Messages;
using RaftStore.Node.Writes;

namespace RaftStore.Node.Tests.Writes;

public sealed class ForwardResponseCacheTests
{
    private const ulong Run = 5UL << 32;

    [Fact]
    public void Find_RecentResponse_ReturnsIt()
    {
        ForwardResponseCache recent = new();
        recent.Add(Applied(Run + 7, revision: 12));

        Assert.Equal(Applied(Run + 7, revision: 12), recent.Find(Run + 7));
    }

    [Fact]
    public void Find_NoResponse_IsNull()
    {
        ForwardResponseCache recent = new();
        Assert.Null(recent.Find(0));
        Assert.Null(recent.Find(Run + 7));

        // An earlier write, or one of an earlier run, says nothing about this one.
        recent.Add(Applied(Run + 7, revision: 12));
        recent.Add(Applied((9UL << 32) + 8, revision: 13));
        Assert.Null(recent.Find(Run + 7 + ForwardResponseCache.MaxResponses));
        Assert.Null(recent.Find(Run + 8));
    }

    [Fact]
    public void Find_OldResponse_IsUnknown()
    {
        ForwardResponseCache recent = new();
        recent.Add(Applied(Run + 7, revision: 12));
        recent.Add(Applied(Run + 7 + ForwardResponseCache.MaxResponses, revision: 5000));

        Assert.Equal(ForwardOutcome.Unknown, recent.Find(Run + 7)?.Outcome);

        // A write that thousands have overtaken does not replace a later one.
        recent.Add(Applied(Run + 7, revision: 5001));
        Assert.Equal(5000, recent.Find(Run + 7 + ForwardResponseCache.MaxResponses)?.Result.Revision);
    }

    [Fact]
    public void Find_LongResponse_IsUnknown()
    {
        ForwardResponseCache recent = new();
        KvStore store = new();
        store.Apply(1, 0, PutCommand.Encode("a"u8, new byte[ForwardResponseCache.MaxResponseBytes]));
        recent.Add(
            new ForwardedResult(
                Run + 7,
                ForwardOutcome.Applied,
                store.Apply(2, 0, PutCommand.Encode("a"u8, "b"u8, wantsPrevious: true))
            )
        );

        Assert.Equal(ForwardOutcome.Unknown, recent.Find(Run + 7)?.Outcome);
    }

    [Fact]
    public void Find_SlotHeldOtherLengthsBefore_ReturnsTheLatestResponse()
    {
        ForwardResponseCache recent = new();
        using KvStore store = new();
        foreach ((int i, int length) in ((int[])[300, 200, 1000, 1]).Index())
        {
            byte[] value = [.. Enumerable.Repeat((byte)(i + 1), length)];
            ulong id = Run + (ulong)(i * ForwardResponseCache.MaxResponses);
            store.Apply((2 * i) + 1, 0, PutCommand.Encode("a"u8, value));
            recent.Add(
                new ForwardedResult(
                    id,
                    ForwardOutcome.Applied,
                    store.Apply((2 * i) + 2, 0, PutCommand.Encode("a"u8, "b"u8, wantsPrevious: true))
                )
            );

            Assert.Equal(value, recent.Find(id)?.Result.Previous?.Value.ToArray());
        }
    }

    private static ForwardedResult Applied(ulong id, long revision) =>
        new(id, ForwardOutcome.Applied, new KvResult(KvStatus.Done, revision, 1, 0, null));
}
