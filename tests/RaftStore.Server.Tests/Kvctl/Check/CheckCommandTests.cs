using System.Text.Json;
using RaftStore.Kvctl.Tests.Fakes;

namespace RaftStore.Kvctl.Tests.Check;

public sealed class CheckCommandTests : IDisposable
{
    /// <summary>
    /// A run that ends after a number of operations does as much on a busy machine as on an idle one.
    /// </summary>
    private static readonly string[] ShortRun =
    [
        "--duration",
        "1h",
        "--clients",
        "4",
        "--max-operations",
        "100",
        "--request-timeout",
        "1m",
    ];

    private readonly string _report = Path.Combine(Path.GetTempPath(), $"raftstore-check-{Guid.NewGuid():n}.html");

    public void Dispose() => File.Delete(_report);

    [Theory]
    [InlineData("--chaos fire", "--chaos 'fire'")]
    [InlineData("--chaos kill,", "--chaos ''")]
    [InlineData("--clients 0", "--clients 0")]
    [InlineData("--keys 1001", "--keys 1001")]
    [InlineData("--rate=-1", "--rate -1")]
    [InlineData("--duration soon", "--duration 'soon'")]
    [InlineData("--request-timeout 0s", "--request-timeout '0s'")]
    [InlineData("--chaos kill --cluster-script nowhere.sh", "nowhere.sh")]
    [InlineData("--report nowhere/at/all.html", "nowhere/at/all.html")]
    public async Task Check_BadArguments_ExitsWith2(string arguments, string named)
    {
        Shell.Ran ran = await Shell.RunAsync([ScriptedServer.RefusingEndpoint()], ["check", .. arguments.Split(' ')]);

        ran.AssertReports(2, named);
    }

    [Fact]
    public async Task Check_NoNode_ExitsWith4()
    {
        Shell.Ran ran = await Shell.RunAsync([ScriptedServer.RefusingEndpoint()], "check", "--report", _report);

        Assert.Equal(4, ran.Code);
    }

    // Defect: it ran, was refused everything, and then waited for a minute.
    [Fact]
    public Task Check_NoLeader_ExitsWith4BeforeSendingAnything() =>
        ShortRuns.RepeatAsync(async time =>
        {
            int writes = 0;
            using ScriptedServer server = new(request =>
            {
                writes += request.Method == "PUT" ? 1 : 0;
                return Reply.Json(
                    200,
                    """{"clusterId":"c","leader":null,"members":[{"id":"1","name":"n1","client":"http://127.0.0.1:1"}]}"""
                );
            });

            Shell.Ran ran = await Shell.RunAsync(
                server,
                "check",
                "--duration",
                "1s",
                "--timeout",
                ShortRuns.Text(time * 5),
                "--report",
                _report
            );
            if (server.Requests.Count < 2 || ran.Error.Contains("in time"))
            {
                // If check never asks again while it waits for an election, the test fails.
                return false;
            }

            Assert.Equal((4, 0), (ran.Code, writes));
            Assert.Contains("there is no leader", ran.Error);
            Assert.Contains("kvctl status", ran.Error);
            return true;
        });

    [Fact]
    public async Task Check_FaultInjectionOff_ExitsWith2BeforeSendingAnything()
    {
        using FaultyStore store = new(_ => false);
        Shell.Ran ran = await Shell.RunAsync([store.Endpoint], "check", "--chaos", "partition", "--report", _report);

        ran.AssertReports(2, "--enable-fault-injection");
        Assert.Equal(0, store.Keys);
    }

    [Fact]
    public async Task Check_NoRequestedFaultHappens_ExitsWith4()
    {
        using FaultyStore store = new(_ => false);
        Shell.Ran ran = await Shell.RunAsync(
            [store.Endpoint],
            "check",
            "--duration",
            "300ms",
            "--rate",
            "100",
            "--chaos",
            "kill",
            "--cluster-script",
            "/usr/bin/false",
            "--report",
            _report
        );

        Assert.Equal(4, ran.Code);
        Assert.Contains("none of the requested faults happened", ran.Text);
    }

    // Defect: it stopped sending silently, and reported the rest of the run as a time without a write.
    [Fact]
    public async Task Check_MaxOperationsReached_EndsAndSaysSo()
    {
        using FaultyStore store = new(_ => false);
        Shell.Ran ran = await Shell
            .RunAsync(
                [store.Endpoint],
                "check",
                "--duration",
                "1h",
                "--clients",
                "4",
                "--max-operations",
                "200",
                "--report",
                _report
            )
            .WaitAsync(TimeSpan.FromMinutes(5));

        ran.AssertOk();
        Assert.Contains("with 200 operations", ran.Text);
    }

