using RaftStore.Server.Api.Http;

namespace RaftStore.Server.Metrics;

/// <summary>Counts requests and their duration by route, method and status. Every request passes here, so recording takes only a few atomic additions
/// and no allocation.</summary>
internal sealed class HttpMetrics(IReadOnlyList<ApiRoute> routes)
{
    private long _inFlight;

    /// <summary>Records that a request has begun.</summary>
    public void Enter() => Interlocked.Increment(ref _inFlight);

    /// <summary>Records that a request is answered.</summary>
    /// <param name="elapsedTicks">The duration, in <see cref="System.Diagnostics.Stopwatch"/> ticks.</param>
    public void Leave(ApiRoute route, string method, int status, long elapsedTicks)
    {
        Interlocked.Decrement(ref _inFlight);
        route.Traffic.Add(method, status, elapsedTicks);
    }

    /// <summary>Writes all counters.</summary>
    public void Write(PrometheusText text)
    {
        text.Family("raftstore_http_requests_in_flight", "gauge", "Requests being answered now.");
        text.Sample("raftstore_http_requests_in_flight", "", Interlocked.Read(ref _inFlight));
        RouteTraffic[] all = [.. routes.GroupBy(route => route.Name, (name, rows) => RouteTraffic.Sum(name, rows.Select(row => row.Traffic)))];
        text.Family("raftstore_http_requests_total", "counter", "Requests answered, by route, method and status.");
        Array.ForEach(all, traffic => traffic.WriteCounts(text));
        text.Family("raftstore_http_request_duration_seconds", "histogram", "Time from a request's headers to the end of its answer.");
        Array.ForEach(all, traffic => traffic.WriteDurations(text));
    }
}
