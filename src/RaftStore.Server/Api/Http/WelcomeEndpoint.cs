using RaftStore.Server.Requests;
using RaftStore.Server.Responses;

namespace RaftStore.Server.Api.Http;

/// <summary>
/// <c>GET /</c>: sends a browser to the dashboard, and tells other clients where to look. A browser has not logged in
/// yet, so this needs no authentication, and says nothing about the node.
/// </summary>
internal sealed class WelcomeEndpoint(CommonHeaders common)
{
    private readonly byte[] _text = Encoding.UTF8.GetBytes(
        """
        RaftStore is a replicated key-value store.

        /ui/          the dashboard, for a browser
        /v1/kv/KEY    read a key with GET, write it with PUT, delete it with DELETE
        /v1/kv        list keys
        /v1/status    how this node is doing
        /v1/cluster   the cluster's members and who leads
        /metrics      metrics for Prometheus

        On the command line, use kvctl: kvctl --help.
        Every request is described in docs/http-api.md and /openapi.json.

        """
    );

    public void Map(IEndpointRouteBuilder app)
    {
        RouteGroupBuilder routes = app.MapApiGroup("Help", "welcome", RequiredPermission.None).Needs(kind: null);
        routes.MapGetAndHead("/", GetAsync).WithPolicy(policy => policy with { IsUnmetered = true });
    }

    private ValueTask<Problem?> GetAsync(HttpContext context, ApiRequest request)
    {
        context.Response.Headers.Vary = "Accept";
        if (MediaTypes.Accepts(context.Request.Headers.Accept, "text/html"))
        {
            context.Response.Redirect("ui/");
        }

        common.Apply(context.Response);
        FixedLengthBody.Write(context.Response, "text/plain; charset=utf-8", _text);
        return ValueTask.FromResult<Problem?>(null);
    }
}
