using System.Threading.Channels;
using Grpc.Core;
using RaftStore.Etcd;

namespace RaftStore.Kvctl.Migration;

/// <summary>Watches a range. It keeps only the newest pending change of each key, so its memory is bounded by the number of keys.</summary>
/// <param name="source">The store to follow.</param>
/// <param name="after">The watch starts after this revision.</param>
internal sealed class ChangeFeed(EtcdClient source, EtcdKeyRange range, long after)
{
    /// <summary>The maximum number of queued watch responses. The queue is merged after every copied batch.</summary>
    private const int MaxResponses = 64;

    private readonly Channel<List<Event>> _responses = Channel.CreateBounded<List<Event>>(MaxResponses);
    private readonly LinkedList<Event> _changes = [];
    private readonly Dictionary<ReadOnlyMemory<byte>, LinkedListNode<Event>> _nodes = new(KeyComparer.Instance);
    private long _next = after + 1;

    /// <summary>The number of keys with a pending change.</summary>
    public int Waiting => _changes.Count;

    /// <summary>The number of changes received.</summary>
    public long Seen { get; private set; }

    /// <summary>Reads the changes until cancellation. An error also makes <see cref="WaitAsync"/> throw.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        Exception? end = null;
        try
        {
            while (!cancellationToken.IsCancellationRequested)
            {
                await source.StreamAsync<WatchRequest, WatchResponse, bool>(EtcdMethods.Watch, call => ReadAsync(call, cancellationToken), cancellationToken);
            }
        }
        catch (Exception e) when (e is OperationCanceledException or EtcdException)
        {
            end = e;
        }
        finally
        {
            _responses.Writer.TryComplete(end);
        }
    }

    /// <summary>Waits until there are changes.</summary>
    /// <exception cref="EtcdException">The watch has failed permanently.</exception>
    public async Task WaitAsync(CancellationToken cancellationToken)
    {
        if (Waiting == 0 && await _responses.Reader.WaitToReadAsync(cancellationToken))
        {
            Merge();
        }
    }

    /// <summary>Merges the received watch responses into the pending changes.</summary>
    public void Merge()
    {
        while (_responses.Reader.TryRead(out List<Event>? events))
        {
            foreach (Event change in events)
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

    private async Task<bool> ReadAsync(AsyncDuplexStreamingCall<WatchRequest, WatchResponse> call, CancellationToken cancellationToken)
    {
        WatchCreateRequest create = new() { Key = range.Key, RangeEnd = range.End, StartRevision = _next };
        await call.RequestStream.WriteAsync(new WatchRequest { CreateRequest = create }, cancellationToken);
        bool hasResponded = false;
        while (await MoveNextAsync())
        {
            hasResponded = true;
            WatchResponse response = call.ResponseStream.Current;
            if (response.CompactRevision > 0)
            {
                throw new EtcdException($"etcd has compacted revision {_next}, which was not copied yet. Run the same command again", StatusCode.OutOfRange);
            }

            if (response.Canceled)
            {
                throw new EtcdException($"etcd ended the watch: {response.CancelReason}", StatusCode.Cancelled);
            }

            if (response.Events is [.., var last] events)
            {
                await _responses.Writer.WriteAsync(events, cancellationToken);
                _next = last.Kv!.ModRevision + 1;
            }
        }

        return true;

        // A watch that breaks after a response is reopened, and does not count as a failed attempt.
        async Task<bool> MoveNextAsync()
        {
            try
            {
                return await call.ResponseStream.MoveNext(cancellationToken);
            }
            catch (RpcException) when (hasResponded && !cancellationToken.IsCancellationRequested)
            {
                return false;
            }
        }
    }
}
