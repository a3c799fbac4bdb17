namespace RaftStore.Raft.Log;

/// <summary>
/// The in-memory part of the log. An entry stays in memory until it is both applied and durable. Some older entries are
/// also kept for lagging followers. Entries are stored in immutable batches.
/// </summary>
/// <remarks> Invariants: the batches are contiguous from <see cref="Base"/> onwards, their terms and cluster times
/// never decrease, <see cref="Base"/> ≤ applied ≤ last, and applied is the end of a batch. An applied batch is never
/// truncated. A batch is evicted only once it is applied and durable.
/// </remarks>
internal sealed class RaftLog
{
    /// <summary>
    /// Entries that every follower already has are kept in case the leader changes. The memory limit for such fully
    /// replicated entries is 1/32 of the limit for entries that lagging followers need.
    /// </summary>
    private const int ReplicatedDivisor = 32;

    private readonly long _catchUpBytes;

    // A ring buffer: batch i of Count is at (_head + i) mod length. The length is a power of two, so a mask takes the
    // remainder.
    private EntryBatch[] _ring = new EntryBatch[64];
    private int _head;
    private long _appliedBytes;

    /// <summary>
    /// Creates an empty log whose first entry will follow the entry <paramref name="start"/>. All entries up to
    /// <paramref name="start"/> count as applied.
    /// </summary>
    public RaftLog(EntryId start, long clusterTimeMs, long catchUpBytes)
    {
        Base = start;
        AppliedIndex = start.Index;
        BaseClusterTimeMs = clusterTimeMs;
        _catchUpBytes = catchUpBytes;
    }

    /// <summary>
    /// The entry just before the first one in memory. The base entry is applied and therefore committed, so every later
    /// leader has it.
    /// </summary>
    public EntryId Base { get; private set; }

    /// <summary>The cluster time of the batch whose last entry is <see cref="Base"/>, in milliseconds.</summary>
    public long BaseClusterTimeMs { get; private set; }

    /// <summary>The number of batches in memory.</summary>
    public int Count { get; private set; }

    /// <summary>The last entry.</summary>
    public EntryId Last => Count == 0 ? Base : this[Count - 1].Last;

    /// <summary>The cluster time of the last batch, in milliseconds.</summary>
    public long LastClusterTimeMs => Count == 0 ? BaseClusterTimeMs : this[Count - 1].ClusterTimeMs;

    /// <summary>The last entry that is applied.</summary>
    public long AppliedIndex { get; private set; }

    /// <summary>Bytes of the batches after <see cref="AppliedIndex"/>; 0 if everything is applied.</summary>
    public long UnappliedBytes { get; private set; }

    /// <summary>Bytes of applied batches still in memory.</summary>
    public long AppliedBytes => _appliedBytes;

    /// <summary>The batch at the given position; 0 is the oldest in memory.</summary>
    public EntryBatch this[int position] => _ring[(_head + position) & (_ring.Length - 1)];

    /// <summary>
    /// The position of the batch that holds <paramref name="index"/>, or <see cref="Count"/> if the log ends before
    /// that index. The given index must be higher than the index of <see cref="Base"/>.
    /// </summary>
    public int PositionOf(long index)
    {
        Invariant.Check(index > Base.Index, $"entry {index} is not in memory, which begins after {Base}");
        int low = 0;
        int high = Count;
        while (low < high)
        {
            int middle = (low + high) >> 1;
            if (this[middle].LastIndex < index)
            {
                low = middle + 1;
            }
            else
            {
                high = middle;
            }
        }

        return low;
    }

    /// <summary>
    /// The term of the entry at <paramref name="index"/>; -1 if the index is before <see cref="Base"/> or after the
    /// last entry.
    /// </summary>
    public long TermAt(long index)
    {
        if (index <= Base.Index)
        {
            return index == Base.Index ? Base.Term : -1;
        }

        if (index > Last.Index)
        {
            return -1;
        }

        // Terms never decrease along the log, and usually all entries in memory have the same term.
        return this[0].Term == Last.Term ? Last.Term : this[PositionOf(index)].Term;
    }

    /// <summary>True if the given entry is <see cref="Base"/>, or is the last entry of a batch in this log.</summary>
    public bool HoldsBoundary(EntryId entry) =>
        entry.Index >= Base.Index && LastBoundary(entry.Index, entry.Term) == entry;

    /// <summary>
    /// Finds the last batch whose final entry has neither a higher index nor a higher term than the arguments. Returns
    /// the batch's last entry, or null if the batch is no longer in memory.
    /// </summary>
    public EntryId? LastBoundary(long index, long term)
    {
        // A binary search works because indexes and terms never decrease along the log.
        int low = 0;
        int high = Count;
        while (low < high)
        {
            int middle = (low + high) >> 1;
            EntryBatch batch = this[middle];
            if (batch.LastIndex <= index && batch.Term <= term)
            {
                low = middle + 1;
            }
            else
            {
                high = middle;
            }
        }

        if (low > 0)
        {
            return this[low - 1].Last;
        }

        return Base.Index <= index && Base.Term <= term ? Base : null;
    }

