using RaftStore.Etcd;

namespace RaftStore.Kvctl.Migration;

/// <summary>The changes of one revision. Without events, it only says that the watch has no changes up to this revision.</summary>
/// <param name="Events">The changes, in order. A key may occur more than once.</param>
/// <param name="Bytes">The size of the events; see <see cref="SizeOf"/>.</param>
/// <param name="IsIncomplete">True if changes up to this revision are missing. If the revision was too large to keep, only its first event is left. If there
/// is no event, the store no longer has the changes, and the watch has ended.</param>
internal sealed record WatchedRevision(long Number, List<Event> Events, long Bytes = 0, bool IsIncomplete = false)
{
    /// <summary>The most that an operation adds to its key and value, in a log entry or in its result.</summary>
    private const int OperationBytes = 32;

    /// <summary>The size of a put or a delete in a transaction, in bytes.</summary>
    public static long SizeOf(KeyValue item) => OperationBytes + item.Key.Length + item.Value.Length;
}

/// <summary>Turns watch responses into whole revisions. A response may hold many revisions, and a fragment may end in the middle of one.</summary>
/// <param name="after">The watch starts after this revision.</param>
/// <param name="maxBytes">A larger revision is reported as incomplete.</param>
/// <param name="skips">Selects the keys to leave out; null for none.</param>
internal sealed class RevisionAssembler(long after, long maxBytes = long.MaxValue, Func<ReadOnlyMemory<byte>, bool>? skips = null)
{
    private List<Event> _events = [];
    private long _number;
    private long _bytes;

    /// <summary>The last revision that was returned.</summary>
    public long Revision { get; private set; } = after;

    /// <summary>Discards a revision that has arrived in part.</summary>
    /// <returns>The revision at which a new watch must start.</returns>
    public long Restart()
    {
        (_events, _number, _bytes) = ([], 0, 0);
        return Revision + 1;
    }

    /// <summary>Returns the revisions that a response completes.</summary>
    public List<WatchedRevision> Add(WatchResponse response)
    {
        if (response.CompactRevision > 0)
        {
            return [new WatchedRevision(response.CompactRevision, [], IsIncomplete: true)];
        }

        List<WatchedRevision> complete = [];
        if (response.Events is not [_, ..] events)
        {
            // The header of a progress notification is a promise. That of the response to the watch's creation is not.
            if (!response.Created && _number == 0 && response.Header?.Revision > Revision)
            {
                complete.Add(new WatchedRevision(Revision = response.Header.Revision, []));
            }

            return complete;
        }

        foreach (Event change in events)
        {
            if (change.Kv!.ModRevision != _number)
            {
                End(complete);
                _number = change.Kv.ModRevision;
            }

            if (skips?.Invoke(change.Kv.Key) != true && ((_bytes += WatchedRevision.SizeOf(change.Kv)) <= maxBytes || _events.Count == 0))
            {
                _events.Add(change);
            }
        }

        if (!response.Fragment)
        {
            End(complete);
        }

        return complete;
    }

    private void End(List<WatchedRevision> complete)
    {
        if (_number != 0)
        {
            complete.Add(_bytes <= maxBytes
                ? new WatchedRevision(_number, _events, _bytes)
                : new WatchedRevision(_number, [_events[0]], WatchedRevision.SizeOf(_events[0].Kv!), IsIncomplete: true));
            Revision = _number;
            Restart();
        }
    }
}
