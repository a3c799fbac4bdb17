using System.Text;
using System.Text.RegularExpressions;
using RaftStore.Client;
using RaftStore.Kvctl.Tests.Fakes;
using RaftStore.Testing;

namespace RaftStore.Kvctl.Tests.History;

/// <summary>The commands that kvctl suggests, against a real node.</summary>
public sealed class UndoTests
{
    [Fact]
    public async Task DeletedPrefix_SuggestedCommands_RestoreItAndDeleteItAgain()
    {
        await using RaftStoreTestCluster cluster =
            await RaftStoreTestCluster.StartAsync(new RaftStoreTestClusterOptions { NodeCount = 1, Flags = { ["request-timeout"] = "1m" } });
        RaftStoreClient client = cluster.CreateClient(options => options.Timeout = Eventually.Deadline);
        await Enumerable.Range(0, 12).Aggregate(client.Txn(), (txn, i) => txn.Put($"app/{i}", "v")).CommitAsync();
        await client.DeleteRangeAsync(KeyRange.Prefix("app/"));
        await client.PutAsync("other", "kept");

        string log = await RunAsync("log --min-deletes 2");
        string reverted = await RunAsync(SuggestedBy(log));

        Assert.Matches(@"^3  \d{4}-\S+Z\??  anonymous  12 deletes\n", log);
        Assert.Equal(13, await client.CountAsync(KeyRange.All));
        Assert.Matches(@"^5\t1\tv\t\S+\tanonymous\n3\tdeleted\t\t\S+\tanonymous\n2\t", await RunAsync("history app/0"));

        await RunAsync(SuggestedBy(reverted));

        Assert.Equal("other\tkept\n", await RunAsync("list"));

        await Shell.RunAsync(["import", "-", "--timeout", "80s", "--endpoints", $"{cluster.Nodes[0].Endpoint}"],
            Encoding.UTF8.GetBytes(await RunAsync("export app/ --revision 2")));

        Assert.Equal(13, await client.CountAsync(KeyRange.All));

        static string SuggestedBy(string output) => Regex.Match(output, "kvctl (revert .*)").Groups[1].Value + " --yes";

        async Task<string> RunAsync(string line)
        {
            Shell.Ran ran = await Shell.RunAsync([cluster.Nodes[0].Endpoint], line.Split(' '));
            Assert.True(ran.Code == 0, $"{line}: {ran.Error}");
            return ran.Text;
        }
    }
}
