using RaftStore.Kv.Auth;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tables;
using RaftStore.Kv.Tests.Properties;
using RaftStore.Kv.Tests.Support;
using RaftStore.Simulation.Clients;

namespace RaftStore.Kv.Tests;

/// <summary>Logs that once stopped a node or went past a permission.</summary>
public sealed class ApplyRegressionTests
{
    private const long Ada = 3,
        Eve = 4;

    private KvStore _store = new();

    [Theory]
    [InlineData(1)]
    [InlineData(110)]
    public void Transaction_DeletesSmallKeysAndThenReadsLargeOnes_GivesAResultThatCanBeSent(int reads)
    {
        for (int i = 0; i < 20; i++)
        {
            Apply(PutCommand.Encode(Bytes.Numbered("q/a", i), [1]));
            Apply(PutCommand.Encode(Bytes.Numbered("q/b", i), new byte[1 << 20]));
        }

        byte[] read = RangeQueryCodec.Encode(new RangeQuery(KvRange.Prefix(Bytes.Of("q/"))) { Limit = 20 });
        byte[] delete = DeleteRangeCommand.Encode(KvRange.Prefix(Bytes.Of("q/a")), false);
        KvResult result = Apply(
            Guards.Once(
                "key",
                CommandGenerators.EncodeTransaction(
                    [],
                    [
                        [delete, .. Enumerable.Repeat(read, reads)],
                    ],
                    []
                )
            )
        );

        Assert.Equal((KvStatus.Done, 20L), (result.Status, _store.Current.KeyCount));
        Assert.InRange(result.EncodedBytes, 0, KvResult.MaxBytes);
    }

    [Fact]
    public void Lease_LowestId_SurvivesASnapshot()
    {
        Apply(new GrantLeaseCommand(long.MinValue, KvLease.MaxTtlMs).Encode());
        Apply(new ExpireLeasesCommand(1, 1).Encode());

        _store = SnapshotBytes.Reload(_store);

        Assert.NotNull(_store.Current.Table<LeasesView>().Find(long.MinValue));
    }

    [Fact]
    public void Session_HighestSequenceIsForgotten_RefusesEveryLowerOne()
    {
        Apply(new GrantLeaseCommand(7, KvLease.MaxTtlMs, true).Encode());
        Apply(Guards.Once($"7.{long.MaxValue}", new RenewLeasesCommand([7]).Encode().Span));

        KvResult late = new Step(
            Guards.Once("7.1", PutCommand.Encode("k"u8, "v"u8)).ToArray(),
            Idempotency.RememberedMs
        ).ApplyTo(_store);

        Assert.Equal(KvStatus.SessionExpired, late.Status);
    }

    [Fact]
    public void Lease_WithAKeyOfAnotherAccount_IsNotRevokedByItsOwner()
    {
        Apply(CommandGenerators.EnableAuth);
        Apply(Eve, new GrantLeaseCommand(7, KvLease.MaxTtlMs).Encode());
        Apply(Ada, new PutCommand("a"u8, "v"u8, KvCondition.None, false, LeaseBinding.Of(7)).Encode());

        Assert.Equal(KvStatus.Forbidden, Apply(Eve, new RevokeLeaseCommand(7).Encode()).Status);
    }

    [Fact]
    public void IdempotencyKey_OfTwoAccounts_IsNotShared()
    {
        Apply(CommandGenerators.EnableAuth);
        Apply(Eve, Guards.Once("order-1", PutCommand.Encode("b"u8, "v"u8)));

        Assert.Equal(KvStatus.Done, Apply(Ada, Guards.Once("order-1", PutCommand.Encode("a"u8, "v"u8))).Status);
    }

    [Fact]
    public void IdempotencyKeys_OneAccountTakesAllItCan_OthersStillGetTheirs()
    {
        Apply(CommandGenerators.EnableAuth);
        byte[] put = new PutCommand("b"u8, new byte[16_000], KvCondition.None, true, LeaseBinding.None).ToBytes();
        Apply(
            CommandGenerators.Root,
            SettingsCommand.Encode([
                new KvSettingChange(KvSetting.All.Single(setting => setting.Name == "historyAge"), 0),
            ])
        );
        int taken = 0;
        while (Apply(Eve, Guards.Once($"key-{taken}", put)).Status == KvStatus.Done)
        {
            taken++;
        }

        Assert.InRange(taken, 8000, 8500);
        Assert.Equal(KvStatus.Done, Apply(Ada, Guards.Once("order-1", PutCommand.Encode("a"u8, "v"u8))).Status);
    }

    [Theory]
    [InlineData(60_000, 20_000, 60_000)]
    [InlineData(60_000, 55_000, 65_000)]
    [InlineData(3000, 2000, 5000)]
    public void Lease_NewLeader_KeepsTheRemainingTimeWithAGracePeriod(long ttlMs, long electedMs, long endMs)
    {
        Apply(new ExpireLeasesCommand(1).Encode());
        Apply(new GrantLeaseCommand(7, ttlMs).Encode());
        byte[] expire = new ExpireLeasesCommand(2).ToBytes();
        new Step(expire, electedMs).ApplyTo(_store);
        _store = SnapshotBytes.Reload(_store);

        new Step(expire, endMs - electedMs - 1).ApplyTo(_store);
        Assert.NotNull(_store.Current.Table<LeasesView>().Find(7));
        new Step(expire, 2).ApplyTo(_store);
        Assert.Null(_store.Current.Table<LeasesView>().Find(7));
    }

    [Fact]
    public void Transaction_NeedsAKeyThatItHasChanged_ChangesNothing()
    {
        long revision = Apply(PutCommand.Encode("k"u8, "v"u8)).Revision;
        byte[] keep = new PutCommand("k"u8, default) { KeepsValue = true }.ToBytes();

        KvResult result = Apply(
            CommandGenerators.EncodeTransaction(
                [],
                [
                    [DeleteCommand.Encode("k"u8), keep],
                ],
                []
            )
        );

        Assert.Equal((KvStatus.KeyNotFound, revision), (result.Status, _store.Current.Revision));
    }

    [Fact]
    public void Login_ExtendedAfterAuthWasTurnedOff_StaysEnded()
    {
        Apply(CommandGenerators.EnableAuth);
        LoginSession login = new(1, Ada, 0, 1000);
        Apply(AuthAccount.ClusterNumber, new LoginCommand(login, 1).Encode());
        Apply(AuthAccount.ClusterNumber, LoginCommand.Extend(login with { ExpiresMs = 2000 }).Encode());
        Assert.Equal(
            (true, 2000),
            (_store.Current.Table<LoginsView>().TryFind(1, out LoginSession found), found.ExpiresMs)
        );

        Apply(
            CommandGenerators.Root,
            new AuthChange(_store.Current.Table<AuthView>().Revision, IsEnabled: false).Encode()
        );
        Apply(AuthAccount.ClusterNumber, LoginCommand.Extend(login).Encode());

        Assert.False(_store.Current.Table<LoginsView>().TryFind(1, out _));
    }

    private KvResult Apply(long account, ReadOnlyMemory<byte> command) => Apply(Guards.As(account, command.Span));

    private KvResult Apply(ReadOnlyMemory<byte> command) => new Step(command.ToArray()).ApplyTo(_store);
}
