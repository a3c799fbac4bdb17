using RaftStore.Server.Requests;
using RaftStore.Server.Responses;
using RaftStore.Server.Telemetry;
using RaftStore.Services.Overload;

namespace RaftStore.Server.Api.Http;

/// <summary>
/// <c>GET /metrics</c>: the server's instruments, for Prometheus. <c>docs/reference/metrics.md</c> lists them.
/// </summary>
internal sealed class MetricsEndpoint(PrometheusExporter exporter, CommonHeaders common, FairQueuing fairness)
{
    public void Map(IEndpointRouteBuilder app)
    {
        RouteGroupBuilder routes = app.MapApiGroup("Health", "metrics", RequiredPermission.Metrics).AsProbe();
        routes.MapGetAndHead("/metrics", GetAsync);
    }

    /// <summary>Responds to a scrape.</summary>
    private async ValueTask<Problem?> GetAsync(HttpContext context, ApiRequest request)
    {
        // A scrape takes about as long as a time slice of a list.
        if (await fairness.FirstTimeSliceAsync(request.Call) is { } rejected)
        {
            return rejected;
        }

        common.Apply(context.Response);
        FixedLengthBody.Write(
            context.Response,
            PrometheusExporter.MediaType,
            Encoding.UTF8.GetBytes(exporter.Scrape())
        );
        return null;
    }
}
