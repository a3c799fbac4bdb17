using Grpc.Core;
using RaftStore.Etcd;

namespace RaftStore.Services.Etcd;

/// <summary>
/// Responses for one stream that share their flushes. Each flush costs a thread switch, a TLS record and a system call.
/// </summary>
internal sealed class WatchBatch
{
    /// <summary>
    /// The connection's buffer gets about this many bytes between two flushes. Only a flush waits for a slow client.
    /// </summary>
    private const int FlushBytes = 32 << 10;

    /// <summary>
    /// A batch takes no further watch once its messages need this much memory. That is about two flushes of small
    /// events.
    /// </summary>
    private const int MaxMemoryBytes = 256 << 10;

    /// <summary>The approximate size of a response without its events, in bytes.</summary>
    private const int HeaderBytes = 48;

    private static readonly WriteOptions WithoutFlush = new(WriteFlags.BufferHint);

    private readonly List<(WatchResponse Response, long EventBytes)> _responses = [];
    private readonly List<EtcdWatcher> _watches = [];
    private long _memoryBytes;

    /// <summary>True if the batch should be sent before another watch reads.</summary>
    public bool IsFull => _memoryBytes >= MaxMemoryBytes;

    /// <summary>The highest revision from which the client may resume a watch after these responses.</summary>
    public long Revision { get; private set; }

    /// <summary>Adds a response.</summary>
    /// <param name="eventBytes">The approximate size of its events.</param>
    public void Add(WatchResponse response, long eventBytes = 0)
    {
        _responses.Add((response, eventBytes));
        if (!response.Canceled)
        {
            Revision = Math.Max(Revision, response.Header!.Revision);
        }
    }

    /// <summary>Keeps a watch's messages and their permit until the batch has been sent.</summary>
    public void Hold(EtcdWatcher watch)
    {
        _watches.Add(watch);
        _memoryBytes += watch.Stream.PermitBytes;
    }

    /// <summary>Writes and flushes the responses, and then releases the watches' messages.</summary>
    public async ValueTask SendAsync(IServerStreamWriter<WatchResponse> stream, CancellationToken cancellationToken)
    {
        long unflushedBytes = 0;
        for (int i = 0; i < _responses.Count; i++)
        {
            unflushedBytes += HeaderBytes + _responses[i].EventBytes;
            bool flushes = unflushedBytes >= FlushBytes || i == _responses.Count - 1;
            stream.WriteOptions = flushes ? null : WithoutFlush;
            if (flushes)
            {
                unflushedBytes = 0;
            }

            await stream.WriteWholeAsync(_responses[i].Response, cancellationToken);
        }

        _watches.ForEach(static watch => watch.ReleaseMessages());
    }
}
