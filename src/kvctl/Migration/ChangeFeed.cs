using Grpc.Core;
using RaftStore.Etcd;

namespace RaftStore.Kvctl.Migration;

/// <summary>Keeps only the newest pending change of each key, so its memory is bounded by the number of keys.</summary>
internal sealed class ChangeFeed(IRevisionFeed revisions)
{
    private readonly LinkedList<Event> _changes = [];
    private readonly Dictionary<ReadOnlyMemory<byte>, LinkedListNode<Event>> _nodes = new(KeyComparer.Instance);

    /// <summary>The number of keys with a pending change.</summary>
    public int Waiting => _changes.Count;

    /// <summary>The number of changes received.</summary>
    public long Seen { get; private set; }

    /// <summary>Waits until there are changes.</summary>
    /// <exception cref="EtcdException">As for <see cref="Merge"/>.</exception>
    public async Task WaitAsync(CancellationToken cancellationToken)
    {
        if (Waiting == 0)
        {
            await revisions.WaitAsync(cancellationToken);
            Merge();
        }
    }

    /// <summary>Merges the received revisions into the pending changes.</summary>
    /// <exception cref="EtcdException">The watch has failed permanently.</exception>
    public void Merge()
    {
        for (; revisions.Peek() is { } revision; revisions.Pop())
        {
            if (revision.IsIncomplete)
            {
                throw new EtcdException("etcd has compacted changes that were not copied yet. Run the same command again", StatusCode.OutOfRange);
            }

            foreach (Event change in revision.Events)
            {
                if (_nodes.Remove(change.Kv!.Key, out LinkedListNode<Event>? older))
                {
                    _changes.Remove(older);
                }

                _nodes[change.Kv.Key] = _changes.AddLast(change);
                Seen++;
            }
        }
    }

    /// <summary>Takes the oldest changes.</summary>
    public List<Event> Take(int maxCount)
    {
        List<Event> taken = [];
        while (taken.Count < maxCount && _changes.First is { } first)
        {
            taken.Add(first.Value);
            _nodes.Remove(first.Value.Kv!.Key);
            _changes.RemoveFirst();
        }

        return taken;
    }
}
