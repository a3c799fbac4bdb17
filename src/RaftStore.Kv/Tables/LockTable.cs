using System.Collections.Immutable;

namespace RaftStore.Kv.Tables;

/// <summary>All locks that are held. Each lock is a queue of claims: the holder, then the waiters. A claim ends with its lease.</summary>
internal sealed class LockTable : StateTable
{
    private readonly SortedDictionary<string, long> _leaseByOwner = new(StringComparer.Ordinal);
    private ImmutableSortedDictionary<string, LockQueue> _locks = LocksView.None;
    private ImmutableSortedDictionary<long, string> _nameByLease = ImmutableSortedDictionary<long, string>.Empty;
    private UInt128 _sum;
    private long _storedBytes;
    private LocksView? _view;

    /// <inheritdoc/>
    internal override long StoredBytes => _storedBytes;

    internal override TableView Freeze() => _view ??= new LocksView(_locks, _nameByLease, _sum);

    /// <summary>The claims on a lock, or null if nobody holds it.</summary>
    internal LockQueue? Find(string name) => _locks.GetValueOrDefault(name);

    /// <summary>The claim with that lease, or null.</summary>
    internal LockClaim? Find(long lease) => _nameByLease.TryGetValue(lease, out string? name) ? _locks[name].Claims[lease] : null;

    /// <summary>An owner's claim on a lock; null if there is none, or if the owner's name is empty.</summary>
    internal LockClaim? Find(string name, string owner) =>
        owner.Length > 0 && _leaseByOwner.TryGetValue(OwnerKey(name, owner), out long lease) ? Find(lease) : null;

    /// <summary>Adds a claim at the end of its lock's queue.</summary>
    internal void Add(LockClaim claim)
    {
        _nameByLease = _nameByLease.Add(claim.Lease, claim.Name);
        if (claim.Owner.Length > 0)
        {
            _leaseByOwner.Add(OwnerKey(claim.Name, claim.Owner), claim.Lease);
        }

        Count(claim, 1);
        Put(claim);
    }

    /// <summary>Updates a claim. The updated claim must have the same lease, name and owner as the existing one.</summary>
    internal void Change(LockClaim claim)
    {
        Count(Find(claim.Lease)!, -1);
        Count(claim, 1);
        Put(claim);
    }

    /// <summary>Removes the claim, if any, of a lease that has ended.</summary>
    /// <returns>The waiting claim that now holds the lock and needs a token; null if there is none.</returns>
    internal LockClaim? Remove(long lease)
    {
        if (Find(lease) is not { } ended)
        {
            return null;
        }

        Count(ended, -1);
        _nameByLease = _nameByLease.Remove(lease);
        if (ended.Owner.Length > 0)
        {
            _leaseByOwner.Remove(OwnerKey(ended.Name, ended.Owner));
        }

        LockQueue rest = new(_locks[ended.Name].Claims.Remove(lease));
        _locks = rest.Claims.IsEmpty ? _locks.Remove(ended.Name) : _locks.SetItem(ended.Name, rest);
        _view = null;
        return !rest.Claims.IsEmpty && rest.Holder is { Token: 0 } next ? next : null;
    }

    internal override bool TryRestore(ReadOnlySpan<byte> record)
    {
        if (LockClaim.Read(record) is not { } claim || Find(claim.Lease) is not null || Find(claim.Name, claim.Owner) is not null)
        {
            return false;
        }

        Add(claim);
        return true;
    }

    /// <summary>Joins name and owner with a zero character, which no lock name contains.</summary>
    private static string OwnerKey(string name, string owner) => $"{name}\0{owner}";

    private void Put(LockClaim claim)
    {
        _locks = _locks.SetItem(claim.Name, new LockQueue((Find(claim.Name) ?? LockQueue.Empty).Claims.SetItem(claim.Lease, claim)));
        _view = null;
    }

    private void Count(LockClaim claim, int sign)
    {
        UInt128 hash = Hash128.Of(claim.ToRecord());
        _sum = unchecked(sign > 0 ? _sum + hash : _sum - hash);
        _storedBytes += sign * claim.StoredBytes;
    }
}

/// <summary>The claims on one lock, ordered by lease id. Lease id order is also arrival order, because each new claim gets a higher id.</summary>
internal sealed record LockQueue(ImmutableSortedDictionary<long, LockClaim> Claims)
{
    internal static readonly LockQueue Empty = new(ImmutableSortedDictionary<long, LockClaim>.Empty);

    /// <summary>The claim that holds the lock. The lock's queue must not be empty.</summary>
    internal LockClaim Holder => Claims.First().Value;

    /// <summary>The lease of the last claim; 0 if there is none.</summary>
    internal long LastLease => Claims.IsEmpty ? 0 : Claims.Keys.Last();
}

/// <summary>All locks as of one applied index. Each record is one claim; see <see cref="LockClaim"/>.</summary>
public sealed class LocksView : TableView
{
    internal static readonly ImmutableSortedDictionary<string, LockQueue> None = ImmutableSortedDictionary.Create<string, LockQueue>(StringComparer.Ordinal);

    private readonly ImmutableSortedDictionary<string, LockQueue> _locks;
    private readonly ImmutableSortedDictionary<long, string> _nameByLease;

    internal LocksView(ImmutableSortedDictionary<string, LockQueue> locks, ImmutableSortedDictionary<long, string> nameByLease, UInt128 sum)
    {
        _locks = locks;
        _nameByLease = nameByLease;
        Hash = sum;
    }

    internal override uint Id => 3;

    internal override UInt128 Hash { get; }

    internal override long Count => _nameByLease.Count;

    /// <summary>The names of all held locks, in ordinal order.</summary>
    public IEnumerable<string> Names => _locks.Keys;

    /// <summary>The claim that holds a lock; null if the lock is free.</summary>
    public LockClaim? Holder(string name) => _locks.GetValueOrDefault(name)?.Holder;

    /// <summary>How many claims wait for a lock.</summary>
    public int CountWaiting(string name) => (_locks.GetValueOrDefault(name)?.Claims.Count ?? 1) - 1;

    /// <summary>The given lease's claim on a lock, or null.</summary>
    public LockClaim? Find(string name, long lease) => _locks.GetValueOrDefault(name)?.Claims.GetValueOrDefault(lease);

    /// <summary>The claims on a lock: first the holder, then the waiters.</summary>
    public IEnumerable<LockClaim> All(string name) => _locks.GetValueOrDefault(name)?.Claims.Values ?? [];

    /// <summary>The lock that a lease holds or waits for, or null.</summary>
    public string? NameOf(long lease) => _nameByLease.GetValueOrDefault(lease);

    internal override IEnumerable<ReadOnlyMemory<byte>> Records() =>
        _locks.Values.SelectMany(queue => queue.Claims.Values).Select(claim => (ReadOnlyMemory<byte>)claim.ToRecord());
}
