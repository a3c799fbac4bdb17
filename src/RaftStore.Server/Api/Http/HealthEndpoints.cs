using RaftStore.Server.Middleware;
using RaftStore.Server.Telemetry;

namespace RaftStore.Server.Api.Http;

/// <summary><c>/livez</c>, <c>/readyz</c> and <c>/health</c>, with the same paths, parameters and check names as in etcd 3.5.30. Unknown parameters are
/// ignored, because a failed probe causes a restart of the node.</summary>
internal sealed class HealthEndpoints(NodeService node, CommonHeaders common, ServerSettings settings)
{
    /// <summary>The node is not ready if it needs longer than this to confirm a read. The limit is short because health probes time out quickly.</summary>
    private const int ConfirmTimeoutMs = 1000;

    /// <summary>A named health check.</summary>
    /// <param name="RunAsync">Returns what is wrong, or null.</param>
    private sealed record HealthCheck(string Name, Func<ValueTask<string?>> RunAsync);

    /// <summary>Maps each probe, and a subpath for each of its checks.</summary>
    public void Map(IEndpointRouteBuilder app)
    {
        RouteGroupBuilder routes = app.MapApiGroup("Health", "readyz", RequiredPermission.None).AsProbe();

        // Liveness only means that the server responds. Liveness needs no other check: a failed node exits by itself, and restarting a node that is loading or
        // waiting would not help.
        HealthCheck[] live = [new("serializable_read", () => default)];
        HealthCheck[] ready =
        [
            new("running", () => new(node.Stopping.IsCancellationRequested ? "shutting down" : null)),
            new("data_corruption", () => new(node.StatusOrNull?.Divergence is null ? null : "the state differs from the others'; run kvctl member repair")),
            new("serializable_read", () => new(CheckState())),
            new("linearizable_read", CheckReadAsync),
            new("commit", () => new(CheckCommit())),
        ];

        // The non_learner check runs only at its own subpath of /readyz. A learner counts as ready, because it serves RaftStore's HTTP API.
        HealthCheck voter = new("non_learner", () => new(node.Members?.IsLearner(node.Id) == false ? null : "this node has no vote"));
        MapProbe(routes, "livez", live, live);
        MapProbe(routes, "readyz", ready, [.. ready, voter]);
        if (settings.ServesEtcd)
        {
            routes.MapGetAndHead("/health", HealthAsync).WithMetricName("etcd");
        }
    }

    private void MapProbe(IEndpointRouteBuilder routes, string name, HealthCheck[] byDefault, HealthCheck[] all)
    {
        routes.MapGetAndHead($"/{name}", (context, _) => ProbeAsync(context, byDefault)).WithMetricName(name);
        foreach (HealthCheck check in all)
        {
            routes.MapGetAndHead($"/{name}/{check.Name}", (context, _) => ProbeAsync(context, [check])).WithMetricName(name);
        }
    }

    private async ValueTask<Problem?> ProbeAsync(HttpContext context, HealthCheck[] checks)
    {
        IQueryCollection query = context.Request.Query;
        bool isVerbose = query.TryGetValue("verbose", out var verbose) && verbose != "false";
        StringBuilder report = new();
        foreach (HealthCheck check in checks.Where(check => !query["exclude"].Contains(check.Name)))
        {
            string? fault = await check.RunAsync();
            if (fault is not null && !isVerbose)
            {
                return new Problem(ProblemType.NotReady, $"{check.Name}: {fault}");
            }

            report.Append(!isVerbose ? "" : fault is null ? $"[+]{check.Name} ok\n" : $"[-]{check.Name} failed: {fault}\n");
            context.Response.StatusCode = fault is null ? context.Response.StatusCode : StatusCodes.Status503ServiceUnavailable;
        }

        report.Append(context.Response.StatusCode == StatusCodes.Status200OK ? "ok\n" : "");
        common.Apply(context.Response);
        FixedLengthBody.Write(context.Response, "text/plain", Encoding.UTF8.GetBytes(report.ToString()));
        return null;
    }

    private async ValueTask<Problem?> HealthAsync(HttpContext context, ApiRequest request)
    {
        IQueryCollection query = context.Request.Query;
        string? fault = !node.IsStarted ? node.PhaseDetail
            : Alarms.Of(node).Select(Alarms.NameOf).Except(query["exclude"]).FirstOrDefault() is { } alarm ? $"ALARM {alarm}"
            : node.ReadReplicaProblem is { } refusal ? refusal.Detail
            : query["serializable"] == "true" ? null
            : node.Status.IsLeaderless ? "RAFT NO LEADER"
            : await CheckReadAsync() is { } unread ? $"RANGE ERROR:{unread}" : CheckCommit();
        context.Response.StatusCode = fault is null ? StatusCodes.Status200OK : StatusCodes.Status503ServiceUnavailable;
        FixedLengthBody.WriteJson(context.Response, json =>
        {
            json.WriteString("health"u8, fault is null ? "true"u8 : "false"u8);

            // Omit the reason for an alarm, because etcd 3.4's alarm test compares the whole body.
            if (fault?.StartsWith("ALARM", StringComparison.Ordinal) != true)
            {
                json.WriteString("reason"u8, fault ?? "");
            }
        });
        return null;
    }

    private string? CheckState() => !node.IsStarted ? node.PhaseDetail : node.Status.Loading is { } loading
        ? $"loading a snapshot: {loading.LoadedBytes >> 20} of {loading.LengthBytes >> 20} MiB"
        : node.ReadReplicaProblem?.Detail;

    // A read needs only heartbeats, so it succeeds even if no entry reaches a majority.
    private string? CheckCommit() => node.StatusOrNull is { IsCommitStalled: true } ? "the commit index stands still; run kvctl doctor" : null;

    private async ValueTask<string?> CheckReadAsync() => !node.IsStarted
        ? node.PhaseDetail : OutcomeMapper.OfRead(await node.ConfirmReadAsync(ConfirmTimeoutMs))?.Detail;
}
