using System.Net;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Primitives;

namespace RaftStore.Server.Middleware;

/// <summary>Reads the credentials of an HTTP or gRPC request, and passes them to the <see cref="Authenticator"/>.</summary>
internal sealed class RequestAuthenticator(Authenticator authenticator, Authorizer permissions, ServerSettings settings)
{
    /// <summary>Marks a request that a member forwards for a caller. The forwarding member's certificate is not used to authenticate a forwarded
    /// request.</summary>
    public const string ProxiedHeader = "RaftStore-Proxied";

    /// <summary>The header in which etcd's clients send their token.</summary>
    private const string EtcdHeader = "token";

    private const string Basic = "Basic ";

    /// <summary>True if other machines can reach the node without a client certificate. Until authentication is enabled, a node that other machines can reach
    /// without a certificate serves only local clients.</summary>
    private readonly bool _isOpenToOthers = settings is { IsInsecure: false, RequiresClientCertificates: false }
        && !settings.Listen.All(url => new Uri(url).IsLoopback);

    /// <summary>Authenticates a request.</summary>
    /// <param name="request">If the request requires no permission, its credentials are ignored.</param>
    /// <returns>The caller, and the error if the credentials are invalid.</returns>
    public ValueTask<(Caller Caller, Problem? Problem)> IdentifyAsync(HttpContext context, ApiRequest request)
    {
        // Avoid context.Connection, which allocates an object that would stay in memory for as long as a watch is open.
        IHttpConnectionFeature? connection = context.Features.Get<IHttpConnectionFeature>();
        Caller anonymous = new(0, null, connection?.RemoteIpAddress) { Port = connection?.RemotePort ?? 0 };
        if (request.Permission == RequiredPermission.None)
        {
            return new((anonymous, null));
        }

        AuthView? rules = permissions.Rules;
        if (_isOpenToOthers && rules is not { IsEnabled: true } && !IsThisMachine(context.Connection))
        {
            return new((anonymous, new Problem(ProblemType.Forbidden,
                "Nobody has turned on authentication yet, so this node only serves its own machine. Run 'kvctl auth enable' there.")));
        }

        IHeaderDictionary headers = context.Request.Headers;
        StringValues credentials = headers.Authorization is { Count: > 0 } standard ? standard : headers[EtcdHeader];
        if (credentials.Count > 0)
        {
            string text = credentials.ToString();
            return text.StartsWith(Basic, StringComparison.OrdinalIgnoreCase)
                ? authenticator.LogInAsync(anonymous, text[Basic.Length..])
                : authenticator.IdentifyAsync(anonymous, rules, text, extendsLogin: request.Policy.IsEtcd);
        }

        return new((rules is { IsEnabled: true } && !headers.ContainsKey(ProxiedHeader)
            ? authenticator.Identify(anonymous, rules, context.Connection.ClientCertificate) : anonymous, null));
    }

    private static bool IsThisMachine(ConnectionInfo connection) => connection.RemoteIpAddress is not { } remote
        || IPAddress.IsLoopback(remote) || remote.Equals(connection.LocalIpAddress);
}
