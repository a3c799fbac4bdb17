using System.Buffers;
using CsCheck;
using RaftStore.Kv.Archive;
using RaftStore.Kv.Commands;
using RaftStore.Kv.History;
using RaftStore.Kv.Locks;
using RaftStore.Kv.Reads;
using RaftStore.Kv.State;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tables;
using RaftStore.Kv.Tests.Properties;
using RaftStore.Kv.Tests.Support;
using RaftStore.Kv.Tests.Tables;
using RaftStore.Simulation.Clients;

namespace RaftStore.Kv.Tests.Archive;

/// <summary>Archived changes: written from one store, and replayed on a snapshot of that store.</summary>
public sealed class ChangeArchiveReplayerTests
{
    /// <summary>The time of day at cluster time 0. The tests count their times from it.</summary>
    private const long StartMs = 1_000_000;

    private KvStore _store = new();

    [Fact]
    public void Replay_AnyLogToAnyRevision_GivesTheKeysOfThatRevision() =>
        Step.Logs(CommandGenerators.Small.Any.Where(command => !IsErasure(command)), Gen.Bool)
            .Sample(AssertEveryRevision, iter: 150, threads: 1, print: Step.Print);

    [Fact]
    public void Replay_ToATime_StopsBeforeTheFirstLaterRevision()
    {
        byte[] backup = StartClockAndBackUp();
        Array.ForEach(["a", "b", "c"], key => Apply(Put(key), elapsedMs: 10));

        Assert.Equal(
            [1, 2, 2, 3, 4],
            new[] { 9, 10, 19, 20, 30 }.Select(timeMs => Restore(backup, [Archive(1)], lastTimeMs: timeMs).Revision)
        );
    }

    [Fact]
    public void Replay_ChangeOfADeletedAccount_KeepsItsTimeAndAuthor()
    {
        byte[] backup = SnapshotBytes.Write(_store.Current);
        Array.ForEach([Put("old"), CommandGenerators.EnableAuth, new SetClockCommand(TimeMs: 5000).ToBytes()], one =>
            Apply(one)
        );
        Apply(Guards.As(3, Put("a")).ToArray(), elapsedMs: 7);
        Apply(CommandGenerators.RemoveUser(_store.Current, "user3"));

        KvView restored = Restore(backup, [Archive(1)]);

        Assert.Equal(
            (default, new Attribution(5007, 3)),
            (restored.AttributionOf("old"u8), restored.AttributionOf("a"u8))
        );
        Assert.Equal(new Author(AuthorKind.User, "user3"), restored.AuthorOf(3));
    }

    // A new cluster may take its first backup, and archive a list, before its log has named the rules.
    [Fact]
    public void Replay_FromBeforeTheFirstCommand_TakesTheRulesOfALaterList()
    {
        using KvStore fresh = KvStore.ForNewLog();
        using KvReader empty = fresh.OpenReader()!;
        byte[] backup = SnapshotBytes.Write(fresh.Current);
        Apply(Put("a"));

        KvView restored = Restore(backup, [Write(empty, 1), Archive(1)]);

        Assert.Equal((1, RulesVersion.Latest), (restored.KeyCount, restored.Rules));
    }

    [Theory]
    [InlineData(RulesVersion.OldestRestorable - 1, "An older version")]
    [InlineData(RulesVersion.Latest + 1, "Use a newer version")]
    public void Read_OfUnsupportedRules_IsRefused(RulesVersion rules, string advice)
    {
        _store.State.Rules = rules;
        Apply(Put("a"));

        FormatException refusal = Assert.Throws<FormatException>(() => Reader(Archive(1)));

        Assert.Contains(advice, refusal.Message);
    }

    // Defect: the replay stopped at the first list that was written after the time.
    [Fact]
    public void Replay_ToATimeBeforeAListWasWritten_ContinuesWithTheNextList()
    {
        byte[] backup = StartClockAndBackUp();
        Apply(Put("a"), elapsedMs: 10);
        Apply(Put("a"));
        (byte[] late, long revision) = (Archive(1, nowMs: 100), _store.Current.Revision);
        Array.ForEach(["b", "c"], key => Apply(Put(key), elapsedMs: 10));

        KvView restored = Restore(backup, [late, Archive(revision, nowMs: 101)], lastTimeMs: 25);

        Assert.Equal((4, 2), (restored.Revision, restored.KeyCount));
    }

