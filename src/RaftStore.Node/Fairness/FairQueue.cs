using System.Runtime.InteropServices;

namespace RaftStore.Node.Fairness;

/// <summary>Orders waiting requests by weighted fair queuing over shuffle-sharded queues. Deterministic, and not thread-safe.</summary>
/// <remarks>Each connection is hashed to a few FIFO queues, called lanes, as in Kubernetes' API Priority and Fairness (KEP-1040). A request joins its
/// connection's shortest lane. The lane with the earliest virtual finish time is served next (Demers, Keshav and Shenker, 1989). A request's cost is multiplied
/// by the number of lanes that its client occupies, so more connections do not give a client a larger share.</remarks>
internal sealed class FairQueue
{
    /// <summary>Bits in a lane number. The chance that busy connections occupy all of another connection's lanes is 0.2 % for 500 busy connections, and below
    /// 1e-13 for one.</summary>
    private const int LaneBits = 13;

    private const int HandSize = 4;

    private readonly Dictionary<int, Lane> _lanes = [];
    private readonly Dictionary<string, ClientLoad> _clients = [];

    /// <summary>The lanes that have requests, by the virtual finish time of their first request. Ties are served in order of arrival.</summary>
    private readonly PriorityQueue<Lane, (long Finish, long Sequence)> _active = new();

    private long _virtualTime;
    private long _sequence;

    /// <summary>The number of waiting requests.</summary>
    public int Count { get; private set; }

    /// <summary>The total <see cref="QueuedRequest.Bytes"/> of the waiting requests.</summary>
    public long Bytes { get; private set; }

    /// <summary>How many requests of each client are waiting.</summary>
    public IEnumerable<(string Client, int Waiting)> Clients =>
        _clients.Where(client => client.Value.Waiting > 0).Select(client => (client.Key, client.Value.Waiting));

    /// <summary>The lanes that have requests, in no particular order.</summary>
    public IEnumerable<Lane> ActiveLanes => _active.UnorderedItems.Select(item => item.Element);

    /// <summary>The request whose turn it is; null if the queue is empty.</summary>
    public QueuedRequest? Next => _active.TryPeek(out Lane? lane, out _) ? lane.First : null;

    public void Enqueue(QueuedRequest request)
    {
        Lane lane = request.Lane = ShortestLane(request.Flow.Connection);
        lane.Requests.AddLast(request);
        Account(request, 1);
        if (lane.Requests.Count == 1)
        {
            Activate(lane);
        }
    }

    /// <summary>Removes the request whose turn it is, and charges its cost. The queue must not be empty.</summary>
    public QueuedRequest Dequeue()
    {
        Lane lane = _active.Dequeue();
        QueuedRequest request = lane.First;
        _virtualTime = Math.Max(_virtualTime, lane.Start);
        lane.Finish = Math.Max(lane.Start, lane.Finish) + (request.Cost * lane.Weight);
        lane.Requests.RemoveFirst();
        Account(request, -1);
        Reactivate(lane);
        return request;
    }

    /// <summary>Removes the first or the last request of an active lane, without charging its cost.</summary>
    public QueuedRequest Drop(Lane lane, bool isFirst)
    {
        LinkedListNode<QueuedRequest> node = isFirst ? lane.Requests.First! : lane.Requests.Last!;
        bool wasFirst = node.Previous is null;
        lane.Requests.Remove(node);
        Account(node.Value, -1);
        if (wasFirst)
        {
            _active.Remove(lane, out _, out _);
            Reactivate(lane);
        }

        return node.Value;
    }

    /// <summary>Finds the lane that would take longest to drain, or null. Skips lanes whose last request cannot be rejected.</summary>
    /// <param name="needsBytes">True to consider only requests that hold memory.</param>
    public Lane? MostExpensiveLane(bool needsBytes) => ActiveLanes
        .Where(lane => lane.Requests.Last!.Value is { MaxWaitMs: not null } last && (last.Bytes > 0 || !needsBytes))
        .MaxBy(lane => lane.Cost * _clients[lane.Owner!].Lanes);

    /// <summary>Clears the lanes' accumulated costs, and frees their memory. The queue must be empty.</summary>
    public void Reset()
    {
        _lanes.Clear();
        _lanes.TrimExcess();
    }

    /// <summary>The SplitMix64 finalizer.</summary>
    private static ulong Mix(int number)
    {
        unchecked
        {
            ulong bits = (ulong)number + 0x9E3779B97F4A7C15;
            bits = (bits ^ (bits >> 30)) * 0xBF58476D1CE4E5B9;
            bits = (bits ^ (bits >> 27)) * 0x94D049BB133111EB;
            return bits ^ (bits >> 31);
        }
    }

    private Lane ShortestLane(int connection)
    {
        Lane? shortest = null;
        ulong hand = Mix(connection);
        for (int i = 0; i < HandSize; i++, hand >>= LaneBits)
        {
            Lane lane = CollectionsMarshal.GetValueRefOrAddDefault(_lanes, (int)(hand % (1 << LaneBits)), out _) ??= new Lane();
            shortest = shortest is null || (lane.Cost, lane.Finish).CompareTo((shortest.Cost, shortest.Finish)) < 0 ? lane : shortest;
        }

        return shortest!;
    }

    private void Account(QueuedRequest request, int sign)
    {
        Count += sign;
        Bytes += sign * request.Bytes;
        request.Lane!.Cost += sign * request.Cost;
        ChangeClient(request.Flow.Client, waiting: sign, lanes: 0);
    }

    /// <summary>Schedules a lane's first request. The request's client becomes the lane's owner.</summary>
    private void Activate(Lane lane)
    {
        lane.Owner = lane.First.Flow.Client;
        lane.Weight = ChangeClient(lane.Owner, waiting: 0, lanes: 1);
        lane.Start = Math.Max(_virtualTime, lane.Finish);
        _active.Enqueue(lane, (lane.Start + (lane.First.Cost * lane.Weight), _sequence++));
    }

    private void Reactivate(Lane lane)
    {
        ChangeClient(lane.Owner!, waiting: 0, lanes: -1);
        if (lane.Requests.Count > 0)
        {
            Activate(lane);
        }
    }

    /// <returns>The number of lanes that the client now occupies.</returns>
    private int ChangeClient(string client, int waiting, int lanes)
    {
        ref ClientLoad load = ref CollectionsMarshal.GetValueRefOrAddDefault(_clients, client, out _);
        ClientLoad changed = load = new ClientLoad(load.Waiting + waiting, load.Lanes + lanes);
        if (changed == default)
        {
            _clients.Remove(client);
        }

        return changed.Lanes;
    }

    /// <summary>One FIFO queue.</summary>
    internal sealed class Lane
    {
        public LinkedList<QueuedRequest> Requests { get; } = [];

        public QueuedRequest First => Requests.First!.Value;

        /// <summary>The total cost of the waiting requests.</summary>
        public long Cost { get; set; }

        /// <summary>The client that sent the lane's most recently scheduled request.</summary>
        public string? Owner { get; set; }

        /// <summary>The cost multiplier: how many lanes the owner occupied when the lane was last scheduled.</summary>
        public int Weight { get; set; }

        /// <summary>The virtual start time of the first request.</summary>
        public long Start { get; set; }

        /// <summary>The virtual finish time of the last request dispatched from this lane.</summary>
        public long Finish { get; set; }

        /// <summary>Charges a cost that became known after the request was dispatched.</summary>
        public void Charge(long cost) => Finish += cost * Weight;
    }

    private readonly record struct ClientLoad(int Waiting, int Lanes);
}
