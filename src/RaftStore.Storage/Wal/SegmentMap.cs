using System.Collections.Immutable;

namespace RaftStore.Storage.Wal;

/// <summary>
/// The information that another thread needs to read the log. Immutable: the log's thread publishes a new map after
/// each change.
/// </summary>
/// <param name="Base">The entry before the first retained entry.</param>
/// <param name="Terms">
/// The term and first index of each run of entries with the same term. Truncated entries remain in the segments. An
/// entry in a segment was truncated if its term is lower than the map's term for the same index.
/// </param>
/// <param name="Segments">
/// Every segment in use, oldest first, each with the log's last index at the time the segment was started.
/// </param>
/// <param name="Epoch">The epoch of the newest records.</param>
internal sealed record SegmentMap(
    EntryId Base,
    ImmutableArray<(long FirstIndex, long Term)> Terms,
    ImmutableArray<(long Sequence, long BeforeIndex)> Segments,
    uint Epoch
)
{
    /// <summary>
    /// The last entry that exceeds neither the index nor the term of <c>bound</c>; null if that entry was purged.
    /// </summary>
    internal EntryId? LastNotAfter(EntryId bound)
    {
        long end = bound.Index;
        for (int i = Terms.Length - 1; i >= 0 && end > Base.Index; i--)
        {
            if (Terms[i].FirstIndex <= end)
            {
                if (Terms[i].Term <= bound.Term)
                {
                    return new EntryId(end, Terms[i].Term);
                }

                end = Terms[i].FirstIndex - 1;
            }
        }

        return end == Base.Index && Base.Term <= bound.Term ? Base : null;
    }

    /// <summary>The term of an entry after <see cref="Base"/>.</summary>
    internal long TermAt(long index)
    {
        int i = Terms.Length - 1;
        while (i > 0 && Terms[i].FirstIndex > index)
        {
            i--;
        }

        return Terms[i].Term;
    }

    /// <summary>
    /// The position in <see cref="Segments"/> at which to start searching for the entries after the given index.
    /// </summary>
    internal int SegmentAfter(long index)
    {
        int i = Segments.Length - 1;
        while (i > 0 && Segments[i].BeforeIndex > index)
        {
            i--;
        }

        return i;
    }

    /// <summary>The position of a segment in <see cref="Segments"/>; -1 if it is no longer in use.</summary>
    internal int IndexOf(long sequence)
    {
        for (int i = 0; i < Segments.Length; i++)
        {
            if (Segments[i].Sequence == sequence)
            {
                return i;
            }
        }

        return -1;
    }
}
