namespace RaftStore.Cluster.Overload;

/// <summary>
/// What one connection holds in both pools, and the client that pays for it. Code that is about to hold memory acquires
/// a permit first. Streams and buffers are only counted. Thread-safe.
/// </summary>
internal sealed class ConnectionMemory
{
    /// <summary>This much is not counted, so that a connection can always have a short request.</summary>
    public const int FreeBytes = 32 << 10;

    /// <summary>The pool learns of streams and buffers in steps of this size, which saves most of its work.</summary>
    public const int StepBytes = 64 << 10;

    private const int HalfLifeSeconds = 5;

    private readonly MemoryBudget _budget;
    private readonly Action? _abort;
    private readonly MemoryHolding _resident;
    private readonly MemoryHolding _transfers;
    private readonly MemoryPermit _price;
    private long _workBytes;
    private long _bufferBytes;
    private long _recentBytes;
    private long _recentPeriod;

    /// <summary>Creates a connection that holds nothing yet.</summary>
    /// <param name="abort">Ends the connection and its requests. It is called under a lock, and must not block.</param>
    public ConnectionMemory(MemoryBudget budget, ClientId client, Action? abort = null)
    {
        _budget = budget;
        _abort = abort;
        _resident = new MemoryHolding(budget.Resident, this);
        _transfers = new MemoryHolding(budget.Transfers, this);
        _price = NewPermit(MemoryUse.Connection);
        Client = client;
    }

    /// <summary>The last account that used the connection, or else the connection's address.</summary>
    public ClientId Client { get; private set; }

    /// <summary>True once this node has cut the connection off. It gets no more permits then.</summary>
    public bool IsEvicted { get; private set; }

    public bool IsClosed { get; private set; }

    /// <summary>True while the connection counts for its client.</summary>
    public bool HoldsMemory => _resident.Bytes > 0 || _transfers.Bytes > 0;

    /// <summary>The largest request or response, in bytes.</summary>
    public long MaxPermitBytes => _budget.Transfers.MaxPermitBytes;

    /// <summary>
    /// How often a request or a response has released memory. It grows while the client keeps reading.
    /// </summary>
    public long Releases => _transfers.Releases;

    /// <summary>True if this connection, or another one of its client, waits for memory.</summary>
    public bool IsClientWaiting => _budget.Transfers.HasWaiterOf(Client);

    /// <summary>
    /// True if new streams should wait for a moment, because even refusing them takes memory. That is while the pool is
    /// overdrawn and this connection has a part in it, or while its client's evicted connections still hold much.
    /// </summary>
    public bool MustPause =>
        (_transfers.Bytes > 0 && _budget.Transfers.UsedBytes > _budget.Transfers.CapacityBytes)
        || _budget.Clients.Find(Client)?.EvictedBytes > _budget.Transfers.CapacityBytes / 4;

    public Supervisor Supervisor => _budget.Clients.Supervisor;

    /// <summary>The size of the streams that the connection has opened lately. It halves every five seconds.</summary>
    public long RecentStreamBytes => _recentBytes >> (int)Math.Min(Period - _recentPeriod, 63);

    private long Period => (long)Supervisor.Time.GetElapsedTime(0).TotalSeconds / HalfLifeSeconds;

    /// <summary>What the pool must know of the streams and buffers: whole steps.</summary>
    private long MeasuredBytes => RoundUp(CountedBytes);

    /// <summary>
    /// A closed connection stays in memory until its last request has ended, so none of its work is free. Its buffers
    /// no longer count, because Kestrel does not return them all.
    /// </summary>
    private long CountedBytes =>
        Volatile.Read(ref _workBytes) + (IsClosed ? 0 : Volatile.Read(ref _bufferBytes) - FreeBytes);

    public MemoryHolding HoldingIn(MemoryPool pool) => pool == _budget.Resident ? _resident : _transfers;

    /// <summary>Charges the connection's flat price, until <see cref="Close"/>.</summary>
    public void Open(long priceBytes) => _budget.Resident.Charge(_price, priceBytes);

    /// <summary>Releases the flat price and the buffers. Work and permits last until their requests end.</summary>
    public void Close()
    {
        IsClosed = true;
        _price.Dispose();
        Report();
    }

