namespace RaftStore.Cluster.Limits;

/// <summary>
/// A transfer that holds permits until the client has sent or read its data: a connection, or a request that is
/// arriving.
/// </summary>
internal interface IEvictable
{
    /// <summary>The number of bytes transferred so far.</summary>
    long SentBytes { get; }

    /// <summary>False while the transfer waits for this node, and not for the client.</summary>
    bool WaitsForClient => true;

    /// <summary>The account or address that this owner belongs to. All owners of one client share a limit.</summary>
    object Client => this;

    /// <summary>Ends the transfer, which releases its permits. Must not block.</summary>
    void Evict();

    /// <summary>
    /// Tells an owner that its permits have grown, or shrunk if the bytes are negative. Must not take a lock.
    /// </summary>
    void NoteHeld(long bytes)
    {
        // Most owners keep no count.
    }

    /// <summary>Follows a negative <see cref="NoteHeld"/>, outside the limiter's lock.</summary>
    void NoteReleased()
    {
        // Most owners keep no count.
    }
}

/// <summary>
/// Enforces one of the shares of the <see cref="MemoryBudget"/>. Code that is about to hold memory for a client
/// acquires a permit first. Thread-safe.
/// </summary>
/// <remarks>
/// <para>
/// A client gets another permit only while it holds at most <see cref="ThresholdFactor"/> times the free bytes, so it
/// always leaves some to the others.
/// </para>
/// <para>
/// A permit is oversized if it exceeds a quarter of the capacity. Oversized permits and bursts come from a pool that
/// several limiters share.
/// </para>
/// <para>
/// A transfer that has stalled is evicted if another owner needs its memory, unless that owner's client holds more. So
/// a greedy client cannot get a modest one evicted.
/// </para>
/// </remarks>
internal sealed class MemoryLimiter
{
    /// <summary>One client may hold seven eighths of the shared pool.</summary>
    public const int OversizedFactor = 7;

    /// <summary>
    /// Bursts stop at three quarters of the shared pool, so that a client's requests leave room for their responses.
    /// </summary>
    private const int BurstFactor = 3;

    /// <summary>20 kB/s, which a poor mobile link still reaches.</summary>
    private const int MinBytesPerMs = 20;

    /// <summary>
    /// A transfer has stalled after this many consecutive checks without progress. Checks are counted instead of
    /// elapsed time, so that a pause of this process does not cause evictions.
    /// </summary>
    private const int MaxStalledSweeps = 6;

    private readonly int _stallTimeoutMs;
    private readonly MemoryPool _own = new();
    private readonly MemoryPool _shared;

    /// <summary>
    /// Allocated memory that did not fit. It is counted apart, so that it does not take the room that the thresholds
    /// leave to other clients.
    /// </summary>
    private readonly MemoryPool _overdrafts = new();

    private readonly LinkedList<Permit> _transfers = [];
    private readonly LinkedList<(Permit Permit, long Bytes, TaskCompletionSource<Permit?> Granted)> _waiting = [];

    /// <summary>The demand for each pool since the last sweep: the refused permit whose client holds least.</summary>
    private readonly Dictionary<MemoryPool, Permit> _refused = [];

    private long _usedBytes;
    private bool _usesShared;

    /// <summary>
    /// The highest <see cref="MaxPermitBytes"/> so far. A caller may have checked its size before the limit fell, and
    /// must not wait forever.
    /// </summary>
    private long _ceilingBytes;

    private ITimer? _sweeper;
    private int _sweepsLeft;

    /// <summary>Creates a limiter without capacity. Create all limiters of a pool before using any.</summary>
    /// <param name="supervisor">Runs the timers.</param>
    /// <param name="shared">The pool for oversized permits and bursts, if there are any.</param>
    /// <param name="stallTimeoutMs">
    /// A transfer has stalled if it was slower than <see cref="MinBytesPerMs"/> for this long.
    /// </param>
    public MemoryLimiter(Supervisor supervisor, MemoryPool? shared = null, int stallTimeoutMs = 3000)
    {
        Supervisor = supervisor;
        _shared = shared ?? new();
        _stallTimeoutMs = stallTimeoutMs;
        _own.Limiters.Add(this);
        _shared.Limiters.Add(this);
    }

