using System.Net;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Primitives;
using RaftStore.Cluster.Settings;
using RaftStore.Kv.Tables;
using RaftStore.Server.Api.Http;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;

namespace RaftStore.Server.Middleware;

/// <summary>Reads the credentials of an HTTP or gRPC request, and has the <see cref="Authenticator"/> check them.</summary>
internal sealed class RequestAuthenticator(Authenticator authenticator, Permissions permissions, ServerSettings settings)
{
    /// <summary>Where etcd's clients put their token.</summary>
    private const string EtcdHeader = "token";

    private const string Basic = "Basic ";

    /// <summary>True if nobody but this machine is served until somebody turns on the checks: others could reach the node, and it would not ask them who they
    /// are.</summary>
    private readonly bool _isOpenToOthers = settings is { IsInsecure: false, RequiresClientCertificates: false }
        && !settings.Listen.All(url => new Uri(url).IsLoopback);

    /// <summary>Finds out who sends a request.</summary>
    /// <param name="route">If it needs no permission, it does not matter who sends it.</param>
    /// <returns>The caller, or what is wrong with what they have shown.</returns>
    public ValueTask<(Caller Caller, Problem? Problem)> IdentifyAsync(HttpContext context, ApiRoute route)
    {
        // Not through context.Connection, which every idle watch would keep in memory.
        Caller nobody = new(0, null, context.Features.Get<IHttpConnectionFeature>()?.RemoteIpAddress);
        if (route.Permission == RequiredPermission.None)
        {
            return new((nobody, null));
        }

        AuthView? rules = permissions.Rules;
        if (_isOpenToOthers && rules is not { IsEnabled: true } && !IsThisMachine(context.Connection))
        {
            return new((nobody, new Problem(ProblemType.Forbidden,
                "Nobody has turned on authentication yet, so this node only serves its own machine. Run 'kvctl auth enable' there.")));
        }

        IHeaderDictionary headers = context.Request.Headers;
        StringValues shown = headers.Authorization is { Count: > 0 } standard ? standard : headers[EtcdHeader];
        if (shown.Count > 0)
        {
            string text = shown.ToString();
            return text.StartsWith(Basic, StringComparison.OrdinalIgnoreCase)
                ? authenticator.LogInAsync(nobody, text[Basic.Length..]) : authenticator.IdentifyAsync(nobody, rules, text, extendsLogin: route.IsEtcd);
        }

        return new((rules is { IsEnabled: true } ? authenticator.Identify(nobody, rules, context.Connection.ClientCertificate) : nobody, null));
    }

    private static bool IsThisMachine(ConnectionInfo connection) => connection.RemoteIpAddress is not { } remote
        || IPAddress.IsLoopback(remote) || remote.Equals(connection.LocalIpAddress);
}
