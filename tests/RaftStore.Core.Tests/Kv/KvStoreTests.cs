using RaftStore.Kv.Commands;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tests.Support;

namespace RaftStore.Kv.Tests;

public sealed class KvStoreTests
{
    private readonly KvStore _store = new();

    [Fact]
    public void Store_New_IsEmpty()
    {
        KvView view = _store.Current;
        Assert.Equal(
            (1, 0, 0, 0, 0),
            (view.Revision, view.CompactedRevision, view.AppliedIndex, view.KeyCount, view.StoredBytes)
        );
        Assert.Empty(view.List(Bytes.Range("", null), 1, 10, reverse: false).Items);
        Assert.Empty(_store.RecordedHashes);
        Assert.Equal(KvLimits.Default, view.Limits);
    }

    [Fact]
    public void Put_RepeatedAndRecreated_CountsVersionsAndRevisions()
    {
        Assert.Equal(new KvResult(KvStatus.Done, 2, 1, 0, null), Apply(PutCommand.Encode("a"u8, "1"u8)));
        Assert.Equal(new KvResult(KvStatus.Done, 3, 2, 0, null), Apply(PutCommand.Encode("a"u8, "2"u8)));
        Assert.Equal("61=32 c2 m3 v2 l0", Item("a"));
        Assert.Equal(new KvResult(KvStatus.Done, 4, 0, 1, null), Apply(DeleteCommand.Encode("a"u8)));
        Assert.Null(Item("a"));
        Assert.Equal(new KvResult(KvStatus.Done, 5, 1, 0, null), Apply(PutCommand.Encode("a"u8, "3"u8)));
        Assert.Equal("61=33 c5 m5 v1 l0", Item("a"));
        Assert.Equal("61=31 c2 m2 v1 l0", Item("a", revision: 2));
        Assert.Equal("61=32 c2 m3 v2 l0", Item("a", revision: 3));
        Assert.Null(Item("a", revision: 4));
        Assert.Null(Item("a", revision: 1));
    }

    [Fact]
    public void Apply_NothingChanges_AdvancesOnlyIndex()
    {
        Apply(PutCommand.Encode("a"u8, "1"u8));
        Assert.Equal(new KvResult(KvStatus.Done, 2, 0, 0, null), Apply([]));
        Assert.Equal(new KvResult(KvStatus.Done, 2, 0, 0, null), Apply(DeleteCommand.Encode("b"u8)));
        Assert.Equal(
            new KvResult(KvStatus.Done, 2, 0, 0, null),
            Apply(DeleteRangeCommand.Encode(Bytes.Range("x", "z")))
        );
        Assert.Equal(
            KvStatus.ConditionFailed,
            Apply(PutCommand.Encode("a"u8, "1"u8, new KvCondition(KvConditionKind.NotExists, 0))).Status
        );
        Assert.Equal((5, 2), (_store.Current.AppliedIndex, _store.Current.Revision));
    }

    [Fact]
    public void Apply_NotPublished_IsInvisible()
    {
        KvView before = _store.Current;
        _store.Apply(1, 5, PutCommand.Encode("a"u8, "1"u8));
        Assert.Same(before, _store.Current);
        Assert.False(before.TryGet("a"u8, 1, out _));
        _store.Publish();
        KvView after = _store.Current;
        Assert.True(after.TryGet("a"u8, 2, out _));
        Assert.Equal((1, 5), (after.AppliedIndex, after.ClusterTimeMs));
        _store.Publish();
        Assert.Same(after, _store.Current);
        Assert.Equal(1, before.Revision);
    }

    public static TheoryData<KvConditionKind, long, bool, bool> Conditions =>
        new()
        {
            // kind, revision, holds on a key with mod revision 3, holds on a missing key
            { KvConditionKind.None, 0, true, true },
            { KvConditionKind.ModRevisionIs, 0, false, true },
            { KvConditionKind.ModRevisionIs, 2, false, false },
            { KvConditionKind.ModRevisionIs, 3, true, false },
            { KvConditionKind.ModRevisionIs, 4, false, false },
            { KvConditionKind.Exists, 0, true, false },
            { KvConditionKind.NotExists, 0, false, true },
        };

