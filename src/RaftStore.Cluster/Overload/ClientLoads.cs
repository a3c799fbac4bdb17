namespace RaftStore.Cluster.Overload;

/// <summary>
/// The <see cref="ClientLoad"/> of each client that has memory, long work or debt. Long work is measured after it has
/// run, and its cost becomes debt. Thread-safe.
/// </summary>
/// <remarks>
/// A cost is the time that the whole node may spend on the work. It is multiplied by the number of clients in debt, so
/// they share the node equally, however many they are.
/// </remarks>
/// <param name="processors">How many time slices of one client may run at once.</param>
/// <param name="supervisor">Runs the timers.</param>
internal sealed class ClientLoads(int processors, Supervisor supervisor)
{
    /// <summary>
    /// While short requests are slow, time slices cost this many times as much. A put passes through about ten threads
    /// on three nodes, so it stays fast only if some processors are idle. CockroachDB limits its backups for the same
    /// reason.
    /// </summary>
    private const int SlowPrice = 4;

    /// <summary>Among the connections of one client, a time slice counts as one seat for this much time.</summary>
    private static readonly TimeSpan TimePerSeat = TimeSpan.FromMicroseconds(50);

    private readonly Dictionary<ClientId, ClientLoad> _clients = [];

    /// <summary>The clients that have had long work or debt since the last charge.</summary>
    private readonly HashSet<ClientLoad> _working = [];

    /// <summary>Guards the clients, and both pools of memory.</summary>
    public Lock Gate { get; } = new();

    public Supervisor Supervisor => supervisor;

    public int Processors => processors;

    public QueueTotals ScanTotals { get; } = new();

    public QueueTotals WriteTotals { get; } = new();

    /// <summary>All known clients. The caller holds <see cref="Gate"/>.</summary>
    public IEnumerable<ClientLoad> All => _clients.Values;

    /// <summary>The levels of the clients that have long work now.</summary>
    public PriorityLevel[] Levels
    {
        get
        {
            lock (Gate)
            {
                return [.. _working.SelectMany(load => new[] { load.Scans, load.Writes })];
            }
        }
    }

    /// <inheritdoc cref="PriorityLevel.Resume"/>
    public Action<QueuedRequest> Resume { get; init; } = static request => request.Schedule();

    /// <summary>Returns the load of a client that begins long work. Do not keep the result.</summary>
    /// <remarks>
    /// An idle client may be forgotten before the caller has taken a seat. That is harmless: the request starts at once
    /// as it should, and <see cref="Charge"/> looks the client up again.
    /// </remarks>
    public ClientLoad OfWorking(ClientId client)
    {
        lock (Gate)
        {
            ClientLoad load = GetOrAdd(client);
            _working.Add(load);
            return load;
        }
    }

    /// <summary>Returns a client's load; null if the client has neither memory, long work nor debt.</summary>
    public ClientLoad? Find(ClientId client)
    {
        lock (Gate)
        {
            return _clients.GetValueOrDefault(client);
        }
    }

    /// <summary>The caller holds <see cref="Gate"/>, and calls <see cref="ForgetIfUnused"/> afterwards.</summary>
    public ClientLoad GetOrAdd(ClientId client)
    {
        if (!_clients.TryGetValue(client, out ClientLoad? load))
        {
            load = new ClientLoad(client, this);
            _clients.Add(client, load);
        }

        return load;
    }

    /// <summary>Drops a client that has nothing left to count. The caller holds <see cref="Gate"/>.</summary>
    public void ForgetIfUnused(ClientLoad load)
    {
        if (load.Connections.Count == 0 && load.EvictedBytes == 0 && !_working.Contains(load))
        {
            _clients.Remove(load.Id);
        }
    }

    /// <summary>
    /// Creates a request for one time slice. The slice lasts until its caller next waits. Then it is charged, and
    /// releases its seat by itself.
    /// </summary>
    /// <param name="flow">The sender.</param>
    /// <param name="maxWaitMs">See <see cref="QueuedRequest.MaxWaitMs"/>.</param>
    /// <param name="isShortWorkSlow">True while short requests miss their latency target.</param>
    public QueuedRequest NewTimeSlice(RequestFlowId flow, long? maxWaitMs, bool isShortWorkSlow)
    {
        int price = isShortWorkSlow ? SlowPrice : 1;
        return new QueuedRequest(OfWorking(flow.Client).Scans, flow, cost: 1)
        {
            MaxWaitMs = maxWaitMs,
            SliceEnded = (slice, duration) => EndTimeSlice(slice, duration, price),
        };
    }

    /// <summary>
    /// Adds finished work to a client's debt. Call this before the work releases its seat, or the client's next request
    /// could start without the debt.
    /// </summary>
    public void Charge(ClientId client, TimeSpan cost)
    {
        lock (Gate)
        {
            ClientLoad charged = OfWorking(client);
            int debtors = 1;
            foreach (ClientLoad other in _working.Where(load => load != charged))
            {
                if (other.HasDebt)
                {
                    debtors++;
                }
                else if (other.IsIdle)
                {
                    _working.Remove(other);
                    ForgetIfUnused(other);
                }
            }

            charged.AddDebt(cost * debtors);
        }
    }

    private void EndTimeSlice(QueuedRequest slice, TimeSpan duration, int price)
    {
        // A slice also seems long if the whole process was paused. That must not cost a client more than its allowance.
        TimeSpan longest = ClientLoad.Allowance / SlowPrice;
        TimeSpan counted = duration < longest ? duration : longest;
        Charge(slice.Flow.Client, counted * price / processors);
        slice.Seats.Release(isSample: false, extraCost: (long)(counted / TimePerSeat));
    }
}
