using RaftStore.Raft.Protocol;
using RaftStore.Raft.State;

namespace RaftStore.Raft.Tests;

public sealed class HeldMessagesTests
{
    [Fact]
    public void Add_MoreThanTheLimit_SendsTheNewestAcknowledgement()
    {
        List<Message> sent = [];
        HeldMessages held = new(sent.Add);
        int last = HeldMessages.MaxCount + 10;
        for (int i = 1; i <= last; i++)
        {
            held.Add(
                new HeldMessage(new PersistToken(i), new AppendEntriesResponse(N2, N1, 1, true, i - 1, i, EntryId.Zero))
            );
        }

        Assert.Equal(HeldMessages.MaxCount, held.Count);
        held.Persisted(new PersistToken(last), currentTerm: 1);

        Assert.Equal(last, Assert.IsType<AppendEntriesResponse>(sent[^1]).MatchIndex);
    }
}
