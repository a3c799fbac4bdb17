using System.Buffers;
using RaftStore.Etcd;
using RaftStore.Kv;
using RaftStore.Node.Watches;
using RaftStore.Services.Watches;

namespace RaftStore.Services.Etcd;

/// <summary>
/// One of the watches that share a <see cref="WatchSession"/>. The session's lock guards its properties.
/// </summary>
internal sealed class EtcdWatcher : IWatchListener
{
    /// <summary>
    /// If the client allows fragments, a response is split when its keys and values exceed this many bytes.
    /// </summary>
    private const long MaxFragmentBytes = 1 << 20;

    /// <summary>
    /// If a stream has more than this many responses pending, a watch sends several revisions in one response.
    /// </summary>
    private const int MaxSeparate = 32;

    /// <summary>The maximum number of revisions in one response, as in etcd.</summary>
    private const int MaxRevisions = 1000;

    /// <summary>The approximate size of an event in a message, without its keys and values, in bytes.</summary>
    private const int EventOverheadBytes = 32;

    /// <summary>A longer change gets a buffer of its own, so that no thread keeps a large one.</summary>
    private const int MaxScratchBytes = 16 << 10;

    /// <summary>
    /// Shared by a thread's short changes. A new buffer for each made 2 kB of garbage for an event of 24 bytes.
    /// </summary>
    [ThreadStatic]
    private static ArrayBufferWriter<byte>? _scratch;

    private readonly WorkQueue<EtcdWatcher> _woken;
    private readonly long _createdRevision;
    private readonly bool _allowsFragments;

    /// <summary>True while the watch is in the woken queue, so that it joins only once.</summary>
    private bool _isQueued;

    /// <summary>Becomes the listener of the stream.</summary>
    /// <param name="id">The watch's id within the client's stream.</param>
    /// <param name="request">What the client asked for.</param>
    /// <param name="stream">The source of the watch's changes.</param>
    /// <param name="createdRevision">The store's revision when the watch begins.</param>
    /// <param name="woken">The queue that the watch joins when it has something to do.</param>
    public EtcdWatcher(
        long id,
        WatchCreateRequest request,
        WatchStream stream,
        long createdRevision,
        WorkQueue<EtcdWatcher> woken
    )
    {
        Id = id;
        Stream = stream;
        _createdRevision = createdRevision;
        _woken = woken;
        StartRevision = request.StartRevision;
        _allowsFragments = request.Fragment;
        stream.Listener = this;
    }

    /// <summary>The watch's id within its gRPC stream.</summary>
    public long Id { get; }

    /// <summary>The first revision that the client asked for; 0 if it named none.</summary>
    public long StartRevision { get; }

    /// <summary>The source of the watch's events.</summary>
    public WatchStream Stream { get; }

    /// <summary>Null if the client has not asked for periodic progress notifications.</summary>
    public ProgressSubscription? Progress { get; set; }

    /// <summary>
    /// The messages that have been read from the stream, but not sent yet; null while the watch is idle.
    /// </summary>
    public List<WatchedRevision>? Unsent { get; set; }

    /// <summary>
    /// True while the watch waits for history or memory. Only the task that waits may use <see cref="Stream"/> then.
    /// </summary>
    public bool IsCatchingUp { get; set; }

    /// <summary>True if the watch was woken while it was catching up.</summary>
    public bool HasMissedWake { get; set; }

    /// <summary>True once the watch must send nothing more.</summary>
    public bool IsEnded { get; set; }

    /// <summary>The query for a watch request; null if the requested range is empty.</summary>
    public static WatchQuery? ToQuery(WatchCreateRequest request)
    {
        // An empty key stands for the smallest key, a single zero byte.
        KvRange range = EtcdMessages.ToRange(request.Key.IsEmpty ? new byte[1] : request.Key, request.RangeEnd);
        return range.IsEmpty
            ? null
            : new WatchQuery(range)
            {
                HasPuts = request.Filters?.Contains(FilterType.Noput) != true,
                HasDeletes = request.Filters?.Contains(FilterType.Nodelete) != true,
                WantsPrevious = request.PrevKv,
            };
    }

    /// <inheritdoc/>
    public void Wake()
    {
        if (!Interlocked.Exchange(ref _isQueued, true))
        {
            _woken.Add(this);
        }
    }

