using RaftStore.Server.Connections;
using RaftStore.Server.Overload;

namespace RaftStore.Server.Tests.Connections;

public sealed class LongRunningRequestLimiterTests
{
    [Fact]
    public void Enter_SevenEighthsOfTheStreamsWait_IsRefusedUntilOneEnds()
    {
        LongRunningRequestLimiter requests = new(maxStreams: 512);
        Assert.All(Enumerable.Range(0, 448), _ => Assert.Null(requests.Enter()));

        Assert.Contains("another connection", requests.Enter()?.Detail);
        requests.Leave();
        requests.Leave();

        Assert.Null(requests.Enter());
    }
}
