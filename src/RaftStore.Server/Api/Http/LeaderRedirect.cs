using RaftStore.Raft;
using RaftStore.Server.Middleware;
using RaftStore.Services.Errors;
using RaftStore.Services.Status;

namespace RaftStore.Server.Api.Http;

/// <summary>Redirects clients that ask for it with <c>redirect=true</c> to the leader. This works on every route that any node can answer for the whole
/// cluster.</summary>
internal sealed class LeaderRedirect(NodeService host, CommonHeaders common)
{
    /// <summary>The parameter's name. No route has another parameter with this name.</summary>
    public const string Parameter = "redirect";

    /// <summary>Answers the request with a redirect if it asks for one and another node leads.</summary>
    /// <param name="isDone">True if the answer is written.</param>
    /// <returns>What is wrong with the parameter, or null.</returns>
    public Problem? Check(HttpContext context, RequestTarget target, ApiRoute route, out bool isDone)
    {
        isDone = false;
        QueryReader query = new(target.Query);
        if (!query.Seek(Parameter))
        {
            return null;
        }

        if (route.Needs < Needs.Running)
        {
            return KvParameterNames.Unknown(Parameter);
        }

        if (query.HasValue && query.Value is not ("true" or "false"))
        {
            return new Problem(ProblemType.InvalidParameter, $"'{Parameter}' must be true or false.");
        }

        if (query.Value is "false")
        {
            return null;
        }

        query = new QueryReader(target.Query);
        if (query.Seek("consistency") && query.Value is "stale")
        {
            return new Problem(ProblemType.InvalidParameter, $"'{Parameter}' contradicts consistency=stale, which reads from the node that was asked.");
        }

        if (LeaderElsewhere() is { } address)
        {
            isDone = true;
            Write(context, address + target.PathAndQuery);
        }

        return null;
    }

    /// <summary>The leader's client address; null if this node leads, or the leader or its address is unknown. In these cases this node serves the
    /// request itself.</summary>
    private string? LeaderElsewhere()
    {
        NodeId leader = host.Status.Leader;
        return !leader.IsNone && leader != host.Id && host.Members?.Find(leader)?.ClientAddress is { Length: > 0 } address ? address : null;
    }

    /// <summary>Writes a 307, which makes the client repeat the same method and body there.</summary>
    private void Write(HttpContext context, string location)
    {
        HttpResponse response = context.Response;
        common.Apply(response);
        response.StatusCode = StatusCodes.Status307TemporaryRedirect;
        response.Headers.Location = location;
        WholeBody.Write(response, MediaTypes.Json, !ProblemWriter.IsWrite(context.Request.Method) ? "{}"u8
            : GuardHeaders.IsRepeatable(context.Request) ? "{\"outcome\":\"unknown\"}"u8 : "{\"outcome\":\"not-applied\"}"u8);
    }
}
