using System.Security.Cryptography;
using Microsoft.AspNetCore.Http.Extensions;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;

namespace RaftStore.Server.Api.Http.Dashboard;

/// <summary>
/// <c>/ui/</c>: the dashboard's files, which are embedded in this assembly. The dashboard's files contain no data from
/// the store, so they are served without authentication.
/// </summary>
internal sealed class DashboardFiles(CommonHeaders common)
{
    /// <summary>
    /// The content security policy, which lets the dashboard use only this node's files and API. The Trusted Types
    /// directives stop scripts from inserting strings as HTML.
    /// </summary>
    internal const string ContentSecurityPolicy =
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
        + "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'";

    private const string Prefix = "/ui/";
    private const int SliceBytes = 16 << 10;

    /// <summary>
    /// The entity tag of each file, by resource name. Each embedded resource is named after its URL path.
    /// </summary>
    private readonly Lazy<Dictionary<string, string>> _tags = new(() =>
        typeof(DashboardFiles)
            .Assembly.GetManifestResourceNames()
            .Where(name => name.StartsWith(Prefix, StringComparison.Ordinal))
            .ToDictionary(name => name, TagOf, StringComparer.Ordinal)
    );

    public void Map(IEndpointRouteBuilder app)
    {
        RouteGroupBuilder routes = app.MapApiGroup("Dashboard", "ui", RequiredPermission.None)
            .Needs(kind: null)
            .WithPolicy(policy => policy with { IsUnmetered = true });
        routes.MapGetAndHead("/ui", RedirectAsync);
        routes.MapGetAndHead("/ui/{**file}", GetAsync);
    }

    /// <summary>
    /// Handles <c>GET /ui</c>. The redirect uses a relative URL, so it also works behind a proxy that adds a path
    /// prefix.
    /// </summary>
    private ValueTask<Problem?> RedirectAsync(HttpContext context, ApiRequest request)
    {
        common.Apply(context.Response);
        context.Response.Redirect("ui/");
        context.Response.ContentLength = 0;
        return default;
    }

    /// <summary>Handles <c>GET /ui/FILE</c>.</summary>
    private async ValueTask<Problem?> GetAsync(HttpContext context, ApiRequest request)
    {
        string name = request.Target.Path is Prefix ? Prefix + "index.html" : request.Target.Path.ToString();
        if (!_tags.Value.TryGetValue(name, out string? tag))
        {
            return new Problem(ProblemType.NotFound, "The dashboard has no such file. It begins at /ui/.");
        }

        HttpResponse response = context.Response;
        IHeaderDictionary headers = response.Headers;
        common.Apply(response);
        headers.ContentSecurityPolicy = ContentSecurityPolicy;
        headers.XContentTypeOptions = "nosniff";
        headers["Referrer-Policy"] = "no-referrer";

        // Make the browser revalidate on every load, so that it never uses old files after an upgrade.
        headers.CacheControl = "no-cache";
        headers.ETag = tag;
        if (context.Request.Headers.IfNoneMatch == tag)
        {
            response.StatusCode = StatusCodes.Status304NotModified;
            return null;
        }

        await using Stream file = Open(name);
        response.ContentType = MediaTypeOf(name);
        response.ContentLength = file.Length;
        if (!HttpMethods.IsHead(context.Request.Method))
        {
            await StreamCopyOperation.CopyToAsync(file, response.Body, count: null, SliceBytes, context.RequestAborted);
        }

        return null;
    }

    private static Stream Open(string name) => typeof(DashboardFiles).Assembly.GetManifestResourceStream(name)!;

    private static string TagOf(string name)
    {
        using Stream file = Open(name);
        return $"\"{Convert.ToHexStringLower(SHA256.HashData(file), offset: 0, length: 8)}\"";
    }

    private static string MediaTypeOf(string name) =>
        Path.GetExtension(name) switch
        {
            ".html" => "text/html; charset=utf-8",
            ".js" => "text/javascript; charset=utf-8",
            ".css" => "text/css; charset=utf-8",
            ".svg" => "image/svg+xml",
            _ => "text/plain; charset=utf-8",
        };
}
