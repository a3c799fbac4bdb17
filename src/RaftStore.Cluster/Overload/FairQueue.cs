namespace RaftStore.Cluster.Overload;

/// <summary>Orders waiting requests by weighted fair queuing. Deterministic, and not thread-safe.</summary>
/// <remarks>
/// Each connection has a FIFO queue. The queue with the earliest virtual finish time is served next (Demers, Keshav and
/// Shenker, 1989). A request's cost is multiplied by the number of its client's active queues, so more connections do
/// not give a client a larger share.
/// </remarks>
internal sealed class FairQueue
{
    private readonly Dictionary<RequestFlowId, FlowQueue> _queues = [];

    /// <summary>How many active queues each client has.</summary>
    private readonly Dictionary<ClientId, int> _activeByClient = [];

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

    /// <summary>The queues that have requests, in no particular order.</summary>
    public IEnumerable<FlowQueue> ActiveQueues => _active.UnorderedItems.Select(item => item.Element);

    /// <summary>The request to be served next; null if none is waiting.</summary>
    public QueuedRequest? Next => _active.TryPeek(out FlowQueue? queue, out _) ? queue.First : null;

    public void Enqueue(QueuedRequest request)
    {
        if (!_queues.TryGetValue(request.Flow, out FlowQueue? queue))
        {
            queue = new FlowQueue();
            _queues.Add(request.Flow, queue);
        }

        request.Queue = queue;
        queue.Requests.Enqueue(request);
        Count++;
        if (queue.Requests.Count == 1)
        {
            _activeByClient[request.Flow.Client] = _activeByClient.GetValueOrDefault(request.Flow.Client) + 1;
            Schedule(queue);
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
        queue.Finish = Math.Max(queue.Start, queue.Finish);
        queue.Charge(queue.First.Cost);
        return RemoveFirst(queue);
    }

    /// <summary>Removes the first request of an active queue, without charging its cost.</summary>
    public QueuedRequest DropFirst(FlowQueue queue)
    {
        _active.Remove(queue, out _, out _);
        return RemoveFirst(queue);
    }

    /// <summary>
    /// Drops the empty queues whose costs no longer matter: all of them once nobody waits, because the overload is
    /// over.
    /// </summary>
    public void Trim()
    {
        foreach ((RequestFlowId flow, FlowQueue queue) in _queues)
        {
            if (Count == 0 || (queue.Requests.Count == 0 && queue.Finish <= _virtualTime))
            {
                _queues.Remove(flow);
            }
        }
    }

    private void Schedule(FlowQueue queue)
    {
        queue.Weight = _activeByClient[queue.First.Flow.Client];
        queue.Start = Math.Max(_virtualTime, queue.Finish);
        _active.Enqueue(queue, (queue.Start + (queue.First.Cost * queue.Weight), _sequence++));
    }

    private QueuedRequest RemoveFirst(FlowQueue queue)
    {
        QueuedRequest request = queue.Requests.Dequeue();
        Count--;
        if (queue.Requests.Count > 0)
        {
            Schedule(queue);
        }
        else if (--_activeByClient[request.Flow.Client] == 0)
        {
            _activeByClient.Remove(request.Flow.Client);
        }

        return request;
    }

    /// <summary>The waiting requests of one connection.</summary>
    internal sealed class FlowQueue
    {
        public Queue<QueuedRequest> Requests { get; } = [];

        public QueuedRequest First => Requests.Peek();

        /// <summary>
        /// The factor by which this queue's costs are multiplied: its client's active queues when it was last
        /// scheduled.
        /// </summary>
        public int Weight { get; set; }

        /// <summary>The virtual start time of the request at the head of this queue.</summary>
        public long Start { get; set; }

        /// <summary>The virtual finish time of the last request dispatched from this queue.</summary>
        public long Finish { get; set; }

        /// <summary>Delays the queue's later requests by a cost, which may have become known only afterwards.</summary>
        public void Charge(long cost) => Finish += cost * Weight;
    }
}
