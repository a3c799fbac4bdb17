using System.Diagnostics.CodeAnalysis;
using RaftStore.Server.Requests;

namespace RaftStore.Server.Api;

/// <summary>
/// Handles a request that has passed all middleware. Requests run in parallel, so a handler must be thread-safe.
/// </summary>
/// <returns>The error to respond with, or null if the handler has written the response.</returns>
internal delegate ValueTask<Problem?> ApiHandler(HttpContext context, ApiRequest request);

/// <summary>Maps an <see cref="ApiHandler"/> as an endpoint.</summary>
internal static class ApiHandlerExtensions
{
    /// <summary>
    /// Starts a group of endpoints. By default, they require <see cref="RequestKind.StaleRead"/>.
    /// </summary>
    /// <param name="tag">The group's heading in the OpenAPI document.</param>
    /// <param name="metricName">The endpoints' label in the request metrics.</param>
    public static RouteGroupBuilder MapApiGroup(
        this IEndpointRouteBuilder routes,
        string tag,
        string metricName,
        RequiredPermission permission
    ) => routes.MapGroup("").WithTags(tag).WithMetricName(metricName).RequirePermission(permission);

    /// <summary>Maps GET.</summary>
    public static IEndpointConventionBuilder MapGet(
        this IEndpointRouteBuilder routes,
        string pattern,
        ApiHandler handler
    ) => Map(routes, pattern, [HttpMethods.Get], handler);

    /// <summary>Maps GET and HEAD.</summary>
    public static IEndpointConventionBuilder MapGetAndHead(
        this IEndpointRouteBuilder routes,
        string pattern,
        ApiHandler handler
    ) => Map(routes, pattern, [HttpMethods.Get, HttpMethods.Head], handler);

    /// <summary>Maps POST.</summary>
    public static IEndpointConventionBuilder MapPost(
        this IEndpointRouteBuilder routes,
        string pattern,
        ApiHandler handler
    ) => Map(routes, pattern, [HttpMethods.Post], handler);

    /// <summary>Maps PUT.</summary>
    public static IEndpointConventionBuilder MapPut(
        this IEndpointRouteBuilder routes,
        string pattern,
        ApiHandler handler
    ) => Map(routes, pattern, [HttpMethods.Put], handler);

    /// <summary>Maps PATCH.</summary>
    public static IEndpointConventionBuilder MapPatch(
        this IEndpointRouteBuilder routes,
        string pattern,
        ApiHandler handler
    ) => Map(routes, pattern, [HttpMethods.Patch], handler);

    /// <summary>Maps DELETE.</summary>
    public static IEndpointConventionBuilder MapDelete(
        this IEndpointRouteBuilder routes,
        string pattern,
        ApiHandler handler
    ) => Map(routes, pattern, [HttpMethods.Delete], handler);

    /// <summary>Creates an instance of a handler class, with constructor arguments from dependency injection.</summary>
    public static T Create<[DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] T>(
        this IEndpointRouteBuilder routes
    ) => ActivatorUtilities.CreateInstance<T>(routes.ServiceProvider);

    private static IEndpointConventionBuilder Map(
        IEndpointRouteBuilder routes,
        string pattern,
        string[] methods,
        ApiHandler handler
    ) => routes.MapMethods(pattern, methods, async context =>
        {
            ApiRequest request = ApiRequest.Of(context);
            Problem? malformed = request.Policy is { Parameters: { } known, ChecksOwnQuery: false }
                ? Parameter.CheckQuery(request.Target, known)
                : null;
            request.Problem = malformed ?? await handler(context, request);
        });
}
