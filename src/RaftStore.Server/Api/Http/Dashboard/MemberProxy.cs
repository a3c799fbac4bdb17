using System.Net.Http.Headers;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;

namespace RaftStore.Server.Api.Http.Dashboard;

/// <summary>
/// <c>/ui/proxy/MEMBER/PATH</c>: forwards a request about one member to that member, so that the browser needs to reach
/// only one node.
/// </summary>
internal sealed class MemberProxy(LocalNode node, MemberClient members, CommonHeaders common)
{
    private const string Prefix = "/ui/proxy/";

    public void Map(IEndpointRouteBuilder app)
    {
        RouteGroupBuilder routes = app.MapApiGroup("Dashboard", "ui", RequiredPermission.Authenticated)
            .Needs(kind: null);
        routes.MapGet("/ui/proxy/{member}/{**path}", ForwardAsync);
        routes.MapPost("/ui/proxy/{member}/{**path}", ForwardAsync);
        routes.MapDelete("/ui/proxy/{member}/{**path}", ForwardAsync);
    }

    /// <summary>Forwards a request, and responds with the member's status code and body.</summary>
    private async ValueTask<Problem?> ForwardAsync(HttpContext context, ApiRequest request)
    {
        string[] parts = request.Target.Path[Prefix.Length..].ToString().Split('/', 2);
        string id = parts[0];
        string path = parts[1];
        string method = context.Request.Method;
        if (
            (method, path)
            is not ((_, "v1/faults") or ("GET", "v1/status" or "v1/log" or "metrics") or ("POST", "v1/leases"))
        )
        {
            return new Problem(
                ProblemType.NotFound,
                "The proxy serves v1/faults, grants of v1/leases, and reads of v1/status, v1/log and metrics."
            );
        }

        if (node.Members?.Members.FirstOrDefault(known => known.Id.ToString() == id) is not { } member)
        {
            return new Problem(ProblemType.MemberNotFound, "No member has this id. GET /v1/cluster lists the members.");
        }

        if (Parameter.CheckQuery(request.Target, [Parameters.Through]) is { } malformed)
        {
            return malformed;
        }

        ByteArrayContent? content = null;
        if (HttpMethods.IsPost(method))
        {
            using BodyBuffer body = new();
            if (await BodyReader.ReadJsonAsync(context, request.Policy, body) is { } unreadable)
            {
                return unreadable;
            }

            content = new ByteArrayContent(body.Bytes.ToArray());
            content.Headers.ContentType = new MediaTypeHeaderValue(MediaTypes.Json);
        }

        (HttpResponseMessage? response, Problem? problem) = await members.SendAsync(
            context,
            member,
            HttpMethod.Parse(method),
            path + context.Request.QueryString,
            content
        );
        if (response is null)
        {
            return problem;
        }

        using (response)
        {
            // Allow only plain text or JSON, so that a browser never renders a member's response as a page in this
            // node's origin.
            common.Apply(context.Response);
            context.Response.StatusCode = (int)response.StatusCode;
            context.Response.Headers.XContentTypeOptions = "nosniff";
            FixedLengthBody.Write(
                context.Response,
                response.Content.Headers.ContentType?.MediaType == "text/plain"
                    ? "text/plain; charset=utf-8"
                    : MediaTypes.Json,
                await response.Content.ReadAsByteArrayAsync(context.RequestAborted)
            );
            return null;
        }
    }
}
