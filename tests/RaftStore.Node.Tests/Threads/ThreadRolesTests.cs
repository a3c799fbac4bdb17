using RaftStore.Node.Threads;

namespace RaftStore.Node.Tests.Threads;

public sealed class ThreadRolesTests
{
    private readonly ThreadRoles _roster;
    private long _nowMs = 1000;

    public ThreadRolesTests()
    {
        _roster = new ThreadRoles(() => Volatile.Read(ref _nowMs));
        Assert.Equal(ThreadRole.EventLoop, _roster.Await());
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

        Assert.Equal(ThreadRole.EventLoop, _roster.Await());

        Assert.False(_roster.TryBeginWriting());
        Assert.False(_roster.EndWriting());
        Assert.False(_roster.TryBeginWriting());
        Assert.True(_roster.TryLeaveLog(() => false));
        Assert.True(_roster.TryBeginWriting());
    }

    [Fact]
    public async Task Await_LogOffered_GetsIt()
    {
        Task<ThreadRole> other = Task.Run(_roster.Await);

        _roster.OfferLog();

        Assert.Equal(ThreadRole.Log, await other.WaitAsync(TimeSpan.FromSeconds(30)));
        Assert.False(_roster.TryBeginWriting());
    }

    [Fact]
    public void TryBeginWriting_LogOffered_LeavesItToTheOther()
    {
        _roster.OfferLog();

        Assert.False(_roster.TryBeginWriting());
        Assert.Equal(ThreadRole.Log, _roster.Await());
    }

    [Fact]
    public void TryLeaveLog_WorkLeft_Stays()
    {
        _roster.OfferLog();
        Assert.Equal(ThreadRole.Log, _roster.Await());

        Assert.False(_roster.TryLeaveLog(() => true));
        Assert.False(_roster.TryBeginWriting());
    }

    [Fact]
    public void End_LogOffered_IsStillWritten()
    {
        _roster.OfferLog();
        _roster.End();

        Assert.Equal(ThreadRole.Log, _roster.Await());
        Assert.Equal(ThreadRole.None, _roster.Await());
    }
}
