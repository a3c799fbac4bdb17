using System.Diagnostics;
using System.Diagnostics.Metrics;

namespace RaftStore.Client;

/// <summary>
/// The client's traces and metrics. Subscribe with <c>AddSource(RaftStoreTelemetry.Name)</c> and
/// <c>AddMeter(RaftStoreTelemetry.Name)</c>.
/// </summary>
/// <remarks>
/// Each request is one span, retries included. The trace context is sent to the server. Spans and metrics name the
/// operation, never a key.
/// </remarks>
public static class RaftStoreTelemetry
{
    /// <summary>The name of the <see cref="ActivitySource"/>, the <see cref="Meter"/> and the log category.</summary>
    public const string Name = "RaftStore.Client";

    private const string OperationTag = "db.operation.name";

    private static readonly ActivitySource Source = new(Name);
    private static readonly Meter Meter = new(Name);

    private static readonly Histogram<double> Duration = Meter.CreateHistogram(
        "raftstore.client.operation.duration",
        "s",
        "Time from the start of a request to its response, retries included.",
        tags: null,
        new InstrumentAdvice<double>
        {
            HistogramBucketBoundaries =
            [
                0.0005,
                0.001,
                0.0025,
                0.005,
                0.01,
                0.025,
                0.05,
                0.1,
                0.25,
                0.5,
                1,
                2.5,
                5,
                10,
            ],
        }
    );

    private static readonly Counter<long> Retries = Meter.CreateCounter<long>(
        "raftstore.client.retries",
        "{attempt}",
        "Attempts after a request's first."
    );

    internal static Counter<long> BreakerTrips { get; } =
        Meter.CreateCounter<long>(
            "raftstore.client.breaker.trips",
            "{trip}",
            "How often a node's circuit breaker opened."
        );

    internal static Counter<long> LeasesLost { get; } =
        Meter.CreateCounter<long>(
            "raftstore.client.leases.lost",
            "{lease}",
            "Locks and leases that ended before they were released."
        );

    /// <summary>
    /// Whether tracing is enabled. With tracing, gets are not batched, so that each get has its own span in its
    /// caller's trace.
    /// </summary>
    internal static bool IsTraced => Source.HasListeners();

    /// <summary>
    /// Starts a span; null without a listener. The client's own requests, such as renewals, are not traced.
    /// </summary>
    internal static Activity? Start(ApiRequest request) =>
        request.IsBackground
            ? null
            : Source
                .StartActivity(request.Operation, ActivityKind.Client)
                ?.SetTag("db.system.name", "raftstore")
                .SetTag(OperationTag, request.Operation);

    /// <param name="error">Null if the request succeeded.</param>
    internal static void End(Activity? activity, ClientCall call, TimeSpan elapsed, string? error)
    {
        KeyValuePair<string, object?> operation = new(OperationTag, call.Request.Operation);
        if (call.Attempts > 1)
        {
            Retries.Add(call.Attempts - 1, operation);
        }

        if (error is null)
        {
            Duration.Record(elapsed.TotalSeconds, operation);
        }
        else
        {
            Duration.Record(elapsed.TotalSeconds, operation, new("error.type", error));
            activity?.SetTag("error.type", error).SetStatus(ActivityStatusCode.Error);
        }

        activity
            ?.SetTag("server.address", call.Node?.Address.Host)
            .SetTag("server.port", call.Node?.Address.Port)
            .SetTag("raftstore.attempts", call.Attempts);
    }
}