    // Defect: the store got the list's last revision without that revision's change.
    [Fact]
    public void Replay_ClockSetBackBeforeTheListWasWritten_StopsAtTheRevisionThatItHas()
    {
        byte[] backup = StartClockAndBackUp();
        Array.ForEach(["a", "a"], key => Apply(Put(key), elapsedMs: 10));

        Assert.Equal(2, Restore(backup, [Archive(1, nowMs: 5)], lastTimeMs: 15).Revision);
    }

    // Defect: an earlier change of a key in the same list brought the later users along.
    [Fact]
    public void Replay_ToATimeBetweenAKeyAndAUser_LeavesOutTheUser()
    {
        byte[] backup = StartClockAndBackUp();
        Apply(Put("a"), elapsedMs: 10);
        Apply(CommandGenerators.EnableAuth, elapsedMs: 4000);

        KvView restored = Restore(backup, [Archive(1)], lastTimeMs: 20);

        Assert.Equal((1, false), (restored.KeyCount, restored.Table<AuthView>().IsEnabled));
    }

    [Fact]
    public void Replay_LeasesAndLocks_KeepsOnlyLeasesWithKeysAndRestartsThem()
    {
        Array.ForEach([Grant(1, 5000), Grant(2, 5000), Put("old", LeaseBinding.Of(1))], command => Apply(command));
        Apply(new AcquireLockCommand(Bytes.Of("lock"), "owner", TtlMs: 9000, Waits: false).ToBytes(), elapsedMs: 4000);
        (byte[] backup, long revision) = (SnapshotBytes.Write(_store.Current), _store.Current.Revision);
        LockClaim holder = _store.Current.Locks.Holder("lock"u8)!;
        Array.ForEach(
            [Grant(3, 7000), Put("new", LeaseBinding.Of(3)), Grant(4, 8000), Put("revoked", LeaseBinding.Of(4))],
            command => Apply(command)
        );
        Apply(new RevokeLeaseCommand(4).ToBytes());

        KvView restored = Restore(backup, [Archive(revision)], _store.Current.Revision - 1);

        LeasesView leases = restored.Table<LeasesView>();
        Assert.Equal(
            [(1, 5000), (3, 7000), (4, ChangeArchiveReplayer.UnknownTtlMs), (holder.Lease, 9000)],
            leases.All.Select(one => (one.Id, leases.EndOf(one) - restored.ClusterTimeMs))
        );
        Assert.Equal(holder.Token, restored.Locks.Holder("lock"u8)!.Token);
    }

    [Fact]
    public void Replay_UsersChangedBetweenTwoRevisions_HasThoseOfTheTarget()
    {
        byte[] backup = StartClockAndBackUp();
        Array.ForEach([Put("a"), CommandGenerators.EnableAuth, Guards.As(3, Put("a")).ToArray()], one =>
            Apply(one, elapsedMs: 10)
        );
        byte[][] lists = [Archive(1, nowMs: 5000)];

        KvView[] restored =
        [
            Restore(backup, lists, 2),
            Restore(backup, lists, 3),
            Restore(backup, lists, lastTimeMs: 19),
            Restore(backup, lists, lastTimeMs: 20),
        ];

        Assert.Equal(
            [(2, false), (3, true), (2, false), (2, true)],
            restored.Select(view => (view.Revision, view.Table<AuthView>().IsEnabled))
        );
    }

    [Theory]
    [InlineData(1)]
    [InlineData(TableChangeLog.MaxChanges)]
    public void Replay_SettingsChangedBeforeAndAfterTheTargetInOneList_AreInDoubt(int laterChanges)
    {
        byte[] backup = StartClockAndBackUp();
        IEnumerable<byte[]> later = Enumerable.Range(2, laterChanges).Select(max => QuotaTests.Set("q", max));
        Array.ForEach([QuotaTests.Set("q", 1), Put("a"), .. later, Put("b")], one => Apply(one));

        Assert.Equal((1, 2), Replay(backup, [Archive(1)], ReplayTarget.AtRevision(2)).Replayer.TablesInDoubt);
        Assert.Null(Replay(backup, [Archive(1)], ReplayTarget.AtRevision(3)).Replayer.TablesInDoubt);
    }

