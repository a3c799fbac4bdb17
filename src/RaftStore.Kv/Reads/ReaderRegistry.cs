namespace RaftStore.Kv.Reads;

/// <summary>The kind of a <see cref="KvReader"/>. The kind decides how long the reader may pin compacted versions in memory.</summary>
public enum ReaderKind
{
    /// <summary>A reader for a request or a backup. However slow it is, it may pin compacted versions until their memory is needed.</summary>
    Client,

    /// <summary>An internal reader that never waits for a client. The reader may pin compacted versions indefinitely.</summary>
    Node,
}

/// <summary>The open readers of a store. A version is not reclaimed while an open reader may read it. Thread-safe.</summary>
internal sealed class ReaderRegistry
{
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

    /// <summary>Returns the minimum of <paramref name="revision"/> and the oldest revision that any open reader needs.</summary>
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
    /// <param name="firstChange">The oldest revision whose changes the latest view has. A reader that needs older changes keeps compacted versions in memory,
    /// and may be expired.</param>
    internal void Check(long firstChange, bool isMemoryShort)
    {
        lock (Gate)
        {
            // Versions are freed in order, so expiring a young reader gains little. Taking half of the revisions at a time bounds the number of checks.
            long middle = firstChange - ((firstChange - OldestNeeded(firstChange)) / 2);
            for (LinkedListNode<KvReader>? node = _open.First, next; node is not null; node = next)
            {
                next = node.Next;
                KvReader reader = node.Value;
                bool holdsGarbage = reader.Kind == ReaderKind.Client && reader.FirstChange < firstChange;
                bool pinsNeededMemory = holdsGarbage && isMemoryShort;
                if (pinsNeededMemory && reader.IsMarkedForExpiry && reader.FirstChange < middle)
                {
                    _open.Remove(node);
                }

                reader.IsMarkedForExpiry = pinsNeededMemory;
            }
        }
    }

    /// <summary>Refuses new readers, and calls <paramref name="free"/> once all internal readers are disposed. After this call, every read by a client or
    /// backup reader fails.</summary>
    internal void Close(Action free)
    {
        lock (Gate)
        {
            IsClosed = true;
            _whenIdle = free;
            foreach (KvReader reader in _open.Where(reader => reader.Kind == ReaderKind.Client).ToArray())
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
