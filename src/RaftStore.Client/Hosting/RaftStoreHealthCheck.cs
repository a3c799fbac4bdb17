using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace RaftStore.Client.Hosting;

/// <summary>
/// Makes a linearizable read, and then lists the members. The result is unhealthy if the read fails. The result is
/// degraded if a member has a problem or the members cannot be listed. The health check needs valid credentials, but no
/// permission.
/// </summary>
internal sealed class RaftStoreHealthCheck(IRaftStoreClient client, TimeSpan timeout, TimeProvider time) : IHealthCheck
{
    /// <summary>The client without its key prefix; null for another implementation, such as a fake.</summary>
    private RaftStoreClient? RealClient => ((client as ScopedClient)?.Parent ?? client) as RaftStoreClient;

    public async Task<HealthCheckResult> CheckHealthAsync(
        HealthCheckContext context,
        CancellationToken cancellationToken = default
    )
    {
        using CancellationTokenSource deadline = new(timeout, time);
        using CancellationTokenSource either = CancellationTokenSource.CreateLinkedTokenSource(
            deadline.Token,
            cancellationToken
        );
        long? revision = null;
        try
        {
            revision = await client.GetRevisionAsync(either.Token).ConfigureAwait(false);
            return RealClient is { Maintenance: var maintenance }
                ? Rate(
                    await maintenance.ClusterAsync(cancellationToken: either.Token).ConfigureAwait(false),
                    revision.Value
                )
                : HealthCheckResult.Healthy();
        }
        catch (Exception e)
            when (e is RaftStoreException
                || (e is OperationCanceledException && !cancellationToken.IsCancellationRequested)
            )
        {
            return revision is not null
                ? HealthCheckResult.Degraded("RaftStore has a quorum, but did not list its members.", e)
                : new HealthCheckResult(context.Registration.FailureStatus, Explain(e), e);
        }
    }

    private static HealthCheckResult Rate(ClusterStatus cluster, long revision)
    {
        Dictionary<string, object> data = new()
        {
            ["revision"] = revision,
            ["leader"] = cluster.Leader ?? "",
            ["members"] = cluster.Members.Count,
        };
        string[] problems = cluster.Leader is null
            ? ["a node knows no leader"]
            : [.. cluster.Members.Select(ProblemOf).OfType<string>()];
        return problems.Length == 0
            ? HealthCheckResult.Healthy("All members of RaftStore are healthy.", data)
            : HealthCheckResult.Degraded($"RaftStore has a quorum, but {string.Join(", and ", problems)}.", data: data);
    }

    private static string? ProblemOf(ClusterMember member) =>
        member switch
        {
            { Healthy: false } => $"{member.Name} does not respond",
            { HasLogSpace: false } => $"{member.Name} has a full disk",
            { HasMemory: false } => $"{member.Name} is short of memory",
            _ => null,
        };

    private string Explain(Exception failure) =>
        (failure, client.State) switch
        {
            (RaftStoreException { IsTransient: false } or RaftStoreException { IsDenied: true }, _) =>
                $"RaftStore refused the request: {failure.Message}",
            _ when RealClient?.OutageCause is { } cause => $"RaftStore cannot be used: {cause}.",
            (RaftStoreException { Status: null, Code: RaftStoreErrorCode.Unavailable }, _) => failure.Message,
            (_, RaftStoreConnectionState.Disconnected or RaftStoreConnectionState.Connecting) =>
                "No node of RaftStore responds.",
            _ => "RaftStore has no quorum: a majority did not confirm a read in time.",
        };
}
