using System.Collections.Immutable;

namespace RaftStore.Kv.Locks;

/// <summary>
/// The live keys that are claims on locks, sorted by lock and then by arrival. Immutable, so any thread may read it.
/// </summary>
/// <remarks>
/// A <i>claim</i> is the key of a lock's holder or of a waiter (<see cref="LockClaim"/>). The index follows from the
/// keys, so it is in neither the snapshots nor the state hash. Without it, each fenced write would have to scan the
/// lock's prefix, which may hold any number of other keys. Finding a claim takes O(log n).
/// </remarks>
public sealed class LockIndex
{
    /// <summary>
    /// The longest queue that a lock request may join. A search within a queue ends after this many claims.
    /// </summary>
    public const int MaxQueueLength = 10_000;

    internal static readonly LockIndex Empty = new(
        ImmutableSortedSet<LockClaim>.Empty.WithComparer(Comparer<LockClaim>.Create(CompareByArrival)),
        memoryBytes: 0
    );

    /// <summary>
    /// The memory of a claim without its key: the record, the array's header and the nodes of the trees.
    /// </summary>
    private const int OverheadBytes = 192;

    private readonly ImmutableSortedSet<LockClaim> _claims;

    private LockIndex(ImmutableSortedSet<LockClaim> claims, long memoryBytes)
    {
        _claims = claims;
        MemoryBytes = memoryBytes;
    }

    /// <summary>About how many bytes of memory the index takes. They count towards the quota.</summary>
    internal long MemoryBytes { get; }

    /// <summary>The claim that holds a lock; null if the lock is free.</summary>
    public LockClaim? Holder(ReadOnlySpan<byte> name)
    {
        int start = StartOf(name);
        if (start == _claims.Count)
        {
            return null;
        }

        LockClaim first = _claims[start];
        return first.Name.Span.SequenceEqual(name) ? first : null;
    }

    /// <summary>The number of claims on a lock, including the holder's.</summary>
    public int QueueLength(ReadOnlySpan<byte> name) => EndOf(name) - StartOf(name);

    /// <summary>
    /// The first <see cref="MaxQueueLength"/> claims on a lock: the holder, and then the waiters in order.
    /// </summary>
    public IEnumerable<LockClaim> Queue(ReadOnlySpan<byte> name)
    {
        int length = Math.Min(QueueLength(name), MaxQueueLength);
        return Enumerable.Range(StartOf(name), length).Select(position => _claims[position]);
    }

    /// <summary>
    /// The current version of a claim; null if its key has been deleted since, even if it was then put again.
    /// </summary>
    public LockClaim? Find(LockClaim claim) => _claims.TryGetValue(claim, out LockClaim? current) ? current : null;

    /// <summary>The holder of each lock whose name begins with a prefix, in the order of the names.</summary>
    /// <remarks>The names before <paramref name="from"/> are skipped.</remarks>
    public IEnumerable<LockClaim> Holders(ReadOnlyMemory<byte> prefix, ReadOnlyMemory<byte> from = default)
    {
        int position = Math.Max(StartOf(prefix.Span), StartOf(from.Span));
        while (position < _claims.Count && _claims[position].Name.Span.StartsWith(prefix.Span))
        {
            LockClaim holder = _claims[position];
            yield return holder;
            position = EndOf(holder.Name.Span);
        }
    }

    /// <summary>An owner's claim on a lock, for rules version 19; null if there is none, or if it is empty.</summary>
    internal LockClaim? FindOwned(ReadOnlySpan<byte> name, string owner) =>
        Enumerable
            .Range(StartOf(name), owner.Length > 0 ? QueueLength(name) : 0)
            .Select(position => _claims[position])
            .FirstOrDefault(claim => claim.Owner == owner);

    /// <summary>Returns a copy with a claim that the index does not have yet.</summary>
    internal LockIndex Add(LockClaim claim) => new(_claims.Add(claim), MemoryBytes + claim.Key.Length + OverheadBytes);

    /// <summary>Returns a copy without a claim that the index has. The claim's owner need not be known.</summary>
    internal LockIndex Remove(LockClaim claim)
    {
        LockClaim? stored = Find(claim);
        KvInvariant.Check(stored is not null, "a lock's key was not in the index");
        return new LockIndex(_claims.Remove(stored), MemoryBytes - claim.Key.Length - OverheadBytes);
    }

    /// <summary>
    /// A claim to search for. No search finds it, because every real claim has a lease. So <c>IndexOf</c> always
    /// returns the complement of its insertion point.
    /// </summary>
    private static LockClaim Probe(ReadOnlySpan<byte> name, long token) =>
        new(LockClaim.KeyOf(name, lease: 0), Lease: 0, token, ModRevision: 0);

    private static int CompareByArrival(LockClaim left, LockClaim right)
    {
        int byName = left.Name.Span.SequenceCompareTo(right.Name.Span);
        if (byName != 0)
        {
            return byName;
        }

        // One transaction can create several claims on a lock. Their leases then decide.
        return (left.Token, left.Lease).CompareTo((right.Token, right.Lease));
    }

    private int StartOf(ReadOnlySpan<byte> name) => ~_claims.IndexOf(Probe(name, long.MinValue));

    private int EndOf(ReadOnlySpan<byte> name) => ~_claims.IndexOf(Probe(name, long.MaxValue));
}