    [Theory]
    [MemberData(nameof(Conditions))]
    public void Condition_Failed_ReturnsCurrentItem(
        KvConditionKind kind,
        long revision,
        bool holdsThere,
        bool holdsMissing
    )
    {
        KvCondition condition = new(kind, revision);
        Apply(PutCommand.Encode("a"u8, "0"u8));
        Apply(PutCommand.Encode("a"u8, "1"u8));
        foreach (
            byte[] command in (byte[][])
                [PutCommand.Encode("b"u8, "n"u8, condition), DeleteCommand.Encode("b"u8, condition)]
        )
        {
            // The missing key first, after undoing the previous put.
            KvResult missing = Apply(command);
            Assert.Equal(holdsMissing ? KvStatus.Done : KvStatus.ConditionFailed, missing.Status);
            Assert.Null(missing.Previous);
            Apply(DeleteCommand.Encode("b"u8));
        }

        KvResult delete = holdsThere ? default : Apply(DeleteCommand.Encode("a"u8, condition));
        KvResult put = Apply(PutCommand.Encode("a"u8, "n"u8, condition));
        Assert.Equal(holdsThere ? KvStatus.Done : KvStatus.ConditionFailed, put.Status);
        Assert.Equal(holdsThere ? null : "61= c2 m3 v2 l0", put.Previous is { } held ? Bytes.Describe(held) : null);
        Assert.Equal(
            holdsThere ? null : "61= c2 m3 v2 l0",
            delete.Previous is { } shown ? Bytes.Describe(shown) : null
        );
        Assert.Equal(holdsThere ? "n" : "1", Value("a"));
    }

    [Fact]
    public void Previous_Requested_IsReturned()
    {
        Assert.Null(Apply(PutCommand.Encode("a"u8, "1"u8, default, wantsPrevious: true)).Previous);
        Assert.Equal(
            "61=31 c2 m2 v1 l0",
            Bytes.Describe(Apply(PutCommand.Encode("a"u8, "2"u8, default, wantsPrevious: true)).Previous!.Value)
        );
        Assert.Null(Apply(PutCommand.Encode("a"u8, "3"u8)).Previous);
        Assert.Equal(
            "61=33 c2 m4 v3 l0",
            Bytes.Describe(Apply(DeleteCommand.Encode("a"u8, default, wantsPrevious: true)).Previous!.Value)
        );
        Assert.Null(Apply(DeleteCommand.Encode("a"u8, default, wantsPrevious: true)).Previous);
        Assert.Null(Apply(PutCommand.Encode("a"u8, "4"u8, default, wantsPrevious: true)).Previous);
    }

    [Fact]
    public void DeleteRange_SeveralKeys_CreatesOneRevision()
    {
        foreach (string key in (string[])["a", "b", "c", "d"])
        {
            Apply(PutCommand.Encode(Bytes.Of(key), "v"u8));
        }

        Assert.Equal(
            new KvResult(KvStatus.Done, 6, 0, 2, null) { Cost = 4 },
            Apply(DeleteRangeCommand.Encode(Bytes.Range("b", "d")))
        );
        Assert.Equal(["a", "d"], Keys(6));
        Assert.Equal(["a", "b", "c", "d"], Keys(5));
        Assert.Equal(
            new KvResult(KvStatus.Done, 7, 0, 2, null) { Cost = 4 },
            Apply(DeleteRangeCommand.Encode(Bytes.Range("", null)))
        );
        Assert.Equal(0, _store.Current.KeyCount);
    }

    [Fact]
    public void Quota_Reached_AllowsOnlyDeletes()
    {
        KvStore store = Bytes.Store(
            new KvLimits
            {
                QuotaBytes = 100 + (2 * KvLimits.VersionOverheadBytes),
                HistoryAgeMs = 0,
                MinHistoryRevisions = 0,
            }
        );
        byte[] value = new byte[49];
        Assert.Equal(KvStatus.Done, store.Apply(1, 0, PutCommand.Encode("a"u8, value)).Status);
        Assert.Equal(KvStatus.Done, store.Apply(2, 0, PutCommand.Encode("b"u8, value)).Status);
        Assert.Equal(
            new KvResult(KvStatus.QuotaReached, 3, 0, 0, null),
            store.Apply(3, 0, PutCommand.Encode("c"u8, []))
        );
        Assert.Equal(
            KvStatus.ConditionFailed,
            store.Apply(4, 0, PutCommand.Encode("c"u8, [], new KvCondition(KvConditionKind.Exists, 0))).Status
        );
        Assert.Equal(KvStatus.Done, store.Apply(5, 0, DeleteCommand.Encode("a"u8)).Status);
        store.Publish();
        Assert.Equal(50, store.Current.StoredBytes);
        Assert.Equal(KvStatus.Done, store.Apply(6, 0, PutCommand.Encode("c"u8, value)).Status);
        Assert.Equal(KvStatus.QuotaReached, store.Apply(7, 0, PutCommand.Encode("c"u8, [.. value, 0])).Status);
        store.Publish();
        Assert.Equal(100, store.Current.StoredBytes);
    }

