using RaftStore.Node.Loop;
using RaftStore.Node.Reads;
using RaftStore.Node.Waiters;
using RaftStore.Node.Writes;

namespace RaftStore.Node.Runtime;

/// <summary>Times out requests whose deadline has passed. Event loop only.</summary>
internal sealed class WaiterDeadlines(LoopContext context, WritePath writes, ReadPath reads) : LoopComponent
{
    private readonly List<Waiter> _due = [];

    public override long DueMs => context.Deadlines.FirstDueMs(context.NowMs + EventLoop.MaxSleepMs);

    public override void Tick()
    {
        context.Deadlines.Advance(context.NowMs, _due);
        foreach (Waiter waiter in _due)
        {
            switch (waiter)
            {
                case WriteWaiter write:
                    writes.Expired(write);
                    break;
                case ReadWaiter read:
                    reads.Expired(read);
                    break;
                default:
                    throw new NotSupportedException($"Unknown waiter {waiter.GetType().Name}.");
            }
        }

        _due.Clear();
    }
}
