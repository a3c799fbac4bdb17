using RaftStore.Kv.Mvcc;

namespace RaftStore.Kv.State;

/// <summary>Sums over a set of versions. Adding or removing a version is O(1), and the order does not matter.</summary>
internal record struct VersionTotals
{
    private long _superseded;
    private long _tombstones;

    // What the keys and values of the live and of the superseded versions count towards the quota.
    private long _liveBytes;
    private long _supersededBytes;

    /// <summary>The sum of the versions' hashes, modulo 2^128.</summary>
    internal UInt128 HashSum { get; private set; }

    /// <summary>Bytes of keys and uncompressed values, including the key of each tombstone.</summary>
    internal long StoredBytes { get; private set; }

    /// <summary>
    /// The number of keys that have a version, including deleted keys. The caller must update the key count itself,
    /// because <c>Add</c> and <c>Remove</c> do not.
    /// </summary>
    internal long Keys { get; set; }

    internal long LiveKeys { get; private set; }

    internal readonly long Versions => LiveKeys + _superseded + _tombstones;

    /// <summary>
    /// What keys and values count towards the quota, in bytes. The keys of tombstones are not counted, because they
    /// take no extra memory.
    /// </summary>
    internal readonly long ChargedBytes => _liveBytes + _supersededBytes;

    /// <summary>The bytes charged to the quota for live versions.</summary>
    internal readonly long LiveCost => _liveBytes + (LiveKeys * KvLimits.VersionOverheadBytes);

    /// <summary>The bytes charged to the quota for superseded versions and tombstones.</summary>
    internal readonly long HistoryCost =>
        _supersededBytes + (_superseded * KvLimits.VersionOverheadBytes) + (_tombstones * KvLimits.TombstoneBytes);

    /// <summary>
    /// The hash that stands for an erased key and value, whose bytes must not be decoded; otherwise null.
    /// </summary>
    internal static UInt128? ContentHashIf(bool isErased) => isErased ? 0 : null;

    /// <summary>Adds a version, which counts as live unless it is a tombstone.</summary>
    /// <param name="contentHash">Its <see cref="KvItemSpan.HashKeyAndValue"/>, if the caller has that already.</param>
    internal void Add(in KvItemSpan version, UInt128? contentHash = null)
    {
        HashSum = unchecked(HashSum + Hash(version, contentHash));
        StoredBytes += version.Length;
        if (version.Stamp.IsTombstone)
        {
            _tombstones++;
        }
        else
        {
            LiveKeys++;
            _liveBytes += version.ChargedBytes;
        }
    }

    /// <summary>Adds the totals of other versions.</summary>
    internal void Add(in VersionTotals other)
    {
        HashSum = unchecked(HashSum + other.HashSum);
        StoredBytes += other.StoredBytes;
        Keys += other.Keys;
        LiveKeys += other.LiveKeys;
        _superseded += other._superseded;
        _tombstones += other._tombstones;
        _liveBytes += other._liveBytes;
        _supersededBytes += other._supersededBytes;
    }

    /// <summary>Counts a live version as history, because its key was written again.</summary>
    internal void Supersede(in KvItemSpan version)
    {
        int bytes = version.ChargedBytes;
        LiveKeys--;
        _liveBytes -= bytes;
        _superseded++;
        _supersededBytes += bytes;
    }

    /// <summary>Takes a version's value out of the hash.</summary>
    internal void Erase(in KvItemSpan version) =>
        HashSum = unchecked(HashSum - Hash(version, contentHash: null) + Hash(version, ContentHashIf(isErased: true)));

    /// <summary>Removes a version that is not live.</summary>
    /// <param name="contentHash">See <see cref="ContentHashIf"/>.</param>
    internal void Remove(in KvItemSpan version, UInt128? contentHash = null)
    {
        HashSum = unchecked(HashSum - Hash(version, contentHash));
        StoredBytes -= version.Length;
        if (version.Stamp.IsTombstone)
        {
            _tombstones--;
        }
        else
        {
            _superseded--;
            _supersededBytes -= version.ChargedBytes;
        }
    }

    /// <summary>
    /// Hashes a version's replicated data. The hash input packs the key length and the ordinal (the change's position
    /// within its revision) into one integer.
    /// </summary>
    private static UInt128 Hash(in KvItemSpan version, UInt128? contentHash)
    {
        contentHash ??= version.HashKeyAndValue();
        KvInvariant.Check(contentHash is not null, "a compressed value in memory is damaged");
        UInt128 content = contentHash.Value;
        VersionMetadata stamp = version.Stamp;
        ReadOnlySpan<ulong> parts =
        [
            (ulong)(content >> 64),
            (ulong)(content & ulong.MaxValue),
            (ulong)version.Key.Length + ((ulong)stamp.Ordinal << 32),
            (ulong)version.ValueLength,
            (ulong)stamp.CreateRevision,
            (ulong)stamp.ModRevision,
            (ulong)stamp.Version,
            unchecked((ulong)stamp.Lease),
            (ulong)stamp.ClusterTimeMs,
            (ulong)stamp.Attribution.TimeMs,
            unchecked((ulong)stamp.Attribution.Account),
        ];

        // Without an attribution, its two parts are left out.
        return Hash128.Of(stamp.Attribution.IsKnown ? parts : parts[..^2]);
    }
}
