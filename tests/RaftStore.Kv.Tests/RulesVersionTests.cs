using RaftStore.Kv.Auth;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tables;
using RaftStore.Kv.Tests.Properties;
using RaftStore.Kv.Tests.Support;

namespace RaftStore.Kv.Tests;

/// <summary>Logs that once stopped a node or went past a permission, under the rules that first applied them and under the newest.</summary>
public sealed class RulesVersionTests
{
    private const long Ada = 3, Eve = 4;

    private KvStore _store = new();

    [Theory]
    [InlineData(RulesVersion.V1, 1, KvStatus.Done)]
    [InlineData(RulesVersion.V1, 5, KvStatus.Done)]
    [InlineData(RulesVersion.V2, 1, KvStatus.RangeTooLarge)]
    [InlineData(RulesVersion.V2, 110, KvStatus.RangeTooLarge)]
    public void Transaction_DeletesSmallKeysAndThenReadsLargeOnes_IsRefusedOrShortened(RulesVersion rules, int reads, KvStatus status)
    {
        Step.UpgradeTo(rules).ApplyTo(_store);
        for (int i = 0; i < 20; i++)
        {
            Apply(PutCommand.Encode(Bytes.Numbered("q/a", i), [1]));
            Apply(PutCommand.Encode(Bytes.Numbered("q/b", i), new byte[1 << 20]));
        }

        byte[] read = RangeQueryCodec.Encode(new RangeQuery(KeyRange.Prefix(Bytes.Of("q/"))) { Limit = 20 });
        byte[] delete = DeleteRangeCommand.Encode(KeyRange.Prefix(Bytes.Of("q/a")), false);
        KvResult result = Apply(IdempotentCommand.Encode("key", CommandGenerators.EncodeTransaction([], [[delete, .. Enumerable.Repeat(read, reads)]], [])));

        Assert.Equal((status, status == KvStatus.Done ? 20L : 40L), (result.Status, _store.Current.KeyCount));
        Assert.InRange(result.LimitTo(KvResult.MaxBytes).EncodedBytes, 0, KvResult.MaxBytes);
    }

    [Fact]
    public void Lease_LowestId_SurvivesASnapshot()
    {
        Apply(new GrantLeaseCommand(long.MinValue, KvLease.MaxTtlMs).Encode());
        Apply(new ExpireLeasesCommand(1, 1).Encode());

        _store = SnapshotBytes.Load(SnapshotBytes.Write(_store.Current));

        Assert.NotNull(_store.Current.Table<LeasesView>().Find(long.MinValue));
    }

    [Fact]
    public void Session_HighestSequenceIsForgotten_RefusesEveryLowerOne()
    {
        Apply(new GrantLeaseCommand(7, KvLease.MaxTtlMs, true).Encode());
        Apply(IdempotentCommand.Encode($"7.{long.MaxValue}", new RenewLeasesCommand([7]).Encode().Span));

        KvResult late = new Step(IdempotentCommand.Encode("7.1", PutCommand.Encode("k"u8, "v"u8)).ToArray(), IdempotentCommand.RememberedMs).ApplyTo(_store);

        Assert.Equal(KvStatus.SessionExpired, late.Status);
    }

    [Theory]
    [InlineData(RulesVersion.V1, KvStatus.Done)]
    [InlineData(RulesVersion.V2, KvStatus.Forbidden)]
    public void Lease_WithAKeyOfAnotherAccount_IsRevokedByItsOwnerOnlyUnderRulesVersion1(RulesVersion rules, KvStatus status)
    {
        EnableAuth(rules);
        Apply(Eve, new GrantLeaseCommand(7, KvLease.MaxTtlMs).Encode());
        Apply(Ada, new PutCommand("a"u8, "v"u8, KvCondition.None, false, LeaseBinding.Of(7)).Encode());

        Assert.Equal(status, Apply(Eve, new RevokeLeaseCommand(7).Encode()).Status);
    }

    [Theory]
    [InlineData(RulesVersion.V1, KvStatus.KeyReused)]
    [InlineData(RulesVersion.V2, KvStatus.Done)]
    public void IdempotencyKey_OfTwoAccounts_IsSharedOnlyUnderRulesVersion1(RulesVersion rules, KvStatus status)
    {
        EnableAuth(rules);
        Apply(Eve, IdempotentCommand.Encode("order-1", PutCommand.Encode("b"u8, "v"u8)));

        Assert.Equal(status, Apply(Ada, IdempotentCommand.Encode("order-1", PutCommand.Encode("a"u8, "v"u8))).Status);
    }

    [Fact]
    public void IdempotencyKey_RepeatedAcrossTheUpgrade_IsAppliedOnce()
    {
        EnableAuth(RulesVersion.V1);
        ReadOnlyMemory<byte> put = IdempotentCommand.Encode("order-1", PutCommand.Encode("a"u8, "v"u8));
        long revision = Apply(Ada, put).Revision;

        Step.UpgradeTo(RulesVersion.V2).ApplyTo(_store);

        Assert.Equal((revision, revision), (Apply(Ada, put).Revision, _store.Current.Revision));
    }