    /// <summary>
    /// Records who sends a request. An account stays on record, or it could get a second share of memory by leaving out
    /// its credentials.
    /// </summary>
    public void NoteClient(ClientId client)
    {
        if (client.HasLogin && client.Account != Client.Account)
        {
            Reassign(() => Client = client);
        }
    }

    /// <summary>Adds to <see cref="RecentStreamBytes"/>. A race may lose an addition, which is harmless.</summary>
    public void NoteStreams(long bytes)
    {
        _recentBytes = RecentStreamBytes + bytes;
        _recentPeriod = Period;
    }

    /// <summary>Cuts the connection off, because its memory is needed.</summary>
    public void Evict()
    {
        lock (_budget.Clients.Gate)
        {
            if (!IsEvicted)
            {
                Reassign(() => IsEvicted = true);
                _abort?.Invoke();
            }
        }
    }

    /// <summary>Creates a permit without bytes.</summary>
    public MemoryPermit NewPermit(MemoryUse use) =>
        new(use is MemoryUse.Connection or MemoryUse.Watch ? _resident : _transfers, use);

    /// <summary>Acquires a permit if there is room now; otherwise returns null.</summary>
    /// <param name="mayEvict">See <see cref="MemoryPool.TryGrow"/>.</param>
    public MemoryPermit? TryAcquire(MemoryUse use, long bytes, bool mayEvict = true)
    {
        MemoryPermit permit = NewPermit(use);
        return permit.TryGrowTo(bytes, mayEvict) ? permit : null;
    }

    /// <summary>Waits for a permit for a request or a response.</summary>
    /// <returns>Null on timeout, or if the size exceeds <see cref="MaxPermitBytes"/>.</returns>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public async ValueTask<MemoryPermit?> AcquireAsync(
        MemoryUse use,
        long bytes,
        TimeSpan timeout,
        CancellationToken cancellationToken
    )
    {
        MemoryPermit permit = NewPermit(use);
        return await permit.GrowToAsync(bytes, timeout, cancellationToken) ? permit : null;
    }

    /// <summary>Counts new work, such as a stream, if there is room. Release it with <see cref="AddWork"/>.</summary>
    public bool TryAddWork(long bytes)
    {
        // Ask even if the present step has room, because memory that could not be refused may have begun that step.
        long neededBytes = RoundUp(CountedBytes + bytes);
        long missingBytes = Math.Max(0, neededBytes - _transfers.Bytes);
        if (
            neededBytes > _transfers.ReservedBytes
            && !_budget.Transfers.HasRoom(NewPermit(MemoryUse.Request), missingBytes, mayEvict: true)
        )
        {
            return false;
        }

        AddWork(bytes);
        return true;
    }

    /// <summary>Counts work that has begun. Negative bytes are released.</summary>
    public void AddWork(long bytes)
    {
        Interlocked.Add(ref _workBytes, bytes);
        Report();
    }

    /// <summary>Counts bytes that were received, or wait to be sent. Negative bytes are released.</summary>
    public void AddBuffer(long bytes)
    {
        Interlocked.Add(ref _bufferBytes, bytes);
        Report();
    }

    private void Report()
    {
        // Check again afterwards, because another thread may have counted meanwhile, and compared with the old value.
        while (MeasuredBytes != _transfers.MeasuredBytes)
        {
            _budget.Transfers.SetMeasured(_transfers, MeasuredBytes);
        }
    }

    private static long RoundUp(long countedBytes) =>
        (Math.Max(0, countedBytes) + StepBytes - 1) / StepBytes * StepBytes;

    /// <summary>Changes who pays for the connection, and moves its bytes there.</summary>
    private void Reassign(Action change)
    {
        lock (_budget.Clients.Gate)
        {
            _budget.Resident.Count(_resident, -_resident.Bytes);
            _budget.Transfers.Count(_transfers, -_transfers.Bytes);
            if (_budget.Clients.Find(Client) is { } previous)
            {
                previous.Connections.Remove(this);
                _budget.Clients.ForgetIfUnused(previous);
            }

            change();
            _budget.Resident.Count(_resident, _resident.Bytes);
            _budget.Transfers.Count(_transfers, _transfers.Bytes);
        }
    }
}
