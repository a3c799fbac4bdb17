namespace RaftStore.Kv.Tables;

/// <summary>Stores the active <see cref="RulesVersion"/>.</summary>
internal sealed class RulesVersionTable : StateTable
{
    private RulesVersionView _view = new(RulesVersion.V1);

    internal RulesVersion Version
    {
        get => _view.Version;
        set => _view = new RulesVersionView(value);
    }

    /// <inheritdoc/>
    internal override long StoredBytes => 0;

    internal override TableView Freeze() => _view;

    internal override bool TryRestore(ReadOnlySpan<byte> record)
    {
        if (record.Length != sizeof(int) || Version != RulesVersion.V1)
        {
            return false;
        }

        Version = (RulesVersion)BinaryPrimitives.ReadInt32LittleEndian(record);
        return Version <= RulesVersion.Latest
            ? Version > RulesVersion.V1
            : throw new FormatException(FormattableString.Invariant($"The snapshot needs rules version {Version:D}. Use a newer version of RaftStore."));
    }
}

/// <summary>Holds one record: the version as an i32. The table is empty under rules version 1, so that the state hash matches that of builds without this
/// table.</summary>
internal sealed class RulesVersionView(RulesVersion version) : TableView
{
    internal RulesVersion Version => version;

    internal override uint Id => 7;

    internal override UInt128 Hash => (uint)version;

    internal override long Count => version == RulesVersion.V1 ? 0 : 1;

    internal override IEnumerable<ReadOnlyMemory<byte>> Records()
    {
        byte[] record = new byte[sizeof(int)];
        BinaryPrimitives.WriteInt32LittleEndian(record, (int)version);
        return Count == 0 ? [] : [record];
    }
}
