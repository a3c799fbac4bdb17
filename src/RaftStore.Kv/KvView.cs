using System.Buffers;
using System.Globalization;
using RaftStore.Kv.Index;
using RaftStore.Kv.Snapshots;
using RaftStore.Kv.State;
using RaftStore.Kv.Tables;
using RaftStore.Kv.Transactions;
using RaftStore.Kv.Versions;

namespace RaftStore.Kv;

/// <summary>The store as of one applied index. Immutable: any thread can read it without a lock for as long as it holds it.</summary>
/// <remarks>Nothing in a view ever changes, not even history: whatever the store drops later disappears only from newer views. So the view can
/// always read every revision from <see cref="CompactedRevision"/> to <see cref="Revision"/>, as they were when it was published, and can be written as a
/// snapshot at any time. Holding a view keeps all of that in memory.</remarks>
public sealed class KvView
{
    private readonly TreeRoot _root;
    private readonly EventHistory _events;
    private AccountRights _rights = AccountRights.Everything;

    internal KvView(TreeRoot root, EventHistory events, StateSummary summary, StateHash[] recordedHashes)
    {
        _root = root;
        _events = events;
        Summary = summary;
        RecordedHashes = recordedHashes;
    }

    /// <summary>The revision of the store.</summary>
    public long Revision => Summary.Revision;

    /// <summary>The oldest readable revision.</summary>
    public long CompactedRevision => Summary.CompactedRevision;

    /// <summary>The oldest revision from which all changes can be listed. It is <see cref="CompactedRevision"/>, or the one after that if this node has loaded
    /// a snapshot since the last compaction: a snapshot lacks the changes of the compacted revision itself.</summary>
    public long WatchableRevision => Math.Max(CompactedRevision, FirstChange);

    /// <summary>The oldest revision whose changes this view still has. A compaction drops old changes little by little, so this revision may be below
    /// <see cref="WatchableRevision"/>.</summary>
    public long FirstChange => Summary.DroppedRevision + (HasDroppedRevision ? 0 : 1);

    /// <summary>The last applied entry.</summary>
    public long AppliedIndex => Summary.AppliedIndex;

    /// <summary>Cluster time of that entry's batch, in milliseconds.</summary>
    public long ClusterTimeMs => Summary.ClusterTimeMs;

    /// <summary>The number of live keys.</summary>
    public long KeyCount => _root.LiveCount;

    /// <summary>Bytes of keys and values of all live and retained versions.</summary>
    public long StoredBytes => Summary.StoredBytes;

    /// <summary>What counts towards <see cref="KvLimits.QuotaBytes"/>: keys and values, also old ones, leases, locks and remembered results.</summary>
    public long UsedBytes { get; internal init; }

    /// <summary>True if the changes of the dropped revision can still be listed.</summary>
    internal bool HasDroppedRevision { get; init; }

    /// <summary>The replicated limits in force.</summary>
    public KvLimits Limits => Table<SettingsView>().Limits;

    /// <summary>The rules by which the next entry is applied.</summary>
    public RulesVersion Rules => Table<RulesView>().Version;

    /// <summary>The state hash at <see cref="AppliedIndex"/>; see <see cref="StateHash"/>.</summary>
    public string Hash => Summary.HashText();

    /// <summary><see cref="Hash"/> as a number.</summary>
    public UInt128 HashValue => Summary.Hash();

    /// <summary>The state hashes recorded at the last few multiples of <see cref="KvStore.RecordedHashInterval"/>, newest last.</summary>
    public IReadOnlyList<StateHash> RecordedHashes { get; }

    /// <summary>Everything except the versions.</summary>
    internal StateSummary Summary { get; }

    /// <summary>The index.</summary>
    internal TreeRoot Root => _root;

    /// <summary>The same view for somebody who may not read everything. It refuses what they may not read, before it looks anything up.</summary>
    public KvView For(AccountRights rights)
    {
        KvView limited = (KvView)MemberwiseClone();
        limited._rights = rights;
        return limited;
    }

    /// <summary>True if the view's reader may read every key of a range.</summary>
    public bool MayRead(KeyRange range) => _rights.MayRead(range);

    /// <summary>Makes sure that the view's reader may read a key, for data that is about keys but not read through this view's methods.</summary>
    /// <exception cref="AccessDeniedException">They may not.</exception>
    public void Demand(ReadOnlySpan<byte> key) => Demand(_rights.MayRead(key));

