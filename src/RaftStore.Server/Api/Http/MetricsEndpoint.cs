using System.Text.RegularExpressions;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;
using RaftStore.Server.Telemetry;
using RaftStore.Services.Overload;

namespace RaftStore.Server.Api.Http;

/// <summary>
/// <c>GET /metrics</c>: the server's instruments, for Prometheus. <c>docs/reference/metrics.md</c> lists them.
/// </summary>
internal sealed partial class MetricsEndpoint(
    PrometheusExporter exporter,
    CommonHeaders common,
    FairQueuing fairness,
    Authorizer permissions,
    ServerSettings settings
)
{
    [GeneratedRegex("""(?<={prefix=").*(?="})""")]
    private static partial Regex PrefixLabel { get; }

    public void Map(IEndpointRouteBuilder app)
    {
        RouteGroupBuilder routes = app.MapApiGroup("Health", "metrics", RequiredPermission.Metrics)
            .AsProbe(isOnMetricsPort: !settings.ServesOnlyProbes);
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

        // A prefix may name a tenant, and the metrics port has no login. A number instead keeps alerts working.
        string text = exporter.Scrape();
        bool isStoreOpen = permissions.Rules is { IsEnabled: false } && !settings.RequiresClientCertificates;
        if (request.Permission == RequiredPermission.None && !isStoreOpen)
        {
            Dictionary<string, int> numbers = [];
            text = PrefixLabel.Replace(text, prefix =>
            {
                numbers.TryAdd(prefix.Value, numbers.Count + 1);
                return $"#{numbers[prefix.Value]}";
            });
        }

        common.Apply(context.Response);
        FixedLengthBody.Write(context.Response, PrometheusExporter.MediaType, Encoding.UTF8.GetBytes(text));
        return null;
    }
}
