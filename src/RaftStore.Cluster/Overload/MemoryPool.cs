namespace RaftStore.Cluster.Overload;

/// <summary>One of the two pools of memory for clients. See ADR 39. Thread-safe.</summary>
/// <remarks>
/// Two rules share it out.
/// <para>
/// <b>Nobody gets the last bytes.</b> A client may hold only a multiple of what stays free. This is known as a dynamic
/// threshold (Choudhury and Hahne, 1998).
/// </para>
/// <para>
/// <b>Who holds most gives way.</b> If a modest client does not fit, or if the pool is over its limit, the largest
/// connection of the largest client is closed. Clients without a login go first.
/// </para>
/// </remarks>
/// <param name="index">Tells the pools apart, from 0.</param>
internal sealed class MemoryPool(int index, ClientLoads clients)
{
    public const int PoolCount = 2;

    /// <summary>
    /// The threshold's multiple. With it, a client leaves at least a sixteenth of the pool to others.
    /// </summary>
    private const int Factor = 15;

    /// <summary>New requests stop earlier, or they would take the memory that their own responses wait for.</summary>
    private const int RequestFactor = 3;

    /// <summary>
    /// The asking connection's own bytes count this many times more. So it leaves room for its client's other
    /// connections, which may be other programs on the same machine.
    /// </summary>
    private const int ConnectionWeight = 3;

    /// <summary>
    /// A connection stands still if its memory has not changed for this many sweeps. They are counted instead of time,
    /// so that a pause of this process evicts nobody.
    /// </summary>
    private const int StillSweeps = 15;

    /// <summary>
    /// A waiter evicts only after a whole interval between two sweeps. Clients that read their responses have usually
    /// released enough by then.
    /// </summary>
    private static readonly TimeSpan SweepInterval = TimeSpan.FromMilliseconds(200);

    private readonly LinkedList<Waiter> _waiting = [];
    private readonly long[] _reservedBytesByUse = new long[Enum.GetValues<MemoryUse>().Length];
    private long _limitBytes;
    private long _anonymousBytes;

    private ITimer? _sweeper;
    private long _sweeps;

    public int Index => index;

    /// <summary>How much the pool grants, in bytes.</summary>
    public long CapacityBytes { get; private set; }

    /// <summary>The largest permit, in bytes. Check it before asking for one whose size the client controls.</summary>
    public long MaxPermitBytes { get; private set; }

    /// <summary>What all connections hold, in bytes.</summary>
    public long UsedBytes { get; private set; }

    /// <summary>The part of <see cref="UsedBytes"/> that evicted connections hold until their requests end.</summary>
    public long EvictedBytes { get; private set; }

    /// <summary>
    /// Only so much of <see cref="EvictedBytes"/> counts as free, because a write holds its memory until it is done.
    /// </summary>
    private long MaxEvictedBytes => CapacityBytes / 2;

    /// <summary>
    /// True if clients without a login give way first. A sixteenth of the pool is left to them, for probes and logins.
    /// </summary>
    private bool AnonymousGoFirst => _anonymousBytes > CapacityBytes / (Factor + 1);

    /// <summary>The sum of the permits for one use, in bytes.</summary>
    public long ReservedBytes(MemoryUse use) => Volatile.Read(ref _reservedBytesByUse[(int)use]);

    /// <summary>Sets the pool's sizes, in bytes.</summary>
    /// <param name="limitBytes">
    /// Memory that exists already cannot be refused, and may exceed the capacity. Above this, connections are closed.
    /// </param>
    public void Resize(long capacityBytes, long limitBytes, long maxPermitBytes)
    {
        lock (clients.Gate)
        {
            CapacityBytes = capacityBytes;
            _limitBytes = limitBytes;
            MaxPermitBytes = maxPermitBytes;
            EnforceLimit();
            GrantWaiting();
        }
    }

    /// <summary>Grows a permit to the given size if there is room now. Otherwise the permit stays as it is.</summary>
    /// <param name="mayEvict">True if the caller cannot wait, so that larger clients give way at once.</param>
    public bool TryGrow(MemoryPermit permit, long bytes, bool mayEvict)
    {
        lock (clients.Gate)
        {
            if (bytes <= permit.Bytes)
            {
                return true;
            }

            if (bytes > MaxPermitBytes || !HasRoom(permit, bytes, mayEvict))
            {
                return false;
            }

            SetSize(permit, bytes);
            return true;
        }
    }

