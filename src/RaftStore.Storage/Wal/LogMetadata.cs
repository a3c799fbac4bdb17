using System.Collections.Immutable;

namespace RaftStore.Storage.Wal;

/// <summary>
/// Describes the log without its bytes: where it begins and ends, the term of each entry, and how many bytes of records
/// follow any entry. Terms change rarely, so they are run-length encoded. Byte totals are sampled at regular intervals;
/// each sample is called a mark.
/// </summary>
/// <param name="before">The entry before the log's first entry.</param>
/// <param name="markStepBytes">The precision of <see cref="LengthBytes"/>.</param>
internal sealed class LogMetadata(EntryId before, long markStepBytes)
{
    private readonly List<(long FirstIndex, long Term)> _terms = [];

    /// <summary>The marks, oldest first: an index, and how many bytes had ever been appended up to it.</summary>
    private readonly List<(long LastIndex, long TotalBytes)> _marks = [];

    // Running totals: all bytes ever appended, those that were purged, and those that a snapshot covers.
    private long _totalBytes;
    private long _purgedTotalBytes;
    private long _coveredTotalBytes;

    /// <summary>The entry before the log's first entry.</summary>
    internal EntryId Base { get; private set; } = before;

    /// <summary>The last entry, or <see cref="Base"/> if the log is empty.</summary>
    internal EntryId Last { get; private set; } = before;

    /// <summary>The last entry that a snapshot is known to cover.</summary>
    internal long CoveredIndex { get; private set; }

    /// <summary>The terms of the entries after <see cref="Base"/>, each with the index of its first entry.</summary>
    internal ImmutableArray<(long FirstIndex, long Term)> Terms => [.. _terms];

    /// <summary>How many times <see cref="Base"/> or <see cref="Terms"/> have changed.</summary>
    internal long Changes { get; private set; }

    /// <summary>Bytes of records that are not purged.</summary>
    internal long HeldBytes => _totalBytes - _purgedTotalBytes;

    /// <summary>Bytes of records that no snapshot covers.</summary>
    internal long LengthBytes => _totalBytes - _coveredTotalBytes;

    /// <summary>Records that a batch was appended to the log, as a record of <c>recordBytes</c> bytes.</summary>
    internal void Append(EntryRange entries, long recordBytes)
    {
        if (_terms.Count == 0 || _terms[^1].Term != entries.Term)
        {
            _terms.Add((entries.FirstIndex, entries.Term));
            Changes++;
        }

        Last = entries.Last;
        _totalBytes += recordBytes;
        if (_marks.Count == 0 || _totalBytes - _marks[^1].TotalBytes >= markStepBytes)
        {
            _marks.Add((Last.Index, _totalBytes));
        }
    }

    /// <summary>
    /// Records that the log was truncated after <paramref name="last"/>. <c>recordBytes</c> is the size of the
    /// truncation record.
    /// </summary>
    internal void TruncateTo(EntryId last, long recordBytes)
    {
        Changes++;
        while (_terms.Count > 0 && _terms[^1].FirstIndex > last.Index)
        {
            _terms.RemoveAt(_terms.Count - 1);
        }

        if (last.Index <= Base.Index)
        {
            Base = last;
        }

        Last = last;
        _totalBytes += recordBytes;

        // The bytes of the truncated entries are still on disk. Attribute the bytes of the truncated entries to the
        // last remaining entry, so that they are subtracted from the log's size when that entry is purged.
        while (_marks.Count > 0 && _marks[^1].LastIndex >= last.Index)
        {
            _marks.RemoveAt(_marks.Count - 1);
        }

        _marks.Add((last.Index, _totalBytes));
    }

    /// <summary>
    /// Records that the log was emptied, and that the next entry will follow the entry <paramref name="last"/>.
    /// </summary>
    internal void Reset(EntryId last)
    {
        Changes++;
        _terms.Clear();
        _marks.Clear();
        Base = last;
        Last = last;
        _purgedTotalBytes = _totalBytes;
        _coveredTotalBytes = _totalBytes;
    }

    /// <summary>Records that a snapshot covers the entries up to <paramref name="index"/>.</summary>
    internal void Cover(long index)
    {
        _coveredTotalBytes = Math.Max(_coveredTotalBytes, TotalBytesUpTo(index));
        CoveredIndex = Math.Max(CoveredIndex, index);
    }

    /// <summary>
    /// Returns how far the log must be purged so that at most the given number of bytes remain. The log's size is
    /// sampled only at some indexes, so the returned index is rounded up to the next sampled index.
    /// </summary>
    internal long IndexBefore(long bytes)
    {
        if (_totalBytes - _purgedTotalBytes <= bytes)
        {
            return Base.Index;
        }

        int mark = _marks.FindIndex(entry => _totalBytes - entry.TotalBytes <= bytes);
        return mark >= 0 ? _marks[mark].LastIndex : Last.Index;
    }

    /// <summary>Records that entries up to <paramref name="index"/> are no longer needed.</summary>
    internal void Purge(long index)
    {
        if (index <= Base.Index)
        {
            return;
        }

        Changes++;
        Base = index >= Last.Index ? Last : IdAt(index);

        // Keep the run that holds the first remaining entry, and all later ones.
        int purgedRuns = _terms.FindLastIndex(run => run.FirstIndex <= Base.Index + 1);
        if (purgedRuns > 0)
        {
            _terms.RemoveRange(0, purgedRuns);
        }

        if (Base == Last)
        {
            _marks.Clear();
            _purgedTotalBytes = _totalBytes;
            return;
        }

        int mark = _marks.FindLastIndex(entry => entry.LastIndex <= index);
        if (mark >= 0)
        {
            _purgedTotalBytes = _marks[mark].TotalBytes;
            _marks.RemoveRange(0, mark + 1);
        }
    }

    /// <summary>The id of an entry in the log, or of <see cref="Base"/>.</summary>
    internal EntryId IdAt(long index)
    {
        Invariant.Check(
            index >= Base.Index && index <= Last.Index,
            $"index {index} is outside the log, which runs from {Base} to {Last}"
        );
        return index == Base.Index ? Base : new EntryId(index, _terms.FindLast(run => run.FirstIndex <= index).Term);
    }

    /// <summary>The bytes appended up to an index, rounded down to a mark unless the index is the log's end.</summary>
    private long TotalBytesUpTo(long index)
    {
        if (index >= Last.Index)
        {
            return _totalBytes;
        }

        int mark = _marks.FindLastIndex(entry => entry.LastIndex <= index);
        return mark >= 0 ? _marks[mark].TotalBytes : 0;
    }
}
