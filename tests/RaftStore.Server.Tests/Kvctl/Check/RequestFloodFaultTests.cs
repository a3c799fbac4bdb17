using System.Diagnostics;
using RaftStore.Client;
using RaftStore.Kvctl.Check;

namespace RaftStore.Kvctl.Tests.Check;

public sealed class RequestFloodFaultTests
{
    [Theory]
    [InlineData(true, true, "was refused, but was applied")]
    [InlineData(false, false, "was acknowledged, but is lost")]
    [InlineData(true, false, null)]
    [InlineData(false, true, null)]
    public async Task Evaluate_ResponseAndKey_MustAgree(bool isRefused, bool exists, string? violation)
    {
        using CancellationTokenSource stop = new();
        string key = Convert.ToBase64String("check/x/c/flood/1"u8);
        string item = $$"""{"key":"{{key}}","value":"","createRevision":2,"modRevision":2,"version":1}""";
        using ScriptedServer server = new(request =>
        {
            stop.Cancel();
            return request.Method == "GET" ? Reply.Lines(exists ? [item] : [])
                : isRefused ? Reply.Problem(429, "rate-limited", "not-applied")
                : Reply.Json(200, "{}");
        });
        CheckRunOptions options = new()
        {
            Duration = TimeSpan.FromMinutes(1),
            Faults = [FaultKind.Flood],
            Seed = 1,
            Clients = 1,
            Keys = 1,
            Rate = 0,
            RequestTimeout = TimeSpan.FromSeconds(30),
            ReportPath = "r.html",
            Prefix = "check/x/",
            CommandLine = "kvctl check",
        };
        RequestFloodFault flood = new(options, Stopwatch.StartNew()) { WritersPerNode = 1, ReadersPerNode = 0 };
        using RaftStoreClient client = new(
            new RaftStoreClientOptions { Endpoints = [server.Endpoint], DiscoverMembers = false }
        );

        await flood.RunAsync(new CheckTargetNode("n1", server.Endpoint), stop.Token);
        CoordinationResult result = await flood.EvaluateAsync(client, new CoordinationResult([], [], []));

        Assert.Equal(violation, result.RuleViolations.SingleOrDefault()?.Title);
        Assert.Empty(result.Unchecked);
        Assert.Contains(("floodWritesRefused", "flood writes refused", isRefused ? 1 : 0), result.Counts);
    }
}
