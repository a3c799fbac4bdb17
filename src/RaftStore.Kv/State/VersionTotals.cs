using RaftStore.Kv.Mvcc;

namespace RaftStore.Kv.State;

/// <summary>Sums over a set of versions. Adding or removing a version is O(1), and the order does not matter.</summary>
internal record struct VersionTotals
{
    // The number of superseded versions, the number of tombstones, and the total length of the tombstones' keys.
    private long _superseded;
    private long _tombstones;
    private long _tombstoneKeyBytes;
    private long _liveBytes;

    /// <summary>The sum of the versions' hashes, modulo 2^128.</summary>
    internal UInt128 HashSum { get; private set; }

    /// <summary>Bytes of keys and values, including the key of each tombstone.</summary>
    internal long StoredBytes { get; private set; }

    /// <summary>
    /// The number of keys that have a version, including deleted keys. The caller must update the key count itself,
    /// because <c>Add</c> and <c>Remove</c> do not.
    /// </summary>
    internal long Keys { get; set; }

    internal long LiveKeys { get; private set; }

    internal readonly long Versions => LiveKeys + _superseded + _tombstones;

    /// <summary>The bytes charged to the quota for live versions.</summary>
    internal readonly long LiveCost => _liveBytes + (LiveKeys * KvLimits.VersionOverheadBytes);

    /// <summary>
    /// The bytes charged to the quota for non-live versions. The keys of tombstones are not counted, because they take
    /// no extra memory.
    /// </summary>
    internal readonly long HistoryCost =>
        StoredBytes
        - _liveBytes
        - _tombstoneKeyBytes
        + (_superseded * KvLimits.VersionOverheadBytes)
        + (_tombstones * KvLimits.TombstoneBytes);

    /// <summary>Adds a new version of a key to the totals.</summary>
    /// <param name="replacedBytes">
    /// The size of the key and value in the version that is replaced; 0 if the key did not exist.
    /// </param>
    /// <param name="value">See <see cref="KvItemSpan.HashKeyAndValue"/>.</param>
    internal void Add(in KvItemSpan version, int replacedBytes, ReadOnlySpan<byte> value = default)
    {
        int bytes = version.Length;
        HashSum = unchecked(HashSum + Hash(version, value));
        StoredBytes += bytes;
        if (replacedBytes > 0)
        {
            LiveKeys--;
            _liveBytes -= replacedBytes;
            _superseded++;
        }

        if (version.Stamp.IsTombstone)
        {
            _tombstones++;
            _tombstoneKeyBytes += bytes;
        }
        else
        {
            LiveKeys++;
            _liveBytes += bytes;
        }
    }

    /// <summary>Removes a version that is not live.</summary>
    internal void Remove(in KvItemSpan version)
    {
        HashSum = unchecked(HashSum - Hash(version, value: []));
        StoredBytes -= version.Length;
        if (version.Stamp.IsTombstone)
        {
            _tombstones--;
            _tombstoneKeyBytes -= version.Key.Length;
        }
        else
        {
            _superseded--;
        }
    }

    /// <summary>
    /// Hashes a version's replicated data. The hash input packs the key length and the ordinal (the change's position
    /// within its revision) into one integer.
    /// </summary>
    private static UInt128 Hash(in KvItemSpan version, ReadOnlySpan<byte> value)
    {
        VersionMetadata stamp = version.Stamp;
        UInt128 content = version.HashKeyAndValue(value);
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
