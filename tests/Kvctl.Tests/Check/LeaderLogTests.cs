using RaftStore.Kvctl.Check;

namespace RaftStore.Kvctl.Tests.Check;

public sealed class LeaderLogTests
{
    [Fact]
    public void Learn_OldTermsAndResponsesWithoutALeader_AreIgnored()
    {
        var log = new LeaderLog();
        log.Learn("n1", "4", 10);
        log.Learn(null, "5", 20);
        log.Learn("n2", "6", 30);
        log.Learn("n2", "6", 40);
        log.Learn("n1", "4", 50);

        Assert.Equal([new Leadership("n1", 4, 10), new Leadership("n2", 6, 30)], log.All);
    }
}
