using System.Diagnostics;
using System.Diagnostics.Metrics;
using Grpc.Core;
using Microsoft.AspNetCore.Http.Features;
using RaftStore.Server.Requests;

namespace RaftStore.Server.Telemetry;

/// <summary>
/// Records the metrics and the trace span of each request. Allocates nothing unless there is an
/// <see cref="ActivityListener"/>.
/// </summary>
internal sealed class RequestTelemetry
{
    /// <summary>The name of the server's <see cref="Meter"/> and <see cref="ActivitySource"/>.</summary>
    public const string SourceName = "RaftStore.Server";

    /// <summary>Histogram buckets from 100 µs to 10 s, in seconds.</summary>
    public static readonly InstrumentAdvice<double> LatencyBuckets = new()
    {
        HistogramBucketBoundaries =
        [
            0.0001,
            0.00025,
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
    };

    /// <summary>The source of all spans, both for requests and for the node's own work.</summary>
    public static readonly ActivitySource Source = new(SourceName, ServerVersion.Text);

    /// <summary>HTTP status codes, each boxed once.</summary>
    private static readonly object?[] BoxedStatus = new object?[1000];

    private readonly string _nodeName;
    private readonly Counter<long> _httpRequests;
    private readonly Histogram<double> _httpDuration;
    private readonly Counter<long> _grpcRequests;
    private readonly Histogram<double> _grpcDuration;
    private long _inFlight;

    /// <summary>Declares the instruments.</summary>
    public RequestTelemetry(Meter meter, ServerSettings settings)
    {
        _nodeName = settings.Name;
        meter.CreateObservableGauge<double>(
            "raftstore_http_requests_in_flight",
            () => Interlocked.Read(ref _inFlight),
            description: "Requests in progress, gRPC calls included."
        );
        _httpRequests = meter.CreateCounter<long>(
            "raftstore_http_requests_total",
            description: "Completed HTTP requests, by `route`, `method` (GET, HEAD, PUT, POST, PATCH, DELETE or other) and `status`."
        );
        _httpDuration = meter.CreateHistogram(
            "raftstore_http_request_duration_seconds",
            "s",
            "Time from an HTTP request's headers to the end of its response, by `route` and `method`.",
            advice: LatencyBuckets
        );
        _grpcRequests = meter.CreateCounter<long>(
            "raftstore_grpc_requests_total",
            description: "Completed gRPC calls, by `method` (such as etcdserverpb.KV/Put) and status `code` (such as OK)."
        );
        _grpcDuration = meter.CreateHistogram(
            "raftstore_grpc_request_duration_seconds",
            "s",
            "Time from a gRPC call's headers to its end, by `method`.",
            advice: LatencyBuckets
        );
    }

    /// <summary>The headers or trailers that hold a response's gRPC status; null if it has none.</summary>
    public static IHeaderDictionary? GrpcStatusOf(HttpContext context, out StatusCode code)
    {
        IHeaderDictionary headers = context.Response.Headers;
        IHeaderDictionary? fields =
            headers.GrpcStatus.Count > 0 ? headers : context.Features.Get<IHttpResponseTrailersFeature>()?.Trailers;
        if (int.TryParse(fields?.GrpcStatus.ToString(), CultureInfo.InvariantCulture, out int number))
        {
            code = (StatusCode)number;
            return fields;
        }

        code = context.RequestAborted.IsCancellationRequested ? StatusCode.Cancelled : StatusCode.Unknown;
        return null;
    }

    /// <summary>Records that a request has begun. Call <see cref="End"/> when the request ends.</summary>
    /// <returns>
    /// The request's span. Null if the endpoint is unmetered, or tracing has no listener. A span names the route
    /// pattern, never a key.
    /// </returns>
    public Activity? Begin(HttpContext context, ApiRequest request)
    {
        Interlocked.Increment(ref _inFlight);
        if (!Source.HasListeners() || request.Policy.IsUnmetered)
        {
            return null;
        }

        // If ASP.NET Core traces the request too, its span is the parent.
        IHeaderDictionary headers = context.Request.Headers;
        ActivityContext parent =
            Activity.Current is null
            && ActivityContext.TryParse(
                headers.TraceParent,
                headers.TraceState,
                isRemote: true,
                out ActivityContext remote
            )
                ? remote
                : default;
        if (request.Policy.IsGrpc)
        {
            return StartSpan(request.Policy.MetricName, parent)?.SetTag("rpc.system", "grpc");
        }

        string? route = (context.GetEndpoint() as RouteEndpoint)?.RoutePattern.RawText;
        string method = MethodOf(context);
        string name = route is null ? "HTTP" : $"{method} {route}";
        return StartSpan(name, parent)?.SetTag("http.request.method", method).SetTag("http.route", route);
    }

    /// <summary>Records that a request has ended.</summary>
    public void End(HttpContext context, ApiRequest request, TimeSpan elapsed, Activity? activity)
    {
        Interlocked.Decrement(ref _inFlight);
        if (request.Policy.IsGrpc)
        {
            GrpcStatusOf(context, out StatusCode code);
            KeyValuePair<string, object?> rpc = new("method", request.Policy.MetricName);
            _grpcRequests.Add(1, rpc, new("code", Enum.GetName(code)));
            _grpcDuration.Record(elapsed.TotalSeconds, rpc);
            activity
                ?.SetTag("rpc.grpc.status_code", (int)code)
                .SetStatus(
                    code is StatusCode.Unknown or StatusCode.Internal or StatusCode.Unavailable or StatusCode.DataLoss
                        ? ActivityStatusCode.Error
                        : default
                );
            return;
        }

        int status = context.Response.StatusCode;
        KeyValuePair<string, object?> route = new("route", request.Policy.MetricName);
        KeyValuePair<string, object?> method = new("method", MethodOf(context));
        _httpRequests.Add(1, route, method, new("status", BoxedStatus[status] ??= status));
        _httpDuration.Record(elapsed.TotalSeconds, route, method);
        activity
            ?.SetTag("http.response.status_code", status)
            .SetStatus(status >= StatusCodes.Status500InternalServerError ? ActivityStatusCode.Error : default);
    }

    private Activity? StartSpan(string name, ActivityContext parent) =>
        Source.StartActivity(name, ActivityKind.Server, parent)?.SetTag("raftstore.node", _nodeName);

    /// <summary>
    /// Returns the HTTP method's name for telemetry. Clients can send arbitrary methods, so all unusual methods are
    /// reported as <c>other</c>.
    /// </summary>
    private static string MethodOf(HttpContext context) =>
        context.Request.Method is "GET" or "HEAD" or "PUT" or "POST" or "PATCH" or "DELETE"
            ? context.Request.Method
            : "other";
}
