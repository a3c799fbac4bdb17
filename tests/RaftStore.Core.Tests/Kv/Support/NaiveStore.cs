using RaftStore.Kv.Commands;

namespace RaftStore.Kv.Tests.Support;

/// <summary>
/// The required behaviour of a store in the slowest and simplest way: a list keeps every version ever created, and each
/// request computes from the definition which ones are retained.
/// </summary>
internal sealed class NaiveStore(KvLimits limits)
{
    private readonly SortedDictionary<byte[], List<NaiveVersion>> _keys = new(Bytes.Order);
    private readonly List<NaiveVersion> _all = [];
    private long _elapsedMs;
    private long _usedBytesBefore;
    private bool _isZeroCompacted;

    /// <summary>The revision before the transaction that is being executed.</summary>
    private long? _beforeTransaction;

    internal long Revision { get; private set; } = 1;

    internal long CompactedRevision { get; private set; }

    internal long DroppedRevision { get; private set; }

    internal long OwedTrims { get; private set; }

    internal long ClusterTimeMs { get; private set; }

    /// <summary>Every item that the reads of transactions must have returned since the list was cleared.</summary>
    internal List<string> Reads { get; } = [];

    internal long StoredBytes => Retained().Sum(version => (long)version.StoredBytes);

    internal long KeyCount => _keys.Keys.Count(key => LiveAt(key, Revision) is not null);

    internal CompactionBlocker CompactionBlocker =>
        _all.Find(version => version.ModRevision > DroppedRevision) is not { } oldest ? CompactionBlocker.Nothing
        : MayDrop(oldest) ? CompactionBlocker.Entries
        : Revision - oldest.ModRevision >= limits.MinHistoryRevisions && limits.HistoryAgeMs != KvLimits.None
            ? CompactionBlocker.Time
        : CompactionBlocker.Nothing;

    /// <summary>
    /// A tombstone counts until its revision is dropped, and a value until the revision that replaced it is dropped.
    /// </summary>
    internal long HistoryBytes =>
        _keys.Values.Sum(versions =>
            versions
                .Zip(versions.Skip(1))
                .Where(pair => pair.Second.ModRevision > DroppedRevision)
                .Sum(pair =>
                    (pair.First.IsTombstone ? 0L : pair.First.StoredBytes + 80) + (pair.Second.IsTombstone ? 48 : 0)
                )
        );

    private long LiveBytes =>
        _keys.Values.Sum(versions => versions[^1].IsTombstone ? 0 : versions[^1].StoredBytes + 80L);

    private bool IsHistoryTooLarge =>
        HistoryBytes > Math.Min(limits.MaxHistoryBytes, Math.Max(0, limits.QuotaBytes - LiveBytes));

    /// <summary>
    /// The versions that must still exist: everything after the dropped revision, and each key's version at that
    /// revision.
    /// </summary>
    internal IEnumerable<NaiveVersion> Retained() =>
        _all.Where(version =>
            version.ModRevision > DroppedRevision
            || (!version.IsTombstone && LiveAt(version.Key, DroppedRevision) == version)
        );

    internal IEnumerable<NaiveVersion> EventsAfter(long revision) =>
        _all.Where(version => version.ModRevision > revision);

    internal NaiveVersion? LiveAt(byte[] key, long revision)
    {
        NaiveVersion? version = _keys.TryGetValue(key, out List<NaiveVersion>? versions)
            ? versions.LastOrDefault(one => one.ModRevision <= revision)
            : null;
        return version is { IsTombstone: false } ? version : null;
    }

    internal long DeletedRevision(byte[] key, long revision) =>
        _all.LastOrDefault(version => version.Key.AsSpan().SequenceEqual(key) && version.ModRevision <= revision)
            is { IsTombstone: true } end
        && end.ModRevision > CompactedRevision
            ? end.ModRevision
            : 0;

    internal List<NaiveVersion> List(KvRange range, long revision) =>
        [.. _keys.Keys.Where(key => IsInside(range, key)).Select(key => LiveAt(key, revision)).OfType<NaiveVersion>()];

    internal KvStatus Put(byte[] key, byte[] value, KvCondition condition)
    {
        NaiveVersion? live = LiveAt(key, Revision);
        if (key.Length > limits.MaxKeyBytes || value.Length > limits.MaxValueBytes)
        {
            return KvStatus.TooLarge;
        }

        if (!Holds(condition, live))
        {
            return KvStatus.ConditionFailed;
        }

        if (_beforeTransaction is null && !Fits(GrowthOf(key, key.Length + value.Length)))
        {
            return KvStatus.QuotaReached;
        }

        BeginRevision();
        Add(
            new NaiveVersion(
                key,
                value,
                live?.CreateRevision ?? Revision,
                Revision,
                (live?.Version ?? 0) + 1,
                ClusterTimeMs
            )
        );
        return KvStatus.Done;
    }

    internal KvStatus Delete(byte[] key, KvCondition condition)
    {
        NaiveVersion? live = LiveAt(key, Revision);
        if (!Holds(condition, live))
        {
            return KvStatus.ConditionFailed;
        }

        if (live is not null)
        {
            BeginRevision();
            Add(new NaiveVersion(key, [], 0, Revision, 0, ClusterTimeMs));
        }

        return KvStatus.Done;
    }

