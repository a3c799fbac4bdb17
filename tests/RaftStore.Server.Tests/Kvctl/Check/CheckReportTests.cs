using System.Text.Json;
using System.Xml.Linq;
using RaftStore.Kvctl.Check;
using RaftStore.Verification;
using RaftStore.Verification.Operations;

namespace RaftStore.Kvctl.Tests.Check;

public sealed class CheckReportTests
{
    private const long Second = CheckRun.UnitsPerSecond;

    [Fact]
    public void Gap_AtStartOrEnd_IsCounted()
    {
        Assert.Equal((3 * Second, 9 * Second), Summary([Put("a", 1), Put("b", 3), Put("c", 9)], 10).LongestGap);
        Assert.Equal((0, 5 * Second), Summary([Put("a", 5), Put("b", 6)], 7).LongestGap);
        Assert.Equal(
            (1 * Second, 20 * Second),
            Summary([Put("a", 1), Put("b", 2) with { Outcome = OperationOutcome.Unknown }], 20).LongestGap
        );
    }

    [Fact]
    public void Charts_EarlyPause_KeepsItsLabelOffTheTitle()
    {
        XElement svg = XElement.Parse(
            CheckCharts.Svg(Summary([.. Enumerable.Range(2, 58).Select(second => Put($"v{second}", second))], 60))
        );
        XElement title = svg.Elements("text").Single(text => text.Value == "Operations per second");
        XElement label = svg.Elements("text").Single(text => text.Value.StartsWith("longest time"));

        // A letter takes about 7 pixels, and 8 in bold. The label is centered.
        double titleEnd = (double)title.Attribute("x")! + (8 * title.Value.Length);
        double labelStart = (double)label.Attribute("x")! - (3.5 * label.Value.Length);
        Assert.True(titleEnd < labelStart, $"The title ends at {titleEnd}, and the label starts at {labelStart}.");
    }

    [Fact]
    public void Page_HostileNames_AreEscaped()
    {
        CheckSummary summary = Summary(
            [
                Put("a", 1),
                Put("b", 2) with
                {
                    Outcome = OperationOutcome.Unknown,
                },
                Put("c", 3) with
                {
                    Outcome = OperationOutcome.NotApplied,
                    Changed = false,
                },
            ],
            10
        );
        string page = CheckReport.ToPage(summary);

        Assert.Contains("linearizable, and all nodes have the same state", page);
        Assert.Contains("pause &lt;n1&gt;, 2.0 s to 4.0 s", page);
        Assert.Contains("kvctl check --report &lt;x&gt;", page);
        Assert.Contains("1 without a response</title>", page);
        Assert.Contains("longest time without a write: 9000 ms", page);
        Assert.DoesNotContain("<n1>", page);
        Assert.DoesNotContain("<script", page, StringComparison.OrdinalIgnoreCase);
        XElement.Parse(CheckCharts.Svg(summary));
    }

    [Fact]
    public void Page_ElectionDuringTheRun_ShowsWhoLed()
    {
        CheckSummary summary = Summary([Put("a", 1)], 10) with
        {
            Leaders = [new("n<1>", 4, 0), new("n2", 6, 5 * Second)],
        };
        string page = CheckReport.ToPage(summary);

        XElement.Parse(CheckCharts.Svg(summary));
        Assert.Contains("n2 leads term 6 from 5.0 s", page);
        Assert.Contains("<b>1</b><span>elections</span>", page);
        Assert.Contains("leaders: n<1>, n2\n", CheckReport.ToText(summary));
        Assert.Contains("""{"name":"n2","term":6,"fromMs":5000}""", CheckReport.ToJson(summary));
        Assert.DoesNotContain("n<1>", page);
    }

    [Fact]
    public void Page_FailedRequests_ExplainsWhyThatIsAllowed()
    {
        Operation read = Put("a", 2) with { Kind = OperationKind.Get, Outcome = OperationOutcome.NotApplied };

        Assert.Contains("Not every request succeeded", CheckReport.ToPage(Summary([Put("a", 1), read], 10)));
        Assert.DoesNotContain("Not every request succeeded", CheckReport.ToPage(Summary([Put("a", 1)], 10)));
        Assert.Contains("Linearizable means", CheckReport.ToPage(Summary([Put("a", 1)], 10)));
    }

    [Fact]
    public void Charts_Axis_HasRoundNumbers()
    {
        string svg = CheckCharts.Svg(Summary([.. Enumerable.Range(0, 6233).Select(i => Put($"v{i}", 1))], 10));

        Assert.Contains(">10,000</text>", svg);
        Assert.Contains(">5,000</text>", svg);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(30)]
    [InlineData(7_200)]
    public void Charts_OfAnyDuration_AreWellFormedAndBounded(int seconds)
    {
        string svg = CheckCharts.Svg(
            Summary([.. Enumerable.Range(0, seconds * 2).Select(i => Put($"v{i}", i / 2))], seconds)
        );
        XElement.Parse(svg);
        Assert.InRange(svg.Length, 500, 120_000);
    }

