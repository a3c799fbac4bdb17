using RaftStore.Contracts;
using RaftStore.Node;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;
using RaftStore.Services.Members;

namespace RaftStore.Server.Api.Http;

/// <summary>
/// <c>/v1/cluster/members</c> and <c>/v1/cluster/transfer</c>: changes members, and transfers leadership.
/// </summary>
internal sealed class MembersEndpoint(LocalNode host, MemberService members, CommonHeaders common)
{
    private const string MemberPrefix = "/v1/cluster/members/";

    public void Map(IEndpointRouteBuilder app)
    {
        RouteGroupBuilder routes = app.MapApiGroup("Cluster", "members", RequiredPermission.Members)
            .Needs(RequestKind.Administration);
        routes
            .MapPost("/v1/cluster/members", AddAsync)
            .Describe<AddMemberRequest, MemberChangeResponse>("Add a member as a learner", [Parameters.Force]);
        routes
            .MapPatch("/v1/cluster/members/{member}", MoveAsync)
            .Describe<UpdateMemberRequest, MemberChangeResponse>("Change a member's addresses", [Parameters.Force]);
        routes
            .MapDelete("/v1/cluster/members/{member}", RemoveAsync)
            .Describe<MemberChangeResponse>("Remove a member", [Parameters.Force]);
        routes
            .MapPost("/v1/cluster/members/{member}/promote", PromoteAsync)
            .Describe<MemberChangeResponse>("Promote a learner to a voter", [Parameters.Force]);
        routes
            .MapPost("/v1/cluster/members/{member}/replace", ReplaceAsync)
            .Describe<AddMemberRequest, MemberChangeResponse>(
                "Replace a member in one joint change",
                [Parameters.Force]
            );
        routes
            .MapPost<TransferLeadershipRequest>("/v1/cluster/transfer", TransferAsync)
            .WithMetricName("transfer")
            .Describe<TransferLeadershipRequest, TransferLeadershipResponse>("Transfer leadership");
    }

    /// <summary>Adds a member.</summary>
    private ValueTask<Problem?> AddAsync(HttpContext context, ApiRequest request) =>
        AddAsync(context, request, NodeId.None);

    /// <summary>Replaces a voter with a new member.</summary>
    private ValueTask<Problem?> ReplaceAsync(HttpContext context, ApiRequest request) =>
        members.Find(MemberIn(request.Target), out NodeId id, meansVoter: true) is { } unknown
            ? ValueTask.FromResult<Problem?>(unknown)
            : AddAsync(context, request, id);

    /// <summary>Removes a member.</summary>
    private async ValueTask<Problem?> RemoveAsync(HttpContext context, ApiRequest request) =>
        members.Find(MemberIn(request.Target), out NodeId id)
        ?? Respond(context, await members.RemoveAsync(request.Call, id, Parameters.Force.IsSet(request.Target)));

    /// <summary>Changes a member's addresses.</summary>
    private async ValueTask<Problem?> MoveAsync(HttpContext context, ApiRequest request)
    {
        bool force = Parameters.Force.IsSet(request.Target);
        (UpdateMemberRequest body, Problem? invalid) = await JsonBody.ReadJsonAsync<UpdateMemberRequest>(
            context,
            request
        );
        string? peer = null;
        return invalid
            ?? MembersJson.ValidateAddresses(body.Peer, body.Client, out peer)
            ?? members.Find(MemberIn(request.Target), out NodeId id)
            ?? Respond(context, await members.MoveAsync(request.Call, id, peer, body.Client, force));
    }

    /// <summary>Promotes a learner to a voter.</summary>
    private async ValueTask<Problem?> PromoteAsync(HttpContext context, ApiRequest request) =>
        members.Find(MemberIn(request.Target), out NodeId id)
        ?? Respond(context, await members.PromoteAsync(request.Call, id, Parameters.Force.IsSet(request.Target)));

    /// <summary>Handles <c>POST /v1/cluster/transfer</c>.</summary>
    private async ValueTask<Problem?> TransferAsync(
        HttpContext context,
        ApiRequest request,
        TransferLeadershipRequest body
    )
    {
        NodeId to = NodeId.None;
        if (body.To is not null && members.Find(body.To, out to) is { } refused)
        {
            return refused;
        }

        MemberChangeOutcome outcome = await members.TransferAsync(request.Call, to);
        if (outcome.Problem is not null)
        {
            return outcome.Problem;
        }

        // If nothing changed, the requested member was already the leader.
        string? leader = outcome
            .Members.Find(outcome.Outcome.Result == AdminResult.Unchanged ? to : outcome.Outcome.Member)
            ?.Name;
        return common.WriteJson(context.Response, new TransferLeadershipResponse(leader));
    }

    private static string MemberIn(RequestTarget target) =>
        Uri.UnescapeDataString(target.Path[MemberPrefix.Length..].ToString().Split('/')[0]);

    private async ValueTask<Problem?> AddAsync(HttpContext context, ApiRequest request, NodeId replaces)
    {
        bool force = Parameters.Force.IsSet(request.Target);
        (AddMemberRequest body, Problem? invalid) = await JsonBody.ReadJsonAsync<AddMemberRequest>(context, request);
        return invalid ?? Respond(context, await members.AddOrJoinAsync(request.Call, body, replaces, force));
    }

    private Problem? Respond(HttpContext context, MemberChangeOutcome outcome) =>
        outcome.Problem
        ?? common.WriteJson(
            context.Response,
            MembersJson.From(host.Cluster, outcome.Members, outcome.Outcome.Member) with
            {
                Warning = outcome.Warning,
            }
        );
}
