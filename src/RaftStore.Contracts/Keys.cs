using System.Text.Json.Serialization;

namespace RaftStore.Contracts;

/// <summary>
/// One version of one key. In JSON, key and value are base64, unless <see cref="Encoding"/> is <c>utf8</c>.
/// </summary>
public sealed class KvItem
{
    /// <summary>The key: 1 byte to 64 KiB.</summary>
    public required ReadOnlyMemory<byte> Key { get; init; }

    /// <summary>The value; empty if the request asked for keys only.</summary>
    public ReadOnlyMemory<byte> Value { get; init; }

    /// <summary>
    /// The revision that created the key. If the key was deleted and written again, this is the revision that recreated
    /// it.
    /// </summary>
    public required long CreateRevision { get; init; }

    /// <summary>
    /// The revision that wrote this version. A conditional write compares its <c>If-Match</c> header with the mod
    /// revision.
    /// </summary>
    public required long ModRevision { get; init; }

    /// <summary>How many times the key was written since it was created; 1 for a new key.</summary>
    public required long Version { get; init; }

    /// <summary>
    /// The id of the key's lease, a string in JSON; 0 for none. In an <c>expire</c> event, the lease that expired.
    /// </summary>
    [JsonNumberHandling(JsonNumberHandling.AllowReadingFromString | JsonNumberHandling.WriteAsString)]
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public long Lease { get; init; }

    /// <summary>
    /// <c>utf8</c> if key and value are valid UTF-8, otherwise <c>base64</c>. Set only if the request asked for UTF-8.
    /// </summary>
    public string? Encoding { get; init; }
}

/// <summary>The response to <c>PUT /v1/kv/{key}</c>.</summary>
/// <param name="Revision">The revision of the write.</param>
/// <param name="Version">The key's version after the write.</param>
/// <param name="Prev">With <c>prev=true</c>: the replaced item, if there was one.</param>
public sealed record PutKeyResponse(long Revision, long Version, KvItem? Prev = null);

/// <summary>The response to the deletion of a key, a range or a lease.</summary>
/// <param name="Revision">The store's revision afterwards. The revision does not advance if no key was deleted.</param>
/// <param name="Deleted">How many keys were deleted.</param>
/// <param name="Prev">For one key with <c>prev=true</c>: the deleted item, if there was one.</param>
public sealed record DeleteResponse(long Revision, long Deleted, KvItem? Prev = null);

/// <summary>The response to <c>GET /v1/kv</c>: one page, of at most 1,000 items or 4 MiB.</summary>
/// <param name="Revision">The revision at which all pages of the list are read.</param>
/// <param name="Count">The number of items on this page; with <c>count_only</c>, in the whole range.</param>
/// <param name="More">True if another page follows.</param>
/// <param name="Cursor">The value to pass as <c>cursor</c> to get the next page.</param>
/// <param name="Items">The items in the requested order; absent with <c>count_only</c>.</param>
public sealed record ListResponse(
    long Revision,
    long Count,
    bool More = false,
    string? Cursor = null,
    IReadOnlyList<KvItem>? Items = null
);

/// <summary>The data of one server-sent event of <c>GET /v1/watch</c>.</summary>
/// <param name="Revision">
/// For <c>change</c> and <c>progress</c> events, the revision up to which every change has been sent.
/// </param>
/// <param name="Events">
/// For a <c>change</c> event, all changes of the event's revision, in the order in which they were applied.
/// </param>
/// <param name="Resume">
/// The first revision that can still be watched. Only the <c>compacted</c> and <c>lagging</c> events have this field,
/// and both end the watch.
/// </param>
public sealed record WatchMessage(long Revision = 0, IReadOnlyList<WatchEvent>? Events = null, long Resume = 0);

/// <summary>One change of one key.</summary>
/// <param name="Type">One of <c>put</c>, <c>delete</c> or <c>expire</c>.</param>
/// <param name="Item">
/// The new item. After a deletion, the item has only the key and the revision of the deletion.
/// </param>
/// <param name="Prev">With <c>prev=true</c>: the replaced or deleted item, if there was one.</param>
public sealed record WatchEvent(string Type, KvItem Item, KvItem? Prev = null);

/// <summary>The body of <c>POST /v1/increment</c>.</summary>
/// <param name="Amount">What to add; it may be negative.</param>
/// <param name="Ttl">The key's time to live if this request creates it: a duration of at least <c>1s</c>.</param>
public sealed record IncrementRequest(long Amount = 1, string? Ttl = null);

/// <summary>The response to <c>POST /v1/increment</c>.</summary>
/// <param name="Revision">The revision that the increment created.</param>
/// <param name="Value">The number after the increment.</param>
public sealed record IncrementResponse(long Revision, long Value);

/// <summary>The body of <c>POST /v1/compact</c>.</summary>
/// <param name="Revision">The oldest revision to keep readable.</param>
public sealed record CompactRequest(long Revision)
{
    /// <summary>
    /// Erases only this prefix's history, including what a retention keeps. If absent, retentions are spared.
    /// </summary>
    public string? Prefix { get; init; }
}

/// <summary>The body of <c>POST /v1/revision/bump</c>.</summary>
/// <param name="Above">The last known revision of the store that clients are migrating from.</param>
public sealed record BumpRevisionRequest(long Above);

/// <summary>The response to a compaction or a revision bump.</summary>
/// <param name="Revision">The store's revision afterwards.</param>
/// <param name="CompactedRevision">The oldest revision that can still be read.</param>
public sealed record CompactResponse(long Revision, long CompactedRevision);
