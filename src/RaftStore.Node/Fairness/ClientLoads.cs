namespace RaftStore.Node.Fairness;

/// <summary>
/// The <see cref="ClientLoad"/> of each client that has long work or debt. Long work is measured after it has run, and
/// its cost becomes debt. Thread-safe.
/// </summary>
/// <remarks>
/// A cost is the time that the whole node may spend on the work. It is multiplied by the number of clients in debt, so
/// they share the node equally, however many they are.
/// </remarks>
/// <param name="processors">How many time slices of one client may run at once.</param>
/// <param name="isShortWorkSlow">Returns true while short requests miss their latency target.</param>
/// <param name="supervisor">Runs the timers.</param>
public sealed class ClientLoads(int processors, Func<bool> isShortWorkSlow, Supervisor supervisor) : IDisposable
{
    /// <summary>
    /// While short requests are slow, time slices cost this many times as much. A put passes through about ten threads
    /// on three nodes, so it stays fast only if some processors are idle. CockroachDB limits its backups for the same
    /// reason.
    /// </summary>
    private const int SlowPrice = 4;

    /// <summary>Among the connections of one client, a time slice counts as one seat for this much time.</summary>
    private static readonly TimeSpan TimePerSeat = TimeSpan.FromMicroseconds(50);

    private readonly Lock _gate = new();
    private readonly Dictionary<string, ClientLoad> _clients = [];

    // The totals of the clients that were forgotten.
    private PriorityLevelStats _pastScans = new() { Seats = processors };
    private PriorityLevelStats _pastWrites = new() { Seats = ClientLoad.WriteSeats };

    /// <summary>The levels of the clients that have long work now.</summary>
    public PriorityLevel[] Levels
    {
        get
        {
            lock (_gate)
            {
                return [.. _clients.Values.SelectMany(load => new[] { load.Scans, load.Writes })];
            }
        }
    }

    /// <summary>For each kind of long work, the sums over all clients, and the seats that one client has.</summary>
    public (string Level, PriorityLevelStats Load)[] Totals
    {
        get
        {
            lock (_gate)
            {
                PriorityLevelStats scans = _pastScans;
                PriorityLevelStats writes = _pastWrites;
                foreach (ClientLoad load in _clients.Values)
                {
                    scans = scans.Plus(load.Scans.Load);
                    writes = writes.Plus(load.Writes.Load);
                }

                return [(ClientLoad.ScansName, scans), (ClientLoad.WritesName, writes)];
            }
        }
    }

    /// <inheritdoc cref="PriorityLevel.Resume"/>
    internal Action<QueuedRequest> Resume { get; init; } = static request => request.Schedule();

    /// <summary>Returns a client's load, and creates it if necessary. Do not keep the result.</summary>
    /// <remarks>
    /// An idle client may be forgotten before the caller has taken a seat. That is harmless: the request starts at once
    /// as it should, and <see cref="Charge"/> looks the client up again.
    /// </remarks>
    /// <param name="client">See <see cref="RequestFlowId.Client"/>.</param>
    public ClientLoad Of(string client)
    {
        lock (_gate)
        {
            if (!_clients.TryGetValue(client, out ClientLoad? load))
            {
                load = new ClientLoad(processors, supervisor, Resume);
                _clients.Add(client, load);
            }

            return load;
        }
    }

    /// <summary>True if a client has neither long work nor debt.</summary>
    public bool IsIdle(string client)
    {
        lock (_gate)
        {
            return !_clients.TryGetValue(client, out ClientLoad? load) || load.IsIdle;
        }
    }

    /// <summary>
    /// Creates a request for one time slice. The slice lasts until its caller next waits. Then it is charged, and
    /// releases its seat by itself.
    /// </summary>
    /// <param name="flow">The sender.</param>
    /// <param name="maxWaitMs">See <see cref="QueuedRequest.MaxWaitMs"/>.</param>
    public QueuedRequest NewTimeSlice(RequestFlowId flow, long? maxWaitMs) =>
        new(Of(flow.Client).Scans, flow, cost: 1) { MaxWaitMs = maxWaitMs, SliceEnded = EndTimeSlice };

    /// <summary>
    /// Adds finished work to a client's debt, and forgets the idle clients. Call this before the work releases its seat,
    /// or the client's next request could start without the debt.
    /// </summary>
    public void Charge(string client, TimeSpan cost)
    {
        lock (_gate)
        {
            ClientLoad charged = Of(client);
            int debtors = 1;
            foreach ((string other, ClientLoad load) in _clients)
            {
                if (load != charged && load.HasDebt)
                {
                    debtors++;
                }
                else if (load != charged && load.IsIdle)
                {
                    Forget(other, load);
                }
            }

            charged.AddDebt(cost * debtors);
        }
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        lock (_gate)
        {
            foreach ((string client, ClientLoad load) in _clients)
            {
                Forget(client, load);
            }
        }
    }

    private void EndTimeSlice(QueuedRequest slice, TimeSpan duration)
    {
        // A slice also seems long if the whole process was paused. That must not cost a client more than its allowance.
        TimeSpan longest = ClientLoad.Allowance / SlowPrice;
        TimeSpan counted = duration < longest ? duration : longest;
        int price = isShortWorkSlow() ? SlowPrice : 1;
        Charge(slice.Flow.Client, counted * price / processors);
        slice.Seats.Release(isSample: false, extraCost: (long)(counted / TimePerSeat));
    }

    private void Forget(string client, ClientLoad load)
    {
        _clients.Remove(client);
        _pastScans = _pastScans.Plus(load.Scans.Load with { UsedSeats = 0, Waiting = 0 });
        _pastWrites = _pastWrites.Plus(load.Writes.Load with { UsedSeats = 0, Waiting = 0 });
        load.Dispose();
    }
}