    /// <summary>Runs the timers, and the evictions.</summary>
    public Supervisor Supervisor { get; }

    /// <summary>The memory that no other limiter can take, in bytes.</summary>
    public long CapacityBytes => _own.CapacityBytes;

    /// <summary>
    /// The maximum size of a permit, in bytes. Check it before asking for a permit whose size the client controls.
    /// </summary>
    public long MaxPermitBytes { get; private set; }

    /// <summary>The most memory that one client may hold, as a multiple of the free bytes.</summary>
    public int ThresholdFactor { get; init; } = 3;

    /// <summary>
    /// A fraction of the capacity that is kept for owners that hold at most <c>HeldBytes</c>. Many greedy owners then
    /// still leave room for a modest one.
    /// </summary>
    public (double Fraction, long HeldBytes) Reserve { get; init; }

    /// <summary>
    /// True to serve the newest waiter first. A burst of requests that never finish then does not delay the requests
    /// after it.
    /// </summary>
    public bool ServesNewestFirst { get; init; }

    /// <summary>
    /// True if permits of any size may come from the shared pool when the capacity is in use. That is for callers that
    /// cannot wait long.
    /// </summary>
    public bool AllowsBursts { get; init; }

    /// <summary>The total size of all granted permits, in bytes.</summary>
    public long UsedBytes => Volatile.Read(ref _usedBytes);

    private Lock Gate => _shared.Gate;

    /// <summary>Sets the limits. Permits that are already granted stay valid.</summary>
    /// <param name="maxPermitBytes">The largest permit from the shared pool; 0 not to use that pool.</param>
    public void Resize(long capacityBytes, long maxPermitBytes = 0)
    {
        lock (Gate)
        {
            _own.CapacityBytes = capacityBytes;
            _usesShared = maxPermitBytes > 0;
            MaxPermitBytes = _usesShared ? maxPermitBytes : capacityBytes;
            _overdrafts.CapacityBytes = MaxPermitBytes;
            _ceilingBytes = Math.Max(_ceilingBytes, MaxPermitBytes);
            GrantWaiting();
        }
    }

    /// <summary>The bytes of the capacity that an owner or a client holds.</summary>
    public long HeldBy(object holder)
    {
        lock (Gate)
        {
            return _own.HeldBy(new Permit(this, holder, transfer: null)).OfOwner;
        }
    }

    /// <summary>Acquires a permit if there is capacity now; otherwise returns null.</summary>
    /// <param name="transfer">
    /// What to evict if it stalls. The default is the owner, if the owner is an <see cref="IEvictable"/>.
    /// </param>
    public Permit? TryAcquire(object owner, long bytes, IEvictable? transfer = null)
    {
        Permit permit = new(this, owner, transfer);
        return permit.TryGrowTo(bytes) ? permit : null;
    }

    /// <summary>
    /// Counts allocated memory after <see cref="TryAcquire"/> has refused it. The owner is evicted as soon as it has
    /// stalled.
    /// </summary>
    /// <returns>
    /// Null if the client has its share of the overdrafts too, which together stay below <see cref="MaxPermitBytes"/>.
    /// </returns>
    public Permit? TryOverdraw(IEvictable owner, long bytes)
    {
        Permit permit = new(this, owner, transfer: null);
        lock (Gate)
        {
            if (!_overdrafts.Fits(permit, bytes, OversizedFactor))
            {
                return null;
            }

            permit.Pool = _overdrafts;
            Count(permit, bytes);
            permit.NoteHeld(bytes);
            return permit;
        }
    }

    /// <summary>
    /// Waits for a permit. Waiters are served in order, but those whose request does not fit yet are skipped.
    /// </summary>
    /// <returns>Null on timeout, or if the request can never fit.</returns>
    public ValueTask<Permit?> AcquireAsync(
        object owner,
        long bytes,
        TimeSpan timeout,
        CancellationToken cancellationToken
    ) => AcquireAsync(owner, bytes, transfer: null, timeout, cancellationToken);

