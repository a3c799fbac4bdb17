using RaftStore.Kv.Commands;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tables;
using RaftStore.Kv.Tests.Support;
using RaftStore.Simulation.Clients;

namespace RaftStore.Kv.Tests.Leases;

/// <summary>Leases as commands change them.</summary>
public sealed class LeaseTests
{
    private readonly KvStore _store = new();

    [Fact]
    public void Grant_WithoutId_ChoosesAFreeOne()
    {
        long first = Grant(id: 0, ttlMs: 1000).Lease!.Value.Id;
        Grant(id: (_store.Current.AppliedIndex + 2) * 1024, ttlMs: 1000);

        Assert.Equal((1024L, new LeaseGrant((3 * 1024) + 1, 2000)), (first, Grant(id: 0, ttlMs: 2000).Lease));
    }

    [Fact]
    public void Grant_ExistingId_IsRefused()
    {
        Grant(7, 1000);

        Assert.Equal(KvStatus.LeaseExists, Grant(7, 5000).Status);
        Assert.Equal(1000, View().Find(7)!.TtlMs);
    }

    [Fact]
    public void Put_UnknownLease_IsRefused()
    {
        Assert.Equal(KvStatus.LeaseNotFound, Put("a", LeaseBinding.Of(7)).Status);
        Assert.Equal(0, Current().KeyCount);
    }

    [Fact]
    public void Revoke_DeletesItsKeysInOneRevisionInOrder()
    {
        Grant(7, 1000);
        Put("b", LeaseBinding.Of(7));
        Put("a", LeaseBinding.Of(7));
        Put("other");
        long before = Current().Revision;

        KvResult revoked = Apply(new RevokeLeaseCommand(7).Encode().Span);

        Assert.Equal((KvStatus.Done, before + 1, 2), (revoked.Status, revoked.Revision, revoked.Deleted));
        Assert.Equal(["a", "b"], Current().ChangesAfter(before).Select(change => Bytes.Text(change.Key)));
        Assert.All(Current().ChangesAfter(before), change => Assert.Equal((0, 0), (change.Version, change.Lease)));
        Assert.Equal(KvStatus.LeaseNotFound, Apply(new RevokeLeaseCommand(7).Encode().Span).Status);
    }

    [Fact]
    public void Revoke_WithoutKeys_MakesNoRevision()
    {
        Grant(7, 1000);

        Assert.Equal(Current().Revision, Apply(new RevokeLeaseCommand(7).Encode().Span).Revision);
    }

    [Fact]
    public void Put_AgainWithoutLease_DetachesTheKey()
    {
        Grant(7, 1000);
        Put("a", LeaseBinding.Of(7));
        Put("a");

        Assert.Empty(View().Find(7)!.Keys);
        Assert.Equal(0, Apply(new RevokeLeaseCommand(7).Encode().Span).Deleted);
        Assert.Equal(1, Current().KeyCount);
    }

    [Fact]
    public void Expire_FirstOfATerm_GivesEveryLeaseItsFullTime()
    {
        Grant(7, 1000);
        Put("a", LeaseBinding.Of(7));
        Expire(term: 2, timeMs: 5000);
        Expire(term: 2, timeMs: 5999);
        Assert.Equal((6000, 1), (View().EndOf(View().Find(7)!), Current().KeyCount));

        long before = Current().Revision;
        Expire(term: 2, timeMs: 6000);

        StoredItem change = Assert.Single(Current().ChangesAfter(before));
        Assert.Equal(("a", 0, 7), (Bytes.Text(change.Key), change.Version, change.Lease));
        Assert.Empty(View().All);
    }

    [Fact]
    public void Expire_WithACutoff_SparesLeasesThatEndLater()
    {
        Grant(7, 1000);
        Grant(8, 2000);
        Grant(9, 3000);
        Expire(term: 1, timeMs: 0);
        Assert.Equal(1000, _store.FindExpiryCutoff(nowMs: 5000, maxLeases: 1, _ => true));
        long cutoffMs = _store.FindExpiryCutoff(nowMs: 5000, maxLeases: 10, lease => lease.Id != 8);

        Apply(new ExpireLeasesCommand(1, CutoffMs: cutoffMs).Encode().Span, timeMs: 5000);

        Assert.Equal([8, 9], View().All.Select(lease => lease.Id));
    }

    [Fact]
    public void Renew_CountsFromNow()
    {
        Grant(7, 1000);
        Expire(term: 1, timeMs: 0);
        KvResult renewed = Apply(new RenewLeasesCommand([7, 8]).Encode().Span, timeMs: 900);
        Apply(new CheckpointLeasesCommand([(7, 5000), (8, 0)]).Encode().Span, timeMs: 1000);
        Expire(term: 1, timeMs: 1899);

        Assert.Equal([KvStatus.Done, KvStatus.LeaseNotFound], renewed.Parts.Select(part => part.Status));
        Assert.Equal(new LeaseGrant(7, 1000), renewed.Parts[0].Lease);
        Assert.NotNull(View().Find(7));
        Expire(term: 1, timeMs: 1900);
        Assert.Null(View().Find(7));
    }

