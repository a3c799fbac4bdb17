using System.Text.Json;
using System.Text.RegularExpressions;
using System.Xml.Linq;

namespace RaftStore.VersusEtcd.Tests;

public sealed class ReportTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("raftstore-report-");

    [Fact]
    public void Table_SeveralRounds_ShowsMediansAndRatio()
    {
        string page = Write([
            Puts("RaftStore", 9000),
            Puts("RaftStore", 100),
            Puts("RaftStore", 3000),
            Puts("etcd", 1000),
            Puts("etcd", 3000),
        ]);

        Assert.Contains("| put | 64 | 3,000 | 2,000 | 1.50 |", page);
    }

    [Fact]
    public void Table_WithoutEtcd_HasNoRatio()
    {
        string page = Write([Puts("RaftStore", 3000)]);

        Assert.Contains("| workload | clients | RaftStore ops/s | RaftStore p99 ms | RaftStore CPU µs/op |\n", page);
        Assert.Contains("| put | 64 | 3,000 | – | – |\n", page);
    }

    [Fact]
    public void Table_FigureOfOneStoreMissing_HasNoRatio()
    {
        string page = Write([
            new(Scenario.Rate, "RaftStore", "put", 8000, new() { [Metric.OpsPerSecond] = 8000, [Metric.P50Ms] = 2 }),
            new(Scenario.Rate, "etcd", "put", 8000, new() { [Metric.OpsPerSecond] = 4000 }),
        ]);

        Assert.Contains("| 8,000 | 8,000 | 4,000 | 2.00 | 2.00 | – | – |", page);
    }

    [Fact]
    public void Page_FailedRun_SaysSoAndKeepsNoOldPlot()
    {
        Write(EveryScenario());
        string page = Write(
            [new(Scenario.Empty, "RaftStore", "put", 1, new() { [Metric.Errors] = 7 })],
            isComplete: false
        );

        Assert.Contains("The run failed", page);
        Assert.Contains("RaftStore 7.", page);
        Assert.Empty(_directory.GetFiles("*.svg"));
    }

    [Fact]
    public void Plots_EveryScenario_AreLinkedSmallSvgFiles()
    {
        string[] linked =
        [
            .. Regex.Matches(Write(EveryScenario()), @"\((\S+\.svg)\)").Select(match => match.Groups[1].Value),
        ];

        Assert.Equal(7, linked.Length);
        Assert.All(linked.Select(Read), svg =>
        {
            Assert.Equal(XName.Get("svg", "http://www.w3.org/2000/svg"), XElement.Parse(svg).Name);
            Assert.Contains("etcd", svg);
            Assert.InRange(svg.Length, 1, 40_000);
        });
    }

    [Fact]
    public void Json_ReadBack_GivesTheSamePage()
    {
        string page = Write(EveryScenario());

        Report.Write(JsonSerializer.Deserialize<Results>(Read("results.json"), Results.Json)!, _directory.FullName);

        Assert.Equal(page, Read(Report.PageName));
    }

    [Fact]
    public void Table_StoreFailedInOneRound_ShowsTheFailureInsteadOfTheOtherRounds()
    {
        Sample fleet = new(Scenario.Agents, "RaftStore", "agents", 10000, new() { [Metric.CpuMsPerSecond] = 300 });

        string page = Write(
            [fleet, fleet with { Store = "etcd" }, fleet with { Store = "etcd", Values = [], Failure = "No leader." }],
            part: Part.Fleet
        );

        Assert.Contains("| 10,000 | 300 | failed | – |", page);
        Assert.Contains("**etcd failed** at agents 10,000: No leader.", page);
    }

    [Fact]
    public void Parts_WrittenInTurn_KeepEachOthersFilesAndLinkToThem()
    {
        Dictionary<Part, string> pages = Enumerable
            .Reverse(Enum.GetValues<Part>())
            .ToDictionary(part => part, part => Write(EveryScenario(), part: part));

        Assert.All(pages, page => Assert.Equal(page.Value, Read(Report.PageOf(page.Key))));
        IEnumerable<string> linked = pages
            .Values.SelectMany(page => Regex.Matches(page, @"\]\((\S+)\)"))
            .Select(match => match.Groups[1].Value);
        Assert.Equal(_directory.GetFiles().Select(file => file.Name).Order(), linked.Append(Report.PageName).Order());
    }

    public void Dispose() => _directory.Delete(recursive: true);

    private static Sample Puts(string store, double rate) =>
        new(Scenario.Empty, store, "put", 64, new() { [Metric.OpsPerSecond] = rate });

    private static List<Sample> EveryScenario() =>
        [
            .. from scenario in Enum.GetValues<Scenario>()
            from store in new[] { "RaftStore", "etcd" }
            from size in new[] { 0, 10, 1000 }
            select new Sample(
                scenario,
                store,
                "put",
                size,
                Report.MetricsOf(scenario).ToDictionary(metric => metric, _ => size + 0.5)
            ),
        ];

    private string Read(string name) => File.ReadAllText(Path.Combine(_directory.FullName, name));

    private string Write(List<Sample> samples, bool isComplete = true, Part part = Part.Busy)
    {
        StoreInfo[] stores =
        [
            .. samples
                .Select(sample => sample.Store)
                .Distinct()
                .Select(name => new StoreInfo(name, $"{name} 1.0", "--name n0")),
        ];
        Report.Write(
            new(new(2026, 1, 2), "2 cores", new(1000, [64], [8000], [1], 3, 1.5), stores, samples, isComplete)
            {
                Part = part,
            },
            _directory.FullName
        );
        return Read(Report.PageOf(part));
    }
}
