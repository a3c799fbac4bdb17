using System.Diagnostics.Metrics;
using RaftStore.Server.Telemetry;

namespace RaftStore.Server.Tests.Telemetry;

public sealed class PrometheusExporterTests : IDisposable
{
    private readonly Meter _meter = new("test");
    private readonly PrometheusExporter _exporter;

    public PrometheusExporterTests() => _exporter = new PrometheusExporter(_meter);

    public void Dispose()
    {
        _exporter.Dispose();
        _meter.Dispose();
    }

    [Fact]
    public void Counter_NeverRaised_IsZero()
    {
        _meter.CreateCounter<long>("a_total", description: "Help.");

        Assert.Equal("# HELP a_total Help.\n# TYPE a_total counter\na_total 0\n", _exporter.Scrape());
    }

    [Fact]
    public async Task Scrape_WhileSeriesAreAdded_Succeeds()
    {
        for (int round = 0; round < 100; round++)
        {
            using Meter meter = new("race");
            using PrometheusExporter exporter = new(meter);
            Counter<long> counter = meter.CreateCounter<long>("a_total");
            Task adding = Task.Run(() =>
                Enumerable
                    .Range(0, 1000)
                    .ToList()
                    .ForEach(i => counter.Add(1, new KeyValuePair<string, object?>("i", i)))
            );
            while (!adding.IsCompleted)
            {
                exporter.Scrape();
                await Task.Yield();
            }

            Assert.Equal(1000, exporter.Scrape().Count(character => character == '{'));
        }
    }

    [Fact]
    public void Counter_WithTags_HasOneSeriesForEachAndEscapesThem()
    {
        Counter<long> counter = _meter.CreateCounter<long>("a_total");
        foreach (string value in new[] { "x", "\"\\\n", new string('x', 1) })
        {
            counter.Add(2, new KeyValuePair<string, object?>("label", value));
        }

        Assert.Equal(["""a_total{label="\"\\\n"} 2""", """a_total{label="x"} 4"""], Samples());
    }

    [Fact]
    public void Histogram_Values_AreCumulativeWithInclusiveBounds()
    {
        Histogram<double> histogram = _meter.CreateHistogram(
            "h",
            advice: new InstrumentAdvice<double> { HistogramBucketBoundaries = [0.5, 2] }
        );
        Array.ForEach([0.25, 0.5, 1, 3], histogram.Record);

        Assert.Equal(
            [
                """h_bucket{le="0.5"} 2""",
                """h_bucket{le="2"} 3""",
                """h_bucket{le="+Inf"} 4""",
                "h_sum 4.75",
                "h_count 4",
            ],
            Samples()
        );
    }

    [Fact]
    public void Gauge_EachScrape_ShowsOnlyWhatIsObservedNow()
    {
        Queue<Measurement<double>[]> observations = new([
            [new(3)],
            [new(1)],
            [],
        ]);
        _meter.CreateObservableGauge<double>("g", () => observations.Dequeue());

        Assert.Equal(["g 3"], Samples());
        Assert.Equal(["g 1"], Samples());
        Assert.Empty(Samples());
    }

    [Fact]
    public void Instrument_OfAnotherMeterWithTheSameName_IsIgnored()
    {
        using Meter other = new(_meter.Name);
        other.CreateCounter<long>("a_total").Add(1);

        Assert.Empty(_exporter.Scrape());
    }

    [Fact]
    public void Record_KnownSeries_AllocatesNothing()
    {
        Histogram<double> histogram = _meter.CreateHistogram("h", advice: RequestTelemetry.LatencyBuckets);
        long before = 0;
        for (int i = 0; i < 100; i++)
        {
            before = i == 1 ? GC.GetAllocatedBytesForCurrentThread() : before;
            histogram.Record(i, new("route", "key"), new("method", "GET"));
        }

        Assert.Equal(before, GC.GetAllocatedBytesForCurrentThread());
    }

    private string[] Samples() => [.. _exporter.Scrape().Split('\n').Where(line => line is [not '#', ..])];
}