    /// <summary>
    /// Waits until a permit can grow to the given size. Waiters are served in order, but those that do not fit yet are
    /// skipped.
    /// </summary>
    /// <returns>False on timeout, or if the size exceeds <see cref="MaxPermitBytes"/>.</returns>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public async ValueTask<bool> GrowAsync(
        MemoryPermit permit,
        long bytes,
        TimeSpan timeout,
        CancellationToken cancellationToken
    )
    {
        LinkedListNode<Waiter> waiter;
        TaskCompletionSource<bool> granted;
        lock (clients.Gate)
        {
            if (TryGrow(permit, bytes, mayEvict: false))
            {
                return true;
            }

            if (bytes > MaxPermitBytes)
            {
                return false;
            }

            granted = new(TaskCreationOptions.RunContinuationsAsynchronously);
            waiter = _waiting.AddLast(new Waiter(permit, bytes, _sweeps, granted));
            _sweeper ??= clients.Supervisor.StartTimer(Job.MemorySweep, Sweep, SweepInterval, SweepInterval);
        }

        using CancellationTokenSource deadline = new(timeout, clients.Supervisor.Time);
        using CancellationTokenRegistration timingOut = deadline.Token.Register(Leave);
        using CancellationTokenRegistration cancelling = cancellationToken.Register(Leave);
        bool isGranted = await granted.Task;
        if (!isGranted)
        {
            cancellationToken.ThrowIfCancellationRequested();
        }

        return isGranted;

        void Leave() => EndWait(waiter, isGranted: false);
    }

    /// <summary>Grows a permit for memory that exists already. That may evict any connection, even its own.</summary>
    public void Charge(MemoryPermit permit, long bytes)
    {
        lock (clients.Gate)
        {
            SetSize(permit, bytes);
            EnforceLimit();
        }
    }

    /// <inheritdoc cref="MemoryPermit.ShrinkTo"/>
    public void Shrink(MemoryPermit permit, long bytes)
    {
        lock (clients.Gate)
        {
            if (bytes < permit.Bytes)
            {
                permit.Holding.Releases++;
                SetSize(permit, bytes);
                GrantWaiting();
            }
        }
    }

    /// <summary>Sets a holding's <see cref="MemoryHolding.MeasuredBytes"/>. That may evict any connection.</summary>
    public void SetMeasured(MemoryHolding holding, long bytes)
    {
        lock (clients.Gate)
        {
            long hadBytes = holding.Bytes;
            holding.MeasuredBytes = bytes;
            Count(holding, holding.Bytes - hadBytes);
            EnforceLimit();
            if (holding.Bytes < hadBytes)
            {
                GrantWaiting();
            }
        }
    }

    /// <summary>True if a permit could grow to the given size now.</summary>
    /// <param name="mayEvict">See <see cref="TryGrow"/>.</param>
    public bool HasRoom(MemoryPermit permit, long bytes, bool mayEvict)
    {
        lock (clients.Gate)
        {
            while (!Fits(permit, bytes))
            {
                if (!mayEvict || FindVictim() is not { } victim || !IsModestBeside(victim, permit, bytes))
                {
                    return false;
                }

                victim.Connection.Evict();
            }

            return true;
        }
    }

    /// <summary>True if a connection of this client waits for memory.</summary>
    public bool HasWaiterOf(ClientId client)
    {
        lock (clients.Gate)
        {
            return _waiting.Any(waiter => waiter.Permit.Connection.Client == client);
        }
    }

    /// <summary>
    /// Counts a change of a holding for the pool and for its client. The caller holds <see cref="ClientLoads.Gate"/>.
    /// </summary>
    public void Count(MemoryHolding holding, long bytes)
    {
        ConnectionMemory connection = holding.Connection;
        UsedBytes += bytes;
        holding.ChangedAtSweep = _sweeps;
        ClientLoad client = clients.GetOrAdd(connection.Client);
        if (connection.IsEvicted)
        {
            EvictedBytes += bytes;
            client.EvictedBytes += bytes;
        }
        else
        {
            _anonymousBytes += client.Id.HasLogin ? 0 : bytes;
            client.HeldBytes[index] += bytes;
        }

        if (connection.HoldsMemory && !connection.IsEvicted)
        {
            client.Connections.Add(connection);
        }
        else
        {
            client.Connections.Remove(connection);
            clients.ForgetIfUnused(client);
        }
    }

    /// <summary>What a client holds in this pool, in bytes.</summary>
    public long HeldBy(ClientId client) => clients.Find(client)?.HeldBytes[index] ?? 0;

    /// <summary>The threshold. A permit that grows is judged like a new one, without the bytes that it has.</summary>
    private bool Fits(MemoryPermit permit, long bytes)
    {
        long usedBytes = UsedBytes - Math.Min(EvictedBytes, MaxEvictedBytes) - permit.Bytes;
        long freeBytes = CapacityBytes - usedBytes - bytes;
        if (freeBytes < 0 || permit.Connection.IsEvicted)
        {
            return false;
        }

        long clientBytes = HeldBy(permit.Connection.Client) - permit.Bytes;
        long weight = clientBytes + (ConnectionWeight * (permit.Holding.Bytes - permit.Bytes));
        bool leavesRoomForResponses =
            permit.Use != MemoryUse.Request
            || weight <= RequestFactor * (freeBytes + ReservedBytes(MemoryUse.Response));
        return weight <= Factor * freeBytes && leavesRoomForResponses;
    }

    /// <summary>
    /// The connection that is the next to give way: the largest client's largest one, or rather one that stands still.
    /// Null if nobody holds anything.
    /// </summary>
    private MemoryHolding? FindVictim()
    {
        IEnumerable<ClientLoad> candidates = clients.All.Where(client => client.HeldBytes[index] > 0);
        if (AnonymousGoFirst)
        {
            candidates = candidates.Where(client => !client.Id.HasLogin);
        }

        return candidates
            .MaxBy(client => client.HeldBytes[index])
            ?.Connections.Select(connection => connection.HoldingIn(this))
            .Where(holding => holding.Bytes > 0)
            .MaxBy(holding => (StandsStill(holding), holding.Bytes));
    }

    private bool StandsStill(MemoryHolding holding) => _sweeps - holding.ChangedAtSweep > StillSweeps;

    /// <summary>
    /// True if a victim must give way to a connection that asks for more bytes. The victim's client must hold twice as
    /// much, so that two busy clients do not keep closing each other's connections.
    /// </summary>
    private bool IsModestBeside(MemoryHolding victim, MemoryPermit permit, long bytes)
    {
        ClientId client = permit.Connection.Client;
        bool isSmaller = HeldBy(victim.Connection.Client) > 2 * (HeldBy(client) + bytes);
        return MayEvictFor(permit) && (isSmaller || (AnonymousGoFirst && client.HasLogin));
    }

    private bool MayEvictFor(MemoryPermit permit) => !permit.Connection.IsEvicted && EvictedBytes < MaxEvictedBytes;

    /// <summary>
    /// True if a victim must give way to a waiter. One that stands still gives way even to its own client, because all
    /// programs of a machine are one client until they log in.
    /// </summary>
    private bool GivesWay(MemoryHolding victim, Waiter waiter)
    {
        bool isInTheWay = StandsStill(victim) && victim.Bytes > waiter.Permit.Holding.Bytes;
        return _sweeps - waiter.SinceSweep >= 2
            && MayEvictFor(waiter.Permit)
            && (isInTheWay || IsModestBeside(victim, waiter.Permit, waiter.Bytes));
    }

    private void EnforceLimit()
    {
        while (UsedBytes - EvictedBytes > _limitBytes && FindVictim() is { } victim)
        {
            victim.Connection.Evict();
        }
    }

    private void SetSize(MemoryPermit permit, long bytes)
    {
        MemoryHolding holding = permit.Holding;
        long hadBytes = holding.Bytes;
        holding.ReservedBytes += bytes - permit.Bytes;
        _reservedBytesByUse[(int)permit.Use] += bytes - permit.Bytes;
        permit.Bytes = bytes;
        Count(holding, holding.Bytes - hadBytes);
    }

    private void GrantWaiting()
    {
        LinkedListNode<Waiter>? next = _waiting.First;
        while (next is { } waiter)
        {
            next = waiter.Next;
            TryGrant(waiter);
        }
    }

    private void TryGrant(LinkedListNode<Waiter> waiter)
    {
        MemoryPermit permit = waiter.Value.Permit;
        long bytes = waiter.Value.Bytes;
        bool isGranted = TryGrow(permit, bytes, mayEvict: false);
        if (isGranted || bytes > MaxPermitBytes || permit.Connection.IsEvicted)
        {
            EndWait(waiter, isGranted);
        }
    }

    private void EndWait(LinkedListNode<Waiter> waiter, bool isGranted)
    {
        lock (clients.Gate)
        {
            waiter.List?.Remove(waiter);
            waiter.Value.Granted.TrySetResult(isGranted);
        }
    }

    /// <summary>Makes room for those who have waited.</summary>
    private void Sweep()
    {
        lock (clients.Gate)
        {
            _sweeps++;
            GrantWaiting();
            while (
                FindVictim() is { } victim && _waiting.FirstOrDefault(waiter => GivesWay(victim, waiter)) is { } served
            )
            {
                victim.Connection.Evict();

                // This waiter goes first, or the victim's client would take the memory back.
                TryGrant(_waiting.Find(served)!);
            }

            GrantWaiting();
            if (_waiting.Count == 0)
            {
                _sweeper?.Dispose();
                _sweeper = null;
            }
        }
    }

    /// <param name="Bytes">The size that the permit shall have.</param>
    /// <param name="SinceSweep">How many sweeps the pool had made when the wait began.</param>
    private sealed record Waiter(MemoryPermit Permit, long Bytes, long SinceSweep, TaskCompletionSource<bool> Granted);
}