    /// <summary>Adds a batch at the end.</summary>
    /// <exception cref="RaftInvariantException">The batch does not directly follow the last batch.</exception>
    public void Append(EntryBatch batch)
    {
        Invariant.Check(
            batch.FirstIndex == Last.Index + 1,
            $"a batch that begins at {batch.FirstIndex} cannot follow entry {Last}"
        );
        Invariant.Check(batch.Term >= Last.Term, $"a batch of term {batch.Term} cannot follow entry {Last}");
        if (Count == _ring.Length)
        {
            Grow();
        }

        _ring[(_head + Count) & (_ring.Length - 1)] = batch;
        Count++;
        UnappliedBytes += batch.LengthBytes;
    }

    /// <summary>Removes every entry from <paramref name="index"/> onwards. The index must begin a batch.</summary>
    /// <exception cref="RaftInvariantException">The index does not begin a batch, or is already applied.</exception>
    public void TruncateFrom(long index)
    {
        Invariant.Check(
            index > AppliedIndex,
            $"entries from {index} onwards cannot be removed: {AppliedIndex} is applied"
        );
        int position = PositionOf(index);
        Invariant.Check(
            position < Count && this[position].FirstIndex == index,
            $"entries from {index} onwards cannot be removed: no batch begins there, and the log ends in {Last}"
        );
        while (Count > position)
        {
            Count--;
            int slot = (_head + Count) & (_ring.Length - 1);
            UnappliedBytes -= _ring[slot].LengthBytes;
            _ring[slot] = null!;
        }
    }

    /// <summary>
    /// Marks everything up to <paramref name="index"/> applied. The index must be above the applied index, and must be
    /// the end of a batch in memory.
    /// </summary>
    public void ApplyTo(long index)
    {
        Invariant.Check(
            index > AppliedIndex && index <= Last.Index,
            $"cannot apply up to {index}: {AppliedIndex} is applied, and the log ends in {Last}"
        );
        for (
            int position = PositionOf(AppliedIndex + 1);
            position < Count && this[position].LastIndex <= index;
            position++
        )
        {
            EntryBatch batch = this[position];
            UnappliedBytes -= batch.LengthBytes;
            _appliedBytes += batch.LengthBytes;
            AppliedIndex = batch.LastIndex;
        }

        Invariant.Check(AppliedIndex == index, $"cannot apply up to {index}: the batch ends in {AppliedIndex}");
    }

    /// <summary>
    /// Evicts the oldest applied batches until the rest fit in the memory reserved for lagging followers. Only durable
    /// batches are evicted, so they can be reread from disk.
    /// </summary>
    /// <param name="durableIndex">The index of the last entry that is durable on disk.</param>
    /// <param name="replicatedIndex">
    /// The highest index that every follower has replicated. Entries that every follower already has are evicted early,
    /// to keep the heap small. A batch that lives long enough to reach an older GC generation adds several times its
    /// size to the heap.
    /// </param>
    public void Evict(long durableIndex, long replicatedIndex = 0)
    {
        long last = Math.Min(AppliedIndex, durableIndex);
        while (
            Base.Index < last
            && this[0].LastIndex <= last
            && _appliedBytes
                > (this[0].LastIndex <= replicatedIndex ? _catchUpBytes / ReplicatedDivisor : _catchUpBytes)
        )
        {
            EvictOldest();
        }
    }

    /// <summary>
    /// Clears the log, which then continues after <paramref name="entry"/>, the last entry of a snapshot.
    /// </summary>
    public void Reset(EntryId entry, long clusterTimeMs)
    {
        Invariant.Check(entry.Index > AppliedIndex, $"the log cannot be reset to {entry}: {AppliedIndex} is applied");
        Array.Clear(_ring);
        _head = 0;
        Count = 0;
        Base = entry;
        BaseClusterTimeMs = clusterTimeMs;
        AppliedIndex = entry.Index;
        UnappliedBytes = 0;
        _appliedBytes = 0;
    }

    private void EvictOldest()
    {
        EntryBatch oldest = _ring[_head];
        Base = oldest.Last;
        BaseClusterTimeMs = oldest.ClusterTimeMs;
        _appliedBytes -= oldest.LengthBytes;
        _ring[_head] = null!;
        _head = (_head + 1) & (_ring.Length - 1);
        Count--;
    }

    private void Grow()
    {
        var larger = new EntryBatch[_ring.Length * 2];
        for (int position = 0; position < Count; position++)
        {
            larger[position] = this[position];
        }

        _ring = larger;
        _head = 0;
    }
}