    // Defect: the list's tables equalled the backup's, so a restore between the two changes lacked the quota and
    // reported no doubt.
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Replay_SettingChangedAndChangedBackInOneList_IsInDoubtBetweenThem(bool restartsBetween)
    {
        byte[] backup = StartClockAndBackUp();
        Array.ForEach([Put("a"), QuotaTests.Set("q", 1), Put("b")], one => Apply(one, elapsedMs: 10));
        if (restartsBetween)
        {
            _store = SnapshotBytes.Reload(_store);
        }

        Array.ForEach([QuotaTests.Set("q"), Put("c")], one => Apply(one, elapsedMs: 10));
        byte[] list = Archive(1);

        Assert.NotNull(Replay(backup, [list], ReplayTarget.AtRevision(3)).Replayer.TablesInDoubt);
        Assert.NotNull(Replay(backup, [list], AtTime(35, list)).Replayer.TablesInDoubt);
        Assert.Empty(Restore(backup, [list], lastRevision: 4).Table<QuotasView>().All);
    }

    [Fact]
    public void Replay_SettingChangedAndChangedBackAfterTheTarget_IsNotInDoubt()
    {
        byte[] backup = StartClockAndBackUp();
        Array.ForEach([Put("a"), QuotaTests.Set("q", 1), Put("b"), QuotaTests.Set("q")], one => Apply(one));

        Assert.Empty(Restore(backup, [Archive(1)], lastRevision: 2).Table<QuotasView>().All);
    }

    [Fact]
    public void Replay_ListOfANodeThatStartedFromALaterSnapshot_IsInDoubtOnlyUpToThatSnapshot()
    {
        byte[] backup = StartClockAndBackUp();
        Array.ForEach([Put("a"), Put("b")], one => Apply(one));
        _store = SnapshotBytes.Reload(_store);
        Apply(Put("c"));

        Assert.Equal((1, 3), Replay(backup, [Archive(1)], ReplayTarget.AtRevision(2)).Replayer.TablesInDoubt);
        Assert.Equal(4, Restore(backup, [Archive(1)], lastRevision: 4).Revision);
        Assert.Equal(4, Restore(backup, [Archive(1)]).Revision);
    }

    // Defect: a quota was set and removed before a restart. A restore between the two changes lacked it, and reported
    // no doubt.
    [Fact]
    public void Replay_EveryOrderOfPutsQuotasRestartsAndLists_IsExactOrInDoubt()
    {
        string[] orders = [""];
        for (int length = 0; length < 5; length++)
        {
            orders = [.. orders.SelectMany(_ => "pqrl", (order, step) => order + step)];
        }

        Assert.All(orders, AssertExactOrInDoubt);
    }

    // Defect: after an outage, the changes that were not archived yet were dated later by the length of the outage.
    [Fact]
    public void Replay_ToATimeInAnOutage_HasTheChangesBeforeIt()
    {
        byte[] backup = StartClockAndBackUp();
        Apply(Put("a"), elapsedMs: 10);
        Apply(new SetClockCommand(StartMs + 16_000, IdleMs: 0).ToBytes());
        Apply(QuotaTests.Set("q", 1), elapsedMs: 5);
        Apply(Put("b"), elapsedMs: 5);

        KvView restored = Restore(backup, [Archive(1, nowMs: 17_000)], lastTimeMs: 8000);

        Assert.Equal((2, 0), (restored.Revision, restored.Table<QuotasView>().All.Count));
    }

    // Defect: a change of users was placed by its own time, which nothing put in doubt if the wrong clock had dated no
    // revision.
    [Theory]
    [InlineData(-500_000)]
    [InlineData(500_000)]
    public void Replay_SettingsChangedUnderAWrongClock_AreOrderedByClusterTime(long errorMs)
    {
        byte[] backup = StartClockAndBackUp();
        Apply(Put("a"), elapsedMs: 10);
        Apply(new SetClockCommand(StartMs + 2000 + errorMs).ToBytes(), elapsedMs: 1990);
        Apply(QuotaTests.Set("q", 1), elapsedMs: 1000);
        Apply(new SetClockCommand(StartMs + 4000).ToBytes(), elapsedMs: 1000);
        Apply(Put("b"), elapsedMs: 1000);

        Assert.Empty(Restore(backup, [Archive(1)], lastTimeMs: 1000).Table<QuotasView>().All);
        Assert.Single(Restore(backup, [Archive(1)], lastTimeMs: 4500).Table<QuotasView>().All);
    }

