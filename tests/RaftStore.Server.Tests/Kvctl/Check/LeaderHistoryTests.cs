using RaftStore.Kvctl.Check;

namespace RaftStore.Kvctl.Tests.Check;

public sealed class LeaderHistoryTests
{
    [Fact]
    public void Learn_OldTermsAndResponsesWithoutALeader_AreIgnored()
    {
        var log = new LeaderHistory();
        log.Learn("n1", "4", 10);
        log.Learn(null, "5", 20);
        log.Learn("n2", "6", 30);
        log.Learn("n2", "6", 40);
        log.Learn("n1", "4", 50);

        Assert.Equal([new LeaderTerm("n1", 4, 10), new LeaderTerm("n2", 6, 30)], log.All);
    }
}