    [Fact]
    public void States_DifferentOrUnknown_AreNoSuccess()
    {
        CheckSummary good = Summary([Put("a", 1)], 2);
        CheckSummary differ = good with
        {
            States = new StateComparison(
                false,
                7,
                new Dictionary<string, string> { ["n1"] = "aa", ["n2"] = "bb" },
                null
            ),
        };
        Assert.Equal(("states-differ", false), (differ.Verdict, differ.IsSuccess));
        Assert.Contains("the nodes have different states", CheckReport.ToText(differ));
        Assert.Contains("<code>bb</code>", CheckReport.ToPage(differ));
        CheckSummary unknown = good with
        {
            States = new StateComparison(null, 0, new Dictionary<string, string>(), "n2 does not respond"),
        };
        Assert.Equal(("states-unknown", false), (unknown.Verdict, unknown.IsSuccess));
        Assert.Contains("n2 does not respond", CheckReport.ToText(unknown));
        CheckSummary undecided = good with
        {
            Result = good.Result with { Verdict = Verdict.GaveUp, KeysGivenUp = ["k"] },
        };
        Assert.Equal(("undecided", false), (undecided.Verdict, undecided.IsSuccess));
        Assert.Contains("took too long for k", CheckReport.ToPage(undecided));
    }

    [Fact]
    public void Faults_OneFailed_IsInTheVerdict()
    {
        CheckSummary summary = Summary([Put("a", 1)], 2) with { HasFailedFaults = true };

        Assert.Contains("same state; but some faults could not be started or ended", CheckReport.ToText(summary));
    }

    [Fact]
    public void Faults_RequestedButMissing_AreInTheVerdict()
    {
        CheckSummary calm = Summary([Put("a", 1)], 2) with { Faults = [] };

        Assert.Equal(("linearizable", true), (calm.Verdict, calm.IsSuccess));
        Assert.StartsWith(
            "linearizable, and all nodes have the same state; but none of the requested faults happened\n",
            CheckReport.ToText(calm)
        );
        Assert.Contains("same state; but none of the requested faults happened</span></h1>", CheckReport.ToPage(calm));
        Assert.Contains("None of the requested faults happened: pause.", CheckReport.ToJson(calm));
        CheckSummary unasked = calm with { Options = calm.Options with { Faults = [] } };
        Assert.DoesNotContain("requested faults", CheckReport.ToText(unasked));
    }

    [Fact]
    public void Json_Violation_HasItsOperations()
    {
        Operation stale = Put("x", 6) with
        {
            Kind = OperationKind.Get,
            Value = "a",
            InvokedAt = 6 * Second,
            Changed = false,
        };
        JsonElement json = JsonSerializer.Deserialize<JsonElement>(
            CheckReport.ToJson(Summary([Put("a", 1), Put("b", 3), stale], 10))
        );
        Assert.Equal("not-linearizable", json.Text("verdict"));
        Assert.Contains("found 'a'", json.GetProperty("violations")[0].Text("text"));
        Assert.Equal(3, json.GetProperty("operations").GetInt32());
    }

    private static Operation Put(string value, int second) =>
        new()
        {
            Client = 1,
            Kind = OperationKind.Put,
            Key = "k",
            Value = value,
            InvokedAt = (second * Second) - 1000,
            CompletedAt = second * Second,
            Outcome = OperationOutcome.Ok,
            Changed = true,
        };

    private static CheckSummary Summary(Operation[] history, int seconds) =>
        new CheckSummary
        {
            Options = new CheckRunOptions
            {
                Duration = TimeSpan.FromSeconds(seconds),
                Faults = [FaultKind.Pause],
                Seed = 1,
                Clients = 1,
                Keys = 1,
                Rate = 0,
                RequestTimeout = TimeSpan.FromSeconds(2),
                ReportPath = "r.html",
                Prefix = "check/x/",
                CommandLine = "kvctl check --report <x>",
            },
            Nodes = [new CheckTargetNode("<n1>", new Uri("http://127.0.0.1:1"))],
            Version = "0",
            StartedUtc = DateTime.UnixEpoch,
            DurationUs = seconds * Second,
            History = history,
            Faults = [new FaultInterval(FaultKind.Pause, "<n1>", 2 * Second, 4 * Second)],
            Result = LinearizabilityChecker.Check(history),
            States = new StateComparison(true, 7, new Dictionary<string, string> { ["<n1>"] = "aa" }, null),
            Problems = [],
        }.WithGap();
}
