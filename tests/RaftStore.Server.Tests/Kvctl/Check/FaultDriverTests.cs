using System.Diagnostics;
using System.Text;
using RaftStore.Client;
using RaftStore.Kvctl.Check;
using RaftStore.Kvctl.Tests.Fakes;

namespace RaftStore.Kvctl.Tests.Check;

public sealed class FaultDriverTests : IDisposable
{
    private const string NoFaults =
        """{"to":[],"from":[],"stallLogMs":0,"tickFactor":1,"framesDropped":0,"framesDelayed":0}""";

    private readonly string _script = Path.Combine(Path.GetTempPath(), $"raftstore-script-{Guid.NewGuid():n}");

    public FaultDriverTests() => Requires.Unix("its script is for bash");

    public void Dispose()
    {
        File.Delete(_script);
        File.Delete(_script + ".done");
    }

    [Fact]
    public async Task Run_RefusedFaults_AreReportedAndNotCounted()
    {
        int changes = 0;
        using CancellationTokenSource stop = new();
        using ScriptedServer refusing = new(request =>
            request.Method == "POST" && Interlocked.Increment(ref changes) == 2
                ? StopAnd(stop, Reply.Problem(404, "not-found", null))
            : request.Method == "POST" ? Reply.Problem(404, "not-found", null)
            : Reply.Json(200, NoFaults)
        );
        using FaultDriver driver = await RunAsync(FaultKind.Stall, [refusing.Endpoint], stop);

        Assert.Empty(driver.Spans);
        Assert.Equal(2, driver.Problems.Count());
        Assert.All(driver.Problems, problem => Assert.StartsWith("stall n1 could not be done: ", problem));
    }

    [Fact]
    public async Task Run_PartitionAcceptedByOneNode_NamesIt()
    {
        using CancellationTokenSource stop = new();
        using ScriptedServer well = new(request =>
            request.Method == "POST" ? StopAnd(stop, Reply.Json(200, NoFaults)) : Reply.Json(200, NoFaults)
        );
        using ScriptedServer refusing = new(request =>
            request.Method == "POST" ? Reply.Problem(404, "not-found", null) : Reply.Json(200, NoFaults)
        );
        using FaultDriver driver = await RunAsync(FaultKind.Partition, [well.Endpoint, refusing.Endpoint], stop);

        Assert.EndsWith(" (only at n1)", Assert.Single(driver.Spans).What);
        Assert.Contains(" could not be done except at n1: ", Assert.Single(driver.Problems));
    }

    [Fact]
    public async Task Run_Zone_CutsOffAllOfItsNodes()
    {
        using CancellationTokenSource stop = new();
        using ScriptedServer node = new(request =>
            request.Method == "POST" ? StopAnd(stop, Reply.Json(200, NoFaults)) : Reply.Json(200, NoFaults)
        );
        using ScriptedServer second = new(Reply.Json(200, NoFaults));
        using ScriptedServer third = new(Reply.Json(200, NoFaults));
        using FaultDriver driver = await RunAsync(
            FaultKind.Zone,
            [node.Endpoint, second.Endpoint, third.Endpoint],
            stop
        );

        Assert.Equal("z0 (n1, n3)", Assert.Single(driver.Spans).What);
        Assert.Contains("\"to\":[\"n2\"]", Encoding.UTF8.GetString(third.Requests[0].Body));
    }

    [Fact]
    public async Task Run_ScriptFailsLater_CountsOnlyRealFaults()
    {
        await File.WriteAllTextAsync(
            _script,
            """[[ $1 == resume ]] && exit 0; [[ -e $0.done ]] && { echo "out of order" >&2; exit 1; }; touch "$0.done" """
        );
        using CancellationTokenSource stop = new();
        using FaultDriver driver = await RunAsync(
            FaultKind.Pause,
            [ScriptedServer.RefusingEndpoint()],
            stop,
            new InterruptingWriter("out of order", stop)
        );

        Assert.Null(driver.Refusal);
        Assert.Single(driver.Spans);
        Assert.Contains("out of order", driver.Problems.First());
    }

    [Fact]
    public async Task Run_FaultThatCannotBeEnded_IsReported()
    {
        await File.WriteAllTextAsync(_script, "echo \"no $1\" >&2; exit 1");
        using CancellationTokenSource stop = new();
        using StringWriter log = new();
        using FaultDriver driver = await RunAsync(FaultKind.Kill, [ScriptedServer.RefusingEndpoint()], stop, log);

        Assert.NotNull(driver.Refusal);
        string problem = Assert.Single(driver.Problems, problem => problem.StartsWith("kill n1 could not be undone"));
        Assert.Contains("no start", problem);
        Assert.Contains(problem, log.ToString());
    }

    private static Reply StopAnd(CancellationTokenSource stop, Reply reply)
    {
        stop.Cancel();
        return reply;
    }

    /// <summary>Runs until it is stopped or gives up.</summary>
    private async Task<FaultDriver> RunAsync(
        FaultKind kind,
        Uri[] endpoints,
        CancellationTokenSource stop,
        TextWriter? log = null
    )
    {
        var clock = Stopwatch.StartNew();
        var options = new CheckRunOptions
        {
            Duration = TimeSpan.FromMinutes(1),
            Faults = [kind],
            Seed = 1,
            Clients = 1,
            Keys = 1,
            Rate = 0,
            RequestTimeout = TimeSpan.FromSeconds(30),
            ReportPath = "r.html",
            Prefix = "check/x/",
            CommandLine = "kvctl check",
            NodeControl = new NodeControlScript(_script),
        };
        NodeConnection[] nodes =
        [
            .. endpoints.Select(
                (endpoint, i) =>
                    new NodeConnection(
                        new CheckTargetNode($"n{i + 1}", endpoint, Zone: $"z{i % 2}"),
                        clock,
                        options.RequestTimeout
                    )
            ),
        ];
        using RaftStoreClient client = new(
            new RaftStoreClientOptions
            {
                Endpoints = endpoints,
                DiscoverMembers = false,
                UnreachableRounds = 4,
                Timeout = Eventually.Deadline,
            }
        );
        FaultDriver driver = new(options, nodes, client, clock, log ?? TextWriter.Null) { Timers = new FastClock() };
        await driver.RunAsync(stop.Token).WaitAsync(TimeSpan.FromMinutes(3));
        Array.ForEach(nodes, node => node.Dispose());
        return driver;
    }
}
