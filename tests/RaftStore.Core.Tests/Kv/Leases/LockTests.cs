using RaftStore.Kv.Commands;
using RaftStore.Kv.Locks;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tables;
using RaftStore.Kv.Tests.Support;
using RaftStore.Simulation.Clients;

namespace RaftStore.Kv.Tests.Leases;

/// <summary>Locks, fences, and commands that are executed once.</summary>
public sealed class LockTests
{
    private static readonly byte[] Job = Bytes.Of("job");

    private KvStore _store = new();
    private long _index;
    private long _timeMs;

    [Fact]
    public void Lock_SeveralClaims_IsPassedOnInOrderWithGrowingTokens()
    {
        KvResult first = Acquire("a");
        KvResult second = Acquire("b");
        KvResult third = Acquire("c");
        Assert.Equal((2, 0, 0), (first.Version, second.Version, third.Version));

        Release(second);
        Release(first);

        LockClaim holder = Assert.Single(Claims());
        Assert.Equal(("c", third.Revision, third.Lease!.Value.Id), (holder.Owner, holder.Token, holder.Lease));
        Release(third);
        Assert.Empty(Claims());
        Assert.Equal(8, Acquire("a").Version);
    }

    [Fact]
    public void Lock_LeaseIdsTakenByOthers_KeepsTheOrderOfTheClaims()
    {
        // Clients may choose the ids of their leases, also those that the store would give to the next claims.
        for (long id = 3 * GrantLeaseCommand.IdsPerEntry; id < 3 * GrantLeaseCommand.IdsPerEntry + 5000; id++)
        {
            _store.Apply(
                ++_index,
                _timeMs,
                new GrantLeaseCommand(id + (5100 * GrantLeaseCommand.IdsPerEntry), 60_000).Encode().Span
            );
        }

        while (_index < 5102)
        {
            _store.Apply(++_index, _timeMs, PutCommand.Encode("x"u8, "1"u8));
        }

        KvResult first = Acquire("a");
        _store.Apply(
            ++_index,
            _timeMs,
            new RevokeLeaseCommand((_index + 2) * GrantLeaseCommand.IdsPerEntry).Encode().Span
        );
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
    public void Lock_SameOwner_WaitsLikeAnyOther()
    {
        KvResult first = Acquire("a");

        KvResult refused = Acquire("a", waits: false, ttlMs: 1000);
        KvResult second = Acquire("a", ttlMs: 1000);

        Assert.Equal((KvStatus.LockHeld, false), (refused.Status, AcquireLockCommand.IsHolder(second)));
        Assert.Equal([first.Lease!.Value.Id, second.Lease!.Value.Id], Claims().Select(claim => claim.Lease));
        Assert.Equal(5000, _store.Current.Table<LeasesView>().Find(first.Lease.Value.Id)!.TtlMs);
    }

    [Fact]
    public void Lock_SameOwnerUnderRules19_GetsItsTokenAgain()
    {
        _store = KvStore.ForNewLog();
        Apply(new UpgradeRulesCommand(RulesVersion.Oldest).Encode().Span);
        KvResult first = Acquire("a");
        Acquire("b");

        Assert.Equal((first.Version, first.Lease), (Acquire("a").Version, Acquire("a", waits: false).Lease));
        Assert.Equal(2, Claims().Count());
        Assert.NotEqual(Acquire("").Lease, Acquire("").Lease);
    }

    [Fact]
    public void Lock_AskedAgain_KeepsItsPlaceWithoutARevision()
    {
        Acquire("a");
        KvResult waiting = Acquire("b");
        Acquire("c");

        KvResult again = AskAgain(waiting, ttlMs: 9000);

        Assert.Equal(["a", "b", "c"], Claims().Select(claim => claim.Owner));
        Assert.Equal((waiting.Revision, waiting.Revision + 1), (Claims().ElementAt(1).ModRevision, again.Revision));
        Assert.Equal(9000, _store.Current.Table<LeasesView>().Find(waiting.Lease!.Value.Id)!.TtlMs);
    }

    // Defect: every key NAME/LEASE counted as the lock that the lease was granted for.
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Lease_WithAClaimOnAnotherLock_BelongsOnlyToItsOwn(bool isRestarted)
    {
        long lease = Acquire("a").Lease!.Value.Id;
        AcquireLockCommand other = new(Bytes.Of("other"), Owner: "", TtlMs: 0, Waits: true) { Lease = lease };
        long token = Apply(other.Encode().Span).Version;
        if (isRestarted)
        {
            Reload();
        }

        Apply(new ReleaseLockCommand(other.Name, token).Encode().Span);
        Assert.Equal("a", Assert.Single(Claims()).Owner);
        Assert.True(_store.Current.Table<LeasesView>().Find(lease)!.IsRenewable);

        Apply(other.Encode().Span);
        Apply(DeleteCommand.Encode(LockClaim.KeyOf(Job, lease)));
        Assert.False(_store.Current.Table<LeasesView>().Find(lease)!.IsRenewable);
    }

    [Fact]
    public void Leave_OfASharedClaim_WorksOnlyForItsLastRequest()
    {
        Acquire("a");
        KvResult waiting = Acquire("b");
        KvResult[] requests = [waiting, AskAgain(waiting), AskAgain(waiting)];
        StoredItem key = requests[0].Previous!.Value;

        IEnumerable<KvStatus> left = requests.Select(request =>
            Apply(
                new LeaveLockCommand(key.Key, key.CreateRevision, AcquireLockCommand.RequestOf(request)).Encode().Span
            ).Status
        );

        Assert.Equal([KvStatus.ConditionFailed, KvStatus.ConditionFailed, KvStatus.Done], [.. left]);
        Assert.Equal(("a", 0), (Assert.Single(Claims()).Owner, _store.Current.Table<SharedClaimsView>().Count));
    }

    [Fact]
    public void Lock_WithoutWaitingWhileAnOwnClaimWaits_IsRefusedAndTheClaimStays()
    {
        Acquire("a");
        KvResult waiting = Acquire("b");

        Assert.Equal(KvStatus.LockHeld, AskAgain(waiting, waits: false).Status);
        Assert.Equal(waiting.Revision, Claims().Last().ModRevision);
    }

    [Theory]
    [InlineData(0xabc, "job/abc")]
    [InlineData(-0xabc, "job/-abc")]
    [InlineData(long.MinValue, "job/-8000000000000000")]
    public void Lock_KeyThatEtcdsClientHasPut_HoldsIt(long lease, string key)
    {
        long token = PutWithLease(key, lease).Revision;

        Assert.Equal(KvStatus.LockHeld, Acquire("a", waits: false).Status);
        Assert.Equal(KvStatus.Done, Apply(Guards.Fenced("job", token, PutCommand.Encode("k"u8, "1"u8)).Span).Status);
    }

    [Theory]
    [InlineData("job/state", 0)]
    [InlineData("job/state", 0xabc)]
    [InlineData("job/abc", 0)]
    [InlineData("job/abc", 0xdef)]
    [InlineData("job/0abc", 0xabc)]
    [InlineData("job/x/abc", 0xabc)]
    [InlineData("jobs/abc", 0xabc)]
    public void Lock_OtherKeyWithItsPrefix_DoesNotBlockIt(string key, long lease)
    {
        PutWithLease(key, lease);

        Assert.NotEqual(0, Acquire("a", waits: false).Version);
    }

    // The key's create revision is older than the holder's.
    [Fact]
    public void Lock_OrdinaryKeyHasTheClaimsName_DoesNotOvertakeTheHolder()
    {
        PutWithLease("job/abc", lease: 0);
        Acquire("a");
        PutWithLease("other", lease: 0xabc);

        KvResult refused = Apply(
            new AcquireLockCommand(Job, "", TtlMs: 0, Waits: true) { Lease = 0xabc }
                .Encode()
                .Span
        );

        Assert.Equal(KvStatus.ConditionFailed, refused.Status);
        Assert.Equal("a", Assert.Single(Claims()).Owner);
    }

    [Fact]
    public void Lock_CandidateHasTheOwnerAsItsValue_IsNotShared()
    {
        PutWithLease("job/abc", lease: 0xabc, value: "a");

        KvResult refused = Acquire("a", waits: false);

        Assert.Equal(KvStatus.LockHeld, refused.Status);
        Assert.True(refused.Previous!.Value.Value.IsEmpty);
    }

    [Fact]
    public void Lock_KeyIsRefused_LeavesNoLease()
    {
        Apply(new SetQuotaCommand(Bytes.Of("job/"), MaxKeys: 0).Encode().Span);

        Assert.Equal(KvStatus.PrefixQuotaReached, Acquire("a").Status);
        Assert.Equal(0, _store.Current.Table<LeasesView>().LeaseCount);
    }

    [Fact]
    public void Lock_HoldersKeyIsDeleted_PassesOnAndRefusesTheRenewal()
    {
        long lease = Acquire("a").Lease!.Value.Id;
        Acquire("b");

        Apply(DeleteCommand.Encode(LockClaim.KeyOf(Job, lease)));

        Assert.Equal("b", Assert.Single(Claims()).Owner);
        Assert.Equal(KvStatus.LeaseNotFound, Apply(new RenewLeasesCommand([lease]).Encode().Span).Parts[0].Status);
    }

    [Fact]
    public void Lock_Released_GivesItsMemoryBack()
    {
        long emptyBytes = _store.Current.LiveBytes;

        Release(Acquire("a"));

        Assert.Equal(emptyBytes, _store.Current.LiveBytes);
    }

    [Fact]
    public void Release_HolderBroughtItsOwnLease_DeletesOnlyTheLocksKey()
    {
        long token = PutWithLease("job/abc", lease: 0xabc).Revision;
        Apply(PutCommand.Encode("other"u8, "1"u8, lease: LeaseBinding.Of(0xabc)));

        Apply(new ReleaseLockCommand(Job, token).Encode().Span);

        Assert.Empty(Claims());
        Assert.Equal(1, _store.Current.KeyCount);
    }

    [Fact]
    public void Release_OnlyTheHoldersToken()
    {
        KvResult holder = Acquire("a");

        Assert.Equal(KvStatus.FenceFailed, Apply(new ReleaseLockCommand(Job, 77).Encode().Span).Status);
        Assert.Equal(KvStatus.Done, Apply(new ReleaseLockCommand(Job, holder.Version).Encode().Span).Status);
        Assert.Null(Apply(new ReleaseLockCommand(Job, holder.Version).Encode().Span).Previous);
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
        Assert.Equal(1, _store.Current.KeyCount);
    }

    [Fact]
    public void Fence_OnlyTheHoldersTokenPasses()
    {
        KvResult old = Acquire("a");
        byte[] put = PutCommand.Encode("k"u8, "1"u8);
        Assert.Equal(KvStatus.Done, Apply(Guards.Fenced("job", old.Version, put).Span).Status);
        Release(old);
        Assert.Equal(KvStatus.FenceFailed, Apply(Guards.Fenced("job", old.Version, put).Span).Status);
        KvResult next = Acquire("b");

        KvResult refused = Apply(Guards.Fenced("job", old.Version, put).Span);

        Assert.Equal((KvStatus.FenceFailed, next.Version), (refused.Status, refused.Previous!.Value.CreateRevision));
        Assert.True(_store.Current.TryGet("k"u8, _store.Current.Revision, out StoredItem item));
        Assert.Equal(1, item.Version);
    }

    [Fact]
    public void Idempotent_RepeatedCommand_ReturnsTheFirstResult()
    {
        byte[] put = PutCommand.Encode("k"u8, "1"u8, wantsPrevious: true);
        KvResult first = Apply(Guards.Once("try-1", put).Span);
        Apply(PutCommand.Encode("k"u8, "2"u8));
        Reload();

        KvResult again = Apply(Guards.Once("try-1", put).Span);

        Assert.Equal((first.Status, first.Revision, first.Version), (again.Status, again.Revision, again.Version));
        Assert.Equal(KvStatus.KeyReused, Apply(Guards.Once("try-1", PutCommand.Encode("k"u8, "3"u8)).Span).Status);
        Assert.True(_store.Current.TryGet("k"u8, _store.Current.Revision, out StoredItem item));
        Assert.Equal("2", Bytes.Text(item.Value));
    }

    [Fact]
    public void Idempotent_SameCommandWithAnotherFence_IsAnotherRequest()
    {
        long token = Acquire("a").Version;
        byte[] put = PutCommand.Encode("k"u8, "1"u8);
        Apply(Guards.Once("x", Guards.Fenced("job", token, put).Span).Span);

        Assert.Equal(
            KvStatus.KeyReused,
            Apply(Guards.Once("x", Guards.Fenced("job", token + 1, put).Span).Span).Status
        );
        Assert.Equal(KvStatus.KeyReused, Apply(Guards.Once("x", put).Span).Status);
    }

    [Fact]
    public void Idempotent_RefusedCommand_IsRefusedAgainAlthoughItWouldPassNow()
    {
        byte[] put = PutCommand.Encode("k"u8, "1"u8, new KvCondition(KvConditionKind.Exists, 0));
        Assert.Equal(KvStatus.ConditionFailed, Apply(Guards.Once("x", put).Span).Status);
        Apply(PutCommand.Encode("k"u8, "2"u8));

        Assert.Equal(KvStatus.ConditionFailed, Apply(Guards.Once("x", put).Span).Status);
    }

    [Fact]
    public void Idempotent_AfterTenMinutes_IsExecutedAgain()
    {
        byte[] put = PutCommand.Encode("k"u8, "1"u8);
        Apply(Guards.Once("x", put).Span);
        _timeMs += Idempotency.RememberedMs - 1;
        Assert.Equal(1, Apply(Guards.Once("x", put).Span).Version);
        _timeMs++;

        Assert.Equal(2, Apply(Guards.Once("x", put).Span).Version);
    }

    [Fact]
    public void Idempotent_ADayAfterABurst_IsExecutedAgain()
    {
        for (int i = 0; i < 20; i++)
        {
            Apply(Guards.Once("burst" + i, PutCommand.Encode("k"u8, "1"u8)).Span);
        }

        _timeMs += 24 * 3_600_000;

        Assert.Equal(21, Apply(Guards.Once("burst19", PutCommand.Encode("k"u8, "1"u8)).Span).Version);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(127)]
    public void Idempotent_DeepTransaction_CanBeRepeated(int depth)
    {
        Apply(PutCommand.Encode("k"u8, "1"u8));
        KvOperations operations = new();
        operations.Read(new RangeQuery(KvRange.Only(Bytes.Of("k"))));
        for (int i = 0; i < depth; i++)
        {
            KvOperations outer = new();
            outer.Transact(operations.ToTransaction());
            operations = outer;
        }

        byte[] command = Guards.Once("t", operations.ToTransaction().Encode().Span).ToArray();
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
        byte[] command = Guards.Once("t", operations.ToTransaction().Encode().Span).ToArray();

        KvResult first = Apply(command);
        KvResult again = Apply(command);

        Assert.Equal([100, 0], first.Parts.Select(part => part.Deleted));
        Assert.Equal((first.Revision, 2), (again.Revision, again.Parts.Count));
    }

    [Fact]
    public void Header_AroundAnotherHeaderOrNoRequest_IsRefused()
    {
        byte[] put = PutCommand.Encode("k"u8, "1"u8);
        ReadOnlyMemory<byte> fenced = Guards.Fenced("job", 1, put);

        Assert.Null(KvCommand.CheckRequest(Guards.Once("x", fenced.Span).Span));
        Assert.NotNull(KvCommand.CheckRequest(GuardedCommand.Encode(new(Account: 3), fenced).Span));
        Assert.NotNull(KvCommand.CheckRequest(Guards.Once("x", new ExpireLeasesCommand(1).Encode().Span).Span));
        Assert.NotNull(KvCommand.CheckRequest(Guards.Once("x", []).Span));
    }

    [Fact]
    public void Snapshot_WithLocksAndResults_IsTheSameState()
    {
        Acquire("a");
        Acquire("b");
        Apply(Guards.Once("x", PutCommand.Encode("k"u8, "1"u8)).Span);
        string hash = _store.Current.Hash;
        Reload();

        Assert.Equal(hash, _store.Current.Hash);
        Assert.Equal(["a", "b"], Claims().Select(claim => claim.Owner));
    }

    private void Reload() => _store = SnapshotBytes.Reload(_store);

    private KvResult Apply(ReadOnlySpan<byte> command)
    {
        KvResult result = _store.Apply(++_index, _timeMs, command);
        _store.Publish();
        return result;
    }

    private KvResult Acquire(string owner, bool waits = true, long ttlMs = 5000) =>
        Apply(new AcquireLockCommand(Job, owner, ttlMs, waits).Encode().Span);

    private KvResult AskAgain(KvResult claim, bool waits = true, long ttlMs = 5000) =>
        Apply(
            new AcquireLockCommand(Job, Owner: "", ttlMs, waits) { Lease = claim.Lease!.Value.Id }
                .Encode()
                .Span
        );

    /// <param name="lease">The id of a new lease; 0 for none.</param>
    private KvResult PutWithLease(string key, long lease, string value = "")
    {
        if (lease == 0)
        {
            return Apply(PutCommand.Encode(Bytes.Of(key), Bytes.Of(value)));
        }

        Apply(new GrantLeaseCommand(lease, 60_000).Encode().Span);
        return Apply(PutCommand.Encode(Bytes.Of(key), Bytes.Of(value), lease: LeaseBinding.Of(lease)));
    }

    private KvResult Release(KvResult claim) => Apply(new RevokeLeaseCommand(claim.Lease!.Value.Id).Encode().Span);

    private IEnumerable<LockClaim> Claims() => _store.Current.Locks.Queue(Job);
}