    /// <inheritdoc cref="Demand(ReadOnlySpan{byte})"/>
    public void Demand(KeyRange range) => Demand(MayRead(range));

    /// <summary>One of the tables, such as the settings, as of <see cref="AppliedIndex"/>.</summary>
    public TView Table<TView>()
        where TView : TableView
        => Summary.Tables.Get<TView>();

    /// <summary>Whether a revision can be read through this view.</summary>
    public RevisionReadability ReadabilityOf(long revision)
    {
        if (revision < CompactedRevision)
        {
            return RevisionReadability.Compacted;
        }

        return revision > Revision ? RevisionReadability.Future : RevisionReadability.Readable;
    }

    /// <summary>Answers a transaction that only reads.</summary>
    /// <exception cref="ArgumentException">It may write, or breaks a rule of transactions.</exception>
    public KvResult Read(KvTransaction transaction)
    {
        string? error = TransactionPlan.Read(transaction.Encode(), out TransactionPlan plan);
        Demand(error is not null || _rights.IsEverything || plan.IsAllowed(_rights, state: null));
        return error is null && !plan.MayWrite
            ? TransactionReading.Read(plan, this)
            : throw new ArgumentException(error ?? "The transaction may write.", nameof(transaction));
    }

    /// <summary>Finds the version of a key that was newest at <paramref name="revision"/>.</summary>
    /// <param name="revision">From <see cref="CompactedRevision"/> to <see cref="Revision"/>.</param>
    /// <returns>False if the key did not exist then.</returns>
    /// <exception cref="ArgumentOutOfRangeException">This view cannot read the revision.</exception>
    public bool TryGet(ReadOnlySpan<byte> key, long revision, out KvItem item)
    {
        Demand(key);
        CheckRevision(revision);
        VersionedKey found = _root.Find(key);
        KeyVersion? version = found.IsPresent ? found.LiveAt(revision) : null;
        item = version?.ToItem() ?? default;
        return version is not null;
    }

    /// <summary>The revision that deleted a key which no longer existed at <paramref name="revision"/>. To read the key's last value, ask for the revision
    /// before it.</summary>
    /// <param name="revision">From <see cref="CompactedRevision"/> to <see cref="Revision"/>.</param>
    /// <returns>0 if the key existed then, or has no earlier version that can be read.</returns>
    /// <exception cref="ArgumentOutOfRangeException">This view cannot read the revision.</exception>
    public long DeletedRevision(ReadOnlySpan<byte> key, long revision)
    {
        Demand(key);
        CheckRevision(revision);
        VersionedKey found = _root.Find(key);
        return found.IsPresent && found.At(revision) is { IsTombstone: true } end && end.ModRevision > CompactedRevision ? end.ModRevision : 0;
    }

    /// <summary>The keys of a range at a revision: at most <paramref name="limit"/> keys, and at most <paramref name="bytesMax"/> bytes of keys and values,
    /// but always at least one key.</summary>
    /// <param name="revision">From <see cref="CompactedRevision"/> to <see cref="Revision"/>.</param>
    /// <param name="limit">At least 1.</param>
    /// <param name="reverse">True to start with the last key of the range.</param>
    /// <exception cref="ArgumentOutOfRangeException">This view cannot read the revision, or the limit is below 1.</exception>
    public KvPage List(KeyRange range, long revision, int limit, long bytesMax, bool reverse)
    {
        Demand(range);
        CheckRevision(revision);
        ArgumentOutOfRangeException.ThrowIfLessThan(limit, 1);
        List<KvItem> items = [];
        long bytes = 0;
        foreach (KeyVersion version in _root.VersionsIn(range, revision, reverse))
        {
            bytes += version.StoredBytes;
            if (items.Count == limit || (bytes > bytesMax && items.Count > 0))
            {
                return new KvPage(items, More: true);
            }

            items.Add(version.ToItem());
        }

        return new KvPage(items, More: false);
    }

    /// <summary>Answers a query.</summary>
    /// <exception cref="ArgumentOutOfRangeException">This view cannot read the revision.</exception>
    public RangeAnswer Answer(RangeQuery query)
    {
        Demand(query.Range);
        CheckRevision(query.Revision == 0 ? Revision : query.Revision);
        return _root.Answer(query.Revision == Revision ? query with { Revision = 0 } : query);
    }

