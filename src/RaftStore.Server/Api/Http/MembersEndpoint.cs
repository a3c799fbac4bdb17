using System.Text.Json;
using RaftStore.Node;
using RaftStore.Raft;
using RaftStore.Raft.Membership;
using RaftStore.Server.Middleware;
using RaftStore.Services.Errors;
using RaftStore.Services.Members;
using RaftStore.Services.Status;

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

        bool isRemoval = HttpMethods.IsDelete(context.Request.Method);
        MemberRequest asked = MemberRequest.Empty;
        if (!isRemoval)
        {
            (asked, Problem? unread) = await ReadAsync(context, request);
            if ((unread ?? asked.CheckChange()) is { } refused)
            {
                return refused;
            }
        }

        return members.Find(MemberIn(request.Target), out NodeId id) is { } unknown
            ? unknown
            : Answer(context,
                await (isRemoval ? members.RemoveAsync(request.Call, id, force) : members.MoveAsync(request.Call, id, asked.Peer, asked.Client, force)));
    }

    /// <summary>Gives a learner a vote.</summary>
    public async ValueTask<Problem?> PromoteAsync(HttpContext context, ApiRequest request)
    {
        NodeId id = NodeId.None;
        return QueryReader.ParseFlag(request.Target, known: null, out _) ?? members.Find(MemberIn(request.Target), out id)
            ?? Answer(context, await members.PromoteAsync(request.Call, id));
    }

    /// <summary>Repairs a member. Answers 200 once it serves again, or 202 with the progress; the repair then continues in the background.</summary>
    public async ValueTask<Problem?> RepairAsync(HttpContext context, ApiRequest request)
    {
        if (QueryReader.ParseFlag(request.Target, "trust", out bool trusts) is { } malformed)
        {
            return malformed;
        }

        if (members.Find(MemberIn(request.Target), out NodeId id) is { } unknown)
        {
            return unknown;
        }

        MemberOutcome outcome = await members.RepairAsync(request.Call, id, trusts);
        if (outcome.Problem is not null)
        {
            return outcome.Problem;
        }

        RepairStatus repair = outcome.Outcome.Repair;
        bool isDone = outcome.Outcome.Result == AdminResult.Done;
        context.Response.StatusCode = isDone ? StatusCodes.Status200OK : StatusCodes.Status202Accepted;
        Write(context.Response, json =>
        {
            json.WriteString("id"u8, id.ToString());
            json.WriteString("name"u8, outcome.Members.Find(id)?.Name);
            json.WriteString("stage"u8, isDone ? "done"u8 : ClusterEndpoints.StageName(repair.Stage));
            json.WriteNumber("snapshotIndex"u8, repair.Index);
            json.WriteNumber("receivedBytes"u8, repair.ReceivedBytes);
            json.WriteNumber("lengthBytes"u8, repair.LengthBytes);
        });
        return null;
    }

    /// <summary>Answers <c>POST /v1/cluster/transfer</c>.</summary>
    public async ValueTask<Problem?> TransferAsync(HttpContext context, ApiRequest request)
    {
        if (QueryReader.ParseFlag(request.Target, known: null, out _) is { } malformed)
        {
            return malformed;
        }

        (MemberRequest asked, Problem? unread) = await ReadAsync(context, request);
        NodeId to = NodeId.None;
        if ((unread ?? (asked.To is null ? null : members.Find(asked.To, out to))) is { } refused)
        {
            return refused;
        }

        MemberOutcome outcome = await members.TransferAsync(request.Call, to);
        if (outcome.Problem is not null)
        {
            return outcome.Problem;
        }

        string? leader = outcome.Members.Find(outcome.Outcome.Result == AdminResult.Unchanged ? to : outcome.Outcome.Member)?.Name;
        Write(context.Response, json => json.WriteString("leader"u8, leader));
        return null;
    }

    private static string MemberIn(RequestTarget target)
    {
        ReadOnlySpan<char> rest = target.Path[MemberPrefix.Length..];
        int slash = rest.IndexOf('/');
        return Uri.UnescapeDataString((slash < 0 ? rest : rest[..slash]).ToString());
    }

    private async ValueTask<(MemberRequest Asked, Problem? Problem)> ReadAsync(HttpContext context, ApiRequest request)
    {
        using BodyBuffer body = bodies.NewBuffer();
        if (await bodies.ReadJsonAsync(context, request.Route, body) is { } unread)
        {
            return (MemberRequest.Empty, unread);
        }

        Problem? malformed = MemberRequest.Parse(body.Bytes, out MemberRequest asked);
        return (asked, malformed);
    }

    private async ValueTask<Problem?> AddAsync(HttpContext context, ApiRequest request, NodeId replaces)
    {
        if (QueryReader.ParseFlag(request.Target, "force", out bool force) is { } malformed)
        {
            return malformed;
        }

        (MemberRequest asked, Problem? unread) = await ReadAsync(context, request);
        if ((unread ?? asked.CheckAddition()) is { } refused)
        {
            return refused;
        }

        NewMember added = new(asked.Name!, asked.Peer!, asked.Client, asked.Promote ?? true, asked.Instance);
        return Answer(context, await members.AddAsync(request.Call, added, replaces, force));
    }

    /// <summary>Answers with the members after the change.</summary>
    private Problem? Answer(HttpContext context, MemberOutcome outcome)
    {
        if (outcome.Problem is null)
        {
            Write(context.Response, json => WriteMembers(json, outcome.Members, outcome.Outcome.Member));
        }

        return outcome.Problem;
    }

    /// <summary>Writes what a joining node needs: its id, the cluster's id, and the encoded configuration.</summary>
    private void WriteMembers(Utf8JsonWriter json, Configuration configuration, NodeId member)
    {
        json.WriteString("id"u8, member.ToString());
        json.WriteString("name"u8, configuration.Find(member)?.Name);
        json.WriteString("clusterId"u8, host.Cluster.ToString());
        json.WriteStartArray("members"u8);
        foreach (Member one in configuration.Members)
        {
            json.WriteStartObject();
            json.WriteString("id"u8, one.Id.ToString());
            json.WriteString("name"u8, one.Name);
            json.WriteString("role"u8, configuration.IsVoter(one.Id) ? "voter"u8 : "learner"u8);
            json.WriteString("peer"u8, one.PeerAddress);
            json.WriteString("client"u8, one.ClientAddress);
            json.WriteEndObject();
        }

        json.WriteEndArray();
        json.WriteBase64String("configuration"u8, ConfigurationCodec.Encode(configuration));
    }

    private void Write(HttpResponse response, Action<Utf8JsonWriter> write)
    {
        common.Apply(response);
        WholeBody.WriteJson(response, write);
    }
}
