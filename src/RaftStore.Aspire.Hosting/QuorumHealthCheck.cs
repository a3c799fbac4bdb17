using System.Net.Sockets;
using Aspire.Hosting;
using Aspire.Hosting.ApplicationModel;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace RaftStore.Aspire.Hosting;

/// <summary>
/// Reports the cluster as healthy if any node is ready, because a ready node implies a quorum. As long as a quorum
/// remains, a stopped node does not block Aspire's <c>WaitFor</c>.
/// </summary>
internal sealed class QuorumHealthCheck(RaftStoreResource cluster) : IHealthCheck
{
    /// <summary>
    /// The HTTP timeout is long enough to wait out an election, but keeps a frozen node from blocking the health check.
    /// </summary>
    private static readonly HttpClient Http = new(new SocketsHttpHandler { UseProxy = false })
    {
        Timeout = TimeSpan.FromSeconds(5),
    };

    public async Task<HealthCheckResult> CheckHealthAsync(
        HealthCheckContext context,
        CancellationToken cancellationToken = default
    )
    {
        bool[] areReady = await Task.WhenAll(cluster.Nodes.Select(node => IsReadyAsync(node, cancellationToken)))
            .ConfigureAwait(false);
        int ready = areReady.Count(isReady => isReady);
        return new HealthCheckResult(
            ready > 0 ? HealthStatus.Healthy : HealthStatus.Unhealthy,
            $"{ready} of {areReady.Length} nodes are ready."
        );
    }

    private static async Task<bool> IsReadyAsync(ExecutableResource node, CancellationToken cancellationToken)
    {
        if (node.GetEndpoint(RaftStoreResource.ClientEndpoint) is not { IsAllocated: true } endpoint)
        {
            return false;
        }

        try
        {
            using HttpResponseMessage response = await Http.GetAsync(
                    new Uri(endpoint.Url + "/readyz"),
                    cancellationToken
                )
                .ConfigureAwait(false);
            return response.IsSuccessStatusCode;
        }
        catch (Exception exception)
            when (exception is HttpRequestException or SocketException or OperationCanceledException
                && !cancellationToken.IsCancellationRequested
            )
        {
            return false;
        }
    }
}
