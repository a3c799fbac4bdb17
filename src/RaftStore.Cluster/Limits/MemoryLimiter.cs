namespace RaftStore.Cluster.Limits;

/// <summary>A transfer that holds permits until the client has sent or read its data: a connection, or a request that is arriving.</summary>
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
}

/// <summary>Enforces one of the shares of the <see cref="MemoryBudget"/>. Code that is about to hold memory for a client acquires a permit first.
/// Thread-safe.</summary>
/// <remarks>
/// <para>A client gets another permit only while it holds at most <see cref="ThresholdFactor"/> times the free bytes, so it always leaves some to the others.
/// This is known as a dynamic threshold (Choudhury and Hahne, 1998). The same rule divides a client's share among its owners, such as connections.</para>
/// <para>A permit is oversized if it exceeds a quarter of the capacity. Oversized permits have their own memory, which one owner uses at a time.</para>
/// <para>A transfer that has stalled is evicted if another owner needs its memory, unless that owner's client holds more. So a greedy client cannot get a
/// modest one evicted.</para>
/// </remarks>
/// <param name="time">The clock of all timeouts.</param>
/// <param name="stallTimeoutMs">A transfer has stalled if it was slower than <see cref="MinBytesPerMs"/> for this long.</param>
internal sealed class MemoryLimiter(TimeProvider time, int stallTimeoutMs = 3000)
{
    /// <summary>20 kB/s, which a poor mobile link still reaches.</summary>
    private const int MinBytesPerMs = 20;

    /// <summary>A transfer has stalled after this many consecutive checks without progress. Checks are counted instead of elapsed time, so that a pause of this
    /// process does not cause evictions.</summary>
    private const int MaxStalledSweeps = 6;

    private readonly Lock _gate = new();

    /// <summary>The bytes of each owner and each client, without oversized permits.</summary>
    private readonly Dictionary<object, long> _heldBytes = [];

    private readonly LinkedList<Permit> _transfers = [];
    private readonly LinkedList<(Permit Permit, long Bytes, TaskCompletionSource<Permit?> Granted)> _waiting = [];
    private long _usedBytes;
    private long _oversizedBytes;
    private object? _oversizedOwner;
    private bool _grantsOversized;

    /// <summary>The highest <see cref="MaxPermitBytes"/> so far. A caller may have checked its size before the limit fell, and must not wait forever.</summary>
    private long _ceilingBytes;

    // The demand since the last sweep: the refused permit whose client holds least, and whether another owner wanted the memory for oversized permits.
    private Permit? _refused;
    private bool _isOversizedWanted;

    private ITimer? _sweeper;
    private int _sweepsLeft;

    /// <summary>The memory for permits that are not oversized, in bytes.</summary>
    public long CapacityBytes { get; private set; }

    /// <summary>The maximum size of a permit, in bytes. Check it before asking for a permit whose size the client controls.</summary>
    public long MaxPermitBytes { get; private set; }

    /// <summary>The most memory that one client may hold, as a multiple of the free bytes.</summary>
    public int ThresholdFactor { get; init; } = 3;

    /// <summary>True to keep an eighth of the capacity for the first permit of each owner. Many busy owners then still leave room for another.</summary>
    public bool KeepsReserve { get; init; }

    /// <summary>True to serve the newest waiter first. A burst of requests that never finish then does not delay the requests after it.</summary>
    public bool ServesNewestFirst { get; init; }

    /// <summary>The total size of all granted permits, in bytes.</summary>
    public long UsedBytes => Volatile.Read(ref _usedBytes);

    /// <summary>Sets the limits. Permits that are already granted stay valid.</summary>
    /// <param name="oversizedBytes">The memory for oversized permits; 0 if there are none.</param>
    public void Resize(long capacityBytes, long oversizedBytes = 0)
    {
        lock (_gate)
        {
            (CapacityBytes, _grantsOversized) = (capacityBytes, oversizedBytes > 0);
            MaxPermitBytes = _grantsOversized ? oversizedBytes : capacityBytes;
            _ceilingBytes = Math.Max(_ceilingBytes, MaxPermitBytes);
            GrantWaiting();
        }
    }

