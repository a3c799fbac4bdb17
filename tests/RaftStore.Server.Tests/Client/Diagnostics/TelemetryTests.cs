using System.Collections.Concurrent;
using System.Diagnostics;
using System.Diagnostics.Metrics;
using RaftStore.Client.Tests.Fakes;

namespace RaftStore.Client.Tests.Diagnostics;

/// <summary>A listener affects every client of the process, so these tests run alone.</summary>
[CollectionDefinition(nameof(TelemetryTests), DisableParallelization = true)]
[Collection(nameof(TelemetryTests))]
public sealed class TelemetryTests
{
    [Fact]
    public async Task Get_Retried_IsOneSpanThatTheServerContinuesAndIsMeasured()
    {
        using Activity parent = new Activity("test").Start();
        (ConcurrentQueue<Activity> spans, ConcurrentQueue<string> measured) = ([], []);
        using ActivityListener traces = new()
        {
            ShouldListenTo = source => source.Name == RaftStoreTelemetry.Name,
            Sample = (ref options) =>
                options.Parent.TraceId == parent.TraceId
                    ? ActivitySamplingResult.AllDataAndRecorded
                    : ActivitySamplingResult.None,
            ActivityStopped = spans.Enqueue,
        };
        ActivitySource.AddActivityListener(traces);
        using MeterListener metrics = new()
        {
            InstrumentPublished = (instrument, listener) => listener.EnableMeasurementEvents(instrument),
        };
        metrics.SetMeasurementEventCallback<double>((instrument, _, _, _) => Note(instrument));
        metrics.SetMeasurementEventCallback<long>((instrument, _, _, _) => Note(instrument));
        metrics.Start();
        using ScriptedServer server = new(
            (_, before) => before == 0 ? Reply.Problem(503, "no-leader", null) : Reply.Value("v", 1)
        );
        await using RaftStoreClient client = Clients.Default([server.Endpoint]);

        await client.GetAsync("k");

        Activity span = Assert.Single(spans);
        Assert.Equal(("get", 2), (span.OperationName, span.GetTagItem("raftstore.attempts")));
        Assert.All(server.Requests, request => Assert.Equal(span.Id, request.Headers["traceparent"]));
        Assert.Equal(["raftstore.client.retries", "raftstore.client.operation.duration"], measured);

        void Note(Instrument instrument)
        {
            if (instrument.Meter.Name == RaftStoreTelemetry.Name && Activity.Current?.TraceId == parent.TraceId)
            {
                measured.Enqueue(instrument.Name);
            }
        }
    }
}
