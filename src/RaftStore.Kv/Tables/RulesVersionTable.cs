namespace RaftStore.Kv.Tables;

/// <summary>Stores the active <see cref="RulesVersion"/>.</summary>
internal sealed class RulesVersionTable : StateTable
{
    /// <summary>Why a log or a snapshot from before <see cref="RulesVersion.Oldest"/> is refused, and what to do.</summary>
    internal const string TooOld = "The data was written under a rules version below 5, which this build does not support. To upgrade it, run the build of "
        + "commit 63842dad on it, run kvctl upgrade finalize, take a snapshot (kvctl snapshot save), and restore that with this build. See docs/upgrades.md.";

    /// <summary>The settings of a new cluster of commit 63842dad. Raising its rules to version 5 changed them to <see cref="KvLimits.Default"/>.</summary>
    internal static readonly KvLimits FormerDefaults =
        new() { QuotaBytes = 8L << 30, MaxKeyBytes = 4096, MaxValueBytes = 1 << 20, MaxRangeKeys = 10_000, HistoryAgeMs = 600_000 };

    private RulesVersionView _view = new(RulesVersion.None);

    internal RulesVersion Version
    {
        get => _view.Version;
        set => _view = new RulesVersionView(value);
    }

    /// <inheritdoc/>
    internal override long StoredBytes => 0;

    /// <summary>Checks the rules of a restored state. A state from before a log's first command is empty under any rules, and gets this build's
    /// default settings.</summary>
    /// <exception cref="FormatException">Something was written under a version below <see cref="RulesVersion.Oldest"/>.</exception>
    internal static void RequireSupported(StateTableSet tables, bool hasKeys)
    {
        if (tables.Get<RulesVersionTable>().Version >= RulesVersion.Oldest)
        {
            return;
        }

        SettingsTable settings = tables.Get<SettingsTable>();
        settings.Limits = settings.Limits == FormerDefaults ? KvLimits.Default : settings.Limits;
        if (hasKeys || !tables.Freeze().Equals(new StateTableSet().Freeze()))
        {
            throw new FormatException(TooOld);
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
        return Version <= RulesVersion.Latest
            ? Version > RulesVersion.None
            : throw new FormatException(FormattableString.Invariant($"The snapshot needs rules version {Version:D}. Use a newer version of RaftStore."));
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