    /// <summary>Acquires a permit if there is capacity now; otherwise returns null.</summary>
    /// <param name="transfer">What to evict if it stalls. The default is the owner, if the owner is an <see cref="IEvictable"/>.</param>
    public Permit? TryAcquire(object owner, long bytes, IEvictable? transfer = null)
    {
        Permit permit = new(this, owner, transfer);
        return permit.TryGrowTo(bytes) ? permit : null;
    }

    /// <summary>Counts memory that is already allocated, even if it does not fit. If it does not, the owner is evicted as soon as it has stalled.</summary>
    public Permit AcquireAnyway(IEvictable owner, long bytes)
    {
        Permit permit = new(this, owner, transfer: null);
        lock (_gate)
        {
            permit.IsOverdraft = !TryGrant(permit, bytes);
            Count(permit, bytes - permit.Bytes);
        }

        return permit;
    }

    /// <summary>Waits for a permit. Waiters are served in order, but those whose request does not fit yet are skipped.</summary>
    /// <returns>Null on timeout, or if the request can never fit.</returns>
    public ValueTask<Permit?> AcquireAsync(object owner, long bytes, TimeSpan timeout, CancellationToken cancellationToken) =>
        AcquireAsync(owner, bytes, transfer: null, timeout, cancellationToken);

    /// <inheritdoc cref="AcquireAsync(object, long, TimeSpan, CancellationToken)"/>
    public async ValueTask<Permit?> AcquireAsync(object owner, long bytes, IEvictable? transfer, TimeSpan timeout, CancellationToken cancellationToken)
    {
        Permit permit = new(this, owner, transfer);
        LinkedListNode<(Permit Permit, long Bytes, TaskCompletionSource<Permit?> Granted)> waiter;
        TaskCompletionSource<Permit?> granted;
        lock (_gate)
        {
            if (TryGrant(permit, bytes) is var isGranted && (isGranted || bytes > _ceilingBytes))
            {
                return isGranted ? permit : null;
            }

            granted = new(TaskCreationOptions.RunContinuationsAsynchronously);
            waiter = ServesNewestFirst ? _waiting.AddFirst((permit, bytes, granted)) : _waiting.AddLast((permit, bytes, granted));
        }

        using CancellationTokenSource deadline = new(timeout, time);
        using CancellationTokenRegistration timingOut = deadline.Token.Register(Leave);
        using CancellationTokenRegistration cancelling = cancellationToken.Register(Leave);
        return await granted.Task ?? (cancellationToken.IsCancellationRequested ? throw new OperationCanceledException(cancellationToken) : null);

        void Leave()
        {
            lock (_gate)
            {
                waiter.List?.Remove(waiter);
                granted.TrySetResult(null);
            }
        }
    }

    private long HeldBy(object ownerOrClient) => _heldBytes.GetValueOrDefault(ownerOrClient);

    private (long OfClient, long OfOwner) HeldBy(Permit permit) => (HeldBy(permit.Client), HeldBy(permit.Owner));

    /// <summary>Sets the size of a permit if the new size fits; otherwise notes the demand.</summary>
    private bool TryGrant(Permit permit, long bytes)
    {
        long hadBytes = permit.Bytes;
        bool isOversized = _grantsOversized && bytes > CapacityBytes / 4;
        Count(permit, -hadBytes);
        bool isOthers = _oversizedOwner?.Equals(permit.Owner) == false;
        bool fits = isOversized ? !isOthers && _oversizedBytes + bytes <= (_oversizedBytes == 0 ? _ceilingBytes : MaxPermitBytes) : Fits(permit, bytes);
        permit.IsOversized = fits ? isOversized : permit.IsOversized;
        Count(permit, fits ? bytes : hadBytes);
        if (!fits && bytes <= _ceilingBytes)
        {
            _isOversizedWanted |= isOversized && isOthers;
            _refused = !isOversized && (_refused is null || HeldBy(permit).CompareTo(HeldBy(_refused)) < 0) ? permit : _refused;

            // Sweeps go on for a while, so that a client that is refused and tries again later finds the stalled transfers known.
            var interval = TimeSpan.FromMilliseconds(stallTimeoutMs / MaxStalledSweeps);
            _sweeper ??= time.CreateTimer(_ => Sweep(), state: null, interval, interval);
            _sweepsLeft = 2 * MaxStalledSweeps;
        }

        return fits;
    }

