using RaftStore.Kvctl.Tests.Fakes;

namespace RaftStore.Kvctl.Tests.Admin;

public sealed class TopCommandTests
{
    private const string Traffic = """
        {"durationMs":2000,"keys":[{"key":"c2Vzc2lvbnMv","isPrefix":true,"reads":0,"writes":300}],
         "clients":[{"reads":1,"writes":320,"name":"web","address":"10.0.0.7"}],"hidden":20}
        """;

    [Fact]
    public async Task Top_AFlood_NamesItsPrefixAndItsClient()
    {
        using ScriptedServer node = Node(() => 5);

        Shell.Ran ran = await Shell.RunAsync(node, "top", "--count", "1", "--interval", "1ms");

        Assert.Matches(
            @"(?s)sessions/… +0 +150\n.*10/s for keys that you may not read.*web 10.0.0.7 +0.5 +160",
            ran.Text
        );
    }

    [Fact]
    public async Task Top_StoreIsWrittenTo_ShowsTheRate()
    {
        long revision = 1000;
        using ScriptedServer node = Node(() => Interlocked.Add(ref revision, 500));

        Shell.Ran ran = await Shell.RunAsync(node, "top", "--count", "2", "--interval", "10ms");

        string[][] rows = [.. ran.Text.Split('\n').Where(line => line.StartsWith("  n1")).Select(Words)];
        Assert.Equal(2, rows.Length);
        Assert.All(rows, row => Assert.True(long.Parse(row[2]) > 0));
        Assert.All(rows, row =>
            Assert.Equal(
                ["n1", "leader", "0", "0.4", "ms", "2.5", "ms", "150", "MiB", "7", "1.5", "KiB", "healthy"],
                [.. row[..2], .. row[3..]]
            )
        );
        Assert.Equal((0, ""), (ran.Code, ran.Error));
    }

    [Fact]
    public async Task Top_OnATerminal_DrawsOverTheLastTable()
    {
        using ScriptedServer node = Node(() => 5);

        Shell.Ran ran = await Shell.RunAsync(
            ["top", "--count", "2", "--interval", "1ms", "--endpoints", $"{node.Endpoint}"],
            [],
            isTerminal: true,
            _ => null
        );

        string[] pictures = ran.Text.Split("\e[H\e[J");
        Assert.Equal((3, ""), (pictures.Length, pictures[0]));
        Assert.All(pictures[1..], picture =>
            Assert.StartsWith("cluster 000000000000000c, leader n1, term 4, ", picture)
        );
        Assert.All(pictures[1..], picture =>
            Assert.All(picture.Split('\n'), line => Assert.InRange(line.Length, 0, 80))
        );
    }

    [Theory]
    [InlineData("--count", "0")]
    [InlineData("--interval", "5")]
    [InlineData("-o", "json")]
    public async Task Top_InvalidOption_ExitsWith2(string option, string value)
    {
        using ScriptedServer node = Node(() => 5);

        Assert.Equal(2, (await Shell.RunAsync(node, "top", option, value)).Code);
    }

    [Fact]
    public async Task Top_NoNodeResponds_SaysWhatToDo()
    {
        Uri gone = ScriptedServer.RefusingEndpoint();

        Shell.Ran ran = await Shell.RunAsync([gone], "top");

        Assert.Equal(
            (
                4,
                $"kvctl: top: no node responded ({gone.Authority}). Is the cluster up, and are these its addresses (--endpoints)?"
            ),
            (ran.Code, ran.Error.TrimEnd())
        );
    }

    private static string[] Words(string line) => line.Split(' ', StringSplitOptions.RemoveEmptyEntries);

    private static ScriptedServer Node(Func<long> revision) =>
        new(request =>
            request.Target == "/v1/traffic" ? Reply.Json(200, Traffic)
            : request.Target == "/v1/status"
                ? Reply.Json(
                    200,
                    $$"""
                    {"id":"1","name":"n1","clusterId":"000000000000000c","role":"leader","term":4,"leader":"n1","commitIndex":100,"appliedIndex":100,
                     "revision":{{revision()}},"keys":7,"bytes":1536,"memory":{"usedBytes":157286400,"limitBytes":1073741824},
                     "syncLatency":{"p50Us":400,"p99Us":2500,"maxUs":9000} }
                    """
                )
            : Reply.Json(
                200,
                """
                {"clusterId":"000000000000000c","leader":"n1","term":4,"commitIndex":100,"members":[{"id":"1","name":"n1","role":"voter","healthy":true}]}
                """
            )
        );
}
