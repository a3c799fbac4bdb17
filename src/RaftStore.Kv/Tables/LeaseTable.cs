using System.Collections.Immutable;
using System.Text.Unicode;
using RaftStore.Kv.Locks;

namespace RaftStore.Kv.Tables;

/// <summary>
/// All leases. A key refers to its lease, and a lease lists its keys. Snapshots store only each key's lease id; the
/// lists are rebuilt on loading.
/// </summary>
/// <remarks>A lease expires once its TTL has passed since its last renewal. Clients cannot renew while there is no
/// leader, so each new leader extends all leases. The table records when the leases were extended, and no lease expires
/// for a grace period after that time (<see cref="LeaseExtension"/>).
/// <para>
/// Extending the leases does not update the expiry queue. The expiry time recorded in the queue can be earlier than a
/// lease's real expiry time, but never later. When a lease with an outdated expiry time reaches the head of the queue,
/// the lease is requeued with its real expiry time. A lease expires only when it is at the head of the queue with its
/// real expiry time, so no other lease can be due earlier. All nodes expire leases in the same order, even if their
/// expiry queues differ.
/// </para>
/// <para>
/// A lease is <i>renewed in memory</i> if the leader renews it without log entries. It then waits at the end of
/// the queue, with the time <see cref="long.MaxValue"/>. A <i>session</i> is a lease under which a client numbers its
/// writes; see <see cref="KvLease.IsSession"/>.
/// </para>
/// </remarks>
internal sealed class LeaseTable : StateTable
{
    private const long OverheadBytes = 128;

    private readonly SortedSet<(long QueuedExpiryMs, long Id)> _expiryQueue = [];
    private ImmutableSortedDictionary<long, KvLease> _leases = ImmutableSortedDictionary<long, KvLease>.Empty;
    private readonly SortedDictionary<long, int> _countByOwner = [];
    private UInt128 _hashSum;
    private LeaseExtension _extension;

    // The result of Freeze; null after a change.
    private LeasesView? _view;

    // The id of the last lease that was read from a snapshot.
    private long? _lastRestored;

    // The sum of the leases' VariableBytes.
    private long _variableBytes;

    /// <inheritdoc/>
    internal override long StoredBytes => _leases.Count * LeasesView.StoredBytesEach;

    /// <summary>
    /// The extra bytes that count towards the quota: the leases' copies of their keys, their lock owners, and an
    /// overhead per lease.
    /// </summary>
    internal long ExtraBytes => _variableBytes + (_leases.Count * OverheadBytes);

    internal int Count => _leases.Count;

    /// <summary>
    /// The earliest cluster time at which a lease may end; <see cref="long.MaxValue"/> if all leases are renewed in
    /// memory.
    /// </summary>
    internal long FirstEndMs => _expiryQueue.Count == 0 ? long.MaxValue : _expiryQueue.Min.QueuedExpiryMs;

    /// <summary>The Raft term in which a new leader last extended all leases; 0 if that has never happened.</summary>
    internal long Term => _extension.Term;

    /// <summary>How many grants and renewals this table has seen. This counter is not replicated.</summary>
    internal long Starts { get; private set; }

    /// <inheritdoc cref="Store.KvStore.LeaseObserver"/>
    internal Action<KvLease, bool>? Observer { get; set; }

    internal override TableView Freeze() =>
        _view ??= new LeasesView(_leases, _extension, _hashSum) { MemoryBytes = StoredBytes + _variableBytes };

    /// <summary>The lease with that id; null if there is none.</summary>
    internal KvLease? Find(long id) => _leases.GetValueOrDefault(id);

    /// <summary>
    /// True if an account may create the given number of additional leases. A limit of 0 means no limit.
    /// </summary>
    internal bool Allow(KvLimits limits, long account, int more = 1) =>
        limits.MaxClientLeases == 0
        || more == 0
        || _countByOwner.GetValueOrDefault(account) + more <= limits.MaxClientLeases;

    /// <summary>
    /// True if an existing lease may get this many more keys. Its end deletes them all at once and cannot be refused,
    /// so it may cost only as much as one request. The last write may take it past its bytes.
    /// </summary>
    internal bool HasRoom(KvLimits limits, long id, int moreKeys) =>
        _leases[id].CostToEnd(moreKeys) <= limits.MaxRequestCost;

    /// <summary>The first unused id at or above the given id.</summary>
    internal long FreeIdFrom(long id)
    {
        while (_leases.ContainsKey(id))
        {
            id++;
        }

        return id;
    }

