using System.Text;
using RaftStore.Kv;
using RaftStore.Kv.History;

namespace RaftStore.Services.Inspection;

/// <summary>A lock that is held.</summary>
/// <param name="Claimants">The holder, followed by the first few waiters.</param>
/// <param name="Waiting">The total number of waiters.</param>
internal sealed record HeldLock(string Name, IReadOnlyList<LockClaimant> Claimants, int Waiting)
{
    /// <summary>
    /// True for the names that <c>RaftStore.DistributedLock</c> gives to the places in its queues (ADR 47). Such a name
    /// ends with an id of 16 characters.
    /// </summary>
    public bool IsPlaceInQueue =>
        Name.Split('/') switch
        {
            [.., var kind, _, { Length: 16 }] when kind.EndsWith("semaphores", StringComparison.Ordinal) => true,
            [.., var kind, _, "r" or "u" or "w", { Length: 16 }] => kind.EndsWith("rwlocks", StringComparison.Ordinal),
            _ => false,
        };
}

/// <summary>The holder of a lock, or a waiter.</summary>
/// <param name="Owner">
/// The owner in the lock request. For a client that brought its own lease, as etcd's do, it is the value of the claim's
/// key.
/// </param>
/// <param name="SinceMs">When the key was last written, in milliseconds since 1970; 0 if that is unknown.</param>
internal sealed record LockClaimant(LockClaim Claim, string Owner, long SinceMs);

/// <summary>A page of locks.</summary>
/// <param name="Next">The name at which the next page begins; null on the last page.</param>
/// <param name="Matches">The locks on this page and on all later ones; null unless all were counted.</param>
internal sealed record LockPage(List<HeldLock> Locks, ReadOnlyMemory<byte>? Next, int? Matches);

/// <summary>Describes the locks that a reader may see.</summary>
internal static class HeldLocks
{
    /// <summary>The maximum number of claims listed per lock: the holder and ten waiters.</summary>
    private const int MaxClaims = 11;

    /// <summary>
    /// A page ends at the next visible lock once it has examined this many, which keeps a request short.
    /// </summary>
    private const int MaxExamined = 50_000;

    /// <summary>Lists the locks whose names begin with a prefix, up to a limit.</summary>
    /// <param name="from">The first name to consider; empty for the first page.</param>
    /// <param name="search">
    /// What the name, or the holder's owner or account, must contain. Unless it is null, the later matches are counted.
    /// </param>
    public static LockPage List(KvReader reader, byte[] prefix, byte[] from, int limit, string? search)
    {
        List<HeldLock> locks = [];
        ReadOnlyMemory<byte>? next = null;
        int examined = 0;
        int matches = 0;
        foreach (LockClaim holder in reader.View.Locks.Holders(prefix, from))
        {
            bool isVisible = !reader.View.Hides(LockClaim.RangeOf(holder.Name.Span));

            // A cursor must not reveal the name of a hidden lock.
            if (++examined > MaxExamined && isVisible)
            {
                return new LockPage(locks, next ?? holder.Name, Matches: null);
            }

            if (!isVisible || (search is { Length: > 0 } && !Matches(reader, holder, search)))
            {
                continue;
            }

            if (++matches <= limit)
            {
                locks.Add(Find(reader, holder.Name.Span)!);
                continue;
            }

            next ??= holder.Name;
            if (search is null)
            {
                break;
            }
        }

        return new LockPage(locks, next, search is null ? null : matches);
    }

    /// <summary>Describes one lock; null if it is free.</summary>
    /// <exception cref="AccessDeniedException">The reader may not read the lock's prefix.</exception>
    public static HeldLock? Find(KvReader reader, ReadOnlySpan<byte> name)
    {
        reader.View.Demand(LockClaim.RangeOf(name));
        LockIndex locks = reader.View.Locks;
        LockClaimant[] claimants = [.. locks.Queue(name).Take(MaxClaims).Select(claim => Describe(reader, claim))];
        return claimants.Length == 0 ? null : new HeldLock(Shorten(name), claimants, locks.QueueLength(name) - 1);
    }

    private static bool Matches(KvReader reader, LockClaim holder, string search)
    {
        string account = reader.View.AuthorOf(reader.View.Table<LeasesView>().Find(holder.Lease)!.Owner).Name;
        return $"{Shorten(holder.Name.Span)}\n{Describe(reader, holder).Owner}\n{account}".Contains(
            search,
            StringComparison.OrdinalIgnoreCase
        );
    }

    /// <summary>etcd's clients may choose names as long as keys, which would make a list huge.</summary>
    private static string Shorten(ReadOnlySpan<byte> name) =>
        name.Length > LockClaim.MaxTextBytes
            ? Encoding.UTF8.GetString(name[..LockClaim.MaxTextBytes]) + "…"
            : Encoding.UTF8.GetString(name);

    private static LockClaimant Describe(KvReader reader, LockClaim claim)
    {
        reader.TryGet(
            claim.Key.Span,
            reader.View.Revision,
            LockClaim.MaxTextBytes,
            out StoredItem item,
            out _,
            out Attribution attribution
        );
        string owner = claim.Owner ?? Encoding.UTF8.GetString(item.Value.Span);
        return new LockClaimant(claim, owner, attribution.TimeMs);
    }
}
