using RaftStore.Kv.Commands;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tests.Properties;
using RaftStore.Kv.Tests.Support;

namespace RaftStore.Kv.Tests.Transactions;

public sealed class TransactionTests
{
    private readonly KvStore _store = new();

    [Fact]
    public void Encode_LongValueNestedDeeply_CopiesItOnce()
    {
        byte[] value = new byte[1 << 20];
        KvOperations operations = new();
        operations.Put(new PutCommand("k"u8, value));
        long before = GC.GetAllocatedBytesForCurrentThread();

        KvTransaction transaction = new([], operations, new KvOperations());
        for (int depth = 0; depth < 100; depth++)
        {
            operations = new KvOperations();
            operations.Transact(transaction);
            transaction = new KvTransaction([], operations, new KvOperations());
        }

        ReadOnlyMemory<byte> command = transaction.Encode();

        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, value.Length, 2 * value.Length);
        Assert.Equal(KvStatus.Done, _store.ApplyNext(command.ToArray()).Status);
        Assert.Equal(value.Length, Assert.Single(_store.Current.ItemsAt(2)).Value.Length);
    }

    // The leaves of all keys are looked up first. Earlier operations then split them, and reclaiming merges them.
    [Fact]
    public void Operations_ManyThatRepeatTheirKeys_AreAppliedInOrder()
    {
        Random random = new(31);
        KvStore store = Bytes.Store(new KvLimits { HistoryPercent = 0, MinHistoryRevisions = 0 });
        SortedDictionary<int, long> versions = [];
        for (int round = 0; round < 300; round++)
        {
            (int start, int width) = (random.Next(3000), 1 << random.Next(3, 12));
            byte[][] operations =
            [
                .. Enumerable
                    .Range(0, 120)
                    .Select(_ => start + random.Next(width))
                    .Select(key => random.Next(80) == 0 ? Delete(key) : Put(key)),
            ];

            Assert.Equal(
                KvStatus.Done,
                new Step(CommandGenerators.EncodeTransaction([], [operations], []))
                    .ApplyTo(store, random.Next(2, 200))
                    .Status
            );

            Assert.Equal(
                versions.Select(key => (Bytes.Text(Bytes.Numbered("k", key.Key)), key.Value)),
                store.Current.ItemsAt(store.Current.Revision).Select(item => (Bytes.Text(item.Key), item.Version))
            );
        }

        byte[] Put(int key)
        {
            versions[key] = versions.GetValueOrDefault(key) + 1;
            return PutCommand.Encode(Bytes.Numbered("k", key), "v"u8);
        }

        byte[] Delete(int key)
        {
            Enumerable.Range(key, 200).ToList().ForEach(deleted => versions.Remove(deleted));
            return DeleteRangeCommand.Encode(Bytes.Range(Bytes.Numbered("k", key), Bytes.Numbered("k", key + 200)));
        }
    }

    [Fact]
    public void Operations_ShareOneRevision_AndSeeEarlierWrites()
    {
        Put("b", "old");
        KvOperations success = new();
        success.Put(new PutCommand("c"u8, "1"u8));
        success.Put(new PutCommand("a"u8, "2"u8));
        success.Read(new RangeQuery(Bytes.Range("a", "d")));
        success.Delete(new DeleteCommand("b"u8, wantsPrevious: true));
        success.Read(new RangeQuery(Bytes.Range("a", "d")) { Limit = 1, KeysOnly = true });

        KvResult result = Do(success.ToTransaction());

        Assert.Equal((KvStatus.Done, 3L), (result.Status, result.Revision));
        Assert.Equal(["a=2", "b=old", "c=1"], ItemsOf(result.Parts[2]));
        Assert.Equal("old", Bytes.Text(result.Parts[3].Previous!.Value.Value));
        Assert.Equal(["a="], ItemsOf(result.Parts[4]));
        Assert.Equal(2, result.Parts[4].Deleted);
        Assert.Equal(["c", "a", "b"], _store.Current.ChangesAfter(2).Select(change => Bytes.Text(change.Key)));
        Assert.All(_store.Current.ChangesAfter(2), change => Assert.Equal(3, change.ModRevision));
    }

    [Fact]
    public void Read_OfAnOlderRevision_SeesThatRevision()
    {
        Put("a", "1");
        Put("a", "2");
        KvOperations success = new();
        success.Put(new PutCommand("a"u8, "3"u8));
        success.Read(new RangeQuery(Bytes.Range("a", null)) { Revision = 2 });
        success.Read(new RangeQuery(Bytes.Range("a", null)));

        KvResult result = Do(success.ToTransaction());

        Assert.Equal(["a=1"], ItemsOf(result.Parts[1]));
        Assert.Equal(["a=3"], ItemsOf(result.Parts[2]));
    }

    [Theory]
    [InlineData(1000, KvStatus.FutureRevision)]
    [InlineData(2, KvStatus.AlreadyCompacted)]
    public void Read_OfARevisionThatIsNotThere_RefusesTheWholeTransaction(long revision, KvStatus expected)
    {
        Put("a", "1");
        Put("a", "2");
        _store.ApplyNext(CompactCommand.Encode(3));
        KvOperations success = new();
        success.Put(new PutCommand("a"u8, "3"u8));
        success.Read(new RangeQuery(Bytes.Range("a", null)) { Revision = revision });

        Assert.Equal(expected, Do(success.ToTransaction()).Status);
        Assert.Equal(
            ["a=2"],
            _store
                .Current.List(KvRange.From(default), 3)
                .Items.Select(item => $"{Bytes.Text(item.Key)}={Bytes.Text(item.Value)}")
        );
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Put_ThatKeepsValueOrLease_ChangesOnlyTheRest(bool inTransaction)
    {
        _store.ApplyNext(new GrantLeaseCommand(7, 5000).Encode().Span);
        _store.ApplyNext(PutCommand.Encode("a"u8, "1"u8, lease: LeaseBinding.Of(7)));

        Assert.Equal(("2", 7L), PutAndRead(new PutCommand("a"u8, "2"u8, lease: LeaseBinding.Kept)));
        Assert.Equal(("2", 0L), PutAndRead(new PutCommand("a"u8, default) { KeepsValue = true }));
        Assert.Equal(KvStatus.KeyNotFound, Status(new PutCommand("b"u8, default) { KeepsValue = true }));
        Assert.Equal(KvStatus.KeyNotFound, Status(new PutCommand("b"u8, "1"u8, lease: LeaseBinding.Kept)));

        KvStatus Status(in PutCommand put)
        {
            KvOperations success = new();
            success.Put(put);
            KvStatus status = inTransaction
                ? Do(success.ToTransaction()).Status
                : _store.ApplyNext(put.Encode().Span).Status;
            return status;
        }

        (string Value, long Lease) PutAndRead(in PutCommand put)
        {
            Assert.Equal(KvStatus.Done, Status(put));
            Assert.True(_store.Current.TryGet("a"u8, _store.Current.Revision, out StoredItem item));
            return (Bytes.Text(item.Value), item.Lease);
        }
    }

    [Theory]
    [InlineData(KvCompareTarget.Version, KvCompareOperator.Equal, 2, true, false)]
    [InlineData(KvCompareTarget.Version, KvCompareOperator.Less, 1, false, true)]
    [InlineData(KvCompareTarget.CreateRevision, KvCompareOperator.Equal, 2, true, false)]
    [InlineData(KvCompareTarget.CreateRevision, KvCompareOperator.Equal, 0, false, true)]
    [InlineData(KvCompareTarget.ModRevision, KvCompareOperator.Greater, 1, true, false)]
    [InlineData(KvCompareTarget.ModRevision, KvCompareOperator.NotEqual, 3, false, true)]
    [InlineData(KvCompareTarget.Lease, KvCompareOperator.Equal, 0, true, true)]
    [InlineData(KvCompareTarget.Exists, KvCompareOperator.Equal, 1, true, false)]
    [InlineData(KvCompareTarget.Exists, KvCompareOperator.Equal, 0, false, true)]
    public void Comparison_OfNumber_ChoosesBranch(
        KvCompareTarget target,
        KvCompareOperator how,
        long number,
        bool holdsThere,
        bool holdsMissing
    )
    {
        Put("k", "1");
        Put("k", "2");

        Assert.Equal(holdsThere, Holds(KvCompare.Of(Bytes.Of("k"), target, how, number)));
        Assert.Equal(holdsMissing, Holds(KvCompare.Of(Bytes.Of("missing"), target, how, number)));
    }

    [Theory]
    [InlineData(KvCompareOperator.Equal, "m", true)]
    [InlineData(KvCompareOperator.NotEqual, "m", false)]
    [InlineData(KvCompareOperator.Less, "n", true)]
    [InlineData(KvCompareOperator.Greater, "ma", false)]
    [InlineData(KvCompareOperator.Greater, "", true)]
    public void Comparison_OfValue_NeverHoldsForAMissingKey(KvCompareOperator how, string operand, bool holds)
    {
        Put("k", "m");

        Assert.Equal(holds, Holds(KvCompare.OfValue(Bytes.Of("k"), how, Bytes.Of(operand))));
        Assert.False(Holds(KvCompare.OfValue(Bytes.Of("missing"), how, Bytes.Of(operand))));
    }

    [Theory]
    [InlineData("a", "z", 1, false)]
    [InlineData("a", "c", 1, true)]
    [InlineData("x", "z", 0, true)]
    [InlineData("x", "z", 1, false)]
    public void Comparison_OfRange_MustHoldForEveryKey(string start, string end, long version, bool holds)
    {
        Put("a", "1");
        Put("b", "1");
        Put("d", "1");
        Put("d", "2");
        KvRange range = Bytes.Range(start, end);

        Assert.Equal(
            holds,
            Holds(new KvCompare(range.Start, range, KvCompareTarget.Version, KvCompareOperator.Equal, version, default))
        );
    }

    [Fact]
    public void Comparison_Failed_IsNamedWithTheItemItSaw()
    {
        Put("k", "here");
        KvCompare holds = KvCompare.Of(Bytes.Of("k"), KvCompareTarget.Version, KvCompareOperator.Equal, 1);
        KvCompare fails = KvCompare.OfValue(Bytes.Of("k"), KvCompareOperator.Equal, Bytes.Of("there"));
        KvOperations failure = new();
        failure.Put(new PutCommand("other"u8, "1"u8));

        KvResult result = Do(new KvTransaction([holds, fails], new KvOperations(), failure));

        Assert.Equal((KvStatus.ComparisonFailed, 1L, 3L), (result.Status, result.Deleted, result.Revision));
        Assert.Equal("here", Bytes.Text(result.Previous!.Value.Value));
        Assert.True(_store.Current.TryGet("other"u8, 3, out _));
    }

    [Fact]
    public void Nested_ComparisonsSeeTheStateBeforeAll()
    {
        KvCompare isMissing = KvCompare.Of(Bytes.Of("k"), KvCompareTarget.Exists, KvCompareOperator.Equal, 0);
        KvOperations inner = new();
        inner.Put(new PutCommand("inner"u8, "1"u8));
        KvOperations outer = new();
        outer.Put(new PutCommand("k"u8, "1"u8));
        outer.Transact(new KvTransaction([isMissing], inner, new KvOperations()));

        KvResult result = Do(new KvTransaction([isMissing], outer, new KvOperations()));

        Assert.Equal(KvStatus.Done, result.Parts[1].Status);
        Assert.Equal(KvStatus.Done, Assert.Single(result.Parts[1].Parts).Status);
        Assert.Equal(2, _store.Current.KeyCount);
        Assert.Equal(2, _store.Current.Revision);
    }

    [Fact]
    public void Operation_Refused_ChangesNothing()
    {
        _store.ApplyNext(
            SettingsCommand.Encode([
                new KvSettingChange(KvSetting.All.Single(setting => setting.Name == "valueBytesMax"), 10),
            ])
        );
        KvOperations success = new();
        success.Put(new PutCommand("a"u8, "1"u8));
        success.Put(new PutCommand("b"u8, "12345678901"u8));

        KvResult result = Do(success.ToTransaction());

        Assert.Equal((KvStatus.TooLarge, 1L, 0), (result.Status, result.Revision, result.Parts.Count));
        Assert.Equal(0, _store.Current.KeyCount);
    }

    [Fact]
    public void Quota_ReachedByItsOwnDelete_TransactionStillCompletes()
    {
        KvStore store = Bytes.Store(new KvLimits { QuotaBytes = 10 + (2 * KvLimits.VersionOverheadBytes) });
        store.Apply(1, 0, PutCommand.Encode(Bytes.Of("a"), Bytes.Of("1")));
        KvOperations success = new();
        success.Delete(new DeleteCommand("a"u8));
        success.Put(new PutCommand("b"u8, "1234567"u8));

        KvResult result = store.Apply(2, 0, success.ToTransaction().Encode().Span);

        Assert.Equal((KvStatus.Done, 3L), (result.Status, result.Revision));
    }

    [Fact]
    public void Keys_ChangedTwice_AreRefusedBeforeProposing()
    {
        Assert.Contains(
            "'a' twice",
            Problem(branch =>
            {
                branch.Put(new("a"u8, "1"u8));
                branch.Put(new("a"u8, "2"u8));
            })
        );
        Assert.Contains(
            "'a' twice",
            Problem(branch =>
            {
                branch.Put(new("a"u8, "1"u8));
                branch.Delete(new DeleteCommand("a"u8));
            })
        );
        Assert.Contains(
            "'b' twice",
            Problem(branch =>
            {
                branch.Delete(new DeleteRangeCommand(Bytes.Range("a", "c")));
                branch.Put(new("b"u8, "2"u8));
            })
        );
        Assert.Contains(
            "'b' twice",
            Problem(branch =>
            {
                KvOperations nested = new();
                nested.Put(new("b"u8, "1"u8));
                branch.Transact(new KvTransaction([], new KvOperations(), nested));
                branch.Put(new("b"u8, "1"u8));
            })
        );

        Assert.Null(
            Problem(branch =>
            {
                branch.Delete(new DeleteCommand("a"u8));
                branch.Delete(new DeleteRangeCommand(Bytes.Range("a", "c")));
            })
        );
        Assert.Null(
            Problem(branch =>
            {
                KvOperations one = new();
                KvOperations other = new();
                one.Put(new("b"u8, "1"u8));
                other.Put(new("b"u8, "2"u8));
                branch.Transact(new KvTransaction([], one, other));
            })
        );
    }

    [Theory]
    [InlineData(16_384, 1, true)]
    [InlineData(16_385, 1, false)]
    [InlineData(8192, 2, true)]
    [InlineData(8193, 2, false)]
    [InlineData(1, 128, true)]
    [InlineData(1, 129, false)]
    public void Operations_TooMany_AreRefused(int count, int levels, bool isAllowed)
    {
        KvOperations operations = new();
        for (int level = 0; level < levels; level++)
        {
            KvOperations outer = new();
            for (int i = level == 0 ? 0 : 1; i < count; i++)
            {
                outer.Put(new PutCommand(Bytes.Numbered(level == 0 ? "a" : "b", i), "1"u8));
            }

            if (level > 0)
            {
                outer.Transact(operations.ToTransaction());
            }

            operations = outer;
        }

        Assert.Equal(isAllowed, operations.ToTransaction().Check() is null);
    }

    [Fact]
    public void Encoding_AnyByteMissingOrChanged_IsRefusedOrStaysATransaction()
    {
        KvOperations success = new();
        success.Put(new PutCommand("a"u8, "1"u8));
        success.Delete(new DeleteRangeCommand(Bytes.Range("b", "c"), wantsPrevious: true));
        success.Read(new RangeQuery(KvRange.Only(Bytes.Of("a"))));
        KvCompare compare = KvCompare.OfValue(Bytes.Of("a"), KvCompareOperator.Equal, Bytes.Of("0"));
        byte[] command = new KvTransaction([compare], success, new KvOperations()).ToBytes();
        Assert.Null(KvCommand.Check(command));

        for (int length = 0; length < command.Length; length++)
        {
            Assert.NotNull(KvCommand.Check(command.AsSpan(0, length)));
        }

        Assert.NotNull(KvCommand.Check([.. command, 0]));
        for (int at = 0; at < command.Length; at++)
        {
            byte[] changed = [.. command];
            changed[at] ^= 0x81;
            if (KvCommand.Check(changed) is null)
            {
                // Whatever passes the check can be applied.
                new KvStore().Apply(1, 0, changed);
            }
        }
    }

    [Fact]
    public void Read_OfAView_GivesTheSameResultAsTheLog()
    {
        Put("a", "1");
        Put("b", "2");
        KvOperations success = new();
        success.Read(new RangeQuery(Bytes.Range("a", null)));
        KvTransaction reading = new(
            [KvCompare.Of(Bytes.Of("a"), KvCompareTarget.Exists, KvCompareOperator.Equal, 1)],
            success,
            new KvOperations()
        );

        KvResult read = _store.Current.Read(reading);

        Assert.True(reading.OnlyReads);
        Assert.Equal(["a=1", "b=2"], ItemsOf(read.Parts[0]));
        KvResult applied = Do(reading);
        Assert.Equal((read.Status, read.Revision), (applied.Status, applied.Revision));
        Assert.Equal(ItemsOf(read.Parts[0]), ItemsOf(applied.Parts[0]));
        success.Put(new PutCommand("c"u8, "3"u8));
        Assert.Throws<ArgumentException>(() => _store.Current.Read(reading));
    }

    [Fact]
    public void Response_LongerThanAFrame_IsRefused()
    {
        Put("k", new string('x', 1_000_000));

        KvResult refused = Do(DeletingWithPrevious(times: 17));
        KvResult fits = Do(DeletingWithPrevious(times: 16));

        Assert.Equal(KvStatus.RangeTooLarge, refused.Status);
        Assert.Equal((KvStatus.Done, 16), (fits.Status, fits.Parts.Count));

        static KvTransaction DeletingWithPrevious(int times)
        {
            KvOperations success = new();
            for (int i = 0; i < times; i++)
            {
                success.Delete(new DeleteCommand("k"u8, wantsPrevious: true));
            }

            return success.ToTransaction();
        }
    }

    [Fact]
    public void Reads_OfSingleKeysAfterManyPuts_CountOnlyWhatTheyReturn()
    {
        KvOperations success = new();
        for (int i = 0; i < 64; i++)
        {
            success.Put(new PutCommand(Bytes.Numbered("k", i), new byte[10_000]));
        }

        for (int i = 0; i < 64; i++)
        {
            success.Read(new RangeQuery(KvRange.Only(Bytes.Numbered("k", i))));
        }

        KvResult result = Do(success.ToTransaction());

        Assert.Equal(KvStatus.Done, result.Status);
        Assert.All(result.Parts.Skip(64), read => Assert.Single(ItemsOf(read)));
    }

    [Fact]
    public void Comparison_FailedOnTheLongestValue_StillReturnsAResult()
    {
        _store.ApplyNext(
            SettingsCommand.Encode([
                new KvSettingChange(KvSetting.All.Single(setting => setting.Name == "valueBytesMax"), 16 << 20),
            ])
        );
        _store.ApplyNext(PutCommand.Encode(Bytes.Of("k"), new byte[16 << 20]));

        KvResult result = Do(
            new KvTransaction([KvCompare.OfValue(Bytes.Of("k"), KvCompareOperator.Equal, Bytes.Of("x"))], new(), new())
        );

        Assert.Equal((KvStatus.ComparisonFailed, 16 << 20), (result.Status, result.Previous!.Value.Value.Length));
    }

    private static string? Problem(Action<KvOperations> fill)
    {
        KvOperations success = new();
        fill(success);
        return success.ToTransaction().Check();
    }

    private IEnumerable<string> ItemsOf(KvResult read) =>
        (
            read.Deferred is { } query
                ? _store.Current.Query(query).Items
                : read.Parts.Select(part => part.Previous!.Value)
        ).Select(item => $"{Bytes.Text(item.Key)}={Bytes.Text(item.Value)}");

    private bool Holds(KvCompare compare) =>
        Do(new KvTransaction([compare], new KvOperations(), new KvOperations())).Status == KvStatus.Done;

    private void Put(string key, string value) => _store.ApplyNext(PutCommand.Encode(Bytes.Of(key), Bytes.Of(value)));

    private KvResult Do(KvTransaction transaction) => _store.ApplyNext(transaction.Encode().Span);
}
