namespace RaftStore.Kv;

/// <summary>
/// The cluster's settings, which affect how entries are applied. The settings are part of the replicated state, so they
/// are the same on every node and are included in snapshots. Only a <see cref="Commands.SettingsCommand"/> may change
/// the settings. <see cref="KvSetting"/> defines each setting's name and allowed range.
/// </summary>
public sealed record KvLimits
{
    /// <summary>
    /// The bytes charged to the quota for each version, in addition to its key and value. About half of the per-version
    /// overhead covers the version's metadata, index entry and history entry. The other half reserves space for the
    /// key's future tombstone, so that even a full store has enough memory to delete all its keys.
    /// </summary>
    public const int VersionOverheadBytes = 80;

    /// <summary>The bytes charged to the quota for each tombstone.</summary>
    public const int TombstoneBytes = 48;

    /// <summary>
    /// However well a value compresses, its length divided by this is charged to the quota. That bounds the size of a
    /// backup, and the work of everything else that reads all values.
    /// </summary>
    public const int MaxCompressionRatio = 4;

    /// <summary>The value of a limit that is not set.</summary>
    public const long None = 1L << 60;

    /// <summary>The quota while neither the operator nor a leader has set one, in bytes.</summary>
    private const long FallbackQuotaBytes = 8L << 30;

    /// <summary>The limits that a new store starts with.</summary>
    public static readonly KvLimits Default = new();

    /// <summary>The operator's quota in bytes, or <see cref="None"/>.</summary>
    public long QuotaBytes { get; init; } = None;

    /// <summary>
    /// The largest quota that fits in every voter's memory, in bytes; <see cref="None"/> until a leader has set it.
    /// </summary>
    public long MemoryQuotaBytes { get; init; } = None;

    /// <summary>
    /// The active quota: the lower of the operator's quota and the memory quota, or 8 GiB while neither is set.
    /// </summary>
    public long EffectiveQuotaBytes =>
        Math.Min(QuotaBytes, MemoryQuotaBytes) is < None and long bytes ? bytes : FallbackQuotaBytes;

    /// <summary>The longest key that a put may have, in bytes.</summary>
    public int MaxKeyBytes { get; init; } = HardLimits.MaxKeyBytes;

    /// <summary>
    /// The largest value that a put may have, in bytes. The default is etcd's limit for a whole request.
    /// </summary>
    public int MaxValueBytes { get; init; } = 1536 << 10;

    /// <summary>
    /// What one transaction, range delete or revert may cost; reading a key costs 1, and deleting it 2. The default
    /// lets a transaction read and delete a million keys, or compare 300,000. It also limits the keys of a lease.
    /// </summary>
    public int MaxRequestCost { get; init; } = 3_000_000;

    /// <summary>
    /// How long a revision stays readable after it is superseded, in milliseconds of cluster time, or
    /// <see cref="None"/>.
    /// </summary>
    public long HistoryAgeMs { get; init; } = None;

    /// <summary>The share of the quota that history may take, in percent.</summary>
    public int HistoryPercent { get; init; } = 25;

    /// <summary>
    /// Maximum bytes for versions that are no longer live: <see cref="HistoryPercent"/> of the quota, rounded down.
    /// Above this limit, the oldest history is dropped.
    /// </summary>
    /// <remarks>The quota is divided first, so that the product cannot overflow.</remarks>
    public long MaxHistoryBytes =>
        (EffectiveQuotaBytes / 100 * HistoryPercent) + (EffectiveQuotaBytes % 100 * HistoryPercent / 100);

    /// <summary>The number of recent revisions that are kept regardless of age.</summary>
    public long MinHistoryRevisions { get; init; } = 1000;

    /// <summary>True to refuse every put, as if the quota were reached. Deletes still work.</summary>
    public bool IsReadOnly { get; init; }

    /// <summary>
    /// Maximum number of leases per user or token; 0 for unlimited. All anonymous clients count as one user.
    /// </summary>
    public int MaxClientLeases { get; init; }

    /// <summary>Has no effect. A snapshot of 1.0.0-rc.1 may hold this setting, and its hash covers it.</summary>
    internal long Reserved { get; init; } = None;

    /// <summary>True if these are valid limits for a store.</summary>
    internal bool AreValid =>
        QuotaBytes >= 0
        && MaxKeyBytes is > 0 and <= HardLimits.MaxKeyBytes
        && MaxValueBytes is >= 0 and <= HardLimits.MaxValueBytes
        && MaxRequestCost > 0
        && HistoryAgeMs >= 0
        && HistoryPercent is >= 0 and <= 100
        && MinHistoryRevisions >= 0
        && MaxClientLeases >= 0;
}
