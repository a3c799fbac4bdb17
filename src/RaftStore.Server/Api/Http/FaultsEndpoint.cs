using RaftStore.Cluster.Faults;
using RaftStore.Contracts;
using RaftStore.Raft.Membership;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;

namespace RaftStore.Server.Api.Http;

/// <summary><c>/v1/faults</c>: shows, changes and clears the faults injected on this node.</summary>
internal sealed class FaultsEndpoint(LocalNode host, CommonHeaders common)
{
    private static readonly Problem InjectionIsOff = new(
        ProblemType.NotFound,
        "Fault injection is off on this node: start it with --enable-fault-injection."
    );

    public void Map(IEndpointRouteBuilder app)
    {
        RouteGroupBuilder routes = app.MapApiGroup("Faults", "faults", RequiredPermission.Faults).Needs(kind: null);
        routes.MapGetAndHead("/v1/faults", GetAsync).Describe<NodeFaults>("Show the faults injected on this node");
        routes.MapPost("/v1/faults", InjectAsync).Describe<FaultsRequest, NodeFaults>("Inject faults on this node");
        routes.MapDelete("/v1/faults", ClearAsync).Describe<NodeFaults>("Clear the faults on this node");
    }

    private ValueTask<Problem?> GetAsync(HttpContext context, ApiRequest request) =>
        new(host.Machine.Faults is { } faults ? Respond(context, faults, faults.Plan) : InjectionIsOff);

    private async ValueTask<Problem?> InjectAsync(HttpContext context, ApiRequest request)
    {
        if (host.Machine.Faults is not { } faults)
        {
            return InjectionIsOff;
        }

        (FaultsRequest body, Problem? invalid) = await JsonBody.ReadJsonAsync<FaultsRequest>(context, request);
        if (invalid is not null)
        {
            return invalid;
        }

        if ((FaultsJson.Validate(body, out FaultChange change) ?? CheckPeers(ByName(change))) is { } refused)
        {
            return refused;
        }

        FaultPlan plan = faults.Change(before => before.With(ByName(change)));
        faults.Reset([.. change.Reset.Select(NameOf)]);
        return Respond(context, faults, plan);
    }

    private ValueTask<Problem?> ClearAsync(HttpContext context, ApiRequest request) =>
        new(
            host.Machine.Faults is { } faults
                ? Respond(context, faults, faults.Change(_ => FaultPlan.None))
                : InjectionIsOff
        );

    private Problem? Respond(HttpContext context, FaultInjector faults, FaultPlan plan) =>
        common.WriteJson(context.Response, FaultsJson.From(plan, faults.FramesDropped, faults.FramesDelayed));

    /// <summary>Replaces member ids with member names.</summary>
    private FaultChange ByName(FaultChange change) =>
        change with
        {
            To = [.. change.To.Select(NameOf)],
            From = [.. change.From.Select(NameOf)],
        };

    private string NameOf(string peer) =>
        host.Members?.Members is { } members
        && members.All(member => member.Name != peer)
        && members.FirstOrDefault(member => member.Id.ToString() == peer) is { } found
            ? found.Name
            : peer;

    private Problem? CheckPeers(FaultChange change)
    {
        if (change.To.Count + change.From.Count + change.Reset.Count == 0)
        {
            return null;
        }

        if (host.Members is not { } members)
        {
            return new Problem(ProblemType.Forming, host.DescribeStart());
        }

        foreach (string peer in change.To.Concat(change.From).Concat(change.Reset))
        {
            Member? member = members.Members.FirstOrDefault(known => known.Name == peer);
            if (member is null || member.Id == host.Id)
            {
                string names = string.Join(
                    ", ",
                    members.Members.Where(known => known.Id != host.Id).Select(known => known.Name)
                );
                return new Problem(
                    ProblemType.InvalidRequest,
                    member is null
                        ? $"There is no member '{peer}'. The others are {names}."
                        : $"'{peer}' is this node itself. The others are {names}."
                );
            }
        }

        return null;
    }
}
