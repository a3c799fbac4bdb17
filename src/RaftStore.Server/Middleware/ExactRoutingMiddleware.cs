using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Routing.Patterns;
using RaftStore.Server.Connections;
using RaftStore.Server.Requests;

namespace RaftStore.Server.Middleware;

/// <summary>
/// Lets a request reach an endpoint only if the raw path and the method match exactly. Also creates the
/// <see cref="ApiRequest"/>.
/// </summary>
/// <remarks>
/// Endpoint routing ignores case and a trailing slash, and sees the path after Kestrel has decoded it and removed dot
/// segments. Handlers and proxies, unlike routing, use the raw path. Without this middleware, routing and a handler
/// could disagree about what <c>/v1/kv/../status</c> means.
/// </remarks>
internal sealed class ExactRoutingMiddleware
{
    private readonly RequestDelegate _next;
    private readonly RouteEndpoint[] _endpoints;
    private readonly Endpoint _notFound;
    private readonly Endpoint _notOnMetricsPort;
    private readonly bool _hasMetricsPort;

    /// <summary>
    /// Validates the endpoints. The host calls this constructor at startup, before the server accepts connections.
    /// </summary>
    /// <param name="fallbackFormat">
    /// An alternative format for the 404 error of an unknown path. Only clients that expect the alternative format
    /// receive it.
    /// </param>
    /// <exception cref="InvalidOperationException">An endpoint has no permission or no HTTP method.</exception>
    public ExactRoutingMiddleware(
        RequestDelegate next,
        EndpointDataSource endpoints,
        IErrorFormat fallbackFormat,
        ServerSettings settings
    )
    {
        _next = next;
        _endpoints = [.. endpoints.Endpoints.OfType<RouteEndpoint>()];
        _hasMetricsPort = !settings.MetricsListen.IsEmpty;
        _notFound = NotFound(
            "There is nothing at this path. The API begins with /v1/; GET / is an overview.",
            fallbackFormat
        );
        _notOnMetricsPort = NotFound(
            "This address serves only /livez, /readyz, /health and, without --probes-only, /metrics.",
            fallbackFormat
        );
        foreach (RouteEndpoint endpoint in _endpoints)
        {
            if (
                endpoint.Metadata.GetMetadata<EndpointPolicy>()?.Permission is null
                || endpoint.Metadata.GetMetadata<IHttpMethodMetadata>() is null
            )
            {
                throw new InvalidOperationException(
                    $"The endpoint {endpoint.RoutePattern.RawText} must name its HTTP methods and call RequirePermission, even if anybody may use it."
                );
            }
        }
    }

    /// <summary>
    /// True if a raw path matches a pattern. A segment of the pattern must be one literal, one parameter or a
    /// catch-all.
    /// </summary>
    public static bool Matches(RoutePattern pattern, ReadOnlySpan<char> path)
    {
        if (pattern.PathSegments.Count == 0)
        {
            return path is "/";
        }

        for (int i = 0; i < pattern.PathSegments.Count; i++)
        {
            if (!path.StartsWith('/'))
            {
                return false;
            }

            RoutePatternPart part = pattern.PathSegments[i].Parts[0];
            if (part is RoutePatternParameterPart { IsCatchAll: true })
            {
                return true;
            }

            path = path[1..];
            int slash = path.IndexOf('/');
            ReadOnlySpan<char> segment = slash < 0 ? path : path[..slash];
            if (segment.IsEmpty || (part is RoutePatternLiteralPart literal && !segment.SequenceEqual(literal.Content)))
            {
                return false;
            }

            path = path[segment.Length..];
        }

        return path.IsEmpty;
    }

    /// <summary>
    /// Checks that the endpoint chosen by routing matches the raw request, and routes the request again if it does not.
    /// </summary>
    public Task InvokeAsync(HttpContext context)
    {
        RequestTarget target = RequestTarget.Parse(
            context.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget
        );
        bool isMetricsPort = _hasMetricsPort && ClientConnections.IsForMetrics(context);
        ApiRequest request =
            context.GetEndpoint() is RouteEndpoint chosen
            && Serves(chosen, target, isMetricsPort)
            && Allows(chosen, context)
                ? new ApiRequest(target, PolicyOf(chosen))
                : Reroute(context, target, isMetricsPort);

        // The metrics port serves only metrics and probes, and needs no login for them.
        context.Features.Set(isMetricsPort ? request with { Permission = RequiredPermission.None } : request);
        return _next(context);
    }

    private static EndpointPolicy PolicyOf(Endpoint endpoint) =>
        endpoint.Metadata.GetRequiredMetadata<EndpointPolicy>();

    private static IReadOnlyList<string> MethodsOf(Endpoint endpoint) =>
        endpoint.Metadata.GetRequiredMetadata<IHttpMethodMetadata>().HttpMethods;

    private static bool Allows(Endpoint endpoint, HttpContext context) =>
        MethodsOf(endpoint).Contains(context.Request.Method);

    private static bool Serves(RouteEndpoint endpoint, RequestTarget target, bool isMetricsPort) =>
        Matches(endpoint.RoutePattern, target.Path) && (!isMetricsPort || PolicyOf(endpoint).IsOnMetricsPort);

    /// <summary>A pattern as error messages show it, such as <c>/v1/kv/KEY</c>.</summary>
    private static string Describe(RoutePattern pattern)
    {
        IEnumerable<string> segments = pattern
            .PathSegments.Select(segment => segment.Parts[0])
            .Select(part =>
                part is RoutePatternParameterPart parameter
                    ? parameter.Name.ToUpperInvariant()
                    : ((RoutePatternLiteralPart)part).Content
            );
        return "/" + string.Join('/', segments);
    }

    private static Endpoint NotFound(string detail, IErrorFormat format) =>
        new(
            context =>
            {
                ApiRequest.Of(context).Problem = new Problem(ProblemType.NotFound, detail);
                return Task.CompletedTask;
            },
            new EndpointMetadataCollection(
                new EndpointPolicy
                {
                    Permission = RequiredPermission.None,
                    Kind = null,
                    IsUnmetered = true,
                    ErrorFormat = format,
                }
            ),
            displayName: "404"
        );

    /// <summary>
    /// Routes a request again, using its raw path. Only invalid requests need rerouting: those with an unknown path, a
    /// wrong method, a dot segment or an empty key.
    /// </summary>
    private ApiRequest Reroute(HttpContext context, RequestTarget target, bool isMetricsPort)
    {
        RouteEndpoint[] atPath = Array.FindAll(_endpoints, endpoint => Serves(endpoint, target, isMetricsPort));
        Endpoint? allowed = Array.Find(atPath, endpoint => Allows(endpoint, context));
        Endpoint endpoint = allowed ?? (isMetricsPort ? _notOnMetricsPort : _notFound);
        context.SetEndpoint(endpoint);
        if (allowed is not null || atPath.Length == 0)
        {
            return new ApiRequest(target, PolicyOf(endpoint));
        }

        string allow = string.Join(", ", atPath.SelectMany(MethodsOf));
        string example = Describe(atPath[0].RoutePattern);
        return new ApiRequest(target, PolicyOf(atPath[0]))
        {
            WrongMethod = new Problem(
                ProblemType.MethodNotAllowed,
                $"{example} does not support {context.Request.Method}. Use {allow}."
            )
            {
                Allow = allow,
            },
        };
    }
}
