namespace RaftStore.Server.Requests;

/// <summary>Writes errors for an API that does not use <c>application/problem+json</c>.</summary>
internal interface IErrorFormat
{
    /// <summary>Writes an error response.</summary>
    /// <returns>
    /// False if the client does not expect this error format. The caller then writes the error as
    /// <c>application/problem+json</c>.
    /// </returns>
    bool TryWrite(HttpContext context, Problem problem);

    /// <summary>
    /// If the handler wrote an error in this format, returns the outcome to record in the audit log. Returns null if
    /// the handler wrote no error.
    /// </summary>
    string? OutcomeOf(HttpContext context);
}

/// <summary>
/// The endpoint metadata that the middleware reads, set through <see cref="EndpointConventions"/>. All of an endpoint's
/// settings are in one object, so each request needs only one metadata lookup.
/// </summary>
internal sealed record EndpointPolicy
{
    /// <summary>
    /// The permission that the caller needs. The server does not start if an endpoint declares no permission.
    /// </summary>
    public RequiredPermission? Permission { get; init; }

    /// <summary>
    /// The least that the endpoint's requests need from the node; null if it serves them in any state.
    /// </summary>
    public RequestKind? Kind { get; init; } = RequestKind.StaleRead;

    /// <summary>
    /// The endpoint's name in metrics: the <c>route</c> label for HTTP, or the <c>method</c> label for gRPC. Endpoints
    /// may share a name.
    /// </summary>
    public string MetricName { get; init; } = "other";

    /// <summary>Checks the length of a request body.</summary>
    public BodyLimit BodyLimit { get; init; } = BodyLimits.SmallJson;

    /// <summary>
    /// The endpoint's query parameters and headers. The query is checked against them before the handler runs; null if
    /// it is not checked.
    /// </summary>
    public Parameter[]? Parameters { get; init; }

    /// <summary>
    /// True if the handler checks the query itself, with rules that go beyond single <see cref="Parameters"/>.
    /// </summary>
    public bool ChecksOwnQuery { get; init; }

    /// <summary>The format of the endpoint's errors; null for <c>application/problem+json</c>.</summary>
    public IErrorFormat? ErrorFormat { get; init; }

    /// <summary>
    /// True if requests are neither rate-limited nor audited. Set this flag only for endpoints that are cheap to serve
    /// and return no stored data.
    /// </summary>
    public bool IsUnmetered { get; init; }

    /// <summary>
    /// The permission that exempts an authenticated caller from the rate limit. By default, callers are exempt if the
    /// endpoint requires an admin permission and they have it.
    /// </summary>
    public RequiredPermission? RateLimitExemption { get; init; }

    /// <summary>True if <see cref="Checks.HostFilter"/> does not apply.</summary>
    public bool AllowsAnyHost { get; init; }

    /// <summary>
    /// True if <c>--metrics-listen</c> also serves the endpoint. Requests to the metrics port require no permission.
    /// </summary>
    public bool IsOnMetricsPort { get; init; }

    /// <summary>
    /// True if unauthenticated requests reach the handler, which must reject them itself (see
    /// <see cref="Caller.Refusal"/>).
    /// </summary>
    public bool DefersAuthentication { get; init; }

    /// <summary>True if the handler is so quick that it may run on the socket's I/O thread.</summary>
    public bool RunsInline { get; init; }

    /// <summary>True if a request may wait for other requests, as watches and locks do.</summary>
    public bool IsLongRunning { get; init; }

    /// <summary>True for a stream that renews leases. It is admitted even if watches have used up their room.</summary>
    public bool IsKeepAlive { get; init; }

    /// <summary>
    /// True for an endpoint of etcd's API. etcd's clients do not retry a rejected write. To avoid rejecting etcd
    /// requests, a node delays them during startup and keeps serving them during shutdown. Each etcd request also
    /// extends the lifetime of its login token.
    /// </summary>
    public bool IsEtcd { get; init; }

    /// <summary>True for a gRPC method.</summary>
    public bool IsGrpc { get; init; }
}

/// <summary>
/// Sets the <see cref="EndpointPolicy"/> of an endpoint or a group. An endpoint's own settings override those of its
/// group.
/// </summary>
internal static class EndpointConventions
{
    /// <summary>Sets <see cref="EndpointPolicy.Permission"/>.</summary>
    public static T RequirePermission<T>(this T endpoint, RequiredPermission permission)
        where T : IEndpointConventionBuilder => endpoint.WithPolicy(policy => policy with { Permission = permission });

    /// <summary>Sets <see cref="EndpointPolicy.Kind"/>.</summary>
    public static T Needs<T>(this T endpoint, RequestKind? kind)
        where T : IEndpointConventionBuilder => endpoint.WithPolicy(policy => policy with { Kind = kind });

    /// <summary>Sets <see cref="EndpointPolicy.MetricName"/>.</summary>
    public static T WithMetricName<T>(this T endpoint, string name)
        where T : IEndpointConventionBuilder => endpoint.WithPolicy(policy => policy with { MetricName = name });

    /// <summary>Sets <see cref="EndpointPolicy.BodyLimit"/>.</summary>
    public static T WithBodyLimit<T>(this T endpoint, BodyLimit limit)
        where T : IEndpointConventionBuilder => endpoint.WithPolicy(policy => policy with { BodyLimit = limit });

    /// <summary>Sets <see cref="EndpointPolicy.IsLongRunning"/>.</summary>
    public static T AsLongRunning<T>(this T endpoint)
        where T : IEndpointConventionBuilder => endpoint.WithPolicy(policy => policy with { IsLongRunning = true });

    /// <summary>Sets <see cref="EndpointPolicy.ChecksOwnQuery"/>.</summary>
    public static T WithOwnQueryCheck<T>(this T endpoint)
        where T : IEndpointConventionBuilder => endpoint.WithPolicy(policy => policy with { ChecksOwnQuery = true });

    /// <summary>
    /// Marks a health check or similar endpoint. Monitoring systems may call the endpoint by any host name, at any rate
    /// and in any node state.
    /// </summary>
    public static T AsProbe<T>(this T endpoint, bool isOnMetricsPort = true)
        where T : IEndpointConventionBuilder =>
        endpoint.WithPolicy(policy =>
            policy with
            {
                Kind = null,
                IsUnmetered = true,
                AllowsAnyHost = true,
                IsOnMetricsPort = isOnMetricsPort,
            }
        );

    /// <summary>Changes any part of the policy.</summary>
    public static T WithPolicy<T>(this T endpoint, Func<EndpointPolicy, EndpointPolicy> change)
        where T : IEndpointConventionBuilder
    {
        endpoint.Add(builder =>
            builder.Metadata.Add(
                change(builder.Metadata.OfType<EndpointPolicy>().LastOrDefault() ?? new EndpointPolicy())
            )
        );
        return endpoint;
    }
}
