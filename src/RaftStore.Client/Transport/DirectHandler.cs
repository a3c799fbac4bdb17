using System.Net.Security;
using RaftStore.Contracts.Tls;

namespace RaftStore.Client;

/// <summary>The setup that all HTTP handlers of the client and of kvctl share.</summary>
internal static class DirectHandler
{
    /// <summary>
    /// Creates a handler that talks only to the node that a request names: no proxy, no redirects and no cookies. It
    /// adds no retries, because only the caller knows whether a request may be repeated.
    /// </summary>
    /// <param name="tls">Null for the system's defaults.</param>
    public static SocketsHttpHandler Create(SslClientAuthenticationOptions? tls)
    {
        tls ??= new();
        tls.ExplainRefusals();
        return new()
        {
            UseProxy = false,
            AllowAutoRedirect = false,
            UseCookies = false,
            SslOptions = tls,
        };
    }
}
