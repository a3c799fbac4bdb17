namespace RaftStore.Kv.Reads;

/// <summary>The kind of a <see cref="KvReader"/>. The kind decides how long the reader may pin compacted versions in memory.</summary>
public enum ReaderKind
{
    /// <summary>A client's request. The reader may pin compacted versions until it stalls for a while or memory runs low.</summary>
    Client,

    /// <summary>A backup. The reader may pin compacted versions until memory runs low.</summary>
    Backup,

    /// <summary>An internal reader that never waits for a client. It may pin compacted versions indefinitely.</summary>
    Node,
}

/// <summary>The open readers of a store. A version is not reclaimed while an open reader may read it. Thread-safe.</summary>
internal sealed class ReaderRegistry
{
    /// <summary>A client's reader expires after this many consecutive checks find it idle and pinning compacted versions. Each such check counts as one
    /// strike.</summary>
    private const int MaxStrikes = 8;

    /// <summary>While memory is low, each check counts as this many strikes, even if the reader is not idle.</summary>
    private const int StrikesIfShort = 4;

    private readonly LinkedList<KvReader> _open = [];
    private Action? _whenIdle;

    /// <summary>Guards the list. To open a reader on the latest view, take this lock before reading that view.</summary>
    internal Lock Gate { get; } = new();

    /// <summary>True once the store is disposed. Guarded by <see cref="Gate"/>.</summary>
    internal bool IsClosed { get; private set; }

    internal void Add(LinkedListNode<KvReader> reader)
    {
        lock (Gate)
        {
            _open.AddLast(reader);
        }
    }

    internal void Remove(LinkedListNode<KvReader> reader)
    {
        lock (Gate)
        {
            reader.List?.Remove(reader);
        }

        FreeIfIdle();
    }

    /// <summary>The oldest revision that any open reader needs, capped at the given revision.</summary>
    internal long OldestNeeded(long revision)
    {
        lock (Gate)
        {
            foreach (KvReader reader in _open)
            {
                revision = Math.Min(revision, reader.FirstChange);
            }

            return revision;
        }
    }

    /// <inheritdoc cref="Store.KvStore.CheckReaders"/>
    /// <param name="firstChange">A reader that needs changes before this revision is pinning compacted versions.</param>
    internal void Check(long firstChange, bool isMemoryShort)
    {
        lock (Gate)
        {
            for (LinkedListNode<KvReader>? node = _open.First, next; node is not null; node = next)
            {
                next = node.Next;
                KvReader reader = node.Value;
                bool isIdle = reader.Kind == ReaderKind.Client && !reader.TakeProgress();
                bool holdsGarbage = reader.Kind != ReaderKind.Node && reader.FirstChange < firstChange;
                reader.Strikes = holdsGarbage && (isMemoryShort || isIdle) ? reader.Strikes + (isMemoryShort ? StrikesIfShort : 1) : 0;
                if (reader.Strikes >= MaxStrikes)
                {
                    _open.Remove(node);
                }
            }
        }
    }

    /// <summary>Refuses new readers, and calls <paramref name="free"/> once all internal readers are disposed. Other readers fail at their next read.</summary>
    internal void Close(Action free)
    {
        lock (Gate)
        {
            IsClosed = true;
            _whenIdle = free;
            foreach (KvReader reader in _open.Where(reader => reader.Kind != ReaderKind.Node).ToArray())
            {
                _open.Remove(reader);
            }
        }

        FreeIfIdle();
    }

    private void FreeIfIdle()
    {
        if (Volatile.Read(ref _whenIdle) is not null && OldestNeeded(long.MaxValue) == long.MaxValue)
        {
            Interlocked.Exchange(ref _whenIdle, null)?.Invoke();
        }
    }
}
