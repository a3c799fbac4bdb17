using RaftStore.Kv.Commands;
using RaftStore.Kv.Reads;
using RaftStore.Kv.State;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Tests.Tables;

/// <summary>
/// A second table in addition to the settings, as leases and locks will be. It shows that a new one needs only its own
/// file and a row.
/// </summary>
public sealed class StateTableTests
{
    private readonly NotesTable _notes = new();
    private readonly KvState _state;
    private readonly KvStore _store;

    public StateTableTests()
    {
        _state = new KvState(
            new KvLimits { QuotaBytes = 100 + KvLimits.VersionOverheadBytes },
            new StateTableSet(_notes)
        );
        _store = new KvStore(_state);
    }

    [Fact]
    public void Table_Grown_LeavesLessOfTheQuota()
    {
        _notes.Add(90);

        Assert.Equal(KvStatus.QuotaReached, _store.Apply(1, 0, PutCommand.Encode("a"u8, "1234567890"u8)).Status);
        Assert.Equal(KvStatus.Done, _store.Apply(2, 0, PutCommand.Encode("a"u8, "123456789"u8)).Status);
    }

    [Fact]
    public void SnapshotBytes_TableGrown_IncludeIt()
    {
        long before = _store.SnapshotBytes;
        _notes.Add(90);

        Assert.Equal(before + 90, _store.SnapshotBytes);
    }

    [Fact]
    public void View_TableChangedLater_StaysAsItWas()
    {
        _notes.Add(1);
        _store.Apply(1, 0, []);
        _store.Publish();
        KvView view = _store.Current;
        _notes.Add(1);
        _store.Apply(2, 0, []);
        _store.Publish();

        Assert.Equal((1, 2), (view.Table<NotesView>().Count, _store.Current.Table<NotesView>().Count));
        Assert.Equal(_state.Limits, view.Table<SettingsView>().Limits);
        Assert.NotEqual(view.Summary.Tables.Hash, _store.Current.Summary.Tables.Hash);
    }

    private sealed class NotesTable : StateTable
    {
        private NotesView _view = new(0);
        private long _storedBytes;

        internal override long StoredBytes => _storedBytes;

        internal void Add(long storedBytes)
        {
            _storedBytes += storedBytes;
            _view = new NotesView(_view.Count + 1);
        }

        internal override TableView Freeze() => _view;

        internal override bool TryRestore(ReadOnlySpan<byte> record) => false;
    }

    private sealed class NotesView(long count) : TableView
    {
        internal override uint Id => 200;

        internal override UInt128 Hash => (UInt128)count;

        internal override long Count => count;

        internal override IEnumerable<ReadOnlyMemory<byte>> Records() => [];
    }
}
