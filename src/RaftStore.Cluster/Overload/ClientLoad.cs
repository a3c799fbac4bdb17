namespace RaftStore.Cluster.Overload;

/// <summary>
/// All that one client costs this node: the memory that it holds, its long work, and its debt for finished work. No
/// other client's request ever waits here. Changes need <see cref="ClientLoads.Gate"/>.
/// </summary>
/// <remarks>
/// Scans and writes have separate seats. A write holds its seat for a whole commit, so a time slice that waited for
/// that seat would make a list as slow as the cluster's network.
/// </remarks>
internal sealed class ClientLoad
{
    /// <summary>A client may owe this much without waiting, so an occasional costly request delays nothing.</summary>
    public static readonly TimeSpan Allowance = TimeSpan.FromSeconds(1);

    /// <summary>
    /// How many long writes of one client may be in flight. Their cost is not known yet, so this number bounds how far
    /// the client can overshoot its allowance.
    /// </summary>
    public const int WriteSeats = 8;

    private readonly TimeProvider _time;

    /// <summary>When the debt will be paid off, in ticks of the monotonic clock.</summary>
    private long _paidAtTicks;

    public ClientLoad(ClientId id, ClientLoads clients)
    {
        Id = id;
        _time = clients.Supervisor.Time;
        Scans = NewLevel("scans", clients.Processors, clients.ScanTotals);
        Writes = NewLevel("long-writes", WriteSeats, clients.WriteTotals);

        PriorityLevel NewLevel(string name, int seats, QueueTotals totals) =>
            new(name, AdaptiveLimit.Fixed(seats), clients.Supervisor)
            {
                Owner = this,
                Totals = totals,
                Resume = clients.Resume,
            };
    }

    public ClientId Id { get; }

    /// <summary>The client's connections that hold memory.</summary>
    public HashSet<ConnectionMemory> Connections { get; } = [];

    /// <summary>What those connections hold, by <see cref="MemoryPool.Index"/>.</summary>
    public long[] HeldBytes { get; } = new long[MemoryPool.PoolCount];

    /// <summary>
    /// What the client's evicted connections still hold in both pools, until their requests have ended.
    /// </summary>
    public long EvictedBytes { get; set; }

    /// <summary>The time slices of the client's long reads. Each takes one seat.</summary>
    public PriorityLevel Scans { get; }

    /// <summary>The client's long writes. Each takes one seat.</summary>
    public PriorityLevel Writes { get; }

    /// <summary>How long the client must wait before more long work may start; zero if it need not wait.</summary>
    public TimeSpan Wait => TimeSpan.FromTicks(Math.Max(0, DebtTicks - Allowance.Ticks));

    public bool HasDebt => DebtTicks > 0;

    /// <summary>True if the client has neither long work nor debt.</summary>
    public bool IsIdle => !HasDebt && Scans.IsIdle && Writes.IsIdle;

    private long NowTicks => _time.GetElapsedTime(0).Ticks;

    /// <summary>The work that time has not paid off yet. Each second pays for one second.</summary>
    private long DebtTicks => Math.Max(0, Volatile.Read(ref _paidAtTicks) - NowTicks);

    public void AddDebt(TimeSpan debt) =>
        Volatile.Write(ref _paidAtTicks, Math.Max(_paidAtTicks, NowTicks) + debt.Ticks);
}
