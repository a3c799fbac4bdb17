using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace RaftStore.Configuration;

/// <summary>
/// Is degraded while a source rejects its newest revision. The application still works, and every instance has the same
/// fault, so a load balancer must not take it out.
/// </summary>
internal sealed class ConfigurationHealthCheck(RaftStoreConfigurationProvider[] providers) : IHealthCheck
{
    public const string Name = "raftstore-configuration";

    public Task<HealthCheckResult> CheckHealthAsync(
        HealthCheckContext context,
        CancellationToken cancellationToken = default
    ) =>
        Task.FromResult(
            string.Join(' ', providers.Select(provider => provider.Rejection).OfType<string>())
                is { Length: > 0 } rejections
                ? HealthCheckResult.Degraded(rejections)
                : HealthCheckResult.Healthy()
        );
}