    [Fact]
    public void Replay_ToATimeAmongChangesWithoutATime_NamesThem()
    {
        Apply(Put("a"));
        byte[] backup = SnapshotBytes.Write(_store.Current);
        Array.ForEach(["b", "c"], key => Apply(Put(key)));
        byte[] list = Archive(2, nowMs: 100);

        Assert.Equal((2, 4), Replay(backup, [list], AtTime(99, list)).Replayer.KeysInDoubt);
        Assert.Equal(4, Restore(backup, [list], lastTimeMs: 100).Revision);
    }

    [Fact]
    public void Replay_QuotasChanged_HasTheirLimitsAndTheUsageOfTheRestoredKeys()
    {
        Array.ForEach([QuotaTests.Set("gone", 9), QuotaTests.Set("kept", 9), Put("kept1"), Put("new1")], command =>
            Apply(command)
        );
        (byte[] backup, long revision) = (SnapshotBytes.Write(_store.Current), _store.Current.Revision);
        Array.ForEach(
            [QuotaTests.Set("gone"), QuotaTests.Set("kept", 99), Put("kept2"), Put("new2"), QuotaTests.Set("new", 1)],
            command => Apply(command)
        );

        IReadOnlyList<PrefixQuota> quotas = Restore(backup, [Archive(revision)]).Table<QuotasView>().All;

        Assert.Equal(
            [("kept", 99, 12), ("new", 1, 10)],
            quotas.Select(quota => (quota.Name, quota.MaxBytes, quota.UsedBytes))
        );
    }

    // A new index makes the leader archive at once.
    [Fact]
    public void TablesIndex_OnlyTheUsageOfAQuotaChanged_IsTheSame()
    {
        Apply(QuotaTests.Set("a", 9));
        long before = _store.Current.TablesIndex;

        Apply(Put("a"));
        Assert.Equal(before, _store.Current.TablesIndex);
        Apply(QuotaTests.Set("a", 10));
        Assert.NotEqual(before, _store.Current.TablesIndex);
    }

    [Fact]
    public void Replay_MissingChanges_AreRefused()
    {
        byte[] backup = SnapshotBytes.Write(_store.Current);
        Array.ForEach(["a", "b"], key => Apply(Put(key)));

        Assert.Equal(
            "The changes of revisions 2 to 2 are missing.",
            Assert.Throws<FormatException>(() => Restore(backup, [Archive(2)])).Message
        );
    }

    [Theory]
    [InlineData("a", "changes a key from version 0 to version 2")]
    [InlineData("other", "has 1 keys instead of 2")]
    public void Replay_ChangesOfAnotherHistory_AreRefused(string laterKey, string finding)
    {
        KvStore other = new();
        new Step(new BumpRevisionCommand(2).ToBytes()).ApplyTo(other);
        Array.ForEach(["a", laterKey], key => Apply(Put(key)));

        FormatException refusal = Assert.Throws<FormatException>(() =>
            Restore(SnapshotBytes.Write(other.Current), [Archive(2)])
        );

        Assert.Contains(finding, refusal.Message);
    }

    [Fact]
    public void Write_OneChange_GivesTheGoldenBytes()
    {
        Apply(Grant(7, 5000));
        Apply(Put("k", LeaseBinding.Of(7)), elapsedMs: 3);

        string hex = Convert.ToHexString(Archive(1));

        Assert.StartsWith(
            "52534B5643484753"
                + "140000000B000000"
                + "0100000000000000"
                + "0200000000000000"
                + "0200000000000000"
                + "43420F0000000000"
                + "0100000000000000"
                + "0100000000000000"
                + "010000000C000000"
                + "01000000",
            hex
        );
        Assert.EndsWith(
            "EA03000020000000"
                + "0000000000000000"
                + "0100000000000000"
                + "0000000000000000"
                + "0000000000000000"
                + "E903000000000000"
                + "0200000000000000"
                + "43420F0000000000"
                + "0100000000000000"
                + "0700000000000000"
                + "0100000001000000"
                + "8813000000000000"
                + "0000000000000000"
                + "0000000000000000"
                + "6B76",
            hex
        );
    }

