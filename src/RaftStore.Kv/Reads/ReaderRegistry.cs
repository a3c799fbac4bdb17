namespace RaftStore.Kv.Reads;

/// <summary>
/// The kind of a <see cref="KvReader"/>. The kind decides how long the reader may pin compacted versions in memory.
/// </summary>
public enum ReaderKind
{
    /// <summary>
    /// A reader for a request or a backup. However slow it is, it may pin compacted versions until their memory is
    /// needed.
    /// </summary>
    Client,

    /// <summary>
    /// An internal reader that never waits for a client. The reader may pin compacted versions indefinitely.
    /// </summary>
    Node,
}

/// <summary>
/// The open readers of a store. A version is not reclaimed while an open reader may read it. Thread-safe.
/// </summary>
/// <remarks>
/// Each processor has its own list and lock, called a stripe, and the apply thread visits one after the other. A reader
/// that takes over another's versions joins that reader's stripe, so that a visit cannot miss both.
/// </remarks>
internal sealed class ReaderRegistry
{
    private readonly Stripe[] _stripes = [.. Enumerable.Range(0, ProcessorStripes.Count).Select(_ => new Stripe())];

    // Set by Close: frees the store once no reader is open.
    private Action? _whenIdle;

    /// <summary>The calling thread's stripe.</summary>
    internal Stripe Local => _stripes[ProcessorStripes.Current];

    internal void Remove(LinkedListNode<KvReader> reader)
    {
        lock (reader.Value.Stripe.Gate)
        {
            reader.List?.Remove(reader);
        }

        FreeIfIdle();
    }

    /// <summary>
    /// Lowers a revision and a log index to the oldest ones that any open reader needs.
    /// </summary>
    internal (long Revision, long Index) OldestNeeded(long revision, long index = 0)
    {
        foreach (Stripe stripe in _stripes)
        {
            using Lock.Scope scope = stripe.Gate.EnterScope();
            foreach (KvReader reader in stripe.Open)
            {
                revision = Math.Min(revision, reader.FirstChange);
                index = Math.Min(index, reader.PinnedIndex);
            }
        }

        return (revision, index);
    }

    /// <inheritdoc cref="Store.KvStore.CheckReaders"/>
    /// <param name="firstChange">
    /// The oldest revision whose changes the latest view has. A reader that needs older changes keeps compacted
    /// versions in memory, and may be expired.
    /// </param>
    internal void Check(long firstChange, bool isMemoryShort)
    {
        // Versions are freed in order, so expiring a young reader gains little. Taking half of the revisions at a time
        // bounds the number of checks.
        long middle = firstChange - ((firstChange - OldestNeeded(firstChange).Revision) / 2);
        foreach (Stripe stripe in _stripes)
        {
            using Lock.Scope scope = stripe.Gate.EnterScope();
            for (LinkedListNode<KvReader>? node = stripe.Open.First, next; node is not null; node = next)
            {
                next = node.Next;
                KvReader reader = node.Value;
                bool holdsGarbage = reader.Kind == ReaderKind.Client && reader.FirstChange < firstChange;
                bool pinsNeededMemory = holdsGarbage && isMemoryShort;
                if (pinsNeededMemory && reader.IsMarkedForExpiry && reader.FirstChange < middle)
                {
                    // The reader no longer pins anything. Its reads fail once its versions are reclaimed.
                    stripe.Open.Remove(node);
                }

                reader.IsMarkedForExpiry = pinsNeededMemory;
            }
        }
    }

    /// <summary>
    /// Refuses new readers, and calls <paramref name="free"/> once all internal readers are disposed. After this call,
    /// every read by a client or backup reader fails.
    /// </summary>
    internal void Close(Action free)
    {
        foreach (Stripe stripe in _stripes)
        {
            using Lock.Scope scope = stripe.Gate.EnterScope();
            stripe.IsClosed = true;
            foreach (KvReader reader in stripe.Open.Where(reader => reader.Kind == ReaderKind.Client).ToArray())
            {
                stripe.Open.Remove(reader);
            }
        }

        Volatile.Write(ref _whenIdle, free);
        FreeIfIdle();
    }

    private void FreeIfIdle()
    {
        if (Volatile.Read(ref _whenIdle) is not null && OldestNeeded(long.MaxValue).Revision == long.MaxValue)
        {
            Interlocked.Exchange(ref _whenIdle, null)?.Invoke();
        }
    }

    /// <summary>The readers of one processor.</summary>
    internal sealed class Stripe
    {
        /// <summary>
        /// Guards the other properties. To open a reader on the latest view, take this lock before reading that view.
        /// </summary>
        internal Lock Gate { get; } = new();

        internal LinkedList<KvReader> Open { get; } = [];

        /// <summary>True once the store is disposed.</summary>
        internal bool IsClosed { get; set; }
    }
}