    [Fact]
    public async Task Check_ReportToStandardOutput_PrintsTheSummaryToStandardError()
    {
        using FaultyStore store = new(_ => false);

        Shell.Ran ran = await Shell.RunAsync([store.Endpoint], ["check", .. ShortRun, "--report", "-"]);

        ran.AssertReports(0, "Report: -\n");
        Assert.EndsWith("</html>", ran.Text.TrimEnd());
    }

    [Fact]
    public async Task Check_CorrectStore_ExitsWith0AndDeletesItsKeys()
    {
        using FaultyStore store = new(_ => false);
        Shell.Ran ran = await Shell.RunAsync(
            [store.Endpoint],
            "check",
            "--duration",
            "1h",
            "--max-operations",
            "300",
            "--clients",
            "4",
            "--rate",
            "200",
            "--seed",
            "3",
            "--report",
            _report,
            "-o",
            "json"
        );

        ran.AssertOk();
        JsonElement json = JsonSerializer.Deserialize<JsonElement>(ran.Output);
        Assert.Equal("linearizable", json.Text("verdict"));
        Assert.True(json.GetProperty("answered").GetInt32() > 50, ran.Text);
        Assert.Equal("aa", json.GetProperty("stateHash").Text("n1"));
        Assert.Contains("linearizable, and all nodes have the same state", await File.ReadAllTextAsync(_report));
        Assert.Contains("succeeded, ", ran.Error);
        Assert.Equal(0, store.Keys);
    }

    // Defect: a repeated revision only ended the watch, so the check passed.
    [Theory]
    [InlineData(0, "the watch missed revision")]
    [InlineData(2, "the watch showed revision")]
    public async Task Check_WatchMissesOrRepeatsWrites_ExitsWith6(int copies, string error)
    {
        using FaultyStore store = new(_ => false) { CopiesOfTenthChange = copies };
        Shell.Ran ran = await Shell.RunAsync(
            [store.Endpoint],
            "check",
            "--duration",
            "1h",
            "--clients",
            "4",
            "--max-operations",
            "500",
            "--report",
            _report
        );

        Assert.Equal(6, ran.Code);
        Assert.StartsWith("linearizable, but a watch missed a write", ran.Text);
        Assert.Contains(error, ran.Text);
    }

    [Fact]
    public async Task Check_VoterWithoutAddress_LeavesStatesNotCompared()
    {
        using FaultyStore store = new(_ => false, """{"id":"2","name":"n2","role":"voter"}""");
        Shell.Ran ran = await Shell.RunAsync(
            [store.Endpoint],
            ["check", .. ShortRun, "--report", _report, "-o", "json"]
        );

        Assert.True(ran.Code == 6, ran.Error + ran.Text);
        JsonElement json = JsonSerializer.Deserialize<JsonElement>(ran.Output);
        Assert.Equal("states-unknown", json.Text("verdict"));
        Assert.Contains(json.Items("troubles"), problem => problem.GetString()!.StartsWith("n2 is left out"));
        string page = await File.ReadAllTextAsync(_report);
        Assert.Contains("n2 is left out", page);
        Assert.DoesNotContain("have the same state", page);
    }

    [Fact]
    public async Task Check_LearnerWithoutAddress_IsNamed()
    {
        using FaultyStore store = new(_ => false, """{"id":"2","name":"n2","role":"learner"}""");
        Shell.Ran ran = await Shell.RunAsync([store.Endpoint], ["check", .. ShortRun, "--report", _report]);

        ran.AssertOk();
        Assert.StartsWith("linearizable, and all voters have the same state", ran.Text);
        Assert.Contains("n2, a learner, is left out", ran.Text);
        Assert.Contains("n2, a learner, is left out", await File.ReadAllTextAsync(_report));
    }

    [Fact]
    public async Task Check_LearnerWithAnotherState_ExitsWith6()
    {
        using ScriptedServer learner = new(request =>
            request.Target.StartsWith("/v1/status")
                ? Reply.Json(
                    200,
                    """{"name":"n2","appliedIndex":7,"version":"0","stateHash":{"index":7,"hash":"bb"}}"""
                )
            : request.Method == "GET" ? Reply.Json(404, "{}", "RaftStore-Revision: 0")
            : Reply.Problem(503, "no-leader", "not-applied")
        );
        using FaultyStore store = new(
            _ => false,
            $$"""{"id":"2","name":"n2","role":"learner","client":"{{learner.Endpoint.GetLeftPart(UriPartial.Authority)}}"}"""
        );
        Shell.Ran ran = await Shell.RunAsync(
            [store.Endpoint],
            ["check", .. ShortRun, "--report", _report, "-o", "json"]
        );

        Assert.True(ran.Code == 6, ran.Error + ran.Text);
        Assert.Equal("bb", JsonSerializer.Deserialize<JsonElement>(ran.Output).GetProperty("stateHash").Text("n2"));
    }