    /// <inheritdoc cref="AcquireAsync(object, long, TimeSpan, CancellationToken)"/>
    public async ValueTask<Permit?> AcquireAsync(
        object owner,
        long bytes,
        IEvictable? transfer,
        TimeSpan timeout,
        CancellationToken cancellationToken
    )
    {
        Permit permit = new(this, owner, transfer);
        LinkedListNode<(Permit Permit, long Bytes, TaskCompletionSource<Permit?> Granted)> waiter;
        TaskCompletionSource<Permit?> granted;
        lock (Gate)
        {
            if (TryGrant(permit, bytes) is var isGranted && (isGranted || bytes > _ceilingBytes))
            {
                return isGranted ? permit : null;
            }

            granted = new(TaskCreationOptions.RunContinuationsAsynchronously);
            waiter = ServesNewestFirst
                ? _waiting.AddFirst((permit, bytes, granted))
                : _waiting.AddLast((permit, bytes, granted));
        }

        using CancellationTokenSource deadline = new(timeout, Supervisor.Time);
        using CancellationTokenRegistration timingOut = deadline.Token.Register(Leave);
        using CancellationTokenRegistration cancelling = cancellationToken.Register(Leave);
        return await granted.Task
            ?? (
                cancellationToken.IsCancellationRequested
                    ? throw new OperationCanceledException(cancellationToken)
                    : null
            );

        void Leave()
        {
            lock (Gate)
            {
                waiter.List?.Remove(waiter);
                granted.TrySetResult(null);
            }
        }
    }

    /// <summary>Makes all limiters of a pool look for stalled transfers in it.</summary>
    private static void NoteDemand(MemoryPool pool, Permit permit)
    {
        foreach (MemoryLimiter limiter in pool.Limiters)
        {
            if (
                !limiter._refused.TryGetValue(pool, out Permit? other)
                || pool.HeldBy(permit).CompareTo(pool.HeldBy(other)) < 0
            )
            {
                limiter._refused[pool] = permit;
            }

            // Sweeps go on for a while, so that a client that is refused and tries again later finds the stalled
            // transfers known.
            var interval = TimeSpan.FromMilliseconds(limiter._stallTimeoutMs / MaxStalledSweeps);
            limiter._sweeper ??= limiter.Supervisor.StartTimer(Job.MemorySweep, limiter.Sweep, interval, interval);
            limiter._sweepsLeft = 2 * MaxStalledSweeps;
        }
    }

    /// <summary>Sets the size of a permit if the new size fits; otherwise notes the demand.</summary>
    private bool TryGrant(Permit permit, long bytes)
    {
        if (bytes > _ceilingBytes)
        {
            return false;
        }

        long hadBytes = permit.Bytes;
        bool isOversized = _usesShared && bytes > CapacityBytes / 4;
        bool mayBorrow = isOversized || (_usesShared && AllowsBursts);
        Count(permit, -hadBytes);
        MemoryPool? pool = FindPool(permit, bytes, isOversized, mayBorrow);
        permit.Pool = pool ?? permit.Pool;
        Count(permit, pool is null ? hadBytes : bytes);
        permit.NoteHeld(permit.Bytes - hadBytes);
        if (pool is null && !isOversized)
        {
            NoteDemand(_own, permit);
        }

        if (pool is null && mayBorrow)
        {
            NoteDemand(_shared, permit);
        }

        return pool is not null;
    }

    /// <summary>The pool that has room for a permit, preferably the limiter's own; null if there is none.</summary>
    private MemoryPool? FindPool(Permit permit, long bytes, bool isOversized, bool mayBorrow)
    {
        if (!isOversized)
        {
            long reserveBytes = (long)(CapacityBytes * Reserve.Fraction);
            if (_own.Fits(permit, bytes, ThresholdFactor, (reserveBytes, Reserve.HeldBytes)))
            {
                return _own;
            }
        }

        if (!mayBorrow)
        {
            return null;
        }

        int factor = isOversized ? OversizedFactor : BurstFactor;
        bool fitsShared = _shared.UsedBytes == 0 || _shared.Fits(permit, bytes, factor, countsItself: true);
        return fitsShared ? _shared : null;
    }

    private void Count(Permit permit, long bytes)
    {
        if (bytes == 0)
        {
            return;
        }

        permit.Bytes += bytes;
        _usedBytes += bytes;
        permit.Pool.Add(permit, bytes);
        if (permit.Bytes == 0)
        {
            permit.Node?.List?.Remove(permit.Node);
        }
        else if (permit.Transfer is not null && permit.Node?.List is null)
        {
            _transfers.AddLast(permit.Node ??= new(permit));
        }
    }

