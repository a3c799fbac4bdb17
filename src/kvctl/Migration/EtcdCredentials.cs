using System.Net.Security;
using Grpc.Net.Client;
using Microsoft.Extensions.Logging.Abstractions;
using RaftStore.Client;
using RaftStore.Contracts.Tls;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Migration;

/// <summary>The TLS options and credentials for an etcd endpoint.</summary>
/// <param name="Tls">The TLS options; null for the system's defaults.</param>
/// <param name="User">The user and the password as <c>NAME:PASSWORD</c>; null for none.</param>
internal sealed record EtcdCredentials(SslClientAuthenticationOptions? Tls, string? User)
{
    private static readonly TimeSpan PingDelay = TimeSpan.FromSeconds(5);

    /// <summary>Where the user sets <see cref="Tls"/>, for error messages.</summary>
    public string TlsOptionNames { get; init; } = "--cacert, --cert and --key";

    /// <summary>The token to send if there is no <see cref="User"/>; null for none.</summary>
    public string? Token { get; init; }

    /// <summary>Takes the place of <see cref="Token"/>, and is read for each call; null for none.</summary>
    public TokenFile? TokenFile { get; init; }

    /// <summary>The expected cluster id; 0 to accept the first cluster that responds.</summary>
    public ulong ClusterId { get; init; }

    /// <summary>The longest response to accept, in bytes; null for any.</summary>
    public int? MaxResponseBytes { get; init; }

    /// <summary>Parses a cluster id in the format that <c>kvctl status</c> prints; returns 0 if the text is null or invalid.</summary>
    public static ulong ParseClusterId(string? text) => ulong.TryParse(text, NumberStyles.HexNumber, CultureInfo.InvariantCulture, out ulong id) ? id : 0;

    /// <summary>The credentials from <c>kvctl</c>'s own options.</summary>
    public static EtcdCredentials Of(Session session) => new(session.Tls, session.Login) { Token = session.Token, TokenFile = session.TokenFile };

    /// <summary>Reads the variables that <c>etcdctl</c> uses.</summary>
    /// <exception cref="UsageException">A file cannot be used, or a user has no password.</exception>
    public static EtcdCredentials Read(Func<string, string?> environment)
    {
        string? Variable(string name) => environment("ETCDCTL_" + name) is { Length: > 0 } value ? value : null;
        string? user = (Variable("USER"), Variable("PASSWORD")) switch
        {
            (null, _) => null,
            (var name, { } password) => $"{name}:{password}",
            (var both, null) => both.Contains(':')
                ? both : throw new UsageException("ETCDCTL_USER has no password. Set it to NAME:PASSWORD, or set ETCDCTL_PASSWORD too"),
        };
        return new EtcdCredentials(
            TlsFiles.Read(("ETCDCTL_CACERT", "ETCDCTL_CERT", "ETCDCTL_KEY"), Variable("CACERT"), Variable("CERT"), Variable("KEY")), user)
        {
            TlsOptionNames = "ETCDCTL_CACERT, ETCDCTL_CERT and ETCDCTL_KEY",
        };
    }

    /// <summary>Credentials that trust the same CAs, but have no user, token or client certificate.</summary>
    public EtcdCredentials ToAnonymous()
    {
        SslClientAuthenticationOptions tls = new();
        if (Tls?.CertificateChainPolicy is { } policy)
        {
            tls.Trust(policy.CustomTrustStore);
        }

        return new EtcdCredentials(tls, User: null);
    }

    /// <summary>Creates a channel that connects on first use.</summary>
    public GrpcChannel Connect(Uri endpoint)
    {
        HttpMessageHandler handler = TlsReloadingHandler.Create(Tls, NullLogger.Instance, tls =>
        {
            SocketsHttpHandler direct = DirectHandler.Create(tls);
            direct.EnableMultipleHttp2Connections = true;
            direct.KeepAlivePingDelay = direct.KeepAlivePingTimeout = PingDelay;
            return direct;
        });
        return GrpcChannel.ForAddress(
            endpoint, new GrpcChannelOptions { HttpHandler = handler, DisposeHttpClient = true, MaxReceiveMessageSize = MaxResponseBytes });
    }
}
