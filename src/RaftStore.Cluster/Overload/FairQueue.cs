using System.Runtime.InteropServices;
using RaftStore.Node;

namespace RaftStore.Cluster.Overload;

/// <summary>
/// Orders waiting requests by weighted fair queuing over shuffle-sharded queues. Deterministic, and not thread-safe.
/// </summary>
/// <remarks>
/// Each connection is hashed to a few FIFO queues, as in Kubernetes' API Priority and Fairness (KEP-1040). A request
/// joins its connection's shortest queue. The queue with the earliest virtual finish time is served next (Demers,
/// Keshav and Shenker, 1989). A request's cost is multiplied by the number of queues that its client occupies, so more
/// connections do not give a client a larger share.
/// </remarks>
internal sealed class FairQueue
{
    /// <summary>
    /// Bits in a queue number. If 500 other connections are busy, a connection has a 0.2 % chance of sharing all its
    /// queues with them. The chance that two given connections are hashed to exactly the same queues is below 1e-13.
    /// </summary>
    private const int QueueBits = 13;

    /// <summary>The number of queues that each connection may use.</summary>
    private const int HandSize = 4;

    private readonly Dictionary<int, FlowQueue> _queues = [];
    private readonly Dictionary<ClientId, ClientQueueUsage> _clients = [];

    /// <summary>
    /// The queues that have requests, by the virtual finish time of their first request. Ties are served in the
    /// order in which the queues were scheduled.
    /// </summary>
    private readonly PriorityQueue<FlowQueue, (long Finish, long Sequence)> _active = new();

    // The latest virtual start time of a dispatched request. An idle queue starts here, so it saves up no credit.
    private long _virtualTime;
    private long _sequence;

    /// <summary>The number of waiting requests.</summary>
    public int Count { get; private set; }

    /// <summary>How many requests of each client are waiting.</summary>
    public IEnumerable<(ClientId Client, int Waiting)> Clients =>
        _clients.Where(client => client.Value.Waiting > 0).Select(client => (client.Key, client.Value.Waiting));

    /// <summary>The queues that have requests, in no particular order.</summary>
    public IEnumerable<FlowQueue> ActiveQueues => _active.UnorderedItems.Select(item => item.Element);

    /// <summary>The request to be served next; null if none is waiting.</summary>
    public QueuedRequest? Next => _active.TryPeek(out FlowQueue? queue, out _) ? queue.First : null;

    public void Enqueue(QueuedRequest request)
    {
        FlowQueue queue = request.Queue = ShortestQueue(request.Flow.Connection);
        queue.Requests.Enqueue(request);
        Account(request, 1);
        if (queue.Requests.Count == 1)
        {
            Activate(queue);
        }
    }

    /// <summary>
    /// Removes the next request, and charges its cost. Call this method only if a request is waiting.
    /// </summary>
    public QueuedRequest Dequeue()
    {
        FlowQueue queue = _active.Dequeue();
        _virtualTime = Math.Max(_virtualTime, queue.Start);

        // Finish is above Start only if an extra cost was charged after the queue was scheduled. Keep that charge.
        queue.Finish = Math.Max(queue.Start, queue.Finish) + (queue.First.Cost * queue.Weight);
        return RemoveFirst(queue);
    }

    /// <summary>Removes the first request of an active queue, without charging its cost.</summary>
    public QueuedRequest DropFirst(FlowQueue queue)
    {
        _active.Remove(queue, out _, out _);
        return RemoveFirst(queue);
    }

    /// <summary>
    /// Resets the cost charged to each queue, and frees the queues' memory. Call this method only if no request is
    /// waiting.
    /// </summary>
    public void Reset()
    {
        _queues.Clear();
        _queues.TrimExcess();
    }

    /// <summary>
    /// Returns the connection's shortest queue, or the first of them if there is a tie. A connection that sends one
    /// request at a time keeps using the same queue, so it cannot escape the cost of its earlier requests.
    /// </summary>
    private FlowQueue ShortestQueue(int connection)
    {
        FlowQueue? shortest = null;

        // The hand is the connection's set of queues. Each group of bits in the hash is the number of one of them.
        ulong hand = SplitMix64.Mix(unchecked((ulong)connection));
        for (int i = 0; i < HandSize; i++, hand >>= QueueBits)
        {
            int number = (int)(hand % (1 << QueueBits));
            ref FlowQueue? queue = ref CollectionsMarshal.GetValueRefOrAddDefault(_queues, number, out _);
            queue ??= new FlowQueue();
            if (shortest is null || queue.Cost < shortest.Cost)
            {
                shortest = queue;
            }
        }

        return shortest!;
    }

    private void Account(QueuedRequest request, int sign)
    {
        Count += sign;
        request.Queue!.Cost += sign * request.Cost;
        ChangeClient(request.Flow.Client, waiting: sign, queues: 0);
    }

    /// <summary>
    /// Schedules a queue's first request. The client that sent the first request now counts as occupying this queue.
    /// </summary>
    private void Activate(FlowQueue queue)
    {
        queue.Weight = ChangeClient(queue.First.Flow.Client, waiting: 0, queues: 1);
        queue.Start = Math.Max(_virtualTime, queue.Finish);
        _active.Enqueue(queue, (queue.Start + (queue.First.Cost * queue.Weight), _sequence++));
    }

    /// <summary>Removes a queue's first request, and schedules the next one, if there is one.</summary>
    private QueuedRequest RemoveFirst(FlowQueue queue)
    {
        QueuedRequest request = queue.Requests.Dequeue();
        Account(request, -1);
        ChangeClient(request.Flow.Client, waiting: 0, queues: -1);
        if (queue.Requests.Count > 0)
        {
            Activate(queue);
        }

        return request;
    }

    /// <returns>How many queues the client occupies after the change.</returns>
    private int ChangeClient(ClientId client, int waiting, int queues)
    {
        ref ClientQueueUsage load = ref CollectionsMarshal.GetValueRefOrAddDefault(_clients, client, out _);
        ClientQueueUsage changed = load = new ClientQueueUsage(load.Waiting + waiting, load.Queues + queues);
        if (changed == default)
        {
            _clients.Remove(client);
        }

        return changed.Queues;
    }

    /// <summary>One FIFO queue.</summary>
    internal sealed class FlowQueue
    {
        public Queue<QueuedRequest> Requests { get; } = [];

        public QueuedRequest First => Requests.Peek();

        /// <summary>The total cost of the waiting requests.</summary>
        public long Cost { get; set; }

        /// <summary>
        /// The factor by which this queue's request costs are multiplied. Each time this queue is scheduled, its weight
        /// is set to the number of queues that its client occupies.
        /// </summary>
        public int Weight { get; set; }

        /// <summary>The virtual start time of the request at the head of this queue.</summary>
        public long Start { get; set; }

        /// <summary>The virtual finish time of the last request dispatched from this queue.</summary>
        public long Finish { get; set; }

        /// <summary>Charges a cost that became known after the request was dispatched.</summary>
        public void Charge(long cost) => Finish += cost * Weight;
    }

    private readonly record struct ClientQueueUsage(int Waiting, int Queues);
}