    private void GrantWaiting()
    {
        for (var waiter = _waiting.First; waiter is not null; )
        {
            var next = waiter.Next;
            if (TryGrant(waiter.Value.Permit, waiter.Value.Bytes))
            {
                _waiting.Remove(waiter);
                waiter.Value.Granted.SetResult(waiter.Value.Permit);
            }

            waiter = next;
        }
    }

    private void Sweep()
    {
        Permit[] victims;
        lock (Gate)
        {
            // Those who still wait renew their demand here.
            GrantWaiting();
            victims =
            [
                .. _transfers.Where(permit =>
                    permit.CheckStalled() && (permit.Pool == _overdrafts || IsWanted(permit))
                ),
            ];
            _refused.Clear();
            if (--_sweepsLeft <= 0)
            {
                _sweeper?.Dispose();
                _sweeper = null;
            }
        }

        // An eviction may run the rest of its request at once. That takes the connection's locks, and releases permits,
        // even those of other victims.
        foreach (Permit victim in victims.Where(permit => permit.Bytes > 0))
        {
            Supervisor.TryRun(Job.Request, victim.Transfer!.Evict);
        }

        bool IsWanted(Permit permit) =>
            _refused.TryGetValue(permit.Pool, out Permit? refused)
            && !refused.Owner.Equals(permit.Owner)
            && permit.Pool.HeldBy(permit).OfClient >= permit.Pool.HeldBy(refused).OfClient;
    }

    private bool HasProgressed(long bytes) => bytes >= (long)_stallTimeoutMs * MinBytesPerMs;

    /// <summary>
    /// Reserved memory. Disposing of the permit releases it. Only the limiter may set the properties, under its lock.
    /// </summary>
    internal sealed class Permit(MemoryLimiter limiter, object owner, IEvictable? transfer) : IDisposable
    {
        private long _sentBytes = (transfer ?? owner as IEvictable)?.SentBytes ?? 0;
        private int _stalledSweeps;

        public long Bytes { get; internal set; }

        internal object Owner => owner;

        /// <summary>The owner's client when the permit was requested, or else the owner itself.</summary>
        internal object Client { get; } = (owner as IEvictable)?.Client ?? owner;

        internal bool HasClient => Client != Owner;

        internal IEvictable? Transfer => transfer ?? owner as IEvictable;

        internal MemoryPool Pool { get; set; } = limiter._own;

        internal LinkedListNode<Permit>? Node { get; set; }

        /// <summary>
        /// Grows the permit to the given size if there is capacity now. Otherwise the permit stays as it is.
        /// </summary>
        public bool TryGrowTo(long bytes)
        {
            lock (limiter.Gate)
            {
                return bytes <= Bytes || limiter.TryGrant(this, bytes);
            }
        }

        /// <summary>Shrinks the permit to the given size, and releases the remaining bytes.</summary>
        public void ShrinkTo(long keptBytes)
        {
            lock (limiter.Gate)
            {
                if (keptBytes >= Bytes)
                {
                    return;
                }

                NoteHeld(keptBytes - Bytes);
                limiter.Count(this, keptBytes - Bytes);
                Pool.Limiters.ForEach(sharing => sharing.GrantWaiting());
            }

            (owner as IEvictable)?.NoteReleased();
        }

        /// <inheritdoc/>
        public void Dispose() => ShrinkTo(0);

        internal void NoteHeld(long bytes) => (owner as IEvictable)?.NoteHeld(bytes);

        /// <summary>Counts a sweep, and returns true if the transfer has stalled.</summary>
        internal bool CheckStalled()
        {
            long sentBytes = Transfer!.SentBytes;
            bool isFine = !Transfer.WaitsForClient || limiter.HasProgressed(sentBytes - _sentBytes);
            if (isFine)
            {
                _sentBytes = sentBytes;
                _stalledSweeps = 0;
            }
            else
            {
                _stalledSweeps++;
            }

            return _stalledSweeps > MaxStalledSweeps;
        }
    }
}
