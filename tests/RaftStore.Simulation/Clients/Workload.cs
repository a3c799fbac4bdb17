using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Invariants;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Model;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Clients;

/// <summary>
/// Clients that read and write a few keys through random machines, and record the responses. Each client sends one
/// request at a time.
/// </summary>
internal sealed class Workload
{
    /// <summary>
    /// A key that is written once and then only read, so that an injected corruption of its value is not overwritten.
    /// </summary>
    public const string LastingKey = "lasting";

    private const int MaxKeys = 8;
    private const int ClientsPerMachine = 2;
    private const int GreedyConnections = 10;
    private static readonly string[] Keys = [.. Enumerable.Range(0, MaxKeys).Select(number => $"key{number}")];
    private const long MaxThinkUs = 60_000;

    private readonly SimulatedWorld _world;
    private readonly RandomStream _random;
    private readonly List<SimulatedClient> _clients = [];
    private readonly List<WaitingClients> _waiting = [];
    private readonly QuotaWorkload _quotas;
    private readonly HistoricalReadChecker _past = new();
    private long _values;
    private long _newestRevision;

    public Workload(SimulatedWorld world, ClusterInvariants invariants)
    {
        _world = world;
        Invariants = invariants;
        Operations = new ClientHistory(world);
        _random = new RandomStream(world.Seed, "workload");
        Coordination = new CoordinationWorkload(world);
        _quotas = new QuotaWorkload(world.Seed);
    }

    public ClusterInvariants Invariants { get; }

    /// <summary>The responses that clients received.</summary>
    public AcknowledgedHistory History { get; } = new();

    /// <summary>The clients' requests, recorded for the linearizability check.</summary>
    public ClientHistory Operations { get; }

    /// <summary>The requests about leases, locks and sessions.</summary>
    public CoordinationWorkload Coordination { get; }

    /// <summary>How the requests ended.</summary>
    public WorkloadCounts Counts => _world.Counts;

    /// <summary>True once every client has completed one write and one read after the faults have ended.</summary>
    public bool IsFinished => _clients.TrueForAll(client => client.IsFinished);

    /// <summary>The highest revision of any acknowledged compaction.</summary>
    public long CompactedRevision { get; private set; }

    public static IEnumerable<string> AllKeys => Keys;

    public void Start()
    {
        // If a request rate is set, use extra clients, so that the rate holds even while some clients wait for an
        // unresponsive machine.
        int perMachine = _world.Profile.OperationsPerSecond == 0 ? ClientsPerMachine : 30 * ClientsPerMachine;
        int clients = _world.InitialMembers.Voters.Length * perMachine;
        for (int i = 0; i < clients; i++)
        {
            _clients.Add(new SimulatedClient(_world, this, i, $"client {i}"));
        }

        for (int i = 0; _world.Profile.MinSeats > 0 && i < GreedyConnections; i++)
        {
            _clients.Add(new SimulatedClient(_world, this, _clients.Count, "the greedy client"));
        }

        foreach (SimulatedClient client in _clients)
        {
            client.Think();
        }
    }

    /// <summary>From now on each client makes one last write and one last read, which must succeed.</summary>
    public void Finish()
    {
        foreach (SimulatedClient client in _clients)
        {
            client.IsFinishing = true;
        }
    }

    /// <summary>Records that a client has sent a request to the given machine.</summary>
    public void Asked(SimulatedMachine machine, SimulatedClient client)
    {
        while (_waiting.Count <= machine.Number)
        {
            _waiting.Add(new WaitingClients());
        }

        _waiting[machine.Number].Clients.Add(client);
    }

    /// <summary>Runs the machine's event loop now, and then polls its clients for responses.</summary>
    public void Poll(SimulatedMachine machine)
    {
        _waiting[machine.Number].ResponsesSeen = -1;
        machine.ScheduleLoop(0);
    }

    /// <summary>Delivers the machine's responses to the waiting clients, in request order.</summary>
    public void AfterIteration(SimulatedMachine machine)
    {
        if (machine.Number >= _waiting.Count)
        {
            return;
        }

        // Poll the clients only if the machine has sent a response or received a request. A new request may complete
        // immediately.
        WaitingClients waiting = _waiting[machine.Number];
        long responses = machine.Replica!.ResponseCount;
        if (waiting.ResponsesSeen != responses)
        {
            waiting.ResponsesSeen = responses;
            waiting.Clients.RemoveAll(static client => client.TakeResponse());
        }
    }

    public void MachineEnded(SimulatedMachine machine)
    {
        if (machine.Number < _waiting.Count)
        {
            List<SimulatedClient> left = _waiting[machine.Number].Clients;
            _waiting[machine.Number] = new WaitingClients();
            left.ForEach(client => client.MachineEnded());
        }
    }

    /// <summary>Draws how long a client waits before a retry if no machine was available, in microseconds.</summary>
    public long DrawRetryUs() => _random.Between(0, MaxThinkUs);

