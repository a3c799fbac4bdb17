using RaftStore.Etcd;
using RaftStore.Kv;
using RaftStore.Node.Watches;
using RaftStore.Services.Watches;

namespace RaftStore.Services.Etcd;

/// <summary>One of the watches that share a <see cref="WatchSession"/>.</summary>
internal sealed class EtcdWatcher : IDisposable
{
    /// <summary>If the client allows fragments, a response is split when its keys and values exceed this many bytes.</summary>
    private const long MaxFragmentBytes = 1 << 20;

    /// <summary>If more than this many revisions are pending, several revisions are batched into one response.</summary>
    private const int MaxSeparate = 32;

    /// <summary>The maximum number of revisions in one response, as in etcd.</summary>
    private const int MaxRevisions = 1000;

    /// <summary>The approximate size of an event in a message, without its keys and values, in bytes.</summary>
    private const int EventOverheadBytes = 32;

    private readonly CancellationTokenSource _end;

    private readonly long _startRevision;

    /// <summary>Takes ownership of the stream.</summary>
    /// <param name="id">The watch's id within the client's stream.</param>
    /// <param name="request">What the client asked for.</param>
    /// <param name="stream">The source of the watch's changes.</param>
    /// <param name="startRevision">The store's revision when the watch begins.</param>
    /// <param name="sessionEnd">Cancelled when the client's stream ends.</param>
    public EtcdWatcher(long id, WatchCreateRequest request, WatchStream stream, long startRevision, CancellationToken sessionEnd)
    {
        _startRevision = startRevision;
        Id = id;

        // The filters are in the query by now, and a client can make their list long.
        Request = request with { Filters = null };
        Stream = stream;
        _end = CancellationTokenSource.CreateLinkedTokenSource(sessionEnd);
        Ended = _end.Token;
    }

    /// <summary>The watch's id within its gRPC stream.</summary>
    public long Id { get; }

    /// <summary>The request that created the watch.</summary>
    public WatchCreateRequest Request { get; }

    /// <summary>The source of the watch's events.</summary>
    public WatchStream Stream { get; }

    /// <summary>The messages that have been read from the stream, but not sent yet.</summary>
    public List<WatchMessage> Unsent { get; } = [];

    /// <summary>Cancelled when the watch ends.</summary>
    public CancellationToken Ended { get; }

    /// <summary>The query for a watch request; null if the requested range is empty.</summary>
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

    /// <summary>Groups changes into responses. As in etcd, revisions from before the watch was created are sent in batches of <see cref="MaxRevisions"/>. Each
    /// revision from after the watch was created is sent in its own response. A revision is split only if the client allows fragments.</summary>
    /// <returns>Each response, with the revision for its header.</returns>
    /// <param name="isEncoded">True for gRPC, where each event is encoded once and shared by all watches; false for JSON.</param>
    public IEnumerable<(WatchResponse Response, long Revision)> ToResponses(IReadOnlyList<WatchMessage> messages, bool isEncoded)
    {
        List<WatchedChange> events = [];
        (long bytes, int revisions) = (0, 0);
        foreach (WatchMessage message in messages)
        {
            // Many clients reject messages larger than 4 MiB, so a batch for a slow client must stay below that size.
            bool isSeparate = message.Revision > _startRevision && (messages.Count <= MaxSeparate || bytes + message.Bytes > MaxFragmentBytes);
            if (events.Count > 0 && (isSeparate || revisions == MaxRevisions))
            {
                yield return ToResponse(events, isEncoded, isFragment: false);
                (events, bytes, revisions) = ([], 0, 0);
            }

            revisions++;
            foreach (WatchedChange change in message.Changes)
            {
                long size = change.Bytes + EventOverheadBytes;
                if (Request.Fragment && events.Count > 0 && bytes + size > MaxFragmentBytes)
                {
                    yield return ToResponse(events, isEncoded, isFragment: true);
                    (events, bytes) = ([], 0);
                }

                events.Add(change);
                bytes += size;
            }
        }

        yield return ToResponse(events, isEncoded, isFragment: false);
    }

    /// <summary>Ends the watch. May be called more than once.</summary>
    public void End() => _end.Cancel();

    /// <inheritdoc/>
    public void Dispose()
    {
        Stream.Dispose();
        _end.Dispose();
    }

    /// <summary>Encodes a change once, and caches the bytes for all other watches.</summary>
    private static byte[] Encode(WatchedChange change) => change.Encoded
        ??= EtcdMarshaller<WatchResponse>.Encode(new WatchResponse { Events = [ToEvent(change)] }, new((int)change.Bytes + (4 * EventOverheadBytes)));

    private (WatchResponse, long) ToResponse(List<WatchedChange> changes, bool isEncoded, bool isFragment)
    {
        WatchResponse response = isEncoded
            ? new() { WatchId = Id, Fragment = isFragment, EncodedEvents = changes.ConvertAll(Encode) }
            : new() { WatchId = Id, Fragment = isFragment, Events = changes.ConvertAll(ToEvent) };
        return (response, Math.Max(_startRevision, changes[^1].Item.ModRevision));
    }

    private static Event ToEvent(WatchedChange change) => change.Item.Version == 0
        ? new Event
        {
            Type = EventType.Delete,
            Kv = new KeyValue { Key = change.Item.Key, ModRevision = change.Item.ModRevision },
            PrevKv = change.Previous.ToMessage(),
        }
        : new Event { Kv = change.Item.ToMessage(), PrevKv = change.Previous.ToMessage() };
}