    internal KvStatus DeleteRange(KvRange range)
    {
        List<NaiveVersion> doomed = List(range, Revision);
        if (doomed.Count > 0)
        {
            BeginRevision();
        }

        foreach (NaiveVersion version in doomed)
        {
            Add(new NaiveVersion(version.Key, [], 0, Revision, 0, ClusterTimeMs));
        }

        return KvStatus.Done;
    }

    internal KvStatus Transact(NaiveTransaction transaction)
    {
        // All comparisons see the state before the transaction, so the operations can be listed before any of them is
        // executed.
        List<NaiveOperation> operations = [.. Chosen(transaction)];
        if (!Fits(operations.Sum(operation => operation.PutKey is { } key ? GrowthOf(key, operation.PutBytes) : 0)))
        {
            return KvStatus.QuotaReached;
        }

        KvStatus status = transaction.Compares.All(holds => holds(this)) ? KvStatus.Done : KvStatus.ComparisonFailed;
        _beforeTransaction = Revision;
        operations.ForEach(operation => operation.Do!(this));
        _beforeTransaction = null;
        return status;
    }

    /// <summary>Notes what a read in a transaction must return.</summary>
    internal void Read(KvRange range, int limit) =>
        Reads.AddRange(List(range, Revision).Take(limit).Select(version => version.Describe()));

    internal KvStatus Compact(long revision)
    {
        if (revision > Revision)
        {
            return KvStatus.FutureRevision;
        }

        if (revision == 0 && CompactedRevision == 0 && !_isZeroCompacted)
        {
            _isZeroCompacted = true;
            return KvStatus.Done;
        }

        if (revision <= CompactedRevision)
        {
            return KvStatus.AlreadyCompacted;
        }

        CompactedRevision = revision;
        return KvStatus.Done;
    }

    internal void BeginEntry(long clusterTimeMs)
    {
        _elapsedMs = clusterTimeMs - ClusterTimeMs;
        ClusterTimeMs = clusterTimeMs;
        _usedBytesBefore = LiveBytes + HistoryBytes;
    }

    /// <summary>Applies the rule for dropping history.</summary>
    internal void EndEntry(int eventsOfEntry)
    {
        long share = (16 * (eventsOfEntry + 1 + (32 * Math.Min(32, _elapsedMs)))) - OwedTrims;
        while (_all.Find(version => version.ModRevision > DroppedRevision) is { } oldest)
        {
            if (!(share > 0 && MayDrop(oldest)) && !(IsHistoryTooLarge && LiveBytes + HistoryBytes > _usedBytesBefore))
            {
                break;
            }

            DroppedRevision = oldest.ModRevision;
            CompactedRevision = Math.Max(CompactedRevision, DroppedRevision);
            share -= _all.Where(version => version.ModRevision == DroppedRevision)
                .Sum(version => version.Version == 1 ? 1 : 16);
        }

        OwedTrims = Math.Max(0, -share);
    }

    private IEnumerable<NaiveOperation> Chosen(NaiveTransaction transaction) =>
        (transaction.Compares.All(holds => holds(this)) ? transaction.Success : transaction.Failure).SelectMany(
            operation => operation.Nested is { } nested ? Chosen(nested) : [operation]
        );

    private long GrowthOf(byte[] key, int bytes) =>
        LiveAt(key, Revision) is { } live ? bytes - live.StoredBytes : bytes + 80;

    private bool Fits(long growthBytes) => growthBytes <= 0 || LiveBytes + growthBytes <= limits.QuotaBytes;

    private void BeginRevision() => Revision = (_beforeTransaction ?? Revision) + 1;

    private bool MayDrop(NaiveVersion oldest)
    {
        bool enoughAfterIt = Revision - oldest.ModRevision >= limits.MinHistoryRevisions;
        bool tooOld = ClusterTimeMs - oldest.ClusterTimeMs >= limits.HistoryAgeMs;
        return oldest.ModRevision <= CompactedRevision || (enoughAfterIt && tooOld) || IsHistoryTooLarge;
    }

    private static bool IsInside(KvRange range, byte[] key) =>
        Bytes.Order.Compare(key, range.Start.ToArray()) >= 0
        && (range.End is not { } end || Bytes.Order.Compare(key, end.ToArray()) < 0);

    private static bool Holds(KvCondition condition, NaiveVersion? live) =>
        condition.Kind switch
        {
            KvConditionKind.None => true,
            KvConditionKind.ModRevisionIs => condition.Revision == (live is null ? 0 : live.ModRevision),
            KvConditionKind.Exists => live is not null,
            _ => live is null,
        };

    private void Add(NaiveVersion version)
    {
        if (!_keys.TryGetValue(version.Key, out List<NaiveVersion>? versions))
        {
            versions = [];
            _keys.Add(version.Key, versions);
        }

        versions.Add(version);
        _all.Add(version);
    }
}

/// <summary>One version in the naive store.</summary>
internal sealed record NaiveVersion(
    byte[] Key,
    byte[] Value,
    long CreateRevision,
    long ModRevision,
    long Version,
    long ClusterTimeMs
)
{
    internal bool IsTombstone => Version == 0;

    internal int StoredBytes => Key.Length + Value.Length;

    internal string Describe() => Bytes.Describe(new StoredItem(Key, Value, CreateRevision, ModRevision, Version, 0));
}
