using System.Globalization;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Reads;
using RaftStore.Kv.State;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tests.Support;

namespace RaftStore.Kv.Tests;

public sealed class KvStoreDeterminismTests
{
    private static readonly KvLimits BriefHistory = new()
    {
        HistoryAgeMs = 2_000,
        MinHistoryRevisions = 20,
        QuotaBytes = 2_000_000,
        HistoryPercent = 1,
    };

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void Apply_OtherPublishPoints_GivesSameState(int seed)
    {
        KvView expected = Run(seed, _ => true).Current;
        Random random = new(seed);
        foreach (
            Func<int, bool> publishes in (Func<int, bool>[])
                [_ => false, index => index % 64 == 0, _ => random.Next(10) == 0]
        )
        {
            KvView actual = Run(seed, publishes).Current;
            Assert.Equal(expected.Hash, actual.Hash);
            Assert.Equal(expected.RecordedHashes, actual.RecordedHashes);
        }
    }

    [Fact]
    public void Apply_AnyCulture_GivesSameState()
    {
        KvView expected = Run(seed: 3, _ => true).Current;
        CultureInfo before = CultureInfo.CurrentCulture;
        CultureInfo odd = (CultureInfo)CultureInfo.InvariantCulture.Clone();
        odd.NumberFormat.NegativeSign = "minus";
        odd.NumberFormat.NumberGroupSeparator = "'";
        odd.NumberFormat.NativeDigits = ["٠", "١", "٢", "٣", "٤", "٥", "٦", "٧", "٨", "٩"];
        try
        {
            CultureInfo.CurrentCulture = odd;
            KvView actual = Run(seed: 3, _ => true).Current;
            Assert.Equal(expected.Hash, actual.Hash);
            Assert.Equal(expected.RecordedHashes, actual.RecordedHashes);
            UnknownCommandException unknown = Assert.Throws<UnknownCommandException>(() =>
                new KvStore().Apply(1, 0, [255, 1, 0, 0])
            );
            Assert.Equal("command kind 255 is not known to this version", unknown.Message);
        }
        finally
        {
            CultureInfo.CurrentCulture = before;
        }
    }

    [Theory]
    [InlineData(RulesVersion.Oldest, 0, "2e8d047a611f60673a6d8937ecfa9207")]
    [InlineData(RulesVersion.Oldest, 4, "61950e4591aa9fc4fcfd2b18503d0185")]
    [InlineData(RulesVersion.V20, 0, "2e1742ca767286f60f45c36c1d547927")]
    [InlineData(RulesVersion.V20, 4, "fb0b32a8a85e05ecfce8bed708cbd536")]
    public void Apply_FixedLog_GivesGoldenHash(RulesVersion rules, int transactOneIn, string hash)
    {
        // The hash may change only together with the rules version, which is part of it. Otherwise nodes of two builds
        // would disagree.
        KvView view = Run(seed: 4, _ => true, transactOneIn, rules).Current;
        Assert.Equal(hash, view.Hash);
    }

    [Fact]
    public void RecordedHashes_ManyEntries_KeepsLastSixteen()
    {
        KvStore store = new();
        for (int index = 1; index <= 20_500; index++)
        {
            store.Apply(
                index,
                index,
                index % 10 == 0 ? PutCommand.Encode(Bytes.Numbered("k", index % 500), "v"u8) : []
            );
            if (index == 1_000)
            {
                Assert.Empty(store.RecordedHashes);
            }

            if (index % 1_000 == 0)
            {
                store.Publish();
                Assert.Equal(new StateHash(index, store.Current.Hash), store.RecordedHashes[^1]);
            }
        }

        Assert.Equal(
            Enumerable.Range(5, 16).Select(thousands => thousands * 1_000L),
            store.RecordedHashes.Select(recorded => recorded.Index)
        );
        Assert.All(store.RecordedHashes, recorded => Assert.Matches("^[0-9a-f]{32}$", recorded.Hash));
    }

    private static KvStore Run(
        int seed,
        Func<int, bool> publishes,
        int transactOneIn = 4,
        RulesVersion rules = RulesVersion.Latest
    )
    {
        KvStore store = new(new KvState(BriefHistory) { Rules = rules });
        RandomCommands commands = new(seed, keys: 60) { TransactOneIn = transactOneIn };
        for (int index = 1; index <= 3_300; index++)
        {
            byte[] command = commands.Next(index, out _);
            store.Apply(index, commands.ClusterTimeMs, command);
            if (publishes(index))
            {
                store.Publish();
            }
        }

        store.Publish();
        Assert.True(store.Current.CompactedRevision > 100);
        return store;
    }
}