    /// <summary>Draws when a client starts its next request, in microseconds.</summary>
    /// <param name="dueUs">
    /// The time at which the client's previous request was scheduled to start. If the run has a fixed request rate, a
    /// late response does not delay the next request.
    /// </param>
    public long DrawDueUs(long dueUs)
    {
        int perSecond = _world.Profile.OperationsPerSecond;
        return perSecond == 0 || _world.IsHealed
            ? _world.Events.NowUs + _random.Between(0, MaxThinkUs)
            : dueUs + _random.Between(0, 2_000_000L * _clients.Count / perSecond);
    }

    public SimulatedMachine DrawMachine()
    {
        // This runs for every request, so count the candidates instead of allocating a list.
        IReadOnlyList<SimulatedMachine> machines = _world.Machines;
        int present = 0;
        for (int i = 0; i < machines.Count; i++)
        {
            present += machines[i].MayRun ? 1 : 0;
        }

        int left = _random.Below(present);
        int place = 0;
        while (!machines[place].MayRun || left-- > 0)
        {
            place++;
        }

        return machines[place];
    }

    /// <summary>Draws a client's next request.</summary>
    /// <param name="client">The client's number.</param>
    /// <param name="seenRevision">The highest revision that any machine has shown this client.</param>
    public SimulatedRequest DrawRequest(int client, long seenRevision)
    {
        if (_world.Profile.Has(Fault.CorruptState) && _random.OneIn(5))
        {
            return DrawAboutLasting(seenRevision);
        }

        if (_quotas.Draw() is { } aboutQuotas)
        {
            return aboutQuotas;
        }

        string key = KeyName(_random.Below(MaxKeys));
        return _random.Below(30) switch
        {
            >= 26 => Coordination.Draw(client),
            < 9 => SimulatedRequest.Put(key, NextValue()),
            < 11 => SimulatedRequest.PutIfAbsent(key, NextValue()),
            < 13 => SimulatedRequest.Delete(key),
            < 14 => SimulatedRequest.DeleteAll(),
            < 15 => SimulatedRequest.Compact(Math.Max(0, _newestRevision + 3 - _random.Below(30))),
            15 => _random.OneIn(2)
                ? SimulatedRequest.KeepHistory(_random.Below(2_000), _random.Below(20))
                : SimulatedRequest.KeepHistory(KvLimits.Default.HistoryAgeMs, KvLimits.Default.MinHistoryRevisions),
            < 19 => SimulatedRequest.ReadAtLeast(key, seenRevision),
            < 22 => SimulatedRequest.ReadPast(key, Math.Max(0, _newestRevision + 3 - _random.Below(60))),
            _ => SimulatedRequest.Read(key),
        };
    }

    /// <summary>Records that a client has seen the given revision.</summary>
    public void OnResponse(long revision) => _newestRevision = Math.Max(_newestRevision, revision);

    /// <summary>
    /// Records that a response reported a compaction. All revisions below the given revision are compacted.
    /// </summary>
    public void Compacted(long revision) => CompactedRevision = Math.Max(CompactedRevision, revision);

    /// <summary>Checks that a read cannot see revisions that were compacted before the read began.</summary>
    public static void CheckCompacted(KvView view, long compactedRevision) =>
        SimAssert.That(
            view.CompactedRevision >= compactedRevision,
            $"revision {view.CompactedRevision} can still be read, although a compaction to {compactedRevision} had already been acknowledged"
        );

    /// <summary>
    /// Reads a key at the given revision and at a random uncompacted revision, and compares both values with earlier
    /// reads.
    /// </summary>
    public void Read(KvView view, string key, long revision)
    {
        _past.Read(view, key, revision);
        _past.Read(view, key, view.CompactedRevision + _random.Between(0, view.Revision - view.CompactedRevision));
    }

    public SimulatedRequest LastWrite() => SimulatedRequest.Put(KeyName(_random.Below(MaxKeys)), NextValue());

    public SimulatedRequest LastRead() => SimulatedRequest.Read(KeyName(_random.Below(MaxKeys)));

    /// <summary>Checks the responses that clients received.</summary>
    public void CheckHistory()
    {
        IReadOnlyList<string> violations = History.FindViolations();
        if (violations.Count > 0)
        {
            throw new SimulationFailureException(
                $"{violations.Count} responses contradict each other; the first: {violations[0]}"
            );
        }

        Operations.Check();
    }

    private SimulatedRequest DrawAboutLasting(long seenRevision) =>
        _random.Below(4) switch
        {
            0 => SimulatedRequest.PutIfAbsent(LastingKey, NextValue()),
            1 => SimulatedRequest.ReadAtLeast(LastingKey, seenRevision),
            2 => SimulatedRequest.ReadPast(LastingKey, Math.Max(0, _newestRevision - _random.Below(10))),
            _ => SimulatedRequest.Read(LastingKey),
        };

    private static string KeyName(int number) => Keys[number];

    // Value lengths vary widely, so that the sizes of batches and snapshots vary too.
    private string NextValue() => $"value{++_values}".PadRight(_random.OneIn(20) ? 2000 : 12 + _random.Below(80), '.');

    /// <summary>The clients that wait for one machine.</summary>
    private sealed class WaitingClients
    {
        public List<SimulatedClient> Clients { get; } = [];

        /// <summary>
        /// How many responses the machine had sent when its clients were last polled. A new request sets this property
        /// to -1, so that the clients are polled again.
        /// </summary>
        public long ResponsesSeen { get; set; } = -1;
    }
}
