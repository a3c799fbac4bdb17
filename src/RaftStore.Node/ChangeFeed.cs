using System.Runtime.InteropServices;
using RaftStore.Kv;

namespace RaftStore.Node;

/// <summary>Passes applied changes from the pump to one reader. The reader misses nothing, even if a compaction drops a change before it looks. Any
/// thread.</summary>
public sealed class ChangeFeed
{
    /// <summary>What a change takes besides its keys and values, roughly.</summary>
    public const int ChangeOverheadBytes = 256;

    /// <summary>A reader that is this far behind continues from the store's history. Usually the store holds the same bytes anyway.</summary>
    private const long MaxBytes = 128 << 20;

    private readonly Lock _gate = new();
    private List<KvChange> _changes = [];
    private bool _isOpen;
    private long _bytes;
    private long _afterRevision;
    private long _revision;

    /// <summary>Starts or stops collecting. It collects nothing at first.</summary>
    public void SetOpen(bool isOpen)
    {
        lock (_gate)
        {
            _isOpen = isOpen;
            Clear();
        }
    }

    /// <summary>Takes the changes up to a revision, and keeps the later ones.</summary>
    /// <param name="revision">The revision of a published state.</param>
    /// <returns>Every change after <c>AfterRevision</c>, in order. If the reader has not got that far, it must find the rest in the store's history.</returns>
    public (long AfterRevision, KvChange[] Changes) Take(long revision)
    {
        lock (_gate)
        {
            if (revision < _afterRevision || revision > _revision)
            {
                return (revision, []);
            }

            int count = _changes.FindLastIndex(change => change.Item.ModRevision <= revision) + 1;
            (long, KvChange[]) taken = (_afterRevision, [.. CollectionsMarshal.AsSpan(_changes)[..count]]);
            _changes.RemoveRange(0, count);
            _bytes = SizeOf(CollectionsMarshal.AsSpan(_changes));
            _afterRevision = revision;
            return taken;
        }
    }

    /// <summary>Forgets what was collected, because the state that it came from is replaced.</summary>
    internal void Clear()
    {
        lock (_gate)
        {
            (_changes, _bytes, _afterRevision, _revision) = ([], 0, 0, 0);
        }
    }

    /// <inheritdoc cref="ChangeObserver"/>
    internal void Add(long afterRevision, ReadOnlySpan<KvChange> changes, long revision)
    {
        lock (_gate)
        {
            if (!_isOpen)
            {
                return;
            }

            if (afterRevision != _revision || _bytes > MaxBytes)
            {
                Clear();
                _afterRevision = afterRevision;
            }

            _changes.AddRange(changes);
            _bytes += SizeOf(changes);
            _revision = revision;
        }
    }

    private static long SizeOf(ReadOnlySpan<KvChange> changes)
    {
        long bytes = 0;
        foreach (KvChange change in changes)
        {
            bytes += change.Bytes + ChangeOverheadBytes;
        }

        return bytes;
    }
}