    [Fact]
    public void Read_TruncatedAnywhereOrExtended_IsRefused()
    {
        byte[] whole = Sample();

        Assert.All(Enumerable.Range(0, whole.Length).Select(length => whole[..length]).Append([.. whole, 0]), bytes =>
            Assert.Throws<FormatException>(() => Reader(bytes).ReadToEnd())
        );
    }

    [Fact]
    [Trait("Category", "Fuzz")]
    public void Changes_AnyBytes_AreReplayedOrRefused()
    {
        Fuzzer
            .Of(
                34,
                [Sample()],
                bytes =>
                {
                    using KvStore store = new();
                    try
                    {
                        return $"whole: {new ChangeArchiveReplayer(store, ReplayTarget.End).Apply(Reader(bytes))}";
                    }
                    catch (FormatException refusal)
                    {
                        return refusal.Message;
                    }
                },
                inputs: 3_000,
                // Memory for a value or a record is allocated before it is read.
                maxAllocatedBytes: 19 << 20
            )
            .Run(minPaths: 6);
    }

    /// <summary>
    /// Archives the log in overlapping lists, although the log compacts, and takes the backup at the first restart.
    /// </summary>
    private static void AssertEveryRevision(Step[] log)
    {
        using KvStore store = new();
        (byte[] backup, long first, long archived) = (SnapshotBytes.Write(store.Current), 1, 1);
        SortedDictionary<long, string[]> expected = new() { [1] = [] };
        Dictionary<long, UInt128> tables = [];
        List<byte[]> lists = [];
        using KvReader unarchived = store.OpenReader()!;
        foreach (Step step in log.Append(new Step([], After: NodeEvent.Snapshot)))
        {
            step.ApplyTo(store);
            expected[store.Current.Revision] = Items(store.Current);
            tables.TryAdd(store.Current.Revision, Tables(store.Current));
            if (step.After == NodeEvent.Snapshot)
            {
                using KvReader reader = store.OpenReader(continued: unarchived)!;
                lists.Add(Write(reader, Math.Max(1, archived - 1)));
                archived = store.Current.Revision;
            }
            else if (step.After == NodeEvent.Restart && first == 1)
            {
                (backup, first) = (SnapshotBytes.Write(store.Current), store.Current.Revision);
            }
        }

        foreach ((long revision, string[] items) in expected.Where(pair => pair.Key >= first))
        {
            (KvView restored, ChangeArchiveReplayer replayer) = Replay(
                backup,
                lists,
                ReplayTarget.AtRevision(revision)
            );
            Assert.True(
                revision == first || replayer.TablesInDoubt is not null || tables[revision] == Tables(restored),
                $"the tables of revision {revision}"
            );
            Assert.Equal(revision, restored.Revision);
            Assert.Equal(items, Items(restored));
            QuotaTests.AssertExactUsage(restored);
            Assert.Equal(restored.Hash, SnapshotBytes.Load(SnapshotBytes.Write(restored)).Current.Hash);
        }

        Assert.Equal(Tables(store.Current), Tables(Restore(backup, lists)));

        static UInt128 Tables(KvView view) => new TableViews(ChangeArchiveFormat.TablesOf(view.Summary.Tables)).Hash;

        static string[] Items(KvView view) =>
            [
                .. view.ItemsAt(view.Revision)
                    .Select(item => $"{Bytes.Describe(item)} {view.AttributionOf(item.Key.Span)}"),
            ];
    }

    /// <param name="order">One letter for each step: a put, setting or removing a quota, a restart, or a list.</param>
    private void AssertExactOrInDoubt(string order)
    {
        _store.Dispose();
        _store = new KvStore();
        byte[] backup = StartClockAndBackUp();
        List<byte[]> lists = [];
        List<(long Revision, long TimeMs, int Quotas)> puts = [];
        long archived = 1;
        foreach (char step in order + "l")
        {
            int quotas = _store.Current.Table<QuotasView>().All.Count;
            switch (step)
            {
                case 'p':
                    Apply(Put("k"), elapsedMs: 10);
                    puts.Add((_store.Current.Revision, _store.Current.ClusterTimeMs, quotas));
                    break;
                case 'q':
                    Apply(quotas == 0 ? QuotaTests.Set("q", 1) : QuotaTests.Set("q"), elapsedMs: 10);
                    break;
                case 'r':
                    _store = SnapshotBytes.Reload(_store);
                    break;
                default:
                    lists.Add(Archive(archived));
                    archived = _store.Current.Revision;
                    break;
            }
        }

        foreach ((long revision, long timeMs, int quotas) in puts)
        {
            foreach (ReplayTarget target in new[] { ReplayTarget.AtRevision(revision), AtTime(timeMs + 5, lists[^1]) })
            {
                (KvView restored, ChangeArchiveReplayer replayer) = Replay(backup, lists, target);
                Assert.True(
                    replayer.TablesInDoubt is not null || restored.Table<QuotasView>().All.Count == quotas,
                    $"{order}, revision {revision}"
                );
            }
        }
    }

