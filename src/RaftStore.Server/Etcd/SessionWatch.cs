using RaftStore.Etcd;
using RaftStore.Kv;
using RaftStore.Node;
using RaftStore.Server.Watches;

namespace RaftStore.Server.Etcd;

/// <summary>One of the watches that share a <see cref="WatchSession"/>.</summary>
internal sealed class SessionWatch : IDisposable
{
    /// <summary>An answer with more bytes of keys and values is split if the client allows that.</summary>
    private const long FragmentBytesMax = 1 << 20;

    /// <summary>If more revisions than this are waiting, the client is behind, and gets them in one answer.</summary>
    private const int SeparateMax = 32;

    private readonly CancellationTokenSource _end;

    private readonly long _begun;

    /// <summary>Takes over a stream.</summary>
    /// <param name="id">Its id within the client's stream.</param>
    /// <param name="request">What the client asked for.</param>
    /// <param name="stream">Its changes.</param>
    /// <param name="begun">The store's revision at the beginning.</param>
    /// <param name="sessionEnd">Cancelled when the client's stream ends.</param>
    public SessionWatch(long id, WatchCreateRequest request, WatchStream stream, long begun, CancellationToken sessionEnd)
    {
        _begun = begun;
        Id = id;
        Request = request;
        Stream = stream;
        _end = CancellationTokenSource.CreateLinkedTokenSource(sessionEnd);
        Ended = _end.Token;
    }

    /// <summary>Its id within the stream.</summary>
    public long Id { get; }

    /// <summary>What the client asked for.</summary>
    public WatchCreateRequest Request { get; }

    /// <summary>Its changes.</summary>
    public WatchStream Stream { get; }

    /// <summary>Cancelled when it is over.</summary>
    public CancellationToken Ended { get; }

    /// <summary>What to watch; null for a range without any key.</summary>
    public static WatchQuery? ToQuery(WatchCreateRequest request)
    {
        KeyRange range = EtcdMessages.ToRange(request.Key.IsEmpty ? new byte[1] : request.Key, request.RangeEnd);
        return range.IsEmpty ? null : new WatchQuery(range)
        {
            HasPuts = request.Filters?.Contains(FilterType.Noput) != true,
            HasDeletes = request.Filters?.Contains(FilterType.Nodelete) != true,
            WantsPrevious = request.PrevKv,
        };
    }

    /// <summary>The answers for some changes. As with etcd, what the client had missed at the beginning is in one answer, and later each revision has its own.
    /// A revision is never divided, unless the client allows parts.</summary>
    public IEnumerable<WatchResponse> ToAnswers(IReadOnlyList<WatchMessage> messages)
    {
        List<Event> events = [];
        long bytes = 0;
        foreach (WatchMessage message in messages)
        {
            if (events.Count > 0 && message.Revision > _begun && messages.Count <= SeparateMax)
            {
                yield return new WatchResponse { WatchId = Id, Events = events };
                (events, bytes) = ([], 0);
            }

            foreach (WatchedChange change in message.Changes)
            {
                long size = change.Item.Key.Length + change.Item.Value.Length + (change.Previous?.Value.Length ?? 0);
                if (Request.Fragment && events.Count > 0 && bytes + size > FragmentBytesMax)
                {
                    yield return new WatchResponse { WatchId = Id, Events = events, Fragment = true };
                    (events, bytes) = ([], 0);
                }

                events.Add(ToEvent(change));
                bytes += size;
            }
        }

        yield return new WatchResponse { WatchId = Id, Events = events };
    }

    /// <summary>Ends it. May be called more than once.</summary>
    public void End() => _end.Cancel();

    /// <inheritdoc/>
    public void Dispose()
    {
        Stream.Dispose();
        _end.Dispose();
    }

    private static Event ToEvent(in WatchedChange change) => change.Item.Version == 0
        ? new Event
        {
            Type = EventType.Delete,
            Kv = new KeyValue { Key = change.Item.Key, ModRevision = change.Item.ModRevision },
            PrevKv = change.Previous.ToMessage(),
        }
        : new Event { Kv = change.Item.ToMessage(), PrevKv = change.Previous.ToMessage() };
}