    /// <summary>
    /// Lets the watch join its queue again. Call this before reading, so that no change after the read is missed.
    /// </summary>
    public void NoteDequeued() => Interlocked.Exchange(ref _isQueued, false);

    /// <summary>
    /// Groups <see cref="Unsent"/> into responses. As in etcd, revisions from before the watch was created are sent in
    /// batches of <see cref="MaxRevisions"/>. Each later revision has its own response, unless the stream is behind. A
    /// revision is split only if the client allows fragments.
    /// </summary>
    /// <param name="waitingWatches">How many watches of the stream have something to send, including this one.</param>
    /// <param name="isGrpc">False for JSON. Either way, each event is encoded once, and shared by all watches.</param>
    public void AddEvents(WatchBatch batch, int waitingWatches, bool isGrpc)
    {
        List<WatchedRevision> messages = Unsent!;
        List<WatchedChange> events = new(messages.Count);
        long bytes = 0;
        int revisions = 0;
        bool isBehind = (long)messages.Count * waitingWatches > MaxSeparate;
        foreach (WatchedRevision message in messages)
        {
            // Many clients reject messages larger than 4 MiB, so a batch for a slow client must stay below that size.
            bool isSeparate =
                message.Revision > _createdRevision && (!isBehind || bytes + message.Bytes > MaxFragmentBytes);
            if (events.Count > 0 && (isSeparate || revisions == MaxRevisions))
            {
                EndResponse(isFragment: false);
                revisions = 0;
            }

            revisions++;
            for (int i = 0; i < message.Changes.Count; i++)
            {
                WatchedChange change = message.Changes[i];
                long size = change.Bytes + EventOverheadBytes;
                if (_allowsFragments && events.Count > 0 && bytes + size > MaxFragmentBytes)
                {
                    EndResponse(isFragment: true);
                }

                events.Add(change);
                bytes += size;
            }
        }

        EndResponse(isFragment: false);
        Progress?.NoteEvents(messages[^1].Revision);

        // The messages keep their memory permit until the batch has been sent.
        batch.Hold(this);

        void EndResponse(bool isFragment)
        {
            batch.Add(ToResponse(events, isGrpc, isFragment), bytes);
            events.Clear();
            bytes = 0;
        }
    }

    /// <summary>Drops <see cref="Unsent"/>, and releases its memory.</summary>
    public void ReleaseMessages()
    {
        Unsent = null;
        Stream.ReleaseMessages();
    }

    /// <summary>Encodes a change once, and caches the bytes for all other watches.</summary>
    private static byte[] Encode(WatchedChange change) =>
        change.Encoded ??= EtcdMarshaller<WatchResponse>.Encode(
            new WatchResponse { Events = [ToEvent(change)] },
            ScratchFor(change)
        );

    private static byte[] EncodeAsJson(WatchedChange change)
    {
        if (change.EncodedAsJson is null)
        {
            ArrayBufferWriter<byte> json = ScratchFor(change);
            json.ResetWrittenCount();
            EtcdJson.Write(json, ToEvent(change));
            change.EncodedAsJson = json.WrittenSpan.ToArray();
        }

        return change.EncodedAsJson;
    }

    private static ArrayBufferWriter<byte> ScratchFor(WatchedChange change)
    {
        if (change.Bytes > MaxScratchBytes)
        {
            return new ArrayBufferWriter<byte>((int)change.Bytes + (4 * EventOverheadBytes));
        }

        return _scratch ??= new ArrayBufferWriter<byte>();
    }

    private WatchResponse ToResponse(List<WatchedChange> changes, bool isGrpc, bool isFragment) =>
        new()
        {
            Header = Stream.Owner.Host.HeaderAt(Math.Max(_createdRevision, changes[^1].Item.ModRevision)),
            WatchId = Id,
            Fragment = isFragment,
            EncodedEvents = isGrpc ? changes.ConvertAll(Encode) : changes.ConvertAll(EncodeAsJson),
        };

    /// <summary>Converts a change. Version 0 marks a deletion.</summary>
    private static Event ToEvent(WatchedChange change) =>
        change.Item.Version == 0
            ? new Event
            {
                Type = EventType.Delete,
                Kv = new KeyValue { Key = change.Item.Key, ModRevision = change.Item.ModRevision },
                PrevKv = change.Previous.ToMessage(),
            }
            : new Event { Kv = change.Item.ToMessage(), PrevKv = change.Previous.ToMessage() };
}
