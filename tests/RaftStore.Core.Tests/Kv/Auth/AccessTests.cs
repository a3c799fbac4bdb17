using RaftStore.Kv.Auth;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tables;
using RaftStore.Kv.Tests.Support;
using RaftStore.Simulation.Clients;

namespace RaftStore.Kv.Tests.Auth;

/// <summary>The state machine refuses what a caller may not do, however it asks, and reveals nothing.</summary>
public sealed class AccessTests
{
    private const long Root = 10;
    private const long Reader = 11;
    private const long Writer = 12;
    private const long Both = 13;

    private readonly KvStore _store = new();

    public AccessTests()
    {
        Apply(PutCommand.Encode("a/1"u8, "old"u8));
        Apply(PutCommand.Encode("b/1"u8, "old"u8));
        Change(
            isEnabled: true,
            Role("reads-a", "a/", KeyAccess.Read),
            Role("writes-a", "a/", KeyAccess.Write),
            Role("all-a", "a/", KeyAccess.Read | KeyAccess.Write),
            User("root", Root, AuthRole.Root),
            User("reader", Reader, "reads-a"),
            User("writer", Writer, "writes-a"),
            User("both", Both, "all-a")
        );
    }

    public static TheoryData<string, long, KvStatus> Writes =>
        new()
        {
            { "put", Reader, KvStatus.Forbidden },
            { "put", Writer, KvStatus.Done },
            { "put and tell the old value", Writer, KvStatus.Forbidden },
            { "put and tell the old value", Both, KvStatus.Done },
            { "put if it exists", Writer, KvStatus.Forbidden },
            { "put if it exists", Both, KvStatus.Done },
            { "keep the value", Writer, KvStatus.Done },
            { "delete", Reader, KvStatus.Forbidden },
            { "delete", Writer, KvStatus.Done },
            { "delete if it exists", Writer, KvStatus.Forbidden },
            { "delete a range", Writer, KvStatus.Done },
            { "delete a range and tell the values", Writer, KvStatus.Forbidden },
            { "delete more than the prefix", Both, KvStatus.Forbidden },
            { "delete more than the prefix", Root, KvStatus.Done },
            { "compact", Both, KvStatus.Forbidden },
            { "compact", Root, KvStatus.Done },
            { "change settings", Both, KvStatus.Forbidden },
            { "change users", Both, KvStatus.Forbidden },
            { "lock", Reader, KvStatus.Forbidden },
            { "lock", Writer, KvStatus.Done },
            { "lock outside the prefix", Both, KvStatus.Forbidden },
            { "log in", Root, KvStatus.Done },
            { "log in", Both, KvStatus.Forbidden },
            { "grant a lease", Reader, KvStatus.Done },
        };

    [Theory]
    [MemberData(nameof(Writes))]
    public void Command_OfAnAccount_NeedsItsPermission(string what, long account, KvStatus expected)
    {
        ReadOnlyMemory<byte> command = what switch
        {
            "put" => PutCommand.Encode("a/1"u8, "new"u8),
            "put and tell the old value" => PutCommand.Encode("a/1"u8, "new"u8, wantsPrevious: true),
            "put if it exists" => PutCommand.Encode("a/1"u8, "new"u8, new KvCondition(KvConditionKind.Exists, 0)),
            "keep the value" => new PutCommand("a/1"u8, default) { KeepsValue = true }.Encode(),
            "delete" => DeleteCommand.Encode("a/1"u8),
            "delete if it exists" => DeleteCommand.Encode("a/1"u8, new KvCondition(KvConditionKind.Exists, 0)),
            "delete a range" => DeleteRangeCommand.Encode(KvRange.Prefix("a/"u8.ToArray())),
            "delete a range and tell the values" => DeleteRangeCommand.Encode(
                KvRange.Prefix("a/"u8.ToArray()),
                wantsPrevious: true
            ),
            "delete more than the prefix" => DeleteRangeCommand.Encode(Bytes.Range("a/", "a1")),
            "compact" => CompactCommand.Encode(2),
            "change settings" => StoreWriting.Setting("historyPercent", 1),
            "change users" => new AuthChange(1, IsEnabled: false).Encode(),
            "lock" => new AcquireLockCommand(Bytes.Of("a"), "", 1000, Waits: false).Encode(),
            "lock outside the prefix" => new AcquireLockCommand(Bytes.Of("ab"), "", 1000, Waits: false).Encode(),
            "log in" => new LoginCommand(new LoginSession(1, Root, 0, 1000), 0).Encode(),
            _ => new GrantLeaseCommand(0, 1000).Encode(),
        };

        Assert.Equal(KvStatus.Unauthenticated, Apply(command.ToArray()).Status);
        KvResult result = As(account, command);
        Assert.Equal(expected, result.Status);
        if (expected == KvStatus.Forbidden)
        {
            Assert.Equal((0, 0, null, 0), (result.Version, result.Deleted, result.Previous, result.Parts.Count));
        }

        AccountPermissions granted = _store.Current.Table<AuthView>().PermissionsOf(new Credential(account), nowMs: 0);
        Assert.Equal(expected == KvStatus.Done, KvCommand.IsAllowed(command.Span, granted));
    }

