using RaftStore.Etcd;
using RaftStore.Kvctl.Migration;

namespace RaftStore.Kvctl.Tests.Mirroring;

/// <summary>A watch without a background task. It reconnects whenever its reader has taken all revisions.</summary>
/// <param name="connect">Returns the responses of one connection, which starts at the given revision.</param>
internal sealed class PolledRevisionFeed(RevisionAssembler assembler, Func<long, IEnumerable<WatchResponse>> connect) : IRevisionFeed
{
    private Queue<RevisionEventBatch> _arrived = [];

    public RevisionEventBatch? Peek()
    {
        if (_arrived.Count == 0)
        {
            _arrived = new(connect(assembler.Restart()).SelectMany(assembler.Add));
        }

        return _arrived.TryPeek(out RevisionEventBatch? next) ? next : null;
    }

    public void Pop() => _arrived.Dequeue();

    public Task WaitAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public void Expect(long revision)
    {
    }

    public ValueTask DisposeAsync() => default;
}
