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
/// <remarks>
/// Each setting's id and allowed range are part of the settings command's format. If two nodes disagreed on a setting's
/// allowed range, they could apply the same log entry differently. Allowing more values for a setting needs a new rules
/// version.
/// </remarks>
/// <param name="Id">Identifies the setting in a command. An id is never reused for another setting.</param>
/// <param name="Name">The name that users see.</param>
/// <param name="Unit">The unit of the setting's value.</param>
/// <param name="Min">The smallest allowed value.</param>
/// <param name="Max">The largest allowed value.</param>
/// <param name="ValueIn">Reads the setting's value from the given limits.</param>
/// <param name="Change">Returns a copy of the limits with a new value, which must be in the setting's range.</param>
public sealed record KvSetting(
    int Id,
    string Name,
    KvSettingUnit Unit,
    long Min,
    long Max,
    Func<KvLimits, long> ValueIn,
    Func<KvLimits, long, KvLimits> Change
)
{
    /// <summary>All settings, ordered by id.</summary>
    public static IReadOnlyList<KvSetting> All { get; } =
    [
        new(
            Id: 1,
            "quotaBytes",
            KvSettingUnit.Bytes,
            Min: 16L << 10,
            Max: 1L << 50,
            limits => limits.QuotaBytes,
            (limits, value) => limits with { QuotaBytes = value }
        )
        {
            AllowsNone = true,
        },
        new(
            Id: 2,
            "keyBytesMax",
            KvSettingUnit.Bytes,
            Min: 1,
            Max: HardLimits.MaxKeyBytes,
            limits => limits.MaxKeyBytes,
            (limits, value) => limits with { MaxKeyBytes = (int)value }
        ),
        new(
            Id: 3,
            "valueBytesMax",
            KvSettingUnit.Bytes,
            Min: 1,
            Max: HardLimits.MaxValueBytes,
            limits => limits.MaxValueBytes,
            (limits, value) => limits with { MaxValueBytes = (int)value }
        ),
        new(
            Id: 4,
            "requestCostMax",
            KvSettingUnit.Count,
            Min: 1,
            Max: 1_000_000_000,
            limits => limits.MaxRequestCost,
            (limits, value) => limits with { MaxRequestCost = (int)value }
        ),
        new(
            Id: 5,
            "historyAge",
            KvSettingUnit.Milliseconds,
            Min: 0,
            Max: 365L * 24 * 3_600_000,
            limits => limits.HistoryAgeMs,
            (limits, value) => limits with { HistoryAgeMs = value }
        )
        {
            AllowsNone = true,
        },
        new(
            Id: 6,
            "historyPercent",
            KvSettingUnit.Percent,
            Min: 0,
            Max: 90,
            limits => limits.HistoryPercent,
            (limits, value) => limits with { HistoryPercent = (int)value }
        ),
        new(
            Id: 7,
            "historyRevisionsMin",
            KvSettingUnit.Count,
            Min: 0,
            Max: 1_000_000,
            limits => limits.MinHistoryRevisions,
            (limits, value) => limits with { MinHistoryRevisions = value }
        ),
        new(
            Id: 8,
            "readOnly",
            KvSettingUnit.Count,
            Min: 0,
            Max: 1,
            limits => limits.IsReadOnly ? 1 : 0,
            (limits, value) => limits with { IsReadOnly = value != 0 }
        ),
        new(
            Id: 9,
            "clientLeasesMax",
            KvSettingUnit.Count,
            Min: 0,
            Max: 10_000_000,
            limits => limits.MaxClientLeases,
            (limits, value) => limits with { MaxClientLeases = (int)value }
        ),
        new(
            Id: 10,
            "memoryQuotaBytes",
            KvSettingUnit.Bytes,
            Min: 16L << 10,
            Max: 1L << 50,
            limits => limits.MemoryQuotaBytes,
            (limits, value) => limits with { MemoryQuotaBytes = value }
        )
        {
            IsAutomatic = true,
        },
        new(
            Id: 11,
            "reserved",
            KvSettingUnit.Bytes,
            Min: 16L << 10,
            Max: 1L << 50,
            limits => limits.Reserved,
            (limits, value) => limits with { Reserved = value }
        )
        {
            IsAutomatic = true,
        },
    ];

    /// <summary>True if the value may also be <see cref="KvLimits.None"/>.</summary>
    public bool AllowsNone { get; private init; }

    /// <summary>True if the leader maintains this setting, and no client may change it.</summary>
    public bool IsAutomatic { get; private init; }

    /// <summary>The setting with that id, or null.</summary>
    public static KvSetting? Find(int id) => id >= 1 && id <= All.Count ? All[id - 1] : null;

    /// <summary>The setting with that name, or null.</summary>
    public static KvSetting? Find(string name) => All.FirstOrDefault(setting => setting.Name == name);

    /// <summary>True if the setting may have that value.</summary>
    public bool Allows(long value) => (value >= Min && value <= Max) || (AllowsNone && value == KvLimits.None);
}

/// <summary>A setting and its new value.</summary>
public readonly record struct KvSettingChange(KvSetting Setting, long Value);
