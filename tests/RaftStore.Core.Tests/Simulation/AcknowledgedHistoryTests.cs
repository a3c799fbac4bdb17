using RaftStore.Simulation.Clients;

namespace RaftStore.Simulation.Tests;

public sealed class AcknowledgedHistoryTests
{
    private readonly AcknowledgedHistory _history = new();

    [Fact]
    public void History_ReadsSeeNewestWrites_IsAccepted()
    {
        _history.WriteAcknowledged("k", "a", 1, _history.Begin());
        _history.ReadCompleted("k", "a", 1, 1, _history.Begin());
        _history.WriteAcknowledged("k", null, 2, _history.Begin());
        _history.ReadCompleted("k", null, 0, 2, _history.Begin());
        _history.WriteAcknowledged("other", "b", 3, _history.Begin());
        Assert.Empty(_history.FindViolations());
        Assert.Equal(5, _history.Count);
    }

    [Fact]
    public void AcknowledgedWrite_MissingInLaterRead_IsReported()
    {
        _history.WriteAcknowledged("k", "a", 1, 0);
        _history.ReadCompleted("k", null, 0, 5, 1);
        Assert.Contains(
            "k was missing at revision 5, although a had been acknowledged at revision 1",
            Assert.Single(_history.FindViolations())
        );
    }

    [Fact]
    public void AcknowledgedWrite_LaterReadIsOlder_IsReported()
    {
        _history.WriteAcknowledged("k", "a", 1, 0);
        _history.WriteAcknowledged("k", "b", 2, 1);
        _history.ReadCompleted("k", "a", 1, 2, 2);
        Assert.Contains(
            "had a of revision 1 at revision 2, although b had been acknowledged",
            Assert.Single(_history.FindViolations())
        );
    }

    [Fact]
    public void Read_OlderThanEarlierResponse_IsReported()
    {
        _history.WriteAcknowledged("other", "x", 7, 0);
        long begun = _history.Begin();
        _history.ReadCompleted("k", null, 0, 6, begun);
        Assert.Contains("saw revision 6, although revision 7", Assert.Single(_history.FindViolations()));
    }

    [Fact]
    public void Read_BeganBeforeResponse_MayBeOlder()
    {
        long begun = _history.Begin();
        _history.WriteAcknowledged("k", "x", 7, 0);
        _history.ReadCompleted("k", null, 0, 6, begun);
        Assert.Empty(_history.FindViolations());
    }

    [Fact]
    public void TwoWrites_WithOneRevision_AreReported()
    {
        _history.WriteAcknowledged("k", "a", 3, 0);
        _history.WriteAcknowledged("l", "b", 3, 0);
        Assert.Contains("revision 3 was given to 2 writes", Assert.Single(_history.FindViolations()));
    }

    [Fact]
    public void Write_RevisionAlreadyReturned_IsReported()
    {
        _history.WriteAcknowledged("k", "a", 3, 0);
        _history.WriteAcknowledged("k", "b", 2, _history.Begin());
        Assert.Contains("got revision 2, although revision 3", Assert.Single(_history.FindViolations()));
    }

    [Fact]
    public void Read_ValueOfUnknownWrite_IsExplainedButAnInventedOneIsNot()
    {
        _history.WriteAcknowledged("k", "a", 1, 0);
        _history.WriteUnknown("k", "b");
        _history.ReadCompleted("k", "b", 2, 2, 1);
        _history.ReadCompleted("k", "c", 3, 3, 2);
        Assert.Contains("had c of revision 3, which no write explains", Assert.Single(_history.FindViolations()));
    }

    [Fact]
    public void UnknownDelete_MissingKey_IsExplained()
    {
        _history.WriteAcknowledged("k", "a", 1, 0);
        _history.WriteUnknown("k", null);
        _history.ReadCompleted("k", null, 0, 2, 1);
        Assert.Empty(_history.FindViolations());
    }
}
