using System.Text.Json.Serialization;

namespace RaftStore.Contracts;

/// <summary>The response to <c>GET /v1/revision</c>: the revision of a moment.</summary>
/// <param name="Revision">A revision at which the range has the keys and values of the moment.</param>
/// <param name="CompactedRevision">The oldest revision at which the range can still be read.</param>
/// <param name="NextChangeTime">
/// The time of the first change after the moment; absent if there is none, or if its time is unknown.
/// </param>
public sealed record MomentResponse(long Revision, long CompactedRevision, DateTimeOffset? NextChangeTime = null);

/// <summary>
/// The response to <c>GET /v1/changes</c>: one page of the revisions that changed a range, newest first.
/// </summary>
/// <param name="Since">
/// The log lists only later revisions. Without <c>since</c>, this is the range's oldest readable revision.
/// </param>
/// <param name="Revisions">
/// May be empty although another page follows, if a filter leaves out all the changes that one page examines.
/// </param>
/// <param name="Next">The value to pass as <c>until</c> to get the next page; absent on the last page.</param>
public sealed record ChangeLogResponse(long Since, IReadOnlyList<RevisionChanges> Revisions, long? Next = null);

/// <summary>What one revision changed, among the requested keys that the caller may read.</summary>
/// <param name="Author">
/// The name of the user or token; otherwise <c>anonymous</c>, <c>lease expiry</c>, <c>cluster</c> or <c>unknown</c>.
/// </param>
/// <param name="AuthorKind">
/// One of <c>user</c>, <c>token</c>, <c>anonymous</c>, <c>lease-expiry</c>, <c>cluster</c> or <c>unknown</c>.
/// </param>
/// <param name="Puts">The number of puts.</param>
/// <param name="Deletes">The number of deleted and expired keys.</param>
/// <param name="Changes">The first of these changes, in the order in which they were made.</param>
/// <param name="Time">The time on the leader's clock; absent if it was not recorded.</param>
/// <param name="TimeInDoubt">True if that clock disagrees with a later one by more than a second.</param>
/// <param name="CommonPrefix">The longest prefix that all counted keys share, base64 in JSON; absent if
/// <paramref name="Changes"/> lists them all.</param>
public sealed record RevisionChanges(
    long Revision,
    string Author,
    string AuthorKind,
    long Puts,
    long Deletes,
    IReadOnlyList<ChangedKey> Changes,
    DateTimeOffset? Time = null,
    bool TimeInDoubt = false,
    byte[]? CommonPrefix = null
)
{
    /// <summary>The author's message; absent if there is none. Show it as plain text.</summary>
    public string? Message { get; init; }

    /// <summary>The revision that this one undid, wholly or in part; 0 and absent for none.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public long Undid { get; init; }

    /// <summary>The revision to which this one reverted its keys; 0 and absent for none.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public long RevertedTo { get; init; }

    /// <summary>The revision that undid this one as a whole; 0 and absent for none.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public long UndoneBy { get; init; }
}

/// <summary>One change of one key, without its value.</summary>
/// <param name="Type">One of <c>put</c>, <c>delete</c> or <c>expire</c>.</param>
/// <param name="Key">The key, base64 in JSON.</param>
/// <param name="Version">
/// The key's version after the change: 1 if the put created the key, and 0 after a deletion.
/// </param>
/// <param name="ValueBytes">The length of the new value.</param>
/// <param name="Lease">
/// The id of the key's lease, or of the lease that expired; a string in JSON, and 0 for none.
/// </param>
public sealed record ChangedKey(
    string Type,
    byte[] Key,
    long Version,
    int ValueBytes,
    [property: JsonNumberHandling(JsonNumberHandling.AllowReadingFromString | JsonNumberHandling.WriteAsString)]
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
        long Lease = 0
)
{
    /// <summary>With <c>values</c>: the value of a put, base64 in JSON; absent if it is longer than 64 KiB.</summary>
    public byte[]? Value { get; init; }

    /// <summary>The revision that created the key; absent without <see cref="Value"/>.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public long CreateRevision { get; init; }
}

/// <summary>
/// The response to <c>GET /v1/diff</c>: one page of the keys whose values differ between two revisions, in key order.
/// </summary>
/// <param name="From">
/// The revision of <c>from</c>. Pass it for later pages, because the revision of an age changes.
/// </param>
/// <param name="To">The revision of <c>to</c>. Pass it for later pages.</param>
/// <param name="Changes">At most 1,000 keys, or about 4 MiB.</param>
/// <param name="Cursor">The value to pass as <c>cursor</c> to get the next page; absent on the last page.</param>
public sealed record DiffResponse(long From, long To, IReadOnlyList<KeyDifference> Changes, string? Cursor = null)
{
    /// <summary>With <c>count_only</c>: the totals of the whole diff, whose keys are then not listed.</summary>
    public DiffCounts? Counts { get; init; }
}

/// <summary>How many keys exist only at <c>to</c>, have two values, and exist only at <c>from</c>.</summary>
public sealed record DiffCounts(long Created, long Changed, long Deleted);

/// <summary>A key at two revisions. At least one item is present.</summary>
/// <param name="Before">The item at <c>from</c>; absent if the key did not exist.</param>
/// <param name="After">The item at <c>to</c>; absent if the key did not exist.</param>
public sealed record KeyDifference(KvItem? Before = null, KvItem? After = null);

/// <summary>The response to <c>GET /v1/deletion</c>: whether a deletion could be undone.</summary>
/// <param name="Revision">The revision that the preview describes.</param>
/// <param name="Leased">The number of keys with a lease, which an undo does not bring back.</param>
/// <param name="Obstacle">Why the deletion could not be undone; absent if it could.</param>
public sealed record DeletionResponse(long Revision, long Leased, string? Obstacle = null);

/// <summary>The body of <c>POST /v1/revert</c>.</summary>
/// <param name="To">The <see cref="Moment"/> to return to, as text. Give either this or
/// <paramref name="Undo"/>.</param>
/// <param name="UnchangedSince">
/// The revert fails with 412 if the prefix has changed after this revision, apart from keys with a lease. Pass the
/// revision of the preview.
/// </param>
/// <param name="Undo">The one revision to take back. That fails with 412 if one of its keys has changed since.</param>
public sealed record RevertRequest(string? To = null, long? UnchangedSince = null, long? Undo = null);

/// <summary>What a revert would do (<c>GET /v1/revert</c>), or has done (<c>POST /v1/revert</c>).</summary>
/// <param name="Revision">
/// For a preview, the revision that it describes. For a revert, the store's revision afterwards; it advances by one if
/// any key changed.
/// </param>
/// <param name="To">The revision to return to.</param>
/// <param name="Puts">The number of keys that get their old value back.</param>
/// <param name="Deletes">The number of keys that are deleted.</param>
/// <param name="Leased">
/// The number of keys that differ, but are left alone because they have a lease, or had one.
/// </param>
/// <param name="LeasedKeys">The first 100 of those keys, base64 in JSON. A diff shows all.</param>
public sealed record RevertResponse(
    long Revision,
    long To,
    long Puts,
    long Deletes,
    long Leased,
    IReadOnlyList<byte[]> LeasedKeys
)
{
    /// <summary>In the preview of an undo without a prefix: the prefix that its keys share, base64 in JSON.</summary>
    public byte[]? CommonPrefix { get; init; }
}
