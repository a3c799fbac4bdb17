using RaftStore.Kv.Commands;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tables;
using RaftStore.Kv.Tests.Support;

namespace RaftStore.Kv.Tests.Leases;

/// <summary>Locks, fences, and commands that are executed once.</summary>
public sealed class LockTests
{
    private KvStore _store = new();
    private long _index;
    private long _timeMs;
    private long _ticket;

    [Fact]
    public void Lock_SeveralClaims_IsPassedOnInOrderWithGrowingTokens()
    {
        KvResult first = Acquire("a");
        KvResult second = Acquire("b");
        KvResult third = Acquire("c");
        Assert.Equal((2, 0, 0), (first.Version, second.Version, third.Version));

        Release(second);
        KvResult released = Release(first);

        Assert.Equal(3, released.Revision);
        LockClaim holder = Assert.Single(Claims());
        Assert.Equal(("c", 3, third.Lease!.Value.Id), (holder.Owner, holder.Token, holder.Lease));
        Release(third);
        Assert.Empty(Claims());
        Assert.Equal(4, Acquire("a").Version);
    }

    [Fact]
    public void Lock_LeaseIdsTakenByOthers_KeepsTheOrderOfTheClaims()
    {
        // Clients may choose the ids of their leases, also those that the store would give to the next claims.
        for (long id = 3 * GrantLeaseCommand.IdsPerEntry; id < 3 * GrantLeaseCommand.IdsPerEntry + 5000; id++)
        {
            _store.Apply(++_index, _timeMs, new GrantLeaseCommand(id + (5100 * GrantLeaseCommand.IdsPerEntry), 60_000).Encode().Span);
        }

        while (_index < 5102)
        {
            _store.Apply(++_index, _timeMs, PutCommand.Encode("x"u8, "1"u8));
        }

        KvResult first = Acquire("a");
        _store.Apply(++_index, _timeMs, new RevokeLeaseCommand((_index + 2) * GrantLeaseCommand.IdsPerEntry).Encode().Span);
        Acquire("b");

        Assert.True(first.Version > 0);
        Assert.Equal(["a", "b"], Claims().Select(claim => claim.Owner));
    }

    [Fact]
    public void Lock_HeldByAnother_IsRefusedWithItsOwner()
    {
        Acquire("a");

        KvResult refused = Acquire("b", waits: false);

        Assert.Equal((KvStatus.LockHeld, "a"), (refused.Status, Bytes.Text(refused.Previous!.Value.Value)));
        Assert.Single(Claims());
    }

    [Fact]
    public void Lock_SameOwner_GetsItsTokenAgain()
    {
        KvResult first = Acquire("a");
        Acquire("b");

        Assert.Equal((first.Version, first.Lease), (Acquire("a").Version, Acquire("a", waits: false).Lease));
        Assert.Equal(2, Claims().Count());
        Assert.NotEqual(Acquire("").Lease, Acquire("").Lease);
    }

    [Fact]
    public void Leave_AskedAgainMeanwhile_KeepsTheClaim()
    {
        Acquire("a");
        KvResult waiting = Acquire("b");
        long first = _ticket;
        Acquire("b", ttlMs: 9000);

        Apply(new LeaveLockCommand(waiting.Lease!.Value.Id, first, Releases: true).Encode().Span);
        Assert.Equal(2, Claims().Count());
        Assert.Equal(9000, _store.Current.Table<LeasesView>().Find(waiting.Lease.Value.Id)!.TtlMs);
        Apply(new LeaveLockCommand(waiting.Lease.Value.Id, _ticket, Releases: false).Encode().Span);
        Assert.Single(Claims());
    }

    // Defect: whoever asked last gave the lock back when it left, although others with the same owner had been told that they hold it.
    [Fact]
    public void Leave_AnotherOfTheSameOwnerHasTheToken_KeepsTheLock()
    {
        KvResult held = Acquire("a");
        Acquire("a");

        Apply(new LeaveLockCommand(held.Lease!.Value.Id, _ticket, Releases: true).Encode().Span);
        Assert.Equal(held.Version, Assert.Single(Claims()).Token);

        // Both waited, and have asked once more when they got it.
        KvResult waiting = Acquire("b");
        Acquire("b");
        Release(held);
        Acquire("b");
        long first = _ticket;
        Acquire("b");
        Apply(new LeaveLockCommand(waiting.Lease!.Value.Id, _ticket, Releases: true).Encode().Span);
        Apply(new LeaveLockCommand(waiting.Lease.Value.Id, first, Releases: true).Encode().Span);
        Assert.Single(Claims());
    }