    [Fact]
    public void Expire_ManyNewLeaders_ExtendALeaseByTenSecondsInAll()
    {
        KvStore store = new();
        store.Apply(1, 0, new GrantLeaseCommand(7, 20_000).Encode().Span);

        for (int term = 1; term <= 12; term++)
        {
            store.Apply(term + 1, term * 5000, new ExpireLeasesCommand(term).Encode().Span);
        }

        store.Publish();
        LeasesView leases = store.Current.Table<LeasesView>();
        Assert.Equal(30_000, leases.EndOf(leases.Find(7)!));
    }

    [Fact]
    public void Put_WithTtl_GetsALeaseThatGoesWithTheKey()
    {
        Put("a", LeaseBinding.WithTtl(1000));
        Put("b", LeaseBinding.WithTtl(1000));
        long leaseOfB = Item("b").Lease;
        Assert.Equal(2, View().All.Count());

        Put("a");
        Assert.Equal([leaseOfB], View().All.Select(lease => lease.Id));
        Assert.Equal(KvStatus.LeaseNotFound, Put("c", LeaseBinding.Of(leaseOfB)).Status);
        Assert.Equal(KvStatus.Done, Put("b", LeaseBinding.Of(leaseOfB)).Status);

        Expire(term: 1, timeMs: 0);
        Expire(term: 1, timeMs: 1000);
        Assert.Equal((1, 0), (Current().KeyCount, View().All.Count()));
    }

    [Fact]
    public void Transaction_OneLeaseMissing_AppliesNothing()
    {
        KvOperations puts = new();
        puts.Put(new PutCommand("x"u8, "1"u8, lease: LeaseBinding.WithTtl(1000)));
        puts.Put(new PutCommand("y"u8, "1"u8, lease: LeaseBinding.Of(7)));

        Assert.Equal(KvStatus.LeaseNotFound, Apply(puts.ToTransaction().Encode().Span).Status);
        Assert.Equal((0, 0), (Current().KeyCount, View().All.Count()));
    }

    [Fact]
    public void Expire_ManyLeases_TakesSeveralEntries()
    {
        for (int i = 1; i <= 3000; i++)
        {
            Grant(i, 1000);
            Apply(PutCommand.Encode(Bytes.Numbered("k", i), [], lease: LeaseBinding.Of(i)));
        }

        Expire(term: 1, timeMs: 0);
        int entries = 0;
        for (; View().All.Any(); entries++)
        {
            int before = View().All.Count();
            Expire(term: 1, timeMs: 1000);
            Assert.InRange(before - View().All.Count(), 1, 1000);
        }

        Assert.Equal(0, Current().KeyCount);
        Assert.InRange(entries, 3, 10);
    }

    // Defect: only the node that had not loaded a snapshot had places to correct, which counted as work. So it ended
    // fewer leases in an entry.
    [Fact]
    public void Expire_AfterASnapshot_EndsTheSameLeasesInTheSameEntry()
    {
        for (int i = 0; i < 1500; i++)
        {
            Grant(id: 0, ttlMs: 10_000);
        }

        Expire(term: 2, timeMs: 9000);
        Apply(PutCommand.Encode("k"u8, "1"u8, lease: LeaseBinding.WithTtl(1000)), timeMs: 9001);
        KvStore follower = SnapshotBytes.Load(SnapshotBytes.Write(Current()));

        Expire(term: 2, timeMs: 10_001);
        follower.Apply(_store.Current.AppliedIndex, 10_001, new ExpireLeasesCommand(2).Encode().Span);
        follower.Publish();

        Assert.Equal(0, Current().KeyCount);
        Assert.Equal(Current().Hash, follower.Current.Hash);
    }

    [Fact]
    public void Quota_Full_RefusesLeases()
    {
        Apply(StoreWriting.Setting("quotaBytes", 1 << 20));
        Apply(PutCommand.Encode("big"u8, new byte[(1 << 20) - 10 - KvLimits.VersionOverheadBytes]));

        Assert.Equal(KvStatus.QuotaReached, Grant(0, 1000).Status);
    }