    [Fact]
    public void Limits_KeyOrValueTooLong_IsRefused()
    {
        KvStore store = Bytes.Store(new KvLimits { MaxKeyBytes = 3, MaxValueBytes = 5 });
        Assert.Equal(KvStatus.Done, store.Apply(1, 0, PutCommand.Encode("abc"u8, "12345"u8)).Status);
        Assert.Equal(
            new KvResult(KvStatus.TooLarge, 2, 0, 0, null),
            store.Apply(2, 0, PutCommand.Encode("abcd"u8, []))
        );
        Assert.Equal(KvStatus.TooLarge, store.Apply(3, 0, PutCommand.Encode("abc"u8, "123456"u8)).Status);
        Assert.Equal(KvStatus.Done, store.Apply(4, 0, DeleteCommand.Encode("abcd"u8)).Status);
    }

    [Fact]
    public void Apply_IndexOrTimeOutOfOrder_Throws()
    {
        _store.Apply(1, 10, []);
        Assert.Throws<KvInvariantException>(() => _store.Apply(1, 10, []));
        Assert.Throws<KvInvariantException>(() => _store.Apply(3, 10, []));
        Assert.Throws<KvInvariantException>(() => _store.Apply(2, 9, []));
        _store.Apply(2, 10, []);
    }

    [Fact]
    public void Apply_UnknownCommand_ThrowsAndChangesNothing()
    {
        Apply(PutCommand.Encode("a"u8, "1"u8));
        string hash = _store.Current.Hash;
        UnknownCommandException unknown = Assert.Throws<UnknownCommandException>(() =>
            _store.Apply(2, 0, [200, 1, 0, 0])
        );
        Assert.Contains("kind 200", unknown.Message);
        _store.Publish();
        Assert.Equal(hash, _store.Current.Hash);
        Apply([]);
    }

    [Fact]
    public void View_RevisionOutsideHistory_IsRefused()
    {
        Apply(PutCommand.Encode("a"u8, "1"u8));
        KvView view = _store.Current;
        Assert.Throws<ArgumentOutOfRangeException>(() => view.TryGet("a"u8, 3, out _));
        Assert.Throws<ArgumentOutOfRangeException>(() => view.TryGet("a"u8, -1, out _));
        Assert.Throws<ArgumentOutOfRangeException>(() => view.Count(Bytes.Range("", null), 3));
        Assert.Throws<ArgumentOutOfRangeException>(() => view.List(Bytes.Range("", null), 3, 1, reverse: false));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void List_Limit_SaysWhetherThereIsMore(bool reverse)
    {
        for (int i = 0; i < 4; i++)
        {
            Apply(PutCommand.Encode(Bytes.Of("k" + (char)('0' + i)), new byte[8]));
        }

        KvView view = _store.Current;
        KvRange all = Bytes.Range("", null);
        Assert.Equal((4, false), Page(view.List(all, 5, 100, reverse)));
        Assert.Equal((4, false), Page(view.List(all, 5, 4, reverse)));
        Assert.Equal((3, true), Page(view.List(all, 5, 3, reverse)));
        Assert.Equal((0, false), Page(view.List(Bytes.Range("x", "b"), 5, 3, reverse)));
    }

    [Fact]
    public void Prefix_AnyBytes_EndsAfterItsLastKey()
    {
        Assert.Equal("62", End("a"u8));
        Assert.Equal("6162", End("aa"u8));
        Assert.Equal("62", End([0x61, 0xFF, 0xFF]));
        Assert.Null(End([0xFF, 0xFF]));
        Assert.Null(End([]));
        Assert.Equal("0001", End([0, 0]));

        static string? End(ReadOnlySpan<byte> prefix) =>
            KvRange.Prefix(prefix.ToArray()).End is { } end ? Convert.ToHexString(end.Span) : null;
    }

    private static (int Count, bool More) Page((List<StoredItem> Items, long Count, bool More) page) =>
        (page.Items.Count, page.More);

    private KvResult Apply(byte[] command) => _store.ApplyNext(command);

    private string? Item(string key, long? revision = null) =>
        _store.Current.TryGet(Bytes.Of(key), revision ?? _store.Current.Revision, out StoredItem item)
            ? Bytes.Describe(item)
            : null;

    private string? Value(string key) =>
        _store.Current.TryGet(Bytes.Of(key), _store.Current.Revision, out StoredItem item)
            ? Bytes.Text(item.Value)
            : null;

    private string[] Keys(long revision) =>
        [
            .. _store
                .Current.List(Bytes.Range("", null), revision, 100, reverse: false)
                .Items.Select(item => Bytes.Text(item.Key)),
        ];
}