    [Fact]
    public void Transaction_AnyPartNotAllowed_IsRefusedWhicheverBranchItIsIn()
    {
        KvOperations harmless = new();
        harmless.Put(new PutCommand("a/2"u8, "x"u8));
        KvOperations deep = new();
        deep.Transact(new KvTransaction([], harmless, Reading("b/1")));

        Assert.Equal(KvStatus.Done, As(Both, harmless.ToTransaction().Encode()).Status);
        Assert.Equal(KvStatus.Forbidden, As(Both, new KvTransaction([], harmless, Reading("b/1")).Encode()).Status);
        Assert.Equal(KvStatus.Forbidden, As(Both, deep.ToTransaction().Encode()).Status);
        Assert.Equal(
            KvStatus.Forbidden,
            As(
                Both,
                new KvTransaction([Compare(KvRange.Only("b/1"u8.ToArray()))], harmless, new KvOperations()).Encode()
            ).Status
        );
        Assert.Equal(
            KvStatus.Forbidden,
            As(
                Both,
                new KvTransaction([Compare(KvRange.From("a/"u8.ToArray()))], harmless, new KvOperations()).Encode()
            ).Status
        );
        Assert.Equal(
            KvStatus.Done,
            As(
                Both,
                new KvTransaction([Compare(KvRange.Prefix("a/"u8.ToArray()))], harmless, new KvOperations()).Encode()
            ).Status
        );
        Assert.Throws<AccessDeniedException>(() =>
            _store
                .Current.For(_store.Current.Table<AuthView>().PermissionsOf(new Credential(Both), nowMs: 0))
                .Read(Reading("b/1").ToTransaction())
        );
    }

    [Fact]
    public void Lease_WithKeysOfOthers_CanNeitherBeEndedNorUsed()
    {
        long lease = As(Root, new GrantLeaseCommand(0, 60_000).Encode()).Lease!.Value.Id;
        As(Root, PutCommand.Encode("b/2"u8, [], lease: LeaseBinding.Of(lease)));

        Assert.Equal(KvStatus.Forbidden, As(Both, new RevokeLeaseCommand(lease).Encode()).Status);
        Assert.Equal(
            KvStatus.Forbidden,
            As(Both, PutCommand.Encode("a/2"u8, [], lease: LeaseBinding.Of(lease))).Status
        );
        As(Root, DeleteCommand.Encode("b/2"u8));
        Assert.Equal(KvStatus.Done, As(Both, PutCommand.Encode("a/2"u8, [], lease: LeaseBinding.Of(lease))).Status);
        Assert.Equal(1, As(Both, new RevokeLeaseCommand(lease).Encode()).Deleted);
    }

    [Fact]
    public void Lease_OfALockOfOthers_CannotBeEnded()
    {
        long lease = As(
            Root,
            new AcquireLockCommand(Bytes.Of("b/job"), "", 60_000, Waits: false).Encode()
        ).Lease!.Value.Id;

        Assert.Equal(KvStatus.Forbidden, As(Both, new RevokeLeaseCommand(lease).Encode()).Status);
        Assert.Equal(
            KvStatus.Forbidden,
            As(
                Both,
                new AcquireLockCommand(Bytes.Of("a/job"), "", 1000, Waits: false) { Lease = lease }.Encode()
            ).Status
        );
        Assert.Equal(KvStatus.Forbidden, As(Both, Guards.Fenced("b/job", 1, PutCommand.Encode("a/1"u8, []))).Status);
    }

