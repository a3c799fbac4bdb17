using RaftStore.Kv.Commands;
using RaftStore.Kv.State;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tests.Properties;
using RaftStore.Kv.Tests.Support;

namespace RaftStore.Kv.Tests;

/// <summary>Which logs and snapshots this build accepts.</summary>
public sealed class RulesVersionTests : IDisposable
{
    private readonly KvStore _store = KvStore.ForNewLog();

    public void Dispose() => _store.Dispose();

    [Fact]
    public void Log_NamesItsRulesAfterNoOps_IsApplied()
    {
        new Step([]).ApplyTo(_store);
        Upgrade(RulesVersion.Oldest);

        Assert.Equal((KvStatus.Done, RulesVersion.Oldest), (Put().Status, _store.Current.Rules));
    }

    [Theory]
    [InlineData(RulesVersion.None)]
    [InlineData(RulesVersion.Oldest - 1)]
    public void Log_BeginsWithAWriteOrOlderRules_IsRefusedWithAdvice(RulesVersion named)
    {
        UnknownCommandException refusal = Assert.Throws<UnknownCommandException>(() =>
            named == RulesVersion.None ? Put() : Upgrade(named)
        );

        Assert.True(refusal.IsTooOld);
        Assert.Contains("kvctl snapshot save", refusal.Message);
        Assert.Equal(0, _store.Current.AppliedIndex);
    }

    [Fact]
    public void Upgrade_ToALowerVersion_HasNoEffect()
    {
        Upgrade(RulesVersion.Latest);
        Upgrade(RulesVersion.Latest - 1);

        Assert.Equal(RulesVersion.Latest, _store.Current.Rules);
    }

    [Fact]
    public void Upgrade_BeyondThisBuild_IsRefused() =>
        Assert.True(Assert.Throws<UnknownCommandException>(() => Upgrade(RulesVersion.Latest + 1)).IsRulesUpgrade);

    [Fact]
    public void Snapshot_BeforeTheFirstCommand_LoadsWithoutRules()
    {
        new Step([]).ApplyTo(_store);

        using KvStore loaded = SnapshotBytes.Reload(_store);

        Assert.Equal((RulesVersion.None, _store.Current.Hash), (loaded.Current.Rules, loaded.Current.Hash));
    }

    // The changed setting makes the state differ from the empty one, which needs no rules.
    [Theory]
    [InlineData(RulesVersion.None, "no rules version")]
    [InlineData(RulesVersion.Oldest - 1, "kvctl snapshot save")]
    [InlineData(RulesVersion.Latest + 1, "Use a newer version")]
    public void Snapshot_OfUnsupportedRules_IsRefused(RulesVersion rules, string advice)
    {
        using KvStore other = new(new KvState(new KvLimits { QuotaBytes = 8L << 30 }) { Rules = rules });

        FormatException refusal = Assert.Throws<FormatException>(() => SnapshotBytes.Reload(other));

        Assert.Contains(advice, refusal.Message);
    }

    [Theory]
    [InlineData(RulesVersion.OldestRestorable, RulesVersion.Latest)]
    [InlineData(RulesVersion.Oldest, RulesVersion.Oldest)]
    [InlineData(RulesVersion.None, RulesVersion.None)]
    public void Fork_OfAState_ReplacesOnlyRulesThatThisBuildCannotRun(RulesVersion before, RulesVersion after)
    {
        using KvStore restored = new(new KvState(KvLimits.Default) { Rules = before });

        restored.Fork(index: 10, revision: 10);

        using KvStore started = SnapshotBytes.Reload(restored);
        Assert.Equal(after, started.Current.Rules);
    }

    private KvResult Put() => new Step(PutCommand.Encode("k"u8, "v"u8)).ApplyTo(_store);

    private KvResult Upgrade(RulesVersion rules) => new Step(new UpgradeRulesCommand(rules).ToBytes()).ApplyTo(_store);
}