    [Fact]
    public void MaxClientLeases_Reached_RefusesMoreToThatClientOnly()
    {
        Apply(StoreWriting.Setting("clientLeasesMax", 3));
        Grant(7, 1000);
        Put("a", LeaseBinding.WithTtl(1000));
        Assert.Equal(KvStatus.Done, Put("a", LeaseBinding.WithTtl(2000)).Status);

        KvOperations two = new();
        two.Put(new PutCommand("x"u8, "1"u8, lease: LeaseBinding.WithTtl(1000)));
        two.Put(new PutCommand("y"u8, "1"u8, lease: LeaseBinding.WithTtl(1000)));
        Assert.Equal(KvStatus.TooManyLeases, Apply(two.ToTransaction().Encode().Span).Status);

        AcquireLockCommand claim = new(Bytes.Of("lock"), "me", TtlMs: 1000, Waits: false);
        Assert.Equal(KvStatus.Done, Apply(claim.Encode().Span).Status);
        Assert.Equal(KvStatus.TooManyLeases, Apply((claim with { Name = Bytes.Of("other") }).Encode().Span).Status);
        Assert.Equal(KvStatus.TooManyLeases, Grant(0, 1000).Status);
        Assert.Equal(KvStatus.TooManyLeases, Put("b", LeaseBinding.WithTtl(1000)).Status);
        Assert.Equal(KvStatus.Done, Put("a", LeaseBinding.WithTtl(1000)).Status);
        Assert.Equal(KvStatus.Done, Apply(Guards.As(5, new GrantLeaseCommand(0, 1000).Encode().Span).Span).Status);

        // Another account's key with a ttl is one more lease for whoever puts it.
        Assert.Equal(
            KvStatus.Done,
            Apply(Guards.As(5, PutCommand.Encode("a"u8, "1"u8, lease: LeaseBinding.WithTtl(1000))).Span).Status
        );
        Assert.Equal(KvStatus.Done, Grant(0, 1000).Status);
        Assert.Equal(KvStatus.TooManyLeases, Put("a", LeaseBinding.WithTtl(1000)).Status);

        Apply(new RevokeLeaseCommand(7).Encode().Span);
        Assert.Equal(KvStatus.Done, Grant(0, 1000).Status);
        KvStore loaded = SnapshotBytes.Load(SnapshotBytes.Write(Current()));
        Assert.Equal(KvStatus.TooManyLeases, loaded.ApplyNext(new GrantLeaseCommand(0, 1000).Encode().Span).Status);
    }

    [Fact]
    public void Lease_WithAsManyKeysAsARequestMayDelete_TakesNoMoreByAnyRoute()
    {
        Apply(StoreWriting.Setting("requestCostMax", 9));
        Grant(7, 1000);
        Put("a", LeaseBinding.Of(7));
        Put("b", LeaseBinding.Of(7));
        KvOperations two = new();
        two.Put(new PutCommand("x"u8, "1"u8, lease: LeaseBinding.Of(7)));
        two.Put(new PutCommand("y"u8, "1"u8, lease: LeaseBinding.Of(7)));
        AcquireLockCommand claim = new(Bytes.Of("lock"), "me", TtlMs: 0, Waits: false) { Lease = 7 };

        Assert.Equal(KvStatus.LeaseFull, Apply(two.ToTransaction().Encode().Span).Status);
        Assert.Equal(KvStatus.Done, Put("c", LeaseBinding.Of(7)).Status);
        Assert.Equal(KvStatus.LeaseFull, Put("d", LeaseBinding.Of(7)).Status);
        Assert.Equal(KvStatus.LeaseFull, Apply(claim.Encode().Span).Status);
        Assert.Equal(3, Current().KeyCount);
    }

    [Fact]
    public void Lease_WithLongKeys_IsFullSoonerAndCostsTheirLength()
    {
        Apply(StoreWriting.Setting("requestCostMax", 30));
        Grant(7, 1000);
        string common = new('k', 635);

        Assert.Equal(KvStatus.Done, Put(common + "a", LeaseBinding.Of(7)).Status);
        Assert.Equal(KvStatus.Done, Put(common + "b", LeaseBinding.Of(7)).Status);
        Assert.Equal(KvStatus.LeaseFull, Put("c", LeaseBinding.Of(7)).Status);
        Assert.Equal(KvStatus.Done, Apply(new DeleteCommand(Bytes.Of(common + "a")).Encode().Span).Status);
        Assert.Equal(20, Apply(new RevokeLeaseCommand(7).Encode().Span).Cost);
    }

    [Fact]
    public void Lease_AboveALoweredLimit_KeepsItsKeysWritableAndEnds()
    {
        Grant(7, 1000);
        Put("a", LeaseBinding.Of(7));
        Put("b", LeaseBinding.Of(7));
        Apply(StoreWriting.Setting("requestCostMax", 1));
        KvOperations again = new();
        again.Delete(new DeleteCommand("a"u8));
        again.Put(new PutCommand("a"u8, "2"u8, lease: LeaseBinding.Of(7)));

        Assert.Equal(KvStatus.Done, Put("b", LeaseBinding.Of(7)).Status);
        Assert.Equal(KvStatus.Done, Apply(again.ToTransaction().Encode().Span).Status);
        Assert.Equal(2, Apply(new RevokeLeaseCommand(7).Encode().Span).Deleted);
    }

    private KvResult Apply(ReadOnlySpan<byte> command, long timeMs = 0) =>
        _store.ApplyNext(command, Math.Max(timeMs, _store.Current.ClusterTimeMs));

    private KvResult Grant(long id, long ttlMs) => Apply(new GrantLeaseCommand(id, ttlMs).Encode().Span);

    private void Expire(long term, long timeMs) => Apply(new ExpireLeasesCommand(term).Encode().Span, timeMs);

    private KvResult Put(string key, LeaseBinding lease = default) =>
        Apply(PutCommand.Encode(Bytes.Of(key), "1"u8, lease: lease));

    private KvView Current() => _store.Current;

    private LeasesView View() => _store.Current.Table<LeasesView>();

    private StoredItem Item(string key)
    {
        Assert.True(Current().TryGet(Bytes.Of(key), Current().Revision, out StoredItem item));
        return item;
    }
}
