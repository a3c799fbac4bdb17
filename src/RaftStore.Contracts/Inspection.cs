using System.Text.Json.Serialization;

namespace RaftStore.Contracts;

/// <summary>A key, or a prefix that ends with a separator.</summary>
/// <param name="Key">The whole key or prefix, base64 in JSON.</param>
/// <param name="Keys">The number of keys with the prefix, or 1 if the entry is a single key.</param>
/// <param name="Bytes">
/// The size of the current keys and values, before compression. A <see cref="PrefixPage"/> reports sizes only for keys,
/// not for prefixes.
/// </param>
public sealed record PrefixEntry(byte[] Key, bool IsPrefix, long Keys, long? Bytes = null);

/// <summary>
/// The response to <c>GET /v1/prefixes</c>: the keys and prefixes one level below a prefix, in byte order.
/// </summary>
/// <param name="Revision">The revision that the page shows.</param>
/// <param name="Keys">The number of keys with the requested prefix, on all levels.</param>
/// <param name="Cursor">The value to pass as <c>cursor</c> to get the next page; absent on the last page.</param>
public sealed record PrefixPage(long Revision, long Keys, IReadOnlyList<PrefixEntry> Entries, string? Cursor = null);

/// <summary>The response to <c>GET /v1/prefixes/largest</c>.</summary>
/// <param name="Revision">
/// The revision that was measured. The sizes are cached, so they may describe an older revision than the current one.
/// </param>
/// <param name="Keys">The number of keys with the requested prefix.</param>
/// <param name="Bytes">The total size of the keys and values with the requested prefix.</param>
/// <param name="Entries">
/// The 20 keys or prefixes that use the most space, largest first. Leading path segments that all keys share are
/// skipped, and the next level is listed.
/// </param>
public sealed record PrefixSizes(long Revision, long Keys, long Bytes, IReadOnlyList<PrefixEntry> Entries);

/// <summary>
/// The response to <c>GET /v1/traffic</c>: estimates for the requests that one node has served recently.
/// </summary>
/// <param name="DurationMs">
/// How long the node has sampled its traffic for this report; 0 if sampling has only just started with this request.
/// </param>
/// <param name="Keys">
/// Up to 20 keys or prefixes that the caller may read, most accessed first. An access counts only once.
/// </param>
/// <param name="Clients">Up to 20 clients, busiest first.</param>
public sealed record TrafficReport(long DurationMs, IReadOnlyList<HotKey> Keys, IReadOnlyList<BusyClient> Clients)
{
    /// <summary>The accesses to keys and prefixes that the caller may not read.</summary>
    public long Hidden { get; init; }
}

/// <summary>An estimated number of reads and writes.</summary>
public abstract record Accesses(long Reads, long Writes);

/// <summary>How often a key was accessed.</summary>
/// <param name="Key">The key, base64 in JSON.</param>
/// <param name="IsPrefix">
/// True if <paramref name="Key"/> is a prefix. It stands for a range, for a key longer than 256 bytes, or for many keys
/// of which none stands out. The empty prefix stands for all the rest.
/// </param>
public sealed record HotKey(byte[] Key, bool IsPrefix, long Reads, long Writes) : Accesses(Reads, Writes);

/// <summary>
/// How many keys and ranges a client accessed. A request without keys, such as a renewal, counts as one.
/// </summary>
/// <param name="Name">The user or token; absent without authentication.</param>
/// <param name="Address">The client's IP address.</param>
public sealed record BusyClient(long Reads, long Writes, string? Name = null, string? Address = null)
    : Accesses(Reads, Writes);

/// <summary>The response to <c>GET /v1/log</c>: the end of one node's Raft log, without its commands.</summary>
/// <param name="Role">See <see cref="NodeStatus.Role"/>.</param>
/// <param name="Entries">The last 12 entries, or fewer if the node has no more in memory.</param>
public sealed record LogTail(string Name, string Role, long Term, long LastIndex, IReadOnlyList<LogEntryInfo> Entries);

