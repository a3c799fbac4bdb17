using RaftStore.Client;
using RaftStore.Kvctl.Tests.Fakes;
using RaftStore.Kvctl.Tests.Migration;

namespace RaftStore.Kvctl.Tests.History;

/// <summary>Histories and diffs of more than one page, against a real node.</summary>
public sealed class LongHistoryTests(ImportStore store) : IClassFixture<ImportStore>
{
    private readonly string _prefix = $"{Guid.NewGuid():N}/";

    [Fact]
    public async Task History_ShortAndLongValuesAroundADeletion_ListsEachVersionOnce()
    {
        string key = _prefix + "key";
        List<string> expected = [];
        foreach (int bytes in (int[])[0, 5, 65_536, 65_537, -1, 60_000, 60_000, 60_000, 60_000, 60_000, 300_000, 1])
        {
            string value = new((char)('a' + expected.Count), Math.Max(bytes, 0));
            long revision =
                bytes < 0
                    ? (await store.Client.DeleteAsync(key)).Revision
                    : (await store.Client.PutAsync(key, value)).Revision;
            expected.Insert(0, $"{revision} {(bytes < 0 ? "deleted" : value)}");
        }

        Shell.Ran ran = await store.RunAsync("history", key);

        ran.AssertOk();
        Assert.Equal(
            expected,
            ran.Text.TrimEnd('\n')
                .Split('\n')
                .Select(line => line.Split('\t'))
                .Select(fields => $"{fields[0]} {(fields[1] == "deleted" ? "deleted" : fields[2])}")
        );
    }

    [Fact]
    public async Task Diff_ManyKeysOfManySizes_ListsAndCountsThemInBothDirections()
    {
        long before = await WriteAsync(Enumerable.Range(0, 1500), 'a');
        await WriteAsync(Enumerable.Range(500, 1200), 'b');
        long after = (await store.Client.DeleteRangeAsync(KeyRange.Prefix(_prefix + "00"))).Revision;

        List<EntryDifference> differences = await store
            .Client.History.DiffAsync(KeyRange.Prefix(_prefix), Contracts.Moment.FromRevision(before))
            .ToListAsync();

        Assert.Equal(
            Enumerable
                .Range(0, 100)
                .Concat(Enumerable.Range(500, 1200))
                .Select(key => (key < 1500 ? ValueOf(key, 'a') : null, key < 100 ? null : ValueOf(key, 'b'))),
            differences.Select(one => (one.Before?.Value.ToString(), one.After?.Value.ToString()))
        );
        Assert.EndsWith(": 200 created, 1000 changed, 100 deleted\n", await SummarizeAsync(before, after));
        Assert.EndsWith(": 100 created, 1000 changed, 200 deleted\n", await SummarizeAsync(after, before));
    }

    [Fact]
    public async Task Log_OfAScopeWithValues_HasItsEntriesAndUndos()
    {
        IRaftStoreClient scope = store.Client.WithPrefix(_prefix);
        await scope.PutAsync("key", "1");
        long mistake = (await scope.PutAsync("key", "2")).Revision;
        long undo = (await scope.History.UndoAsync(mistake)).Revision;

        List<RevisionSummary> log = await scope
            .History.LogAsync(KeyRange.All, new() { WithValues = true })
            .ToListAsync();

        Assert.Equal(await scope.GetAsync("key"), log[0].Changes[0].Entry);
        Assert.Equal([0, undo, 0], log.Select(revision => revision.UndoneBy));
    }

    private static string ValueOf(int key, char letter) => new(letter, 1 + (key % 7 * 150));

    private async Task<string> SummarizeAsync(long from, long to) =>
        (await store.RunAsync("diff", _prefix, "--from", $"{from}", "--to", $"{to}", "--summary")).Text;

    private async Task<long> WriteAsync(IEnumerable<int> keys, char letter) =>
        (
            await keys.Aggregate(store.Client.Txn(), (txn, key) => txn.Put($"{_prefix}{key:D4}", ValueOf(key, letter)))
                .CommitAsync()
        ).Revision;
}