    [Fact]
    public void Leave_OnlyRequestWithTheToken_ReleasesTheLock()
    {
        KvResult held = Acquire("a");
        KvResult waiting = Acquire("b");
        Apply(new LeaveLockCommand(held.Lease!.Value.Id, _ticket - 1, Releases: true).Encode().Span);
        Acquire("b");
        Assert.Equal(waiting.Lease!.Value.Id, Assert.Single(Claims()).Lease);

        Apply(new LeaveLockCommand(waiting.Lease.Value.Id, _ticket, Releases: true).Encode().Span);
        Assert.Empty(Claims());
    }

    [Fact]
    public void Leave_LockAcquiredMeanwhile_ReportsOrReleasesIt()
    {
        KvResult holder = Acquire("a");
        KvResult waiting = Acquire("b");
        Release(holder);

        Assert.Equal(3, Apply(new LeaveLockCommand(waiting.Lease!.Value.Id, _ticket, Releases: false).Encode().Span).Version);
        Assert.Equal(0, Apply(new LeaveLockCommand(waiting.Lease.Value.Id, _ticket, Releases: true).Encode().Span).Version);
        Assert.Empty(Claims());
    }

    [Fact]
    public void Lock_WithoutWaitingWhileAnOwnClaimWaits_IsRefusedAndTheClaimStays()
    {
        Acquire("a");
        KvResult waiting = Acquire("b");
        long ticket = _ticket;

        Assert.Equal(KvStatus.LockHeld, Acquire("b", waits: false).Status);
        Assert.Equal(ticket, Claims().Single(claim => claim.Lease == waiting.Lease!.Value.Id).Ticket);
    }

    [Fact]
    public void Release_OnlyTheHoldersToken()
    {
        KvResult holder = Acquire("a");

        Assert.Equal(KvStatus.FenceFailed, Apply(new ReleaseLockCommand("job", 77).Encode().Span).Status);
        Assert.Equal(KvStatus.Done, Apply(new ReleaseLockCommand("job", holder.Version).Encode().Span).Status);
        Assert.Null(Apply(new ReleaseLockCommand("job", holder.Version).Encode().Span).Previous);
        Assert.Empty(Claims());
    }

    [Fact]
    public void Lock_LeaseExpires_IsPassedOnWithTheKeysGone()
    {
        KvResult first = Acquire("a");
        Acquire("b", ttlMs: 60_000);
        Apply(PutCommand.Encode("k"u8, "1"u8, lease: LeaseBinding.Of(first.Lease!.Value.Id)));
        Apply(new ExpireLeasesCommand(1).Encode().Span);
        _timeMs += 10_000;

        Apply(new ExpireLeasesCommand(1).Encode().Span);

        Assert.Equal("b", Assert.Single(Claims()).Owner);
        Assert.Equal(0, _store.Current.KeyCount);
        Assert.Equal(_store.Current.Revision, Claims().Single().Token);
    }

    [Fact]
    public void Fence_OnlyTheHoldersTokenPasses()
    {
        KvResult old = Acquire("a");
        byte[] put = PutCommand.Encode("k"u8, "1"u8);
        Assert.Equal(KvStatus.Done, Apply(FencedCommand.Encode("job", old.Version, put).Span).Status);
        Release(old);
        Assert.Equal(KvStatus.FenceFailed, Apply(FencedCommand.Encode("job", old.Version, put).Span).Status);
        KvResult next = Acquire("b");

        KvResult refused = Apply(FencedCommand.Encode("job", old.Version, put).Span);

        Assert.Equal((KvStatus.FenceFailed, next.Version), (refused.Status, refused.Previous!.Value.ModRevision));
        Assert.True(_store.Current.TryGet("k"u8, _store.Current.Revision, out KvItem item));
        Assert.Equal(1, item.Version);
    }

    [Fact]
    public void Idempotent_RepeatedCommand_ReturnsTheFirstResult()
    {
        byte[] put = PutCommand.Encode("k"u8, "1"u8, wantsPrevious: true);
        KvResult first = Apply(IdempotentCommand.Encode("try-1", put).Span);
        Apply(PutCommand.Encode("k"u8, "2"u8));
        Reload();

        KvResult again = Apply(IdempotentCommand.Encode("try-1", put).Span);

        Assert.Equal((first.Status, first.Revision, first.Version), (again.Status, again.Revision, again.Version));
        Assert.Equal(KvStatus.KeyReused, Apply(IdempotentCommand.Encode("try-1", PutCommand.Encode("k"u8, "3"u8)).Span).Status);
        Assert.True(_store.Current.TryGet("k"u8, _store.Current.Revision, out KvItem item));
        Assert.Equal("2", Bytes.Text(item.Value));
    }

    [Fact]
    public void Idempotent_RefusedCommand_IsRefusedAgainAlthoughItWouldPassNow()
    {
        byte[] put = PutCommand.Encode("k"u8, "1"u8, new KvCondition(KvConditionKind.Exists, 0));
        Assert.Equal(KvStatus.ConditionFailed, Apply(IdempotentCommand.Encode("x", put).Span).Status);
        Apply(PutCommand.Encode("k"u8, "2"u8));

        Assert.Equal(KvStatus.ConditionFailed, Apply(IdempotentCommand.Encode("x", put).Span).Status);
    }

