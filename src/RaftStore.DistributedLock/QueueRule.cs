using System.Globalization;
using RaftStore.Client;

namespace RaftStore.DistributedLock;

/// <summary>
/// How one kind of caller uses a queue. A caller is admitted once fewer than <paramref name="Limit"/> conflicting keys
/// are ahead of its own key. Keys only ever leave from ahead of an admitted caller, so even an outdated view of the
/// queue never admits too many (ADR 47).
/// </summary>
/// <param name="Queue">The prefix of all keys of the semaphore or lock.</param>
/// <param name="KeyPrefix">The prefix of this kind's keys.</param>
/// <param name="Conflicts">The keys that this kind waits for.</param>
/// <remarks><code>
/// PREFIX semaphores/NAME/ID/LEASE    a holder or waiter of a semaphore
/// PREFIX rwlocks/NAME/r/ID/LEASE     a reader
/// PREFIX rwlocks/NAME/u/ID/LEASE     an upgradeable reader
/// PREFIX rwlocks/NAME/w/ID/LEASE     a writer
/// PREFIX rwlocks/NAME/w/ID           an upgrade
/// </code></remarks>
internal sealed record QueueRule(string Queue, string KeyPrefix, KeyRange Conflicts, int Limit)
{
    public static QueueRule Semaphore(string queue, int maxCount) =>
        new(queue, queue, KeyRange.Prefix(queue), maxCount);

    public static QueueRule Read(string queue) => new(queue, queue + "r/", KeyRange.Prefix(queue + "w/"), Limit: 1);

    public static QueueRule UpgradeableRead(string queue) =>
        new(queue, queue + "u/", KeyRange.Between(queue + "u/", queue + "x"), Limit: 1);

    public static QueueRule Write(string queue) => new(queue, queue + "w/", KeyRange.Prefix(queue), Limit: 1);

    /// <summary>
    /// An upgrade waits only for readers, because its upgradeable read lock already excludes everybody else.
    /// </summary>
    public static QueueRule Upgrade(string queue) => new(queue, queue + "w/", KeyRange.Prefix(queue + "r/"), Limit: 1);

    /// <summary>
    /// A key's position in its queue: the revision that created the key. An upgrade may have an earlier position as its
    /// value.
    /// </summary>
    public static long PositionOf(StoreEntry entry) =>
        !entry.Value.IsEmpty && long.TryParse(entry.Value.Span, CultureInfo.InvariantCulture, out long position)
            ? position
            : entry.CreateRevision;

    public bool ConflictsWith(StoreEntry entry) => entry.Key >= Conflicts.Start && entry.Key < Conflicts.End;

    /// <summary>Whether a caller at this position has to count the entry.</summary>
    public bool IsAhead(StoreEntry? entry, long position) =>
        entry is not null && PositionOf(entry) < position && ConflictsWith(entry);
}
