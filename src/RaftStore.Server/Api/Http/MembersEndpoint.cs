using RaftStore.Contracts;
using RaftStore.Node;
using RaftStore.Server.Middleware;
using RaftStore.Services.Members;

namespace RaftStore.Server.Api.Http;

/// <summary><c>/v1/cluster/members</c> and <c>/v1/cluster/transfer</c>: changes and repairs members, and transfers leadership.</summary>
internal sealed class MembersEndpoint(NodeService host, MemberService members, BodyReader bodies, CommonHeaders common)
{
    private const string MemberPrefix = "/v1/cluster/members/";

    /// <summary>Adds a member.</summary>
    public ValueTask<Problem?> AddAsync(HttpContext context, ApiRequest request) => AddAsync(context, request, NodeId.None);

    /// <summary>Replaces a voter with a new member.</summary>
    public ValueTask<Problem?> ReplaceAsync(HttpContext context, ApiRequest request)
        => members.Find(MemberIn(request.Target), out NodeId id, meansVoter: true) is { } unknown
            ? ValueTask.FromResult<Problem?>(unknown) : AddAsync(context, request, id);

    /// <summary>Changes a member's addresses, or removes it.</summary>
    public async ValueTask<Problem?> ChangeAsync(HttpContext context, ApiRequest request)
    {
        if (QueryReader.ParseFlag(request.Target, "force", out bool force) is { } malformed)
        {
            return malformed;
        }

        NodeId id = NodeId.None;
        if (HttpMethods.IsDelete(context.Request.Method))
        {
            return members.Find(MemberIn(request.Target), out id) ?? Respond(context, await members.RemoveAsync(request.Call, id, force));
        }

        (UpdateMemberRequest body, Problem? invalid) = await bodies.ReadJsonAsync<UpdateMemberRequest>(context, request);
        string? peer = null;
        return invalid ?? MembersJson.ValidateAddresses(body.Peer, body.Client, out peer) ?? members.Find(MemberIn(request.Target), out id)
            ?? Respond(context, await members.MoveAsync(request.Call, id, peer, body.Client, force));
    }

    /// <summary>Promotes a learner to a voter.</summary>
    public async ValueTask<Problem?> PromoteAsync(HttpContext context, ApiRequest request)
    {
        NodeId id = NodeId.None;
        return QueryReader.ParseFlag(request.Target, known: null, out _) ?? members.Find(MemberIn(request.Target), out id)
            ?? Respond(context, await members.PromoteAsync(request.Call, id));
    }

    /// <summary>Repairs a member. Returns 200 once the member is serving again, or 202 with the progress if the repair is still running.</summary>
    public async ValueTask<Problem?> RepairAsync(HttpContext context, ApiRequest request)
    {
        if (QueryReader.ParseFlag(request.Target, "trust", out bool trustsState) is { } malformed)
        {
            return malformed;
        }

        if (members.Find(MemberIn(request.Target), out NodeId id) is { } unknown)
        {
            return unknown;
        }

        MemberChangeOutcome outcome = await members.RepairAsync(request.Call, id, trustsState);
        if (outcome.Problem is not null)
        {
            return outcome.Problem;
        }

        RepairStatus repair = outcome.Outcome.Repair;
        bool isDone = outcome.Outcome.Result == AdminResult.Done;
        context.Response.StatusCode = isDone ? StatusCodes.Status200OK : StatusCodes.Status202Accepted;
        return common.WriteJson(context.Response, new RepairProgress(
            isDone ? "done" : ClusterEndpoints.StageName(repair.Stage), repair.Index, repair.ReceivedBytes, repair.LengthBytes,
            id.ToString(), outcome.Members.Find(id)?.Name));
    }

    /// <summary>Handles <c>POST /v1/cluster/transfer</c>.</summary>
    public async ValueTask<Problem?> TransferAsync(HttpContext context, ApiRequest request)
    {
        if (QueryReader.ParseFlag(request.Target, known: null, out _) is { } malformed)
        {
            return malformed;
        }

        (TransferLeadershipRequest body, Problem? invalid) = await bodies.ReadJsonAsync<TransferLeadershipRequest>(context, request);
        NodeId to = NodeId.None;
        if ((invalid ?? (body.To is null ? null : members.Find(body.To, out to))) is { } refused)
        {
            return refused;
        }

        MemberChangeOutcome outcome = await members.TransferAsync(request.Call, to);
        if (outcome.Problem is not null)
        {
            return outcome.Problem;
        }

        string? leader = outcome.Members.Find(outcome.Outcome.Result == AdminResult.Unchanged ? to : outcome.Outcome.Member)?.Name;
        return common.WriteJson(context.Response, new TransferLeadershipResponse(leader));
    }

    private static string MemberIn(RequestTarget target)
    {
        ReadOnlySpan<char> rest = target.Path[MemberPrefix.Length..];
        int slash = rest.IndexOf('/');
        return Uri.UnescapeDataString((slash < 0 ? rest : rest[..slash]).ToString());
    }

    private async ValueTask<Problem?> AddAsync(HttpContext context, ApiRequest request, NodeId replaces)
    {
        if (QueryReader.ParseFlag(request.Target, "force", out bool force) is { } malformed)
        {
            return malformed;
        }

        (AddMemberRequest body, Problem? invalid) = await bodies.ReadJsonAsync<AddMemberRequest>(context, request);
        NewMember added = default!;
        return invalid ?? MembersJson.Validate(body, out added) ?? Respond(context, await (added.Instance != 0 && replaces.IsNone
            ? members.JoinAsync(request.Call, added, body.Rejoin == true, force) : members.AddAsync(request.Call, added, replaces, force)));
    }

    private Problem? Respond(HttpContext context, MemberChangeOutcome outcome) =>
        outcome.Problem
        ?? common.WriteJson(context.Response, MembersJson.From(host.Cluster, outcome.Members, outcome.Outcome.Member) with { Warning = outcome.Warning });
}
