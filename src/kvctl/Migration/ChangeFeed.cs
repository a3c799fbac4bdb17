using System.Threading.Channels;
using Grpc.Core;
using RaftStore.Etcd;

namespace RaftStore.Kvctl.Migration;

/// <summary>Follows the changes of a range. Of each key it keeps only the newest change that has not been taken, so its memory is limited by the number of
/// keys, however long nobody takes any.</summary>
/// <param name="source">The store to follow.</param>
/// <param name="range">Its range.</param>
/// <param name="after">The first change is the one after this revision.</param>
internal sealed class ChangeFeed(EtcdClient source, KeySpan range, long after)
{
    /// <summary>Answers that wait to be merged. They are merged after every batch that is copied.</summary>
    private const int MaxAnswers = 64;

    private readonly Channel<List<Event>> _answers = Channel.CreateBounded<List<Event>>(MaxAnswers);
    private readonly LinkedList<Event> _changes = [];
    private readonly Dictionary<ReadOnlyMemory<byte>, LinkedListNode<Event>> _nodes = new(KeyComparer.Instance);
    private long _next = after + 1;

    /// <summary>How many keys have changes that nobody has taken.</summary>
    public int Waiting => _changes.Count;

    /// <summary>How many changes there have been.</summary>
    public long Seen { get; private set; }

    /// <summary>Reads the changes until it is cancelled. An error ends <see cref="WaitAsync"/> too.</summary>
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
            _answers.Writer.TryComplete(end);
        }
    }

    /// <summary>Waits until there are changes.</summary>
    /// <exception cref="EtcdException">The store cannot be followed any more.</exception>
    public async Task WaitAsync(CancellationToken cancellationToken)
    {
        if (Waiting == 0 && await _answers.Reader.WaitToReadAsync(cancellationToken))
        {
            Merge();
        }
    }

    /// <summary>Merges what has arrived.</summary>
    public void Merge()
    {
        while (_answers.Reader.TryRead(out List<Event>? events))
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
    public List<Event> Take(int most)
    {
        List<Event> taken = [];
        while (taken.Count < most && _changes.First is { } first)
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
        bool hasAnswered = false;
        while (await MoveNextAsync())
        {
            hasAnswered = true;
            WatchResponse answer = call.ResponseStream.Current;
            if (answer.CompactRevision > 0)
            {
                throw new EtcdException($"etcd has compacted revision {_next}, which was not copied yet. Run the same command again", StatusCode.OutOfRange);
            }

            if (answer.Canceled)
            {
                throw new EtcdException($"etcd ended the watch: {answer.CancelReason}", StatusCode.Cancelled);
            }

            if (answer.Events is [.., var last] events)
            {
                await _answers.Writer.WriteAsync(events, cancellationToken);
                _next = last.Kv!.ModRevision + 1;
            }
        }

        return true;

        // Once a watch has worked, its end is no failed attempt: it is opened again.
        async Task<bool> MoveNextAsync()
        {
            try
            {
                return await call.ResponseStream.MoveNext(cancellationToken);
            }
            catch (RpcException) when (hasAnswered && !cancellationToken.IsCancellationRequested)
            {
                return false;
            }
        }
    }
}
