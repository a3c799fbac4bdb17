using RaftStore.Node.Threads;

namespace RaftStore.Node.Tests.Threads;

public sealed class ThreadRolesTests
{
    private readonly ThreadRoles _roles;
    private long _nowMs = 1000;

    public ThreadRolesTests()
    {
        _roles = new ThreadRoles(() => Volatile.Read(ref _nowMs));
        Assert.Equal(ThreadRole.EventLoop, _roles.Await());
    }

    [Fact]
    public void EndWriting_QuickWrite_KeepsTheEventLoop()
    {
        Assert.True(_roles.TryBeginWriting());
        Assert.True(_roles.EndWriting());
        Assert.True(_roles.TryBeginWriting());
    }

    [Fact]
    public void Await_WriteHangs_TakesOverTheEventLoop()
    {
        Assert.True(_roles.TryBeginWriting());
        _nowMs += ThreadRoles.TakeOverMs;

        Assert.Equal(ThreadRole.EventLoop, _roles.Await());

        Assert.False(_roles.TryBeginWriting());
        Assert.False(_roles.EndWriting());
        Assert.False(_roles.TryBeginWriting());
        Assert.True(_roles.TryLeaveLog(() => false));
        Assert.True(_roles.TryBeginWriting());
    }

    [Fact]
    public void Await_FirstWriteAfterAPauseHangs_TakesOverTheEventLoop()
    {
        ThreadRole role = ThreadRole.None;
        Thread other = new(() => role = _roles.Await()) { IsBackground = true };
        other.Start();
        Assert.True(SpinWait.SpinUntil(() => other.ThreadState.HasFlag(ThreadState.WaitSleepJoin), TimeSpan.FromSeconds(30)));

        Assert.True(_roles.TryBeginWriting());
        Interlocked.Add(ref _nowMs, ThreadRoles.TakeOverMs);

        Assert.True(other.Join(TimeSpan.FromSeconds(30)));
        Assert.Equal(ThreadRole.EventLoop, role);
    }

    [Fact]
    public async Task Await_LogOffered_GetsIt()
    {
        Task<ThreadRole> other = Task.Run(_roles.Await);

        _roles.OfferLog();

        Assert.Equal(ThreadRole.Log, await other.WaitAsync(TimeSpan.FromSeconds(30)));
        Assert.False(_roles.TryBeginWriting());
    }

    [Fact]
    public void TryBeginWriting_LogOffered_LeavesItToTheOther()
    {
        _roles.OfferLog();

        Assert.False(_roles.TryBeginWriting());
        Assert.Equal(ThreadRole.Log, _roles.Await());
    }

    [Fact]
    public void TryLeaveLog_WorkLeft_Stays()
    {
        _roles.OfferLog();
        Assert.Equal(ThreadRole.Log, _roles.Await());

        Assert.False(_roles.TryLeaveLog(() => true));
        Assert.False(_roles.TryBeginWriting());
    }

    [Fact]
    public void End_LogOffered_IsStillWritten()
    {
        _roles.OfferLog();
        _roles.End();

        Assert.Equal(ThreadRole.Log, _roles.Await());
        Assert.Equal(ThreadRole.None, _roles.Await());
    }
}