    /// <summary>Adds a lease without keys.</summary>
    internal void Add(KvLease lease)
    {
        KvInvariant.Check(!_leases.ContainsKey(lease.Id), "a lease was granted twice");
        Starts++;
        Put(Enqueue(lease));
        _countByOwner[lease.Owner] = _countByOwner.GetValueOrDefault(lease.Owner) + 1;
        _hashSum = unchecked(_hashSum + LeasesView.HashOf(lease));
    }

    /// <summary>Restarts a lease's time to live at the given cluster time.</summary>
    /// <param name="ttlMs">A new time to live; null to keep the current one.</param>
    /// <param name="continuesInMemory">True to let the leader renew the lease in memory from now on.</param>
    internal void Renew(KvLease lease, long nowMs, long? ttlMs = null, bool continuesInMemory = false)
    {
        Starts++;
        Update(lease, nowMs, ttlMs ?? lease.TtlMs, continuesInMemory || lease.IsRenewedInMemory);
    }

    /// <summary>Records the cluster time of a lease's last renewal in memory, so that the lease can expire.</summary>
    internal void Checkpoint(KvLease lease, long renewedMs) =>
        Update(lease, renewedMs, lease.TtlMs, isRenewedInMemory: false);

    /// <inheritdoc cref="Store.KvStore.FindLeasesInMemory"/>
    internal IEnumerable<long> FindInMemory(long fromId) =>
        _expiryQueue.GetViewBetween((long.MaxValue, fromId), (long.MaxValue, long.MaxValue)).Select(it => it.Id);

    /// <summary>
    /// Records that a session's results may be discarded, up to a sequence number. Does nothing if the session has
    /// ended.
    /// </summary>
    /// <param name="id">The session's lease.</param>
    /// <param name="sequence">The session's results up to and including this sequence number may be discarded.</param>
    internal void Settle(long id, long sequence)
    {
        if (Find(id) is { } lease && lease.SettledUpTo < sequence)
        {
            KvLease settled = lease with { SettledUpTo = sequence };
            _hashSum = unchecked(_hashSum - LeasesView.HashOf(lease) + LeasesView.HashOf(settled));
            Put(settled);
        }
    }

    /// <summary>Extends all leases, for the leader of a new term.</summary>
    internal void ExtendAll(LeaseExtension leader)
    {
        _extension = leader;
        _view = null;
    }

    /// <summary>
    /// Removes a lease. This method does not delete the attached keys, which still refer to the removed lease until
    /// they are next changed.
    /// </summary>
    internal void Remove(KvLease lease)
    {
        _expiryQueue.Remove((lease.QueuedExpiryMs, lease.Id));
        _variableBytes -= _leases[lease.Id].VariableBytes;
        _leases = _leases.Remove(lease.Id);
        _countByOwner[lease.Owner]--;
        if (_countByOwner[lease.Owner] == 0)
        {
            _countByOwner.Remove(lease.Owner);
        }

        _hashSum = unchecked(_hashSum - LeasesView.HashOf(lease));
        _view = null;
        if (lease.IsRenewedInMemory)
        {
            Observer?.Invoke(lease, false);
        }
    }

    /// <inheritdoc cref="Store.KvStore.FindExpiryCutoff"/>
    internal long FindCutoff(long nowMs, long maxLeases, Func<KvLease, bool> mayEnd)
    {
        foreach ((long endMs, long id) in _expiryQueue)
        {
            if (endMs > nowMs)
            {
                break;
            }

            if (!mayEnd(_leases[id]))
            {
                return endMs - 1;
            }

            if (--maxLeases == 0)
            {
                return endMs;
            }
        }

        return nowMs;
    }

    /// <summary>Performs one step of the search for an expired lease.</summary>
    /// <param name="ended">The expired lease; null if this call only moved a lease within the expiry queue.</param>
    /// <returns>False if no lease has ended.</returns>
    internal bool TryFindExpired(long nowMs, out KvLease? ended)
    {
        ended = null;
        if (FirstEndMs > nowMs)
        {
            return false;
        }

        KvLease first = _leases[_expiryQueue.Min.Id];
        if (first.QueuedExpiryMs == _extension.EndOf(first))
        {
            ended = first;
            return true;
        }

        _expiryQueue.Remove((first.QueuedExpiryMs, first.Id));
        Put(Enqueue(first));
        return true;
    }

    /// <summary>Moves a key from one lease to another; 0 stands for no lease.</summary>
    /// <returns>False if the target lease does not exist.</returns>
    internal bool Move(ReadOnlySpan<byte> key, long from, long to)
    {
        if (from == to)
        {
            return true;
        }

        if (from != 0 && Find(from) is { } old)
        {
            if (old.IsSingleKey)
            {
                Remove(old);
            }
            else
            {
                Put(old with { KeySet = old.KeySet.Remove(key) });
            }
        }

        if (to == 0)
        {
            return true;
        }

        if (Find(to) is not { } lease)
        {
            return false;
        }

        Put(lease with { KeySet = lease.KeySet.Add(key) });
        return true;
    }

