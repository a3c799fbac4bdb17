namespace RaftStore.Kv.Tables;

/// <summary>Stores the active <see cref="RulesVersion"/>.</summary>
internal sealed class RulesVersionTable : StateTable
{
    /// <summary>Why data from before <see cref="RulesVersion.Oldest"/> is refused, and what to do.</summary>
    internal const string TooOld =
        "An older version of RaftStore wrote this data, and this version cannot use it. Nothing was changed. If that was "
        + "1.0.0-rc.1 or later, run the older version and kvctl snapshot save, then kvctl snapshot restore of this version. "
        + "See 'Older data' in docs/upgrade-or-restart.md.";

    private RulesVersionView _view = new(RulesVersion.None);

    internal RulesVersion Version
    {
        get => _view.Version;
        set => _view = new RulesVersionView(value);
    }

    /// <inheritdoc/>
    internal override long StoredBytes => 0;

    /// <summary>
    /// The version that the header of a snapshot or of a list of changes names. It follows the state's rules, so that
    /// the previous build can read the file until an upgrade is finalized.
    /// </summary>
    internal static uint FormatOf(TableViews tables)
    {
        RulesVersion rules = tables.Get<RulesVersionView>().Version;
        return (uint)(rules == RulesVersion.None ? RulesVersion.Oldest : rules);
    }

    /// <summary>
    /// Checks the version in a header. This must come first, because the records of another version may have any
    /// layout.
    /// </summary>
    /// <param name="oldest">The oldest version that the reader accepts.</param>
    /// <exception cref="FormatException">The version is older than that, or newer than this build.</exception>
    internal static void CheckFormat(uint format, RulesVersion oldest)
    {
        if (format < (uint)oldest)
        {
            throw new FormatException(TooOld);
        }

        if (format > (uint)RulesVersion.Latest)
        {
            throw new FormatException($"This data needs rules version {format}. Use a newer version of RaftStore.");
        }
    }

    /// <summary>
    /// Checks that a restored state has rules. Only the empty state from before a log's first command has none.
    /// </summary>
    /// <exception cref="FormatException">The state has data, but no rules.</exception>
    internal static void RequireRules(StateTableSet tables, bool hasKeys)
    {
        if (tables.Get<RulesVersionTable>().Version != RulesVersion.None)
        {
            return;
        }

        // Restoring an empty state sets the table of dropped deletions, but that holds no data.
        TableViews empty = new StateTableSet().Freeze();
        TableViews data = new([.. tables.Freeze().All.Where(table => table is not DroppedDeletionView)]);
        if (hasKeys || !data.Equals(empty))
        {
            throw new FormatException("The state has data, but no rules version.");
        }
    }

    internal override TableView Freeze() => _view;

    internal override bool TryRestore(ReadOnlySpan<byte> record)
    {
        if (record.Length != sizeof(int) || Version != RulesVersion.None)
        {
            return false;
        }

        Version = (RulesVersion)BinaryPrimitives.ReadInt32LittleEndian(record);
        return Version is >= RulesVersion.OldestRestorable and <= RulesVersion.Latest;
    }
}

/// <summary>Holds one record: the version as an i32. The table is empty until the log has named its rules.</summary>
internal sealed class RulesVersionView(RulesVersion version) : TableView
{
    internal RulesVersion Version => version;

    internal override uint Id => 7;

    internal override UInt128 Hash => (uint)version;

    internal override long Count => version == RulesVersion.None ? 0 : 1;

    internal override IEnumerable<ReadOnlyMemory<byte>> Records()
    {
        byte[] record = new byte[sizeof(int)];
        BinaryPrimitives.WriteInt32LittleEndian(record, (int)version);
        return Count == 0 ? [] : [record];
    }
}