    [Fact]
    public void IdempotencyKey_OfAnotherAccount_RevealsNothing()
    {
        ReadOnlyMemory<byte> put = Guards.Once("key", PutCommand.Encode("a/1"u8, "new"u8, wantsPrevious: true));

        Assert.Equal("old", Bytes.Text(As(Both, put).Previous!.Value.Value));
        Assert.Equal("old", Bytes.Text(As(Both, put).Previous!.Value.Value));
        Assert.Equal("new", Bytes.Text(As(Root, put).Previous!.Value.Value));
    }

    [Fact]
    public void IdempotencyKey_RefusedForAMissingPermission_IsNotRemembered()
    {
        ReadOnlyMemory<byte> put = Guards.Once("key", PutCommand.Encode("b/1"u8, "new"u8));
        Assert.Equal(KvStatus.Forbidden, As(Both, put).Status);
        Change(isEnabled: true, Role("all-a", "", KeyAccess.Read | KeyAccess.Write));

        Assert.Equal(KvStatus.Done, As(Both, put).Status);
    }

    [Fact]
    public void View_Restricted_ShowsOnlyPermittedKeys()
    {
        KvView view = _store.Current.For(
            _store.Current.Table<AuthView>().PermissionsOf(new Credential(Reader), nowMs: 0)
        );

        Assert.True(view.TryGet("a/1"u8, view.Revision, out _));
        Assert.Single(view.List(KvRange.Prefix("a/"u8.ToArray()), view.Revision).Items);
        Assert.Throws<AccessDeniedException>(() => view.TryGet("b/1"u8, view.Revision, out _));
        Assert.Throws<AccessDeniedException>(() => view.DeletedRevision("b/none"u8, view.Revision));
        Assert.Throws<AccessDeniedException>(() => view.Count(KvRange.From(default), view.Revision));
        Assert.Throws<AccessDeniedException>(() =>
            view.Query(new RangeQuery(Bytes.Range("a/", "b")) { CountOnly = true })
        );
        Assert.Throws<AccessDeniedException>(() => view.ItemsAt(view.Revision));
        Assert.Throws<AccessDeniedException>(() => view.ChangesAfter(view.Revision));
    }

    [Fact]
    public void AuthChange_StaleRevision_IsRefused()
    {
        Assert.Equal(KvStatus.ConditionFailed, As(Root, new AuthChange(0, IsEnabled: false).Encode()).Status);
        Assert.Equal(KvStatus.Done, As(Root, new AuthChange(1, IsEnabled: false).Encode()).Status);
        Assert.Equal(KvStatus.Done, Apply(PutCommand.Encode("b/1"u8, [])).Status);
        Assert.Equal(2, _store.Current.Table<AuthView>().Revision);
    }

    [Fact]
    public void Account_Recreated_RefusesCommandsOfTheOldOne()
    {
        AuthAccount both = _store.Current.Table<AuthView>().FindUser("both")!;
        As(Root, (new AuthChange(1, IsEnabled: true) { Removals = [both] }).Encode());
        As(Root, (new AuthChange(2, IsEnabled: true) { Puts = [User("both", 99, "all-a")] }).Encode());

        Assert.Equal(KvStatus.Unauthenticated, As(Both, PutCommand.Encode("a/1"u8, [])).Status);
        Assert.Equal(KvStatus.Done, As(99, PutCommand.Encode("a/1"u8, [])).Status);
    }

    [Fact]
    public void Snapshot_OfUsersAndLogins_RestoresThem()
    {
        As(Root, new LoginCommand(new LoginSession(7, Both, 0, 1000), 0).Encode());
        As(Root, new LoginCommand(new LoginSession(8, Both, 0, 5000), 1000).Encode());

        KvStore loaded = SnapshotBytes.Reload(_store);

        Assert.Equal(_store.Current.Hash, loaded.Current.Hash);
        Assert.False(loaded.Current.Table<LoginsView>().TryFind(7, out _));
        Assert.True(loaded.Current.Table<LoginsView>().TryFind(8, out LoginSession login));
        Assert.Equal("both", loaded.Current.Table<AuthView>().Find(login.Account)!.Name);
        Assert.True(loaded.Current.Table<AuthView>().PermissionsOf(new Credential(Both), nowMs: 0).MayWrite("a/1"u8));
        Assert.False(loaded.Current.Table<AuthView>().PermissionsOf(new Credential(Both), nowMs: 0).MayWrite("b/1"u8));
    }

