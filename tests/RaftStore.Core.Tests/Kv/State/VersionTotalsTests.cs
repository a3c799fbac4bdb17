using System.Text;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.State;

namespace RaftStore.Kv.Tests.State;

public sealed class VersionTotalsTests
{
    private static readonly VersionMetadata Stamp = new(2, 5, 3, 0, 77);

    [Fact]
    public void HashSum_FixedVersion_NeverChanges() =>
        Assert.Equal("2fef9523f06f7706e33a579ea924c482", Hash("keyvalue", 3, Stamp).ToString("x32"));

    [Fact]
    public void HashSum_AnyFieldChanged_Differs()
    {
        VersionMetadata[] stamps =
        [
            Stamp,
            Stamp with
            {
                CreateRevision = 1,
            },
            Stamp with
            {
                ModRevision = 6,
            },
            Stamp with
            {
                Version = 4,
            },
            Stamp with
            {
                Lease = 1,
            },
            Stamp with
            {
                ClusterTimeMs = 78,
            },
            Stamp with
            {
                Ordinal = 1,
            },
        ];
        UInt128[] hashes =
        [
            Hash("keyvalue", 4, Stamp),
            Hash("keyvaluf", 3, Stamp),
            Hash("kezvalue", 3, Stamp),
            .. stamps.Select(stamp => Hash("keyvalue", 3, stamp)),
        ];
        Assert.Equal(hashes.Length, hashes.Distinct().Count());
    }

    [Fact]
    public void Totals_KeyPutTwiceDeletedAndDropped_AreEmptyAgain()
    {
        KvItemSpan first = new("a1"u8, 1, new VersionMetadata(1, 1, 1, 0, 0));
        KvItemSpan second = new("a22"u8, 1, new VersionMetadata(1, 2, 2, 0, 0));
        KvItemSpan tombstone = new("a"u8, 1, new VersionMetadata(0, 3, 0, 0, 0));
        VersionTotals totals = default;
        totals.Add(first);
        totals.Add(second);
        totals.Supersede(first);
        Assert.Equal((3 + 80, 2 + 80), (totals.LiveCost, totals.HistoryCost));
        totals.Add(tombstone);
        totals.Supersede(second);
        Assert.Equal((0, 5 + 160 + 48), (totals.LiveCost, totals.HistoryCost));
        totals.Remove(tombstone);
        totals.Remove(first);
        totals.Remove(second);
        Assert.Equal(default, totals);
    }

    private static UInt128 Hash(string keyAndValue, int keyBytes, VersionMetadata stamp)
    {
        VersionTotals totals = default;
        totals.Add(new KvItemSpan(Encoding.ASCII.GetBytes(keyAndValue), keyBytes, stamp));
        return totals.HashSum;
    }
}