    private bool Fits(Permit permit, long bytes)
    {
        (long clientBytes, long ownerBytes) = HeldBy(permit);
        long freeBytes = CapacityBytes - (_usedBytes - _oversizedBytes) - (KeepsReserve && ownerBytes > 0 ? CapacityBytes / 8 : 0);
        long clientFreeBytes = ((freeBytes * ThresholdFactor) - clientBytes) / (ThresholdFactor + 1);
        return (freeBytes - bytes) * ThresholdFactor >= clientBytes
            && (ownerBytes == 0 || !permit.HasClient || (clientFreeBytes - bytes) * ThresholdFactor >= ownerBytes);
    }

    private void Count(Permit permit, long bytes)
    {
        if (bytes == 0)
        {
            return;
        }

        permit.Bytes += bytes;
        _usedBytes += bytes;
        if (permit.IsOversized)
        {
            _oversizedBytes += bytes;
            _oversizedOwner = _oversizedBytes == 0 ? null : _oversizedOwner ?? permit.Owner;
        }
        else
        {
            Add(permit.Owner, bytes);
            Add(permit.Client, permit.HasClient ? bytes : 0);
        }

        if (permit.Bytes == 0)
        {
            permit.Node?.List?.Remove(permit.Node);
        }
        else if (permit.Transfer is not null && permit.Node?.List is null)
        {
            _transfers.AddLast(permit.Node ??= new(permit));
        }

        void Add(object holder, long added)
        {
            if ((_heldBytes[holder] = HeldBy(holder) + added) == 0)
            {
                _heldBytes.Remove(holder);
            }
        }
    }

    private void GrantWaiting()
    {
        for (var waiter = _waiting.First; waiter is not null;)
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
        lock (_gate)
        {
            // Those who still wait renew their demand here.
            GrantWaiting();
            Permit[] victims = [.. _transfers.Where(permit => permit.CheckStalled() && (permit.IsOverdraft || IsWanted(permit)))];
            (_refused, _isOversizedWanted) = (null, false);
            if (--_sweepsLeft <= 0)
            {
                _sweeper?.Dispose();
                _sweeper = null;
            }

            // An eviction may release permits at once, even those of other victims.
            foreach (Permit victim in victims.Where(permit => permit.Bytes > 0))
            {
                victim.Transfer!.Evict();
            }
        }

        bool IsWanted(Permit permit) => permit.IsOversized ? _isOversizedWanted
            : _refused is not null && !_refused.Owner.Equals(permit.Owner) && HeldBy(permit.Client) >= HeldBy(_refused.Client);
    }

    private bool HasProgressed(long bytes) => bytes >= (long)stallTimeoutMs * MinBytesPerMs;

    /// <summary>Reserved memory. Disposing of the permit releases it. Only the limiter may set the properties, under its lock.</summary>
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

        internal bool IsOversized { get; set; }

        internal bool IsOverdraft { get; set; }

        internal LinkedListNode<Permit>? Node { get; set; }

        /// <summary>Grows the permit to the given size if there is capacity now. Otherwise the permit stays as it is.</summary>
        public bool TryGrowTo(long bytes)
        {
            lock (limiter._gate)
            {
                return bytes <= Bytes || limiter.TryGrant(this, bytes);
            }
        }

        /// <summary>Shrinks the permit to the given size, and releases the remaining bytes.</summary>
        public void ShrinkTo(long keptBytes)
        {
            lock (limiter._gate)
            {
                if (keptBytes < Bytes)
                {
                    limiter.Count(this, keptBytes - Bytes);
                    limiter.GrantWaiting();
                }
            }
        }

        /// <inheritdoc/>
        public void Dispose() => ShrinkTo(0);

        /// <summary>Counts a sweep, and returns true if the transfer has stalled.</summary>
        internal bool CheckStalled()
        {
            long sentBytes = Transfer!.SentBytes;
            bool isFine = !Transfer.WaitsForClient || limiter.HasProgressed(sentBytes - _sentBytes);
            (_sentBytes, _stalledSweeps) = isFine ? (sentBytes, 0) : (_sentBytes, _stalledSweeps + 1);
            return _stalledSweeps > MaxStalledSweeps;
        }
    }
}