    /// <summary>An erasure of changes that are not archived needs a new backup; see <c>RetentionModelTests</c>.</summary>
    private static bool IsErasure(byte[] command) =>
        CommandLayout.TryRead(
            CommandLayout.TryRead(command, out GuardedCommand guarded) ? guarded.Inner : command,
            out CompactCommand compact
        ) && !compact.Prefix.IsEmpty;

    /// <summary>Replays the lists, and asserts that nothing is in doubt.</summary>
    private static KvView Restore(
        byte[] backup,
        IReadOnlyList<byte[]> lists,
        long lastRevision = long.MaxValue,
        long? lastTimeMs = null
    )
    {
        (KvView view, ChangeArchiveReplayer replayer) = Replay(
            backup,
            lists,
            lastTimeMs is { } timeMs ? AtTime(timeMs, lists[^1]) : ReplayTarget.AtRevision(lastRevision)
        );
        Assert.Equal((null, null), (replayer.KeysInDoubt, replayer.TablesInDoubt));
        return view;
    }

    private static ReplayTarget AtTime(long timeMs, byte[] newest) =>
        ReplayTarget.AtTime(StartMs + timeMs, (Reader(newest), 0), nowMs: 2 * StartMs);

    private static (KvView View, ChangeArchiveReplayer Replayer) Replay(
        byte[] backup,
        IEnumerable<byte[]> lists,
        ReplayTarget target
    )
    {
        KvStore store = SnapshotBytes.Load(backup);
        ChangeArchiveReplayer replayer = new(store, target);
        _ = lists.All(list => replayer.Apply(Reader(list)));
        replayer.Finish();
        return (store.Current, replayer);
    }

    private static byte[] Write(KvReader reader, long after, long? nowMs = null)
    {
        ArrayBufferWriter<byte> target = new();
        int bytes = ChangeArchiveWriter
            .Write(reader, after, StartMs + (nowMs ?? reader.View.ClusterTimeMs), previous: "", target)
            .Sum();
        Assert.Equal(target.WrittenCount, bytes);
        return target.WrittenSpan.ToArray();
    }

    private static ChangeArchiveReader Reader(byte[] bytes)
    {
        Queue<byte[]> blocks = new(bytes.Chunk(101));
        return new ChangeArchiveReader(() => blocks.TryDequeue(out byte[]? block) ? block : default);
    }

    private static byte[] Put(string key, LeaseBinding lease = default) =>
        new PutCommand(Bytes.Of(key), "v"u8, lease: lease).ToBytes();

    private static byte[] Grant(long id, long ttlMs) => new GrantLeaseCommand(id, ttlMs).ToBytes();

    private void Apply(byte[] command, long elapsedMs = 0) =>
        Assert.Equal(KvStatus.Done, new Step(command, elapsedMs).ApplyTo(_store).Status);

    private byte[] StartClockAndBackUp()
    {
        Apply(new SetClockCommand(StartMs, IdleMs: 0).ToBytes());
        return SnapshotBytes.Write(_store.Current);
    }

    private byte[] Archive(long after, long? nowMs = null)
    {
        using KvReader reader = _store.OpenReader()!;
        return Write(reader, after, nowMs);
    }

    private byte[] Sample()
    {
        Array.ForEach(
            [
                Grant(7, 5000),
                Put("a", LeaseBinding.Of(7)),
                Put("b"),
                Put("b"),
                DeleteRangeCommand.Encode(Bytes.Range("a", "z")),
            ],
            one => Apply(one)
        );
        return Archive(1);
    }
}
