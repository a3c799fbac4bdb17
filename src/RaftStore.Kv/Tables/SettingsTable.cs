namespace RaftStore.Kv.Tables;

/// <summary>The cluster's settings.</summary>
internal sealed class SettingsTable : StateTable
{
    private SettingsView _view = new(KvLimits.Default);

    // The id of the last setting restored from a snapshot.
    private int _restored;

    /// <summary>The active settings; only an entry changes them.</summary>
    internal KvLimits Limits
    {
        get;
        set
        {
            field = value;
            _view = new SettingsView(value);
        }
    } = KvLimits.Default;

    /// <inheritdoc/>
    /// <remarks>There is a fixed number of settings, so they do not count towards the quota.</remarks>
    internal override long StoredBytes => 0;

    internal override TableView Freeze() => _view;

    internal override bool TryRestore(ReadOnlySpan<byte> record)
    {
        int id = record.Length == SettingsView.RecordBytes ? BinaryPrimitives.ReadInt32LittleEndian(record) : 0;

        // The ids must rise. Only those above AlwaysStored may be missing.
        bool isNext = id == _restored + 1 || (id > _restored && _restored >= SettingsView.AlwaysStored);
        if (!isNext || KvSetting.Find(id) is not { } setting)
        {
            return false;
        }

        _restored = id;
        long value = BinaryPrimitives.ReadInt64LittleEndian(record[sizeof(int)..]);

        // Above the maximum, only KvLimits.None can be allowed. The setting's minimum binds only commands; here
        // AreValid checks the lower bounds.
        if (value < 0 || (value > setting.Max && !setting.Allows(value)))
        {
            return false;
        }

        Limits = setting.Change(Limits, value);
        return Limits.AreValid;
    }
}

/// <summary>The cluster's settings as of one applied index.</summary>
/// <remarks>One record per setting, ordered by id. A setting with an id above <see cref="AlwaysStored"/> is omitted
/// while it has its default value:
/// <code>
/// 0  u32  the setting's id
/// 4  i64  its value
/// </code>
/// </remarks>
public sealed class SettingsView : TableView
{
    internal const int RecordBytes = 12;

    /// <summary>
    /// The highest id of the settings that are always stored. Settings with higher ids are stored only if they differ
    /// from their defaults, so a new setting changes neither state hashes nor snapshots until it is used.
    /// </summary>
    internal const int AlwaysStored = 8;

    internal SettingsView(KvLimits limits)
    {
        Limits = limits;
        byte[] records = [.. Records().SelectMany(record => record.ToArray())];
        Hash = Hash128.Of(records.AsSpan());
    }

    /// <summary>The settings.</summary>
    public KvLimits Limits { get; }

    internal override uint Id => 1;

    internal override UInt128 Hash { get; }

    internal override long Count => Stored.Count();

    private IEnumerable<KvSetting> Stored =>
        KvSetting.All.Where(setting =>
            setting.Id <= AlwaysStored || setting.ValueIn(Limits) != setting.ValueIn(KvLimits.Default)
        );

    internal override IEnumerable<ReadOnlyMemory<byte>> Records()
    {
        byte[] record = new byte[RecordBytes];
        foreach (KvSetting setting in Stored)
        {
            BinaryPrimitives.WriteInt32LittleEndian(record, setting.Id);
            BinaryPrimitives.WriteInt64LittleEndian(record.AsSpan(sizeof(int)), setting.ValueIn(Limits));
            yield return record;
        }
    }
}
