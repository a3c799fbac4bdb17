using RaftStore.Kv.Commands;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tables;
using RaftStore.Kv.Tests.Support;
using RaftStore.Simulation.Clients;

namespace RaftStore.Kv.Tests.Leases;

/// <summary>Idempotency keys that belong to a session, and the limits of what is remembered.</summary>
public sealed class SessionTests
{
    private KvStore _store = new();
    private long _timeMs;

    [Fact]
    public void Key_ResultForgotten_IsRefusedAndNotExecutedAgain()
    {
        long session = Open();
        Assert.Equal(1, Put(session, 1).Version);
        for (int minute = 0; minute < 10; minute++)
        {
            _timeMs += 60_000;
            Assert.Equal(KvStatus.Done, Put(session, 10 + minute).Status);
        }

        Assert.Equal(KvStatus.SessionExpired, Put(session, 1).Status);
        Assert.Equal(12, Put(session, 30).Version);
    }

    [Fact]
    public void Key_RepeatedWhenItsResultIsJustTooOld_IsNotExecutedAgain()
    {
        long session = Open();
        for (int sequence = 1; sequence <= 20; sequence++)
        {
            Put(session, sequence);
        }

        _timeMs += Idempotency.RememberedMs / 2;
        Apply(new RenewLeasesCommand([session]).Encode());
        _timeMs += Idempotency.RememberedMs / 2;

        for (int sequence = 15; sequence <= 20; sequence++)
        {
            Assert.Equal(KvStatus.SessionExpired, Put(session, sequence).Status);
        }
    }

    [Fact]
    public void Key_LongResult_IsRememberedAsAppliedOnly()
    {
        Apply(PutCommand.Encode("k"u8, new byte[Idempotency.MaxResultBytes]));
        ReadOnlyMemory<byte> put = PutCommand.Encode("k"u8, "new"u8, wantsPrevious: true);

        Assert.Equal(Idempotency.MaxResultBytes, Apply(Guards.Once("once", put.Span)).Previous!.Value.Value.Length);
        Assert.Equal(KvStatus.ResultForgotten, Apply(Guards.Once("once", put.Span)).Status);
        Assert.True(_store.Current.TryGet("k"u8, _store.Current.Revision, out StoredItem item));
        Assert.Equal(2, item.Version);
    }

    [Fact]
    public void Key_Acknowledged_StaysSettled()
    {
        long session = Open();
        for (int sequence = 1; sequence <= 5; sequence++)
        {
            Put(session, sequence);
        }

        long bytes = _store.Current.UsedBytes;
        Put(session, 6, acknowledged: 4);
        Assert.True(_store.Current.UsedBytes < bytes, "the results were not forgotten");
        _store = SnapshotBytes.Reload(_store);

        Assert.Equal(KvStatus.SessionExpired, Put(session, 4).Status);
        Assert.Equal(5, Put(session, 5).Version);
    }

    [Fact]
    public void Session_ExpiresOnlyWhileUnused()
    {
        long session = Open();
        Apply(new ExpireLeasesCommand(1).Encode());
        for (int i = 1; i <= 3; i++)
        {
            _timeMs += Idempotency.RememberedMs - 1;
            Apply(new ExpireLeasesCommand(1).Encode());
            Assert.Equal(KvStatus.Done, Put(session, i).Status);
        }

        _timeMs += Idempotency.RememberedMs;
        Apply(new ExpireLeasesCommand(1).Encode());

        Assert.Equal(KvStatus.SessionExpired, Put(session, 4).Status);
    }

    [Fact]
    public void Session_NeverOpenedOrOfOneKey_IsRefused()
    {
        Apply(PutCommand.Encode("t"u8, "1"u8, lease: LeaseBinding.WithTtl(5000)));
        long ofOneKey = _store.Current.Table<LeasesView>().All.Single().Id;

        Assert.Equal(KvStatus.SessionExpired, Put(77, 1).Status);
        Assert.Equal(KvStatus.SessionExpired, Put(ofOneKey, 1).Status);
    }

    [Theory]
    [InlineData("5.2", 2)]
    [InlineData("5.2", 3)]
    [InlineData("free", 1)]
    public void Acknowledgement_NotBelowItsOwnKey_IsMalformed(string key, long acknowledged) =>
        Assert.NotNull(KvCommand.CheckRequest(Guards.Once(key, PutCommand.Encode("k"u8, "1"u8), acknowledged).Span));

    [Fact]
    public void Table_Full_RefusesNewKeysAndForgetsNothing()
    {
        byte[] put = PutCommand.Encode("k"u8, new byte[Idempotency.MaxResultBytes - 1000], wantsPrevious: true);
        Apply(put);
        int taken = 0;
        while (Apply(Guards.Once("key" + taken, put)) is { Status: KvStatus.Done })
        {
            taken++;
        }

        Assert.InRange(taken, 16_000, 18_000);
        Assert.Equal(KvStatus.TooManyKeys, Apply(Guards.Once("another", put)).Status);
        Assert.Equal(2, Apply(Guards.Once("key0", put)).Version);
        _timeMs += Idempotency.RememberedMs;
        Assert.Equal(KvStatus.Done, Apply(Guards.Once("another", put)).Status);
    }

    private long Open() => Apply(new GrantLeaseCommand(0, Idempotency.RememberedMs).Encode()).Lease!.Value.Id;

    private KvResult Put(long session, long sequence, long acknowledged = 0) =>
        Apply(Guards.Once(new SessionKey(session, sequence).ToString(), PutCommand.Encode("k"u8, "1"u8), acknowledged));

    private KvResult Apply(ReadOnlyMemory<byte> command) => _store.ApplyNext(command.Span, _timeMs);
}
