using System.Text.RegularExpressions;
using RaftStore.Server.Tests.Support;
using RaftStore.TestKit.Conversations;

namespace RaftStore.Server.Tests.Fuzzing;

/// <summary>The short run of <see cref="ConversationFuzzer"/>. The long one is the suite Conversations.</summary>
public sealed class ConversationTests(ITestOutputHelper output)
{
    [Fact]
    public async Task Node_RandomConversations_IsUnharmed()
    {
        Requires.Linux("it signals the node, and reads /proc");
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(1, ConversationFuzzer.ServerFlags);
        ConversationFuzzer fuzzer = new(cluster, seed: 1, waves: 16, output.WriteLine);

        await fuzzer.RunAsync(TimeSpan.FromSeconds(20));
    }

    [Fact]
    public async Task Endpoints_OfTheServer_AreAllFuzzed()
    {
        await using TestServer server = await TestServer.StartReadyAsync(("enable-fault-injection", "true"));

        IEnumerable<string> missing =
            from route in MappedRoute.Of(server)
            from method in route.Methods
            where
                !Endpoints.All.Any(endpoint =>
                    endpoint.Method == method && Regex.IsMatch(endpoint.Target, PatternOf(route.Path))
                )
            select $"{method} {route.Path}";

        Assert.Empty(missing);
    }

    private static string PatternOf(string route)
    {
        // Each health check has a route, but they share one handler.
        if (route.StartsWith("/readyz/"))
        {
            return "^/readyz/";
        }

        string path = Regex.Replace(route, @"\{.*?\}", parameter => parameter.Value.Contains('*') ? ".+" : "[^/]+");
        return $@"^{path}(\?|$)";
    }
}
