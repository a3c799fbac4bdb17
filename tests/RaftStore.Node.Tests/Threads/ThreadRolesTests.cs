using RaftStore.Node.Threads;

namespace RaftStore.Node.Tests.Threads;

public sealed class ThreadRolesTests
{
    private readonly ThreadRoles _roster;
    private long _nowMs = 1000;

    public ThreadRolesTests()
    {
        _roster = new ThreadRoles(() => Volatile.Read(ref _nowMs));
        Assert.Equal(Duty.Pump, _roster.Await());
    }

    [Fact]
    public void EndWriting_QuickWrite_KeepsThePump()
    {
        Assert.True(_roster.TryBeginWriting());
        Assert.True(_roster.EndWriting());
        Assert.True(_roster.TryBeginWriting());
    }

    [Fact]
    public void Await_WriteHangs_TakesOverThePump()
    {
        Assert.True(_roster.TryBeginWriting());
        _nowMs += ThreadRoles.TakeOverMs;

        Assert.Equal(Duty.Pump, _roster.Await());

        Assert.False(_roster.TryBeginWriting());
        Assert.False(_roster.EndWriting());
        Assert.False(_roster.TryBeginWriting());
        Assert.True(_roster.TryLeaveLog(() => false));
        Assert.True(_roster.TryBeginWriting());
    }

    [Fact]
    public async Task Await_LogOffered_GetsIt()
    {
        Task<Duty> other = Task.Run(_roster.Await);

        _roster.OfferLog();

        Assert.Equal(Duty.Log, await other.WaitAsync(TimeSpan.FromSeconds(30)));
        Assert.False(_roster.TryBeginWriting());
    }

    [Fact]
    public void TryBeginWriting_LogOffered_LeavesItToTheOther()
    {
        _roster.OfferLog();

        Assert.False(_roster.TryBeginWriting());
        Assert.Equal(Duty.Log, _roster.Await());
    }

    [Fact]
    public void TryLeaveLog_WorkLeft_Stays()
    {
        _roster.OfferLog();
        Assert.Equal(Duty.Log, _roster.Await());

        Assert.False(_roster.TryLeaveLog(() => true));
        Assert.False(_roster.TryBeginWriting());
    }

    [Fact]
    public void End_LogOffered_IsStillWritten()
    {
        _roster.OfferLog();
        _roster.End();

        Assert.Equal(Duty.Log, _roster.Await());
        Assert.Equal(Duty.None, _roster.Await());
    }
}
