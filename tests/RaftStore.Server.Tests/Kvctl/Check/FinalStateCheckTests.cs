using System.Diagnostics;
using RaftStore.Kvctl.Check;
using RaftStore.Kvctl.Tests.Fakes;

namespace RaftStore.Kvctl.Tests.Check;

public sealed class FinalStateCheckTests
{
    [Fact]
    public async Task Run_SilentNode_EndsInTime()
    {
        using ScriptedServer silent = new(Reply.Silence);
        var clock = Stopwatch.StartNew();
        var error = new StringWriter();
        CheckRunOptions options = Options();
        using NodeConnection one = new(new CheckTargetNode("n1", silent.Endpoint), clock, options.RequestTimeout);
        NodeConnection[] nodes = [one];
        var finalReads = new FinalStateCheck(error, nodes);
        var reader = new CheckWorker(options, new CheckContext(options, nodes, clock), 1);

        // A request may take ten minutes, and nobody waits for its end.
        StateComparison states = await finalReads
            .RunAsync(reader, options.Keys, TimeSpan.FromMilliseconds(300), CancellationToken.None)
            .WaitAsync(TimeSpan.FromMinutes(2));

        Assert.Null(states.AreEqual);
        Assert.NotNull(states.Problem);
        Assert.Equal(["n1 did not serve reads again"], finalReads.Problems);
    }

    [Fact]
    public Task Run_RefusingNode_DoesNotDelayOthers() =>
        ShortRuns.RepeatAsync(async time =>
        {
            using ScriptedServer refusing = new(Reply.Problem(503, "no-leader", "not-applied"));
            using ScriptedServer well = new(Reply.Json(404, "{}", "RaftStore-Revision: 0"));
            var clock = Stopwatch.StartNew();
            var error = new StringWriter();
            CheckRunOptions options = Options();
            using NodeConnection one = new(new CheckTargetNode("n1", refusing.Endpoint), clock, options.RequestTimeout);
            using NodeConnection two = new(new CheckTargetNode("n2", well.Endpoint), clock, options.RequestTimeout);
            NodeConnection[] nodes = [one, two];
            var finalReads = new FinalStateCheck(error, nodes);
            var reader = new CheckWorker(options, new CheckContext(options, nodes, clock), 1);

            StateComparison states = await finalReads.RunAsync(reader, options.Keys, time * 3, CancellationToken.None);
            if (
                finalReads.Problems is ["n1, n2 did not serve reads again"]
                || !well.Requests.Any(request => request.Target == "/v1/status")
            )
            {
                return false;
            }

            Assert.Equal((null, "n1 does not respond"), (states.AreEqual, states.Problem));
            Assert.Equal(["n1 did not serve reads again"], finalReads.Problems);
            Assert.Equal(options.Keys, well.Requests.Count(request => request.Target.StartsWith("/v1/kv/")));
            Assert.Contains("waiting for n1 to serve reads", error.ToString());
            return true;
        });

    private static CheckRunOptions Options() =>
        new()
        {
            Duration = TimeSpan.FromSeconds(1),
            Faults = [],
            Seed = 1,
            Clients = 1,
            Keys = 3,
            Rate = 0,
            RequestTimeout = TimeSpan.FromMinutes(10),
            ReportPath = "r.html",
            Prefix = "check/x/",
            CommandLine = "kvctl check",
        };
}
