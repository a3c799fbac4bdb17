using System.Net;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Primitives;
using RaftStore.Server.Requests;

namespace RaftStore.Server.Checks;

/// <summary>
/// Reads the credentials of an HTTP or gRPC request, and passes them to the <see cref="Authenticator"/>.
/// </summary>
internal sealed class RequestAuthenticator(
    Authenticator authenticator,
    Authorizer permissions,
    LocalNode node,
    ServerSettings settings
)
{
    /// <summary>
    /// Marks a request that a member forwards for a caller. The forwarding member's certificate is not used to
    /// authenticate a forwarded request.
    /// </summary>
    public const string ProxiedHeader = "RaftStore-Proxied";

    private const string Basic = "Basic ";

    // The headers that may hold credentials; the first one present wins. etcd prefers its own, so a proxy in front of
    // it may use Authorization.
    private static readonly string[] HttpHeaders = ["Authorization", "token"];
    private static readonly string[] GrpcHeaders = ["token", "Authorization"];
    private static readonly string[] GatewayHeaders =
    [
        "Grpc-Metadata-Token",
        "Grpc-Metadata-Authorization",
        .. HttpHeaders,
    ];

    /// <summary>
    /// True if other machines can reach the node without a client certificate. Until authentication is enabled, a node
    /// that other machines can reach without a certificate serves only local clients, and those with a certificate.
    /// </summary>
    private readonly bool _isOpenToOthers =
        settings is { IsInsecure: false, RequiresClientCertificates: false }
        && !settings.Listen.All(url => new Uri(url).IsLoopback);

    /// <summary>Authenticates a request.</summary>
    /// <param name="request">If the request requires no permission, its credentials are ignored.</param>
    /// <returns>The caller, and the error if the credentials are invalid.</returns>
    public ValueTask<(Caller Caller, Problem? Problem)> IdentifyAsync(HttpContext context, ApiRequest request)
    {
        // Avoid context.Connection, which allocates an object that would stay in memory for as long as a watch is open.
        IHttpConnectionFeature? connection = context.Features.Get<IHttpConnectionFeature>();
        IPAddress? from = connection?.RemoteIpAddress;
        Caller anonymous = new(Account: 0, Name: null, from)
        {
            Connection = HashCode.Combine(from, connection?.RemotePort ?? 0),
        };
        if (request.Permission == RequiredPermission.None)
        {
            return new((anonymous, null));
        }

        AuthView? rules = permissions.Rules;
        if (
            _isOpenToOthers
            && rules is not { IsEnabled: true }
            && !IsThisMachine(context.Connection)
            && context.Connection.ClientCertificate is null
        )
        {
            // A node that is behind may only have missed that it was turned on.
            Problem refusal = permissions.CheckCaughtUp()
                ?? new Problem(
                    ProblemType.Forbidden,
                    "Nobody has turned on authentication yet, so this node only serves its own machine. Run 'kvctl auth enable' there."
                );
            return new((anonymous, refusal));
        }

        // A node that stands aside has not loaded its users, so it would call every password wrong. It shows only why
        // it does not serve, as it does to callers without credentials.
        if (rules is null && node.State.Standing is Storage.Standing.Held or Storage.Standing.Superseded)
        {
            return new((anonymous, null));
        }

        if (CredentialsOf(context, request) is { } credentials)
        {
            if (!credentials.StartsWith(Basic, StringComparison.OrdinalIgnoreCase))
            {
                return authenticator.IdentifyAsync(
                    anonymous,
                    rules,
                    credentials,
                    extendsLogin: request.Policy.IsEtcd,
                    Parameters.IsStale(request.Target)
                );
            }

            // As in etcd, a password is ignored while authentication is off. It may be meant for a proxy.
            bool isIgnored =
                rules is { IsEnabled: false }
                && (request.Policy.IsEtcd || request.Permission == RequiredPermission.Metrics);
            return isIgnored
                ? new((anonymous, null))
                : authenticator.LogInAsync(anonymous, credentials[Basic.Length..], context.RequestAborted);
        }

        if (rules is { IsEnabled: true } && !context.Request.Headers.ContainsKey(ProxiedHeader))
        {
            return new((authenticator.Identify(anonymous, rules, context.Connection.ClientCertificate), null));
        }

        return new((anonymous, null));
    }

    /// <summary>The token or the password of a request, as it was sent; null if there is none.</summary>
    public static string? CredentialsOf(HttpContext context, ApiRequest request)
    {
        foreach (string name in CredentialHeadersOf(request.Policy))
        {
            if (context.Request.Headers.TryGetValue(name, out StringValues credentials))
            {
                return credentials.ToString();
            }
        }

        return null;
    }

    private static string[] CredentialHeadersOf(EndpointPolicy policy)
    {
        if (policy.IsGrpc)
        {
            return GrpcHeaders;
        }

        return policy.IsEtcd ? GatewayHeaders : HttpHeaders;
    }

    private static bool IsThisMachine(ConnectionInfo connection) =>
        connection.RemoteIpAddress is not { } remote
        || IPAddress.IsLoopback(remote)
        || remote.Equals(connection.LocalIpAddress);
}
