using System.Collections.Immutable;

namespace RaftStore.Kv.Tables;

/// <summary>
/// The notes of revisions. A note is stored once, however many keys its revision changed, and lives as long as one of
/// that revision's versions.
/// </summary>
internal sealed class NoteTable : StateTable
{
    // The number of versions of each revision that has a note, and how many of them are live. Both follow from the
    // versions, so snapshots lack them.
    private readonly SortedDictionary<long, (int All, int Live)> _versions = [];
    private NotesView _view = new(
        ImmutableSortedDictionary<long, ChangeNote>.Empty,
        ImmutableSortedDictionary<long, long>.Empty,
        0
    );
    private long _liveBytes;
    private long _allBytes;

    /// <summary>The size of the notes that have a live version.</summary>
    internal override long StoredBytes => _liveBytes;

    /// <summary>The size of the notes that only history keeps.</summary>
    internal long OldBytes => _allBytes - _liveBytes;

    /// <summary>Counts a version that was written or loaded.</summary>
    /// <param name="note">The revision's note; null if it has none, or if it has been restored.</param>
    internal void AddVersion(long revision, bool isLive, ChangeNote? note = null)
    {
        if (note is not null && !_versions.ContainsKey(revision))
        {
            Add(revision, note);
        }

        Count(revision, all: 1, live: isLive ? 1 : 0);
    }

    /// <summary>Counts a version that was overwritten or deleted.</summary>
    internal void Supersede(long revision) => Count(revision, all: 0, live: -1);

    /// <summary>Counts a version that was dropped.</summary>
    /// <returns>The revision's note if this has removed it; otherwise null.</returns>
    internal ChangeNote? RemoveVersion(long revision) =>
        Count(revision, all: -1, live: 0) == 0 ? Remove(revision) : null;

    /// <summary>Removes the restored notes for which no version was loaded.</summary>
    internal void RemoveUnused() => _versions.Where(one => one.Value.All == 0).ToList().ForEach(one => Remove(one.Key));

    internal override NotesView Freeze() => _view;

    internal override bool TryRestore(ReadOnlySpan<byte> record)
    {
        if (ChangeNote.Read(record) is not { } note || _versions.ContainsKey(record.FieldAt(0)))
        {
            return false;
        }

        Add(record.FieldAt(0), note);
        return true;
    }

    /// <returns>The revision's versions afterwards; null if it has no note.</returns>
    private int? Count(long revision, int all, int live)
    {
        if (!_versions.TryGetValue(revision, out (int All, int Live) was))
        {
            return null;
        }

        _versions[revision] = (was.All + all, was.Live + live);
        _liveBytes += (Math.Sign(was.Live + live) - Math.Sign(was.Live)) * _view.Notes[revision].ChargedBytes;
        return was.All + all;
    }

    private void Add(long revision, ChangeNote note)
    {
        _versions.Add(revision, default);
        _allBytes += note.ChargedBytes;
        _view = new NotesView(
            _view.Notes.Add(revision, note),
            note is { Undid: > 0, IsPartial: false } ? _view.Undos.SetItem(note.Undid, revision) : _view.Undos,
            unchecked(_view.Hash + Hash128.Of(note.ToRecord(revision)))
        );
    }

    private ChangeNote Remove(long revision)
    {
        ChangeNote note = _view.Notes[revision];
        _versions.Remove(revision);
        _allBytes -= note.ChargedBytes;
        _view = new NotesView(
            _view.Notes.Remove(revision),
            _view.Undos.Contains(new(note.Undid, revision)) ? _view.Undos.Remove(note.Undid) : _view.Undos,
            unchecked(_view.Hash - Hash128.Of(note.ToRecord(revision)))
        );
        return note;
    }
}

/// <summary>The notes as of one applied index. Each <see cref="ChangeNote"/> is one record.</summary>
internal sealed class NotesView(
    ImmutableSortedDictionary<long, ChangeNote> notes,
    ImmutableSortedDictionary<long, long> undos,
    UInt128 sum
) : TableView
{
    /// <summary>The notes by revision.</summary>
    internal ImmutableSortedDictionary<long, ChangeNote> Notes => notes;

    /// <summary>For each revision that was undone as a whole: the revision of its undo.</summary>
    internal ImmutableSortedDictionary<long, long> Undos => undos;

    internal override uint Id => 15;

    internal override UInt128 Hash => sum;

    internal override long Count => notes.Count;

    internal override IEnumerable<ReadOnlyMemory<byte>> Records() =>
        notes.Select(one => (ReadOnlyMemory<byte>)one.Value.ToRecord(one.Key));
}
