namespace RaftStore.Kv.Tables;

/// <summary>All tables: the data that the state holds in addition to keys. Apply thread only.</summary>
internal sealed class StateTableSet
{
    private readonly StateTable[] _tables;

    private TableViews _views;

    /// <summary>Creates all tables, empty.</summary>
    /// <param name="others">Additional tables, for tests.</param>
    internal StateTableSet(params StateTable[] others)
    {
        LeaseTable leases = new();
        _tables =
        [
            new SettingsTable(),
            leases,
            new IdempotencyTable(leases),
            new AuthTable(),
            new LoginTable(),
            new RulesVersionTable(),
            new CompactionTable(),
            new QuotaTable(),
            new ClockTable(),
            new FormerAccountTable(),
            new SharedClaimTable(),
            new DroppedDeletionTable(),
            new RetentionTable(),
            new NoteTable(),
            .. others,
        ];
        _views = new TableViews(FreezeEach());
    }

    /// <summary>The tables' size in a snapshot, in bytes. The tables' size counts towards the quota.</summary>
    internal long StoredBytes
    {
        get
        {
            long bytes = 0;
            foreach (StateTable table in _tables)
            {
                bytes += table.StoredBytes;
            }

            return bytes;
        }
    }

    /// <summary>Returns the table of the given type.</summary>
    internal TTable Get<TTable>()
        where TTable : StateTable
    {
        foreach (StateTable table in _tables)
        {
            if (table is TTable found)
            {
                return found;
            }
        }

        throw new KvInvariantException("the state has no such table");
    }

    /// <summary>The table with that id, or null.</summary>
    internal StateTable? Find(uint id) => Array.Find(_tables, table => table.Freeze().Id == id);

    /// <summary>Immutable views of all tables. The same object is returned until a table changes.</summary>
    internal TableViews Freeze()
    {
        for (int i = 0; i < _tables.Length; i++)
        {
            if (_tables[i].Freeze() != _views.All[i])
            {
                _views = new TableViews(FreezeEach());
                break;
            }
        }

        return _views;
    }

    private TableView[] FreezeEach() => Array.ConvertAll(_tables, table => table.Freeze());
}
