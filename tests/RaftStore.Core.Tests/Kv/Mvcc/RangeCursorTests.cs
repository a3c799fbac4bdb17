using RaftStore.Kv.Commands;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tests.Support;

namespace RaftStore.Kv.Tests.Mvcc;

/// <summary>The store has keys for a little more than two time slices. Later keys were written later.</summary>
public sealed class RangeCursorTests : IDisposable
{
    private const int Keys = 17_000;

    private static readonly RangeQuery All = new(KvRange.From(default));

    private readonly KvStore _store = new();

    public RangeCursorTests()
    {
        for (int key = 0; key < Keys; key++)
        {
            Apply(PutCommand.Encode(Bytes.Numbered("k", key), "v"u8));
        }
    }

    public void Dispose() => _store.Dispose();

    [Theory]
    [InlineData(false, 0)]
    [InlineData(true, 0)]
    [InlineData(true, 2)]
    public void VisitSlice_SortOrFilter_PausesBeforeTheFirstItemAndFindsTheSameItems(bool isSorted, int limit)
    {
        RangeQuery query = isSorted
            ? All with
            {
                Order = RangeSortOrder.ModRevision,
                IsDescending = true,
                Limit = limit,
            }
            : All with
            {
                Modified = new RevisionBounds(Keys, 0),
            };
        using KvReader reader = _store.OpenReader()!;
        RangeCursor cursor = reader.Read(query);
        (List<long> found, int emptySlices) = ([], 0);
        while (!cursor.VisitSlice((in KvItemSpan item) => Add(found, item.ModRevision)))
        {
            emptySlices += found.Count == 0 ? 1 : 0;
        }

        Assert.InRange(emptySlices, 2, Keys / 10);
        Assert.Equal(
            isSorted
                ? Enumerable.Range(0, limit == 0 ? Keys : limit).Select(older => Keys + 1L - older)
                : [Keys, Keys + 1],
            found
        );
        Assert.Equal((limit > 0, !isSorted), (cursor.More, cursor.TryMeasureSorting(out _)));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void VisitSlice_FewKeysAmongDeletedOnes_NeedsOneSlice(bool isDescending)
    {
        for (int key = 0; key < Keys; key += 50)
        {
            Apply(DeleteRangeCommand.Encode(Bytes.Range(Bytes.Numbered("k", key + 1), Bytes.Numbered("k", key + 50))));
        }

        using KvReader reader = _store.OpenReader()!;
        List<long> found = [];

        Assert.True(
            reader
                .Read(All with { IsDescending = isDescending })
                .VisitSlice((in KvItemSpan item) => Add(found, item.ModRevision))
        );
        Assert.Equal(
            Enumerable.Range(0, Keys / 50).Select(kept => 2 + (50L * kept)),
            isDescending ? Enumerable.Reverse(found) : found
        );
    }

    private static bool Add(List<long> revisions, long revision)
    {
        revisions.Add(revision);
        return true;
    }

    private void Apply(byte[] command) => _store.ApplyNext(command);
}
