using RaftStore.Kv.Mvcc;

namespace RaftStore.Node.Watches;

/// <summary>
/// One change of a key. A change is copied out of the store once, and shared by the watches that report it.
/// </summary>
/// <param name="Item">The new version. For a deletion, the item has no value and its version number is 0.</param>
/// <param name="Previous">
/// The version that was replaced or deleted; null if there was none, or if the watch did not request previous versions.
/// </param>
public sealed record WatchedChange(StoredItem Item, StoredItem? Previous)
{
    /// <summary>
    /// The estimated memory overhead of a change, in bytes, on top of two copies of its keys and values.
    /// </summary>
    private const int OverheadBytes = 320;

    private int _references;

    /// <summary>The cached encoding for etcd's API; null until a watch has encoded the change.</summary>
    public byte[]? Encoded { get; set; }

    /// <summary>The same for its JSON gateway.</summary>
    public byte[]? EncodedAsJson { get; set; }

    /// <summary>The total length of the change's keys and values, in bytes.</summary>
    public long Bytes =>
        (long)Item.Key.Length
        + Item.Value.Length
        + (Previous is { } previous ? previous.Key.Length + previous.Value.Length : 0);

    /// <summary>Estimates how many bytes of memory some changes use, including their encoded forms.</summary>
    /// <param name="bytes">The total length of the changes' keys and values.</param>
    public static long MemoryOf(long count, long bytes) => (count * OverheadBytes) + (2 * bytes);

    /// <summary>Copies a change out of the store.</summary>
    public static WatchedChange Copy(in KvChangeSpan change, bool withPrevious) =>
        new(
            change.Item.ToItem(),
            withPrevious && change.TryGetPrevious(out KvItemSpan previous) ? previous.ToItem() : null
        );

    /// <summary>
    /// Counts the queued messages that contain this change, so that its memory is counted only once. Thread-safe.
    /// </summary>
    /// <returns>The new count.</returns>
    public int AddReferences(int count) => Interlocked.Add(ref _references, count);
}

/// <summary>All changes of one revision that a watch reports. A message must not change once it is published.</summary>
public sealed class WatchedRevision(long revision)
{
    private readonly List<WatchedChange> _changes = new(capacity: 1);
    private readonly Lock _gate = new();
    private Task<byte[]>? _encoded;

    /// <summary>The store revision at which the changes were made.</summary>
    public long Revision => revision;

    /// <summary>The revision's changes, in the order in which they were made.</summary>
    public IReadOnlyList<WatchedChange> Changes => _changes;

    /// <summary>The total length of the message's keys and values, in bytes.</summary>
    public long Bytes { get; private set; }

    /// <summary>The estimated memory use of the message in bytes, including its encoded forms.</summary>
    public long MemoryBytes => WatchedChange.MemoryOf(_changes.Count, Bytes);

    /// <summary>Adds a change. Call this only before the message is published.</summary>
    public void Add(WatchedChange change)
    {
        _changes.Add(change);
        Bytes += change.Bytes;
    }

    /// <summary>Encodes the message once, and returns the same bytes to every watch.</summary>
    public Task<byte[]> EncodeOnceAsync(Func<WatchedRevision, Task<byte[]>> encode)
    {
        if (Volatile.Read(ref _encoded) is { } done)
        {
            return done;
        }

        lock (_gate)
        {
            return _encoded ??= encode(this);
        }
    }
}
