using RaftStore.Kv;

namespace RaftStore.Node;

/// <summary>One change of a key.</summary>
/// <param name="Item">The new version. After a deletion it has no value, and its version is 0.</param>
/// <param name="Previous">What was replaced or deleted, if the watch wants it and there was anything.</param>
public readonly record struct WatchedChange(KvItem Item, KvItem? Previous);

/// <summary>All changes of one revision that a watch reports. Immutable once it is published.</summary>
public sealed class WatchMessage(long revision)
{
    private readonly List<WatchedChange> _changes = new(capacity: 1);
    private readonly Lock _gate = new();
    private Task<byte[]>? _encoded;

    /// <summary>The revision.</summary>
    public long Revision => revision;

    /// <summary>Its changes, in the order of their keys.</summary>
    public IReadOnlyList<WatchedChange> Changes => _changes;

    /// <summary>Bytes of its keys and values.</summary>
    public long Bytes { get; private set; }

    /// <summary>Adds a change. Only before the message is published.</summary>
    public void Add(WatchedChange change)
    {
        _changes.Add(change);
        Bytes += SizeOf(change.Item) + (change.Previous is { } previous ? SizeOf(previous) : 0);
    }

    /// <summary>Encodes the message for the first watch that sends it, and returns the same bytes to the others.</summary>
    public Task<byte[]> EncodeOnceAsync(Func<WatchMessage, Task<byte[]>> encode)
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

    private static int SizeOf(in KvItem item) => item.Key.Length + item.Value.Length;
}