    /// <summary>Records that a claim on a lock (<see cref="LockClaim"/>) was added or removed.</summary>
    /// <returns>The claim's owner; null unless its lease was granted for it.</returns>
    internal string? NoteClaim(long id, long token, bool exists)
    {
        if (Find(id) is not { } lease || lease.LockToken != token)
        {
            return null;
        }

        Put(lease with { HasClaim = exists });
        return lease.LockOwner;
    }

    internal override bool TryRestore(ReadOnlySpan<byte> record)
    {
        // The first record, if present, says when a new leader last extended all leases. The remaining records are
        // leases, ordered by id.
        if (!LeasesView.TryRead(record, out LeaseExtension leader, out KvLease? lease))
        {
            return false;
        }

        bool isInOrder = lease is null
            ? Term <= 0 && Count == 0
            : _lastRestored is null || lease.Id > _lastRestored.Value;
        if (!isInOrder)
        {
            return false;
        }

        _lastRestored = lease?.Id;
        if (lease is null)
        {
            _extension = leader;
            _view = null;
        }
        else
        {
            Add(lease);
        }

        return true;
    }

    private void Update(KvLease lease, long renewedMs, long ttlMs, bool isRenewedInMemory)
    {
        // Skip redundant renewals. Redundant renewals are common: every write in a session renews its lease, and all
        // entries of a batch have the same time.
        if (renewedMs <= lease.RenewedMs && ttlMs == lease.TtlMs && isRenewedInMemory == lease.IsRenewedInMemory)
        {
            return;
        }

        // A checkpoint can date a renewal slightly ahead, so a later renewal may have an earlier time.
        KvLease renewed = lease with
        {
            RenewedMs = Math.Max(renewedMs, lease.RenewedMs),
            TtlMs = ttlMs,
            IsRenewedInMemory = isRenewedInMemory,
        };
        _expiryQueue.Remove((lease.QueuedExpiryMs, lease.Id));
        _hashSum = unchecked(_hashSum - LeasesView.HashOf(lease) + LeasesView.HashOf(renewed));
        Put(Enqueue(renewed));
        if (isRenewedInMemory || lease.IsRenewedInMemory)
        {
            Observer?.Invoke(renewed, isRenewedInMemory);
        }
    }

    private KvLease Enqueue(KvLease lease)
    {
        KvLease queued = lease with { QueuedExpiryMs = _extension.EndOf(lease) };
        _expiryQueue.Add((queued.QueuedExpiryMs, queued.Id));
        return queued;
    }

    private void Put(KvLease lease)
    {
        _variableBytes += lease.VariableBytes - (Find(lease.Id)?.VariableBytes ?? 0);
        _leases = _leases.SetItem(lease.Id, lease);
        _view = null;
    }
}

/// <summary>All leases as of one applied index.</summary>
/// <remarks>If a new leader has ever extended the leases, the first record describes the latest extension. One record
/// per lease follows, ordered by id:
/// <code>
///  0  i64  0, or the lease's id
///  8  i64  the leader's term, or the time to live in milliseconds
/// 16  i64  cluster time of the renewal
/// 24  i64  0; or 1 for a single-key lease, 2 for a session, else 0; plus 4 if the lease is renewed in memory,
///          and 8 if it has a lock owner
/// 32  i64  0, or the session's highest settled sequence number
/// 40  i64  0, or the account that granted the lease
/// 48  i64  0, or the token of the lock's claim
/// 56  the lock owner, as UTF-8
/// </code>
/// </remarks>
public sealed class LeasesView : TableView
{
    private const int RecordBytes = 56;
    private const long SingleKeyKind = 1;
    private const long SessionKind = 2;
    private const uint InMemoryFlag = 4;
    private const uint LockOwnerFlag = 8;

    private readonly ImmutableSortedDictionary<long, KvLease> _leases;
    private readonly LeaseExtension _extension;

    internal LeasesView(ImmutableSortedDictionary<long, KvLease> leases, LeaseExtension leader, UInt128 sum)
    {
        _leases = leases;
        _extension = leader;
        Hash = unchecked(sum + Hash128.Of([(ulong)leader.Term, (ulong)leader.RenewedMs]));
    }

    /// <summary>
    /// The bytes charged to the quota for each lease. The charge approximates a lease's size in memory, which is larger
    /// than its size in a snapshot.
    /// </summary>
    internal const int StoredBytesEach = 256;