    /// <summary>Every key at a revision, in byte order.</summary>
    /// <exception cref="ArgumentOutOfRangeException">This view cannot read the revision.</exception>
    public IEnumerable<KvItem> ItemsAt(long revision)
    {
        Demand(KeyRange.From(default));
        CheckRevision(revision);
        return _root.VersionsIn(KeyRange.From(default), revision).Select(version => version.ToItem());
    }

    /// <summary>Every key, ordered by the revision of its last change. They are sorted once, which takes about 30 bytes for each.</summary>
    public IEnumerable<KvItem> ItemsByRevision()
    {
        Demand(KeyRange.From(default));
        KeyVersion[] sorted = [.. _root.VersionsIn(KeyRange.From(default), Revision).OrderBy(version => version.ModRevision)];
        return sorted.Select(version => version.ToItem());
    }

    /// <summary>How many keys a range had at a revision.</summary>
    /// <param name="revision">From <see cref="CompactedRevision"/> to <see cref="Revision"/>. At <see cref="Revision"/> this is O(log n); at an older one it
    /// reads the whole range.</param>
    /// <exception cref="ArgumentOutOfRangeException">This view cannot read the revision.</exception>
    public long Count(KeyRange range, long revision)
    {
        Demand(range);
        CheckRevision(revision);
        return revision == Revision ? _root.CountLive(range) : _root.VersionsIn(range, revision).LongCount();
    }

    /// <summary>Every change after a revision, ordered by revision and then by key, as a watch reports them. A deleted key has version 0 and no
    /// value.</summary>
    /// <param name="revision">At least the one before <see cref="FirstChange"/>, and at most <see cref="Revision"/>.</param>
    /// <exception cref="ArgumentOutOfRangeException">This view does not have all of these changes.</exception>
    public IEnumerable<KvItem> ChangesAfter(long revision)
    {
        Demand(KeyRange.From(default));
        ArgumentOutOfRangeException.ThrowIfLessThan(revision + 1, FirstChange);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(revision, Revision);
        return Changes();

        IEnumerable<KvItem> Changes()
        {
            foreach (ReadOnlyMemory<KeyVersion> chunk in _events.Between(revision, Revision))
            {
                for (int i = 0; i < chunk.Length; i++)
                {
                    yield return chunk.Span[i].ToItem();
                }
            }
        }
    }

    /// <summary>Finds the item that one of <see cref="ChangesAfter"/> replaced or deleted.</summary>
    /// <returns>False if the change created the key.</returns>
    public bool TryGetReplaced(in KvItem change, out KvItem replaced)
    {
        Demand(change.Key.Span);
        VersionedKey found = _root.Find(change.Key.Span);
        KeyVersion? version = found.IsPresent ? found.LiveAt(change.ModRevision - 1) : null;
        replaced = version?.ToItem() ?? default;
        return version is not null;
    }

    /// <summary>Writes the whole state, whoever reads it, including history, in an order that depends only on the state. <paramref name="progress"/> is called
    /// from time to time with the bytes written so far, so that the caller can limit the rate.</summary>
    /// <exception cref="KvInvariantException">The state in memory is not the one that was applied; the written bytes are useless.</exception>
    /// <remarks>It requests only a few KiB of <paramref name="target"/> at a time, however large a value is.</remarks>
    public void WriteSnapshot(IBufferWriter<byte> target, Action<long>? progress = null)
    {
        foreach (long writtenBytes in WriteSnapshotInSteps(target))
        {
            progress?.Invoke(writtenBytes);
        }
    }

    /// <summary>Writes the same snapshot while it is enumerated, about 64 KiB per step, so that the caller can wait for the receiver between steps. Each
    /// step returns the bytes written so far. One thread at a time.</summary>
    /// <exception cref="KvInvariantException">As for <see cref="WriteSnapshot"/>; thrown before the last step.</exception>
    public IEnumerable<long> WriteSnapshotInSteps(IBufferWriter<byte> target) => new SnapshotWriter(target).Steps(this);

    private void Demand(bool isAllowed)
    {
        if (!isAllowed)
        {
            throw new AccessDeniedException(_rights.IsKnown);
        }
    }

    private void CheckRevision(long revision)
    {
        if (ReadabilityOf(revision) != RevisionReadability.Readable)
        {
            string message = string.Create(CultureInfo.InvariantCulture, $"Revision {revision} cannot be read: only {CompactedRevision} to {Revision} can.");
            throw new ArgumentOutOfRangeException(nameof(revision), message);
        }
    }
}
