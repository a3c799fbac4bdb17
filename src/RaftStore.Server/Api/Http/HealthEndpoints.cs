using RaftStore.Contracts;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;
using RaftStore.Server.Telemetry;
using RaftStore.Services.Health;

namespace RaftStore.Server.Api.Http;

/// <summary>
/// <c>/livez</c>, <c>/readyz</c> and <c>/health</c>, with the same paths and parameters as in etcd 3.5.30. Unknown
/// parameters are ignored, because a failed probe causes a restart of the node.
/// </summary>
internal sealed class HealthEndpoints(
    LocalNode node,
    HealthService health,
    Authorizer permissions,
    CommonHeaders common,
    ServerSettings settings
)
{
    /// <summary>Probes need no login, so they hide paths and addresses once authentication is enabled.</summary>
    private bool ShowsDetails => permissions.Rules is { IsEnabled: false };

    /// <summary>Maps each probe, and a subpath for each of its checks.</summary>
    public void Map(IEndpointRouteBuilder app)
    {
        RouteGroupBuilder routes = app.MapApiGroup("Health", "readyz", RequiredPermission.None).AsProbe();

        // Liveness only means that the server responds. Liveness needs no other check: a failed node exits by itself,
        // and restarting a node that is loading or waiting would not help.
        HealthCheck[] live = [new(HealthService.SerializableRead, HealthImpacts.OutOfService, () => null, Remedy: "")];

        // The non_learner check runs only at its own subpath of /readyz. A learner counts as ready, because it serves
        // RaftStore's HTTP API.
        HealthCheck voter = new(
            "non_learner",
            HealthImpacts.OutOfService,
            () => node.Members?.IsVoter(node.Id) == true ? null : new("The node has no vote"),
            "See kvctl member list."
        );
        MapProbe(routes, "livez", live, live);
        MapProbe(routes, "readyz", health.Checks, [.. health.Checks, voter]);
        if (settings.ServesEtcd)
        {
            routes.MapGetAndHead("/health", HealthAsync).WithMetricName("etcd");
        }
    }

    private void MapProbe(
        IEndpointRouteBuilder routes,
        string name,
        IReadOnlyList<HealthCheck> byDefault,
        HealthCheck[] all
    )
    {
        routes.MapGetAndHead($"/{name}", (context, _) => ProbeAsync(context, byDefault)).WithMetricName(name);
        foreach (HealthCheck check in all)
        {
            // A probe of a single check fails whenever that check does, whatever the check's usual impact.
            HealthCheck[] alone = [check with { Impact = HealthImpacts.OutOfService }];
            routes
                .MapGetAndHead($"/{name}/{check.Name}", (context, _) => ProbeAsync(context, alone))
                .WithMetricName(name);
        }
    }

    private async ValueTask<Problem?> ProbeAsync(HttpContext context, IReadOnlyList<HealthCheck> checks)
    {
        IQueryCollection query = context.Request.Query;
        bool isVerbose = query.TryGetValue("verbose", out var verbose) && verbose != "false";
        StringBuilder report = new();
        bool isReady = true;
        foreach (HealthCheck check in checks.Where(check => !query["exclude"].Contains(check.Name)))
        {
            HealthFault? fault = await health.ProbeAsync(check);
            if (fault is null)
            {
                report.Append($"[+]{check.Name} ok\n");
                continue;
            }

            HealthProblem problem = check.Describe(fault, ShowsDetails);
            string text = $"{problem.Message} {problem.Remedy}";
            if (check.Impact != HealthImpacts.OutOfService)
            {
                report.Append($"[!]{check.Name} {check.Impact}: {text}\n");
            }
            else if (!isReady && check.Find() is null)
            {
                // An earlier check has failed, and this one knows no fault of its own. Only its test read has failed,
                // so its remedy would mislead.
                report.Append($"[-]{check.Name} failed: See the check above.\n");
            }
            else if (isVerbose)
            {
                report.Append($"[-]{check.Name} failed: {text}\n");
                isReady = false;
            }
            else
            {
                return new Problem(ProblemType.NotReady, $"{check.Name}: {text}");
            }
        }

        // Scripts compare the short response with "ok".
        string body = isVerbose ? report.Append(isReady ? "ok\n" : "").ToString() : "ok\n";
        context.Response.StatusCode = isReady ? StatusCodes.Status200OK : StatusCodes.Status503ServiceUnavailable;
        common.Apply(context.Response);
        FixedLengthBody.Write(context.Response, "text/plain", Encoding.UTF8.GetBytes(body));
        return null;
    }

    private async ValueTask<Problem?> HealthAsync(HttpContext context, ApiRequest request)
    {
        string? fault = await FindEtcdReasonAsync(context.Request.Query);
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

    /// <summary>Why <c>/health</c> fails, in etcd's words where it has some; null if it passes.</summary>
    private async ValueTask<string?> FindEtcdReasonAsync(IQueryCollection query)
    {
        if (node.State.Obstacle is { } obstacle)
        {
            return obstacle;
        }

        if (Alarms.Of(node).Select(Alarms.NameOf).Except(query["exclude"]).FirstOrDefault() is { } alarm)
        {
            return $"ALARM {alarm}";
        }

        // As in etcd, a serializable check needs no leader.
        if (query["serializable"] == "true")
        {
            return node.Check(RequestKind.StaleRead)?.Detail;
        }

        if (node.Status.IsLeaderless)
        {
            return "RAFT NO LEADER";
        }

        HealthProblem? problem = await health.ProbeReadinessAsync(ShowsDetails);
        return problem?.Check == HealthService.LinearizableRead ? $"RANGE ERROR:{problem.Message}" : problem?.Message;
    }
}