/// <summary>An entry of the Raft log.</summary>
/// <param name="Committed">
/// False until the node knows that the entry is committed. Until then, it may be replaced.
/// </param>
public sealed record LogEntryInfo(long Index, long Term, bool Committed);

/// <summary>
/// The response to <c>GET /v1/events</c>: the last 256 events that one node has seen since it started, oldest first.
/// </summary>
public sealed record ClusterEventList(IReadOnlyList<ClusterEvent> Events);

/// <summary>An election, an outage, a discarded entry or a membership change, as one node saw it.</summary>
/// <param name="Time">When the node observed the event, according to the node's clock.</param>
/// <param name="AgeMs">
/// The time since the event, in milliseconds. The event's age is measured independently of the wall clock.
/// </param>
/// <param name="Kind">
/// One of <c>started</c>, <c>leader-elected</c>, <c>leader-lost</c>, <c>leader-regained</c>, <c>stepped-down</c>,
/// <c>entries-discarded</c>, <c>member-unreachable</c>, <c>member-reachable</c>, <c>member-added</c>,
/// <c>member-promoted</c>, <c>member-demoted</c> or <c>member-removed</c>.
/// </param>
/// <param name="MemberId">The id of the member that the event is about.</param>
/// <param name="Member">That member's name.</param>
/// <param name="Reason">Why a leader stepped down, or which entries were discarded and why.</param>
/// <param name="Text">The event as a sentence; only in the merged timeline of <c>kvctl events</c>.</param>
public sealed record ClusterEvent(
    DateTimeOffset Time,
    long AgeMs,
    string Kind,
    long Term,
    string MemberId,
    string Member,
    string? Reason = null,
    string? Text = null
);

/// <summary>The response to <c>GET /v1/locks</c>: the held locks that the caller may read, ordered by name.</summary>
/// <param name="More">True if there may be more locks.</param>
/// <param name="Cursor">The value to pass as <c>cursor</c> to get the next page; absent on the last page.</param>
/// <param name="Matches">
/// Only with <c>search</c>: the number of locks on this page and on all later ones; absent if there were too many to
/// count.
/// </param>
public sealed record LockList(
    IReadOnlyList<LockQueueInfo> Locks,
    bool More = false,
    string? Cursor = null,
    int? Matches = null
);

/// <summary>A lock with its holder and its waiters.</summary>
/// <param name="Token">The holder's fencing token, which is the create revision of its key.</param>
/// <param name="Waiting">The number of waiters.</param>
/// <param name="Waiters">The first 10 waiters, in order.</param>
/// <param name="InQueue">
/// True if this is only a place in the queue of a .NET semaphore or reader-writer lock, so its holder may still be
/// waiting.
/// </param>
public sealed record LockQueueInfo(
    string Name,
    long Token,
    LockClaimInfo Holder,
    long Waiting,
    IReadOnlyList<LockClaimInfo> Waiters,
    bool? InQueue = null
);

/// <summary>The holder of a lock, or a waiter.</summary>
/// <param name="Owner">
/// The owner name from the request; may be empty. For an etcd client, the owner is the value stored in the client's
/// lock key.
/// </param>
/// <param name="Lease">The id of the holder's or waiter's lease, a string in JSON.</param>
/// <param name="Remaining">The time until the lease expires, as a duration.</param>
/// <param name="Account">
/// The user or token that created the lease, named like <see cref="RevisionChanges.Author"/>.
/// </param>
/// <param name="AccountKind">See <see cref="RevisionChanges.AuthorKind"/>.</param>
/// <param name="Since">
/// When the caller last wrote its key, which is usually when it asked for the lock; absent if that is unknown.
/// </param>
public sealed record LockClaimInfo(
    string Owner,
    [property: JsonNumberHandling(JsonNumberHandling.AllowReadingFromString | JsonNumberHandling.WriteAsString)]
        long Lease,
    string? Remaining = null,
    string? Account = null,
    string? AccountKind = null,
    DateTimeOffset? Since = null
);
