namespace RaftStore.Kv;

/// <summary>The unit of a setting.</summary>
public enum KvSettingUnit
{
    /// <summary>A size in bytes.</summary>
    Bytes,

    /// <summary>Milliseconds of cluster time.</summary>
    Milliseconds,

    /// <summary>A percentage.</summary>
    Percent,

    /// <summary>A number of things, such as keys or revisions.</summary>
    Count,
}

/// <summary>One of the cluster's settings: its name, its range, and its field in <see cref="KvLimits"/>.</summary>
/// <remarks>Each setting's id and allowed range are part of the settings command's format. If two nodes disagreed on a setting's allowed range, they could
/// apply the same log entry differently. Allowing more values for a setting needs a new rules version.</remarks>
public sealed class KvSetting
{
    private readonly Func<KvLimits, long> _read;
    private readonly Func<KvLimits, long, KvLimits> _write;

    private KvSetting(int id, string name, KvSettingUnit unit, long min, long max, Func<KvLimits, long> read, Func<KvLimits, long, KvLimits> write)
    {
        Id = id;
        Name = name;
        Unit = unit;
        Min = min;
        Max = max;
        _read = read;
        _write = write;
    }

    /// <summary>All settings, ordered by id.</summary>
    public static IReadOnlyList<KvSetting> All { get; } =
    [
        new(1, "quotaBytes", KvSettingUnit.Bytes, 16L << 10, 1L << 50, limits => limits.QuotaBytes,
            (limits, value) => limits with { QuotaBytes = value }) { AllowsNone = true },
        new(2, "keyBytesMax", KvSettingUnit.Bytes, 1, HardLimits.MaxKeyBytes, limits => limits.MaxKeyBytes,
            (limits, value) => limits with { MaxKeyBytes = (int)value }),
        new(3, "valueBytesMax", KvSettingUnit.Bytes, 1, HardLimits.MaxValueBytes, limits => limits.MaxValueBytes,
            (limits, value) => limits with { MaxValueBytes = (int)value }),
        new(4, "requestCostMax", KvSettingUnit.Count, 1, 1_000_000_000, limits => limits.MaxRequestCost,
            (limits, value) => limits with { MaxRequestCost = (int)value }),
        new(5, "historyAge", KvSettingUnit.Milliseconds, 0, 365L * 24 * 3_600_000, limits => limits.HistoryAgeMs,
            (limits, value) => limits with { HistoryAgeMs = value }) { AllowsNone = true },
        new(6, "historyPercent", KvSettingUnit.Percent, 0, 90, limits => limits.HistoryPercent, (limits, value) => limits with { HistoryPercent = (int)value }),
        new(7, "historyRevisionsMin", KvSettingUnit.Count, 0, 1_000_000, limits => limits.MinHistoryRevisions,
            (limits, value) => limits with { MinHistoryRevisions = value }),
        new(8, "readOnly", KvSettingUnit.Count, 0, 1, limits => limits.IsReadOnly ? 1 : 0, (limits, value) => limits with { IsReadOnly = value != 0 }),
        new(9, "clientLeasesMax", KvSettingUnit.Count, 0, 10_000_000, limits => limits.MaxClientLeases,
            (limits, value) => limits with { MaxClientLeases = (int)value }),
        new(10, "memoryQuotaBytes", KvSettingUnit.Bytes, 16L << 10, 1L << 50, limits => limits.MemoryQuotaBytes,
            (limits, value) => limits with { MemoryQuotaBytes = value }) { IsAutomatic = true },
    ];

    /// <summary>Identifies the setting in a command. An id is never reused for another setting.</summary>
    public int Id { get; }

    /// <summary>The name that users see.</summary>
    public string Name { get; }

    /// <summary>The unit of the setting's value.</summary>
    public KvSettingUnit Unit { get; }

    /// <summary>The smallest allowed value.</summary>
    public long Min { get; }

    /// <summary>The largest allowed value.</summary>
    public long Max { get; }

    /// <summary>True if the value may also be <see cref="KvLimits.None"/>.</summary>
    public bool AllowsNone { get; private init; }

    /// <summary>True if the leader maintains this setting, and no client may change it.</summary>
    public bool IsAutomatic { get; private init; }

    /// <summary>The setting with that id, or null.</summary>
    public static KvSetting? Find(int id) => id >= 1 && id <= All.Count ? All[id - 1] : null;

    /// <summary>The setting with that name, or null.</summary>
    public static KvSetting? Find(string name)
    {
        foreach (KvSetting setting in All)
        {
            if (string.Equals(setting.Name, name, StringComparison.Ordinal))
            {
                return setting;
            }
        }

        return null;
    }

    /// <summary>True if the setting may have that value.</summary>
    public bool Allows(long value) => (value >= Min && value <= Max) || (AllowsNone && value == KvLimits.None);

    /// <summary>Reads this setting's value from the given limits.</summary>
    public long ValueIn(KvLimits limits) => _read(limits);

    /// <summary>Returns a copy of the limits with a new value for this setting. The value must be in the setting's range.</summary>
    internal KvLimits Change(KvLimits limits, long value) => _write(limits, value);
}

/// <summary>A setting and its new value.</summary>
public readonly record struct KvSettingChange(KvSetting Setting, long Value);