    [Fact]
    public void Idempotent_AfterTenMinutes_IsExecutedAgain()
    {
        byte[] put = PutCommand.Encode("k"u8, "1"u8);
        Apply(IdempotentCommand.Encode("x", put).Span);
        _timeMs += IdempotentCommand.RememberedMs - 1;
        Assert.Equal(1, Apply(IdempotentCommand.Encode("x", put).Span).Version);
        _timeMs++;

        Assert.Equal(2, Apply(IdempotentCommand.Encode("x", put).Span).Version);
    }

    [Fact]
    public void Idempotent_ADayAfterABurst_IsExecutedAgain()
    {
        for (int i = 0; i < 20; i++)
        {
            Apply(IdempotentCommand.Encode("burst" + i, PutCommand.Encode("k"u8, "1"u8)).Span);
        }

        _timeMs += 24 * 3_600_000;

        Assert.Equal(21, Apply(IdempotentCommand.Encode("burst19", PutCommand.Encode("k"u8, "1"u8)).Span).Version);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(127)]
    public void Idempotent_DeepTransaction_CanBeRepeated(int depth)
    {
        Apply(PutCommand.Encode("k"u8, "1"u8));
        KvOperations operations = new();
        operations.Read(new RangeQuery(KeyRange.Only(Bytes.Of("k"))));
        for (int i = 0; i < depth; i++)
        {
            KvOperations outer = new();
            outer.Transact(new KvTransaction([], operations, new KvOperations()));
            operations = outer;
        }

        byte[] command = IdempotentCommand.Encode("t", new KvTransaction([], operations, new KvOperations()).Encode().Span).ToArray();
        Assert.Null(KvCommand.CheckRequest(command));

        Assert.Equal(Apply(command).Revision, Apply(command).Revision);
        Reload();
    }

    [Fact]
    public void Idempotent_LongTransaction_RemembersItsWholeResult()
    {
        for (int i = 0; i < 100; i++)
        {
            Apply(PutCommand.Encode(Bytes.Numbered("r", i), "1"u8));
        }

        KvOperations operations = new();
        operations.Delete(new DeleteRangeCommand(Bytes.Range("r", "s")));
        operations.Put(new PutCommand("after"u8, "1"u8));
        byte[] command = IdempotentCommand.Encode("t", new KvTransaction([], operations, new KvOperations()).Encode().Span).ToArray();

        KvResult first = Apply(command);
        KvResult again = Apply(command);

        Assert.Equal([100, 0], first.Parts.Select(part => part.Deleted));
        Assert.Equal((first.Revision, 2), (again.Revision, again.Parts.Count));
    }

    [Fact]
    public void Wrapped_CommandsOnlyInOneOrder()
    {
        byte[] put = PutCommand.Encode("k"u8, "1"u8);
        ReadOnlyMemory<byte> fenced = FencedCommand.Encode("job", 1, put);

        Assert.Null(KvCommand.CheckRequest(IdempotentCommand.Encode("x", fenced.Span).Span));
        Assert.NotNull(KvCommand.CheckRequest(FencedCommand.Encode("job", 1, IdempotentCommand.Encode("x", put).Span).Span));
        Assert.NotNull(KvCommand.CheckRequest(FencedCommand.Encode("job", 1, fenced.Span).Span));
        Assert.NotNull(KvCommand.CheckRequest(IdempotentCommand.Encode("x", new ExpireLeasesCommand(1).Encode().Span).Span));
        Assert.NotNull(KvCommand.CheckRequest(IdempotentCommand.Encode("x", []).Span));
    }

    [Fact]
    public void Snapshot_WithLocksAndResults_IsTheSameState()
    {
        Acquire("a");
        Acquire("b");
        Apply(IdempotentCommand.Encode("x", PutCommand.Encode("k"u8, "1"u8)).Span);
        string hash = _store.Current.Hash;
        Reload();

        Assert.Equal(hash, _store.Current.Hash);
        Assert.Equal(["a", "b"], Claims().Select(claim => claim.Owner));
    }

    private void Reload() => _store = SnapshotBytes.Load(SnapshotBytes.Write(_store.Current));

    private KvResult Apply(ReadOnlySpan<byte> command)
    {
        KvResult result = _store.Apply(++_index, _timeMs, command);
        _store.Publish();
        return result;
    }

    private KvResult Acquire(string owner, bool waits = true, long ttlMs = 5000) =>
        Apply(new AcquireLockCommand("job", owner, ttlMs, ++_ticket, waits).Encode().Span);

    private KvResult Release(KvResult claim) => Apply(new RevokeLeaseCommand(claim.Lease!.Value.Id).Encode().Span);

    private IEnumerable<LockClaim> Claims() => _store.Current.Table<LocksView>().All("job");
}