    [Fact]
    public void IdempotencyKeys_OneAccountTakesAllItCan_OthersStillGetTheirs()
    {
        EnableAuth(RulesVersion.V2);
        byte[] put = CommandGenerators.Encode(new PutCommand("b"u8, new byte[16_000], KvCondition.None, true, LeaseBinding.None));
        Apply(CommandGenerators.Root, SettingsCommand.Encode([new KvSettingChange(KvSetting.All.Single(setting => setting.Name == "historyAge"), 0)]));
        int taken = 0;
        while (Apply(Eve, IdempotentCommand.Encode($"key-{taken}", put)).Status == KvStatus.Done)
        {
            taken++;
        }

        Assert.InRange(taken, 8000, 8500);
        Assert.Equal(KvStatus.Done, Apply(Ada, IdempotentCommand.Encode("order-1", PutCommand.Encode("a"u8, "v"u8))).Status);
    }

    [Theory]
    [InlineData(RulesVersion.V3, 60_000, 20_000, 80_000)]
    [InlineData(RulesVersion.V4, 60_000, 20_000, 60_000)]
    [InlineData(RulesVersion.V4, 60_000, 55_000, 65_000)]
    [InlineData(RulesVersion.V4, 3000, 2000, 5000)]
    public void Lease_NewLeader_KeepsTheRemainingTimeWithAGracePeriod(RulesVersion rules, long ttlMs, long electedMs, long endMs)
    {
        Step.UpgradeTo(rules).ApplyTo(_store);
        Apply(new ExpireLeasesCommand(1).Encode());
        Apply(new GrantLeaseCommand(7, ttlMs).Encode());
        byte[] expire = new ExpireLeasesCommand(2).Encode().ToArray();
        new Step(expire, electedMs).ApplyTo(_store);
        _store = SnapshotBytes.Load(SnapshotBytes.Write(_store.Current));

        new Step(expire, endMs - electedMs - 1).ApplyTo(_store);
        Assert.NotNull(_store.Current.Table<LeasesView>().Find(7));
        new Step(expire, 2).ApplyTo(_store);
        Assert.Null(_store.Current.Table<LeasesView>().Find(7));
    }

    [Fact]
    public void Transaction_NeedsAKeyThatItHasChanged_ChangesNothing()
    {
        Step.UpgradeTo(RulesVersion.V4).ApplyTo(_store);
        long revision = Apply(PutCommand.Encode("k"u8, "v"u8)).Revision;
        byte[] keep = CommandGenerators.Encode(new PutCommand("k"u8, default) { KeepsValue = true });

        KvResult result = Apply(CommandGenerators.EncodeTransaction([], [[DeleteCommand.Encode("k"u8), keep]], []));

        Assert.Equal((KvStatus.KeyNotFound, revision), (result.Status, _store.Current.Revision));
    }

    [Fact]
    public void Login_ExtendedAfterAuthWasTurnedOff_StaysEnded()
    {
        EnableAuth(RulesVersion.V4);
        LoginSession login = new(1, Ada, 0, 1000);
        Apply(AuthAccount.ClusterNumber, new LoginCommand(login, 1).Encode());
        Apply(AuthAccount.ClusterNumber, LoginCommand.Extend(login with { ExpiresMs = 2000 }).Encode());
        Assert.Equal((true, 2000), (_store.Current.Table<LoginsView>().TryFind(1, out LoginSession found), found.ExpiresMs));

        Apply(CommandGenerators.Root, new AuthChange(_store.Current.Table<AuthView>().Revision, IsEnabled: false).Encode());
        Apply(AuthAccount.ClusterNumber, LoginCommand.Extend(login).Encode());

        Assert.False(_store.Current.Table<LoginsView>().TryFind(1, out _));
    }

    // Defect: the delete was refused in the middle of the transaction, which stopped every node.
    [Fact]
    public void Transaction_PutsIntoALimitedRangeAndDeletesIt_IsExecuted()
    {
        Step.UpgradeTo(RulesVersion.V4).ApplyTo(_store);
        Apply(SettingsCommand.Encode([new KvSettingChange(KvSetting.Find("rangeKeysMax")!, 1)]));
        Apply(PutCommand.Encode("b"u8, "v"u8));
        byte[][] operations = [PutCommand.Encode("c"u8, "v"u8), DeleteRangeCommand.Encode(Bytes.Range("a", null))];

        KvResult result = Apply(CommandGenerators.EncodeTransaction([], [operations], []));

        Assert.Equal((KvStatus.Done, 0L), (result.Status, _store.Current.KeyCount));
    }

    private void EnableAuth(RulesVersion rules)
    {
        Step.UpgradeTo(rules).ApplyTo(_store);
        Apply(CommandGenerators.EnableAuth);
    }

    private KvResult Apply(long account, ReadOnlyMemory<byte> command) => Apply(AuthorizedCommand.Encode(account, command.Span));

    private KvResult Apply(ReadOnlyMemory<byte> command) => new Step(command.ToArray()).ApplyTo(_store);
}
