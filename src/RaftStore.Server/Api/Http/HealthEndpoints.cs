using System.Text;
using RaftStore.Server.Middleware;
using RaftStore.Server.Telemetry;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;
using RaftStore.Services.Status;

namespace RaftStore.Server.Api.Http;

/// <summary><c>/livez</c>, <c>/readyz</c> and <c>/health</c>, with the paths, parameters and names of checks that etcd 3.5.30 has. They ignore unknown
/// parameters: a probe that fails gets a node restarted.</summary>
internal sealed class HealthEndpoints(NodeService host, RequestGate gate, CommonHeaders common)
{
    /// <summary>Probes give up soon, so a node that needs longer than this to confirm a read is not ready.</summary>
    private const int ConfirmTimeoutMs = 1000;

    /// <summary>A check by its name.</summary>
    /// <param name="RunAsync">Returns what is wrong, or null.</param>
    private sealed record Check(string Name, Func<ValueTask<string?>> RunAsync);

    /// <summary>The routes: each probe, and each of its checks below it.</summary>
    public IEnumerable<ApiRoute> Routes(bool servesEtcd)
    {
        // The process answers, and that is all. A failed node ends its process, and restarting one that loads or waits for others would not help.
        Check[] live = [new("serializable_read", () => default)];
        Check[] ready =
        [
            new("running", () => new(gate.IsStopping ? "shutting down" : null)),
            new("data_corruption", () => new(host.StatusOrNull?.Divergence is null ? null : "the state differs from the others'; run kvctl member repair")),
            new("serializable_read", () => new(CheckState())),
            new("linearizable_read", CheckReadAsync),
        ];

        // A learner serves our own API, so it is ready.
        Check voter = new("non_learner", () => new(host.Members?.IsLearner(host.Id) == false ? null : "this node has no vote"));
        return
        [
            Route("livez", "/livez", live), Route("readyz", "/readyz", ready),
            .. live.Select(check => Route("livez", $"/livez/{check.Name}", [check])),
            .. ready.Append(voter).Select(check => Route("readyz", $"/readyz/{check.Name}", [check])),
            .. servesEtcd ? [new ApiRoute("etcd", "/health", "GET, HEAD", Needs.Nothing, RequiredPermission.None, HealthAsync) { IsProbe = true }] : Array.Empty<ApiRoute>(),
        ];
    }

    private ApiRoute Route(string name, string path, Check[] checks)
        => new(name, path, "GET, HEAD", Needs.Nothing, RequiredPermission.None, (context, _) => ProbeAsync(context, checks)) { IsProbe = true };

    private async ValueTask<Problem?> ProbeAsync(HttpContext context, Check[] checks)
    {
        IQueryCollection query = context.Request.Query;
        bool isVerbose = query.TryGetValue("verbose", out var verbose) && verbose != "false";
        StringBuilder report = new();
        foreach (Check check in checks.Where(check => !query["exclude"].Contains(check.Name)))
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
        WholeBody.Write(context.Response, "text/plain", Encoding.UTF8.GetBytes(report.ToString()));
        return null;
    }

    private async ValueTask<Problem?> HealthAsync(HttpContext context, ApiRequest request)
    {
        IQueryCollection query = context.Request.Query;
        string? fault = !host.IsStarted ? host.PhaseDetail
            : Alarms.Of(host).Select(Alarms.NameOf).Except(query["exclude"]).FirstOrDefault() is { } alarm ? $"ALARM {alarm}"
            : query["serializable"] == "true" ? null
            : host.Status.Leader.IsNone ? "RAFT NO LEADER"
            : await CheckReadAsync() is { } unread ? $"RANGE ERROR:{unread}" : null;
        context.Response.StatusCode = fault is null ? StatusCodes.Status200OK : StatusCodes.Status503ServiceUnavailable;
        WholeBody.WriteJson(context.Response, json =>
        {
            json.WriteString("health"u8, fault is null ? "true"u8 : "false"u8);

            // etcd 3.4's own test of alarms compares the whole body.
            if (fault?.StartsWith("ALARM", StringComparison.Ordinal) != true)
            {
                json.WriteString("reason"u8, fault ?? "");
            }
        });
        return null;
    }

    private string? CheckState() => !host.IsStarted ? host.PhaseDetail : host.Status.Loading is { } loading
        ? FormattableString.Invariant($"loading a snapshot: {loading.LoadedBytes >> 20} of {loading.LengthBytes >> 20} MiB") : null;

    private async ValueTask<string?> CheckReadAsync() => !host.IsStarted
        ? host.PhaseDetail : Outcomes.OfRead(await host.ConfirmReadAsync(ConfirmTimeoutMs))?.Detail;
}
