using System.Text;
using RaftStore.Kv;
using RaftStore.Kv.Mvcc;

namespace RaftStore.Services.Inspection;

/// <summary>A lock that is held.</summary>
/// <param name="Claims">The holder, followed by the first few waiters.</param>
/// <param name="Waiting">The total number of waiters.</param>
internal sealed record HeldLock(string Name, bool IsEtcd, IReadOnlyList<LockClaim> Claims, long Waiting);

/// <summary>Lists the locks of both APIs that a reader may see.</summary>
internal static class HeldLocks
{
    /// <summary>The maximum number of claims listed per lock: the holder and ten waiters.</summary>
    private const int MaxClaims = 11;

    /// <summary>The maximum number of locks, of leases and of leased keys that one request examines. The limit keeps a scan of the locks within a few
    /// milliseconds.</summary>
    private const int MaxExamined = 50_000;

    /// <summary>The maximum queue length of an etcd lock, because finding the holder requires reading the whole queue. A prefix with more keys than this is not
    /// treated as a lock.</summary>
    private const int MaxEtcdQueue = 1000;

    /// <summary>Lists the locks whose names begin with a prefix, up to a limit.</summary>
    /// <param name="more">True if the list may be incomplete.</param>
    public static List<HeldLock> List(KvReader reader, byte[] prefix, int limit, out bool more)
    {
        KvView view = reader.View;
        LocksView table = view.Table<LocksView>();
        bool mayReadAll = view.MayRead(KeyRange.Prefix(prefix));
        bool IsShown(byte[] name, KeyRange keys) => name.AsSpan().StartsWith(prefix) && (mayReadAll || view.MayRead(keys));

        IEnumerable<HeldLock> own = table.Names.Take(MaxExamined)
            .Where(name => Encoding.UTF8.GetBytes(name) is var key && IsShown(key, KeyRange.Only(key)))
            .Select(name => new HeldLock(name, IsEtcd: false, [.. table.All(name).Take(MaxClaims)], table.CountWaiting(name)));
        IEnumerable<HeldLock> etcd = FindEtcdQueues(view, out bool isCut).Select(Encoding.Latin1.GetBytes)
            .Where(queue => IsShown(queue, KeyRange.Prefix(queue))).Select(queue => ReadEtcdLock(reader, queue)).OfType<HeldLock>();
        HeldLock[] found = [.. own.Take(limit + 1), .. etcd.Take(limit + 1)];
        more = found.Length > limit || isCut || table.Names.Skip(MaxExamined).Any();
        return [.. found.OrderBy(held => held.Name, StringComparer.Ordinal).Take(limit)];
    }

    /// <summary>Finds etcd's locks and elections. The keys of an etcd lock or election have the form <c>NAME/LEASE</c>, where <c>LEASE</c> is the key's lease
    /// id in hex.</summary>
    /// <returns>The key prefix (<c>NAME/</c>) of each lock or election, as a Latin-1 string.</returns>
    private static SortedSet<string> FindEtcdQueues(KvView view, out bool isCut)
    {
        SortedSet<string> queues = new(StringComparer.Ordinal);
        int left = MaxExamined;
        foreach (KvLease lease in view.Table<LeasesView>().All.TakeWhile(_ => left-- > 0).Where(lease => !lease.IsSingleKey))
        {
            byte[] suffix = Encoding.ASCII.GetBytes(FormattableString.Invariant($"/{(lease.Id < 0 ? "-" : "")}{Int128.Abs(lease.Id):x}"));
            queues.UnionWith(lease.Keys.TakeWhile(_ => left-- > 0).Where(key => key.Length <= LockClaim.MaxTextBytes && key.AsSpan().EndsWith(suffix))
                .Select(key => Encoding.Latin1.GetString(key, 0, key.Length - suffix.Length + 1)));
        }

        isCut = left < 0;
        return queues;
    }

    /// <summary>Reads an etcd lock, whose holder is the oldest key under the lock's prefix.</summary>
    private static HeldLock? ReadEtcdLock(KvReader reader, byte[] queue)
    {
        RangeCursor keys = reader.Read(new RangeQuery(KeyRange.Prefix(queue)) { Order = RangeSortOrder.CreateRevision, KeysOnly = true, Limit = MaxClaims });
        string name = Encoding.UTF8.GetString(queue.AsSpan(..^1));
        return keys.Count() is <= MaxEtcdQueue and long count ? new HeldLock(name, IsEtcd: true, [.. keys.Items().Select(ClaimOf)], count - 1) : null;

        LockClaim ClaimOf(KvItem key)
        {
            reader.TryGet(key.Key.Span, reader.View.Revision, LockClaim.MaxTextBytes, out KvItem item, out _, out Attribution attribution);
            return new LockClaim(name, Encoding.UTF8.GetString(item.Value.Span), item.Lease, Ticket: 0, item.CreateRevision) { SinceMs = attribution.TimeMs };
        }
    }
}