    // Defect: if no single permission covered the lease, each put copied and checked all its keys.
    [Fact]
    public void Put_OnALargeLeaseUnderTwoPermissions_DoesNotCopyItsKeys()
    {
        const int Keys = 5000;
        Change(
            isEnabled: true,
            Role("writes-c", "c/", KeyAccess.Write),
            User("writer", Writer, "writes-a") with
            {
                Roles = ["writes-a", "writes-c"],
            }
        );
        LeaseBinding lease = LeaseBinding.Of(As(Writer, new GrantLeaseCommand(0, 60_000).Encode()).Lease!.Value.Id);
        for (int i = 0; i < Keys; i++)
        {
            As(Root, PutCommand.Encode(Bytes.Numbered(i == 0 ? "c/" : "a/", i), [], lease: lease));
        }

        // The least of several puts, because the store itself grows now and then.
        long leastBytes = Enumerable
            .Range(Keys, 5)
            .Min(i =>
            {
                long before = GC.GetAllocatedBytesForCurrentThread();
                Assert.Equal(
                    KvStatus.Done,
                    As(Writer, PutCommand.Encode(Bytes.Numbered("a/", i), [], lease: lease)).Status
                );
                return GC.GetAllocatedBytesForCurrentThread() - before;
            });

        Assert.InRange(leastBytes, 0, Keys * 8);
        As(Root, PutCommand.Encode("b/1"u8, [], lease: lease));
        Assert.Equal(KvStatus.Forbidden, As(Writer, PutCommand.Encode("a/1"u8, [], lease: lease)).Status);
    }

    // Defect: all leases of a transaction were checked at once, on the event loop.
    [Fact]
    public void Transaction_WithManyLeases_ChecksOneInEachStepAndInEveryBranch()
    {
        const int Leases = 20;
        KvOperations puts = new();
        for (int lease = 1; lease <= Leases; lease++)
        {
            As(Root, new GrantLeaseCommand(lease, 60_000).Encode());
            puts.Put(new PutCommand(Bytes.Numbered("a/", lease), [], lease: LeaseBinding.Of(lease)));
        }

        As(Root, PutCommand.Encode("b/2"u8, [], lease: LeaseBinding.Of(Leases)));
        KvOperations nested = new();
        nested.Transact(puts.ToTransaction());

        _store.Begin(
            _store.Current.AppliedIndex + 1,
            0,
            Guards.As(Writer, new KvTransaction([], new KvOperations(), nested).Encode().Span).Span
        );

        Assert.False(_store.Continue(Leases - 1, out _));
        Assert.True(_store.Continue(Leases, out KvResult result));
        Assert.Equal(KvStatus.Forbidden, result.Status);
    }

    private static KvOperations Reading(string key)
    {
        KvOperations operations = new();
        operations.Read(new RangeQuery(KvRange.Only(Bytes.Of(key))));
        return operations;
    }

    private static KvCompare Compare(KvRange range) =>
        new(range.Start, range, KvCompareTarget.Version, KvCompareOperator.Greater, 0, default);

    private static AuthRole Role(string name, string prefix, KeyAccess access) =>
        new(name, [new KeyPermission(KvRange.Prefix(Bytes.Of(prefix)), access)], AdminPermissions.None);

    private static AuthAccount User(string name, long number, string role) =>
        new(name, IsToken: false, number, "", 0, 0, [role]);

    private void Change(bool isEnabled, params AuthRecord[] puts)
    {
        AuthChange change = new(_store.Current.Table<AuthView>().Revision, isEnabled) { Puts = puts };
        Assert.Equal(KvStatus.Done, As(AuthAccount.ClusterNumber, change.Encode()).Status);
    }

    private KvResult As(long account, ReadOnlyMemory<byte> command) =>
        Apply(Guards.As(account, command.Span).ToArray());

    private KvResult Apply(byte[] command) => _store.ApplyNext(command);
}
