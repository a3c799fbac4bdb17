using RaftStore.Node.Loop;
using RaftStore.Storage.Tests.Wal;
using RaftStore.Storage.Wal;

namespace RaftStore.Node.Tests.Runtime;

public sealed class LogSpaceTests
{
    // Defect: each was checked against the same free space, and the node stopped when its disk was full.
    [Fact]
    public void Appends_InOneIteration_ShareTheFreeSpace()
    {
        LogWriter writer = new(new LogDriver().Start().Log!, () => 0);
        LogState log = new(writer, reserveBytes: 0);
        int Accept() => log.CountThatFits([LogDriver.Batch(1, 1, 1, (int)writer.ReservedBytes / 5)]);

        Assert.Equal([1, 1, 0], new[] { Accept(), Accept(), Accept() });

        log.RefreshSpace();
        Assert.Equal(1, Accept());
    }

    [Fact]
    public void Appends_ThatMayWasteMoreThanTheReserveAtASegmentsEnd_CountTwice()
    {
        LogWriter writer = new(new LogDriver().Start().Log!, () => 0);
        int tenth = (int)writer.ReservedBytes / 10;
        LogState log = new(writer, reserveBytes: tenth);

        Assert.Equal(
            4,
            log.CountThatFits([.. Enumerable.Range(1, 9).Select(index => LogDriver.Batch(index, 1, 1, tenth))])
        );
    }
}