    /// <summary>All leases, in the order of their ids.</summary>
    public IEnumerable<KvLease> All => _leases.Values;

    /// <summary>The number of leases.</summary>
    public int LeaseCount => _leases.Count;

    /// <summary>About how many bytes of memory all leases and their keys take.</summary>
    public long MemoryBytes { get; internal init; }

    internal override uint Id => 2;

    internal override UInt128 Hash { get; }

    internal override long Count => _leases.Count + (_extension.Term > 0 ? 1 : 0);

    /// <summary>The lease with that id; null if there is none.</summary>
    public KvLease? Find(long id) => _leases.GetValueOrDefault(id);

    /// <inheritdoc cref="LeaseExtension.EndOf"/>
    public long EndOf(KvLease lease) => _extension.EndOf(lease);

    internal override IEnumerable<ReadOnlyMemory<byte>> Records()
    {
        byte[] record = new byte[RecordBytes];
        if (_extension.Term > 0)
        {
            record.WriteFields(0, _extension.Term, _extension.RenewedMs);
            yield return record;
        }

        foreach (KvLease lease in _leases.Values)
        {
            record.WriteFields(
                lease.Id,
                lease.TtlMs,
                lease.RenewedMs,
                FlagsOf(lease),
                lease.SettledUpTo,
                lease.Owner,
                lease.LockToken
            );
            yield return lease.LockOwner is null
                ? record
                : (byte[])[.. record, .. Encoding.UTF8.GetBytes(lease.LockOwner)];
        }
    }

    /// <summary>The hash of all replicated data of a lease, except for its keys, which are hashed separately.</summary>
    internal static UInt128 HashOf(KvLease lease)
    {
        ulong lockOwner = lease.LockOwner is null
            ? 0
            : unchecked((ulong)Hash128.Of(Encoding.UTF8.GetBytes(lease.LockOwner)) + (ulong)lease.LockToken);
        return Hash128.Of([
            unchecked((ulong)lease.Id),
            (ulong)lease.TtlMs,
            (ulong)lease.RenewedMs,
            FlagsOf(lease),
            (ulong)lease.SettledUpTo,
            (ulong)lease.Owner,
            lockOwner,
        ]);
    }

    /// <summary>
    /// Reads a snapshot record, which holds either a lease or a <see cref="LeaseExtension"/>. For an extension record,
    /// <paramref name="lease"/> is set to null.
    /// </summary>
    /// <returns>False if the record is invalid.</returns>
    internal static bool TryRead(ReadOnlySpan<byte> record, out LeaseExtension leader, out KvLease? lease)
    {
        leader = default;
        lease = null;
        if (record.Length < RecordBytes)
        {
            return false;
        }

        long id = record.FieldAt(0);
        long termOrTtlMs = record.FieldAt(1);
        long renewedMs = record.FieldAt(2);
        long kind = record.FieldAt(3);
        long settledUpTo = record.FieldAt(4);
        long owner = record.FieldAt(5);
        long lockToken = record.FieldAt(6);
        ReadOnlySpan<byte> lockOwner = record[RecordBytes..];
        bool hasLockOwner = (kind & LockOwnerFlag) != 0;
        if (
            lockOwner.Length > (hasLockOwner ? LockClaim.MaxTextBytes : 0)
            || !Utf8.IsValid(lockOwner)
            || hasLockOwner != (lockToken != 0)
        )
        {
            return false;
        }

        if (id == 0)
        {
            leader = new LeaseExtension(termOrTtlMs, renewedMs);
            return termOrTtlMs > 0 && renewedMs >= 0 && kind == 0 && settledUpTo == 0 && owner == 0;
        }

        bool isInMemory = (kind & InMemoryFlag) != 0;
        kind &= ~(long)(InMemoryFlag | LockOwnerFlag);
        lease = new KvLease(id, termOrTtlMs, renewedMs, kind == SingleKeyKind)
        {
            IsSession = kind == SessionKind,
            IsRenewedInMemory = isInMemory,
            SettledUpTo = settledUpTo,
            Owner = owner,
            LockToken = lockToken,
            LockOwner = hasLockOwner ? Encoding.UTF8.GetString(lockOwner) : null,
        };
        return KvLease.IsTtl(termOrTtlMs)
            && renewedMs >= 0
            && kind is >= 0 and <= SessionKind
            && settledUpTo >= 0
            && owner >= 0;
    }

    private static uint FlagsOf(KvLease lease)
    {
        uint flags = lease.Kind;
        if (lease.IsRenewedInMemory)
        {
            flags |= InMemoryFlag;
        }

        if (lease.LockOwner is not null)
        {
            flags |= LockOwnerFlag;
        }

        return flags;
    }
}
