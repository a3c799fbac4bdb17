using System.Globalization;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.State;

/// <summary>
/// The replicated state at one applied index, without the versions. Views, snapshot headers and the state hash all use
/// this summary.
/// </summary>
internal sealed record StateSummary
{
    /// <summary>The revision of the store.</summary>
    internal required long Revision { get; init; }

    /// <summary>The oldest readable revision.</summary>
    internal required long CompactedRevision { get; init; }

    /// <summary>History has been dropped up to this revision.</summary>
    internal required long DroppedRevision { get; init; }

    /// <summary>
    /// How much more history earlier log entries dropped than their budgets allowed. This excess is deducted from the
    /// next entry's budget for dropping history.
    /// </summary>
    internal required long OwedTrims { get; init; }

    /// <summary>The last applied entry.</summary>
    internal required long AppliedIndex { get; init; }

    /// <summary>Cluster time of the last applied entry, in milliseconds.</summary>
    internal required long ClusterTimeMs { get; init; }

    /// <summary>The number of keys in the index, including deleted ones that are still retained.</summary>
    internal required long EntryCount { get; init; }

    /// <summary>Bytes of keys and values of all versions.</summary>
    internal required long StoredBytes { get; init; }

    /// <summary>The sum of the versions' own hashes.</summary>
    internal required UInt128 VersionSum { get; init; }

    /// <summary>The tables: data other than keys, such as the settings.</summary>
    internal required TableViews Tables { get; init; }

    /// <summary>The state hash.</summary>
    internal UInt128 Hash() =>
        Hash128.Of([
            (ulong)(VersionSum >> 64),
            (ulong)(VersionSum & ulong.MaxValue),
            (ulong)Revision,
            (ulong)CompactedRevision,
            (ulong)DroppedRevision,
            (ulong)OwedTrims,
            (ulong)AppliedIndex,
            (ulong)ClusterTimeMs,
            (ulong)EntryCount,
            (ulong)StoredBytes,
            (ulong)(Tables.Hash >> 64),
            (ulong)(Tables.Hash & ulong.MaxValue),
        ]);

    /// <summary>True if the totals match this summary's key count, stored bytes and hash sum.</summary>
    internal bool Matches(in VersionTotals totals) =>
        (EntryCount, StoredBytes, VersionSum) == (totals.Keys, totals.StoredBytes, totals.HashSum);

    /// <summary>The state hash as a hexadecimal string.</summary>
    internal string HashText() => Hash().ToString("x32", CultureInfo.InvariantCulture);
}
