using RaftStore.Etcd;

namespace RaftStore.Kvctl.Migration;

/// <summary>The changes of one revision. A complete batch without events is a progress notification.</summary>
/// <param name="Events">The changes, in order. One revision may change the same key more than once.</param>
/// <param name="Bytes">The size of the events; see <see cref="SizeOf"/>.</param>
/// <param name="IsIncomplete">True if some changes at or before this revision were not delivered. If a revision exceeds the size limit, its batch is incomplete
/// and holds only one event: that of the lowest key. The deletion of a key that is known to have had a lease is chosen only if all events are such deletions.
/// An incomplete batch without events means that the watch has ended, because the requested changes were compacted.</param>
internal sealed record RevisionEventBatch(long Number, List<Event> Events, long Bytes = 0, bool IsIncomplete = false)
{
    /// <summary>The maximum number of bytes that a log entry or a result needs per operation, excluding the key and value.</summary>
    private const int OperationBytes = 32;

    /// <summary>The size of a put or a delete in a transaction, in bytes.</summary>
    public static long SizeOf(KeyValue item) => OperationBytes + item.Key.Length + item.Value.Length;
}

/// <summary>Turns watch responses into whole revisions. One response may hold many revisions, and one revision may be split across fragmented
/// responses.</summary>
/// <param name="after">The watch starts after this revision.</param>
/// <param name="maxBytes">The size limit for a revision. A revision that exceeds the size limit is reported as incomplete.</param>
/// <param name="skips">Returns true for keys to leave out; null to keep all keys.</param>
internal sealed class RevisionAssembler(long after, long maxBytes = long.MaxValue, Func<ReadOnlyMemory<byte>, bool>? skips = null)
{
    private List<Event> _events = [];
    private Event? _sample;
    private long _number;
    private long _bytes;

    /// <summary>The last revision that was returned.</summary>
    public long Revision { get; private set; } = after;

    /// <summary>True if the events must include the versions that they replace.</summary>
    public bool WantsPrevious { get; init; }

    /// <summary>Discards the events of a partly received revision.</summary>
    /// <returns>The revision at which a new watch must start.</returns>
    public long Restart()
    {
        (_events, _sample, _number, _bytes) = ([], null, 0, 0);
        return Revision + 1;
    }

    /// <summary>Adds a response, and returns the revisions that are now complete.</summary>
    public List<RevisionEventBatch> Add(WatchResponse response)
    {
        if (response.CompactRevision > 0)
        {
            return [new RevisionEventBatch(response.CompactRevision, [], IsIncomplete: true)];
        }

        List<RevisionEventBatch> complete = [];
        if (response.Events is not [_, ..] events)
        {
            // A progress notification guarantees that all events up to its revision were sent. The response that confirms a new watch also has no events, but
            // does not count as a progress notification.
            if (!response.Created && _number == 0 && response.Header?.Revision > Revision)
            {
                complete.Add(new RevisionEventBatch(Revision = response.Header.Revision, []));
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

            if (skips?.Invoke(change.Kv.Key) == true)
            {
                continue;
            }

            _sample = _sample is null || IsBetterSample(change, _sample) ? change : _sample;
            if ((_bytes += RevisionEventBatch.SizeOf(change.Kv)) <= maxBytes)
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

    private static bool IsBetterSample(Event change, Event sample) =>
        MayBeExpiry(change) == MayBeExpiry(sample) ? change.Kv!.Key.Span.SequenceCompareTo(sample.Kv!.Key.Span) < 0 : MayBeExpiry(sample);

    private static bool MayBeExpiry(Event change) => change is { Type: EventType.Delete, PrevKv.Lease: not 0 };

    private void End(List<RevisionEventBatch> complete)
    {
        if (_number != 0)
        {
            complete.Add(_bytes <= maxBytes
                ? new RevisionEventBatch(_number, _events, _bytes)
                : new RevisionEventBatch(
                    _number, [_sample!], RevisionEventBatch.SizeOf(_sample!.Kv!) + (_sample.PrevKv?.Value.Length ?? 0), IsIncomplete: true));
            Revision = _number;
            Restart();
        }
    }
}