    [Fact]
    public async Task Check_UnsafeMemberName_IsRefused()
    {
        using ScriptedServer server = new(_ =>
            Reply.Json(
                200,
                """
                {"clusterId":"c","leader":"n1","term":1,"commitIndex":1,
                "members":[{"id":"1","name":"--help;","role":"voter","client":"http://127.0.0.1:1"}]}
                """
            )
        );
        Shell.Ran ran = await Shell.RunAsync([server.Endpoint], "check", "--report", _report);

        ran.AssertReports(2, "not a safe argument for a script");
    }

    [Fact]
    public async Task Check_Interrupted_ChecksWhatItRecorded()
    {
        using FaultyStore store = new(_ => false);
        using CancellationTokenSource interrupt = new();
        Task<Shell.Ran> running = Shell.RunAsync(
            [store.Endpoint],
            interrupt.Token,
            "check",
            "--duration",
            "10m",
            "--clients",
            "4",
            "--rate",
            "500",
            "--report",
            _report
        );
        await Task.WhenAny(store.Written, running);
        await interrupt.CancelAsync();
        Shell.Ran ran = await running;

        ran.AssertOk();
        Assert.Contains("interrupted after", ran.Text);
        Assert.Contains("interrupted after", await File.ReadAllTextAsync(_report));
        Assert.Equal(0, store.Keys);
    }

    [Fact]
    public async Task Check_InterruptedWhileWaitingForANode_StillReports()
    {
        using ScriptedServer deaf = new(Reply.Problem(503, "no-leader", "not-applied"));
        using FaultyStore store = new(
            _ => false,
            $$"""{"id":"2","name":"n2","role":"voter","client":"{{deaf.Endpoint.GetLeftPart(UriPartial.Authority)}}"}"""
        );
        Shell.Ran ran = await Shell.RunUntilAsync(
            [store.Endpoint],
            "waiting for n2",
            ["check", .. ShortRun, "--report", _report]
        );

        Assert.True(ran.Code == 6, ran.Error + ran.Text);
        Assert.Contains("check: waiting for n2 to serve reads", ran.Error);
        Assert.Contains("interrupted while waiting for n2 to serve reads", ran.Text);
        Assert.Contains("interrupted while waiting for n2 to serve reads", await File.ReadAllTextAsync(_report));
        Assert.Contains("could not be compared", ran.Text);
        Assert.Equal(0, store.Keys);
    }

    [Fact]
    public async Task Check_ScriptRefusesTheFirstFault_ExitsWith2AndItsMessage()
    {
        Requires.Unix("its script is for bash");
        string script = Path.Combine(Path.GetTempPath(), $"raftstore-script-{Guid.NewGuid():n}.sh");
        await File.WriteAllTextAsync(script, "echo \"there is no cluster here ($1)\" >&2; exit 2");
        using FaultyStore store = new(_ => false);
        Shell.Ran ran = await Shell.RunAsync(
            [store.Endpoint],
            "check",
            "--duration",
            "10m",
            "--rate",
            "100",
            "--chaos",
            "kill",
            "--cluster-script",
            script,
            "--report",
            _report
        );
        File.Delete(script);

        ran.AssertReports(2, "there is no cluster here (kill)");
        Assert.Equal(0, store.Keys);
    }

    [Fact]
    public async Task Check_KeepKeys_LeavesThem()
    {
        using FaultyStore store = new(_ => false);
        Shell.Ran ran = await Shell.RunAsync(
            [store.Endpoint],
            ["check", .. ShortRun, "--keep-keys", "--report", _report]
        );

        ran.AssertOk();
        Assert.True(store.Keys > 0);
    }

    [Fact]
    public async Task Check_StaleReads_ExitWith6AndShowTheViolation()
    {
        using FaultyStore store = new(read => read % 40 == 0);
        Shell.Ran ran = await Shell.RunAsync(
            [store.Endpoint],
            "check",
            "--duration",
            "1h",
            "--max-operations",
            "1000",
            "--clients",
            "4",
            "--seed",
            "3",
            "--report",
            _report
        );

        Assert.True(ran.Code == 6, ran.Error + ran.Text);
        Assert.StartsWith("not linearizable", ran.Text);
        Assert.Contains("No order explains these", ran.Text);
        string page = await File.ReadAllTextAsync(_report);
        Assert.Contains("not linearizable", page);
        Assert.Contains("No order explains these", page);
        Assert.Contains(" piece\"", page);
        Assert.Contains("reads &#39;check/", page);
    }
}
