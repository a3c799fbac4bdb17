using RaftStore.Kvctl.Migration;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Mirroring;

/// <summary>The options that name a mirror's source. The destination is selected by kvctl's global options. The destination's credentials are never sent to the
/// source.</summary>
internal sealed class SourceOptions
{
    private const string PasswordVariable = "KVCTL_FROM_PASSWORD";

    /// <summary>The size limit for a response, in bytes. Limiting the response size bounds the mirror's memory use. The largest possible value still fits into
    /// one response.</summary>
    private const int MaxResponseBytes = 2 * Kv.HardLimits.MaxValueBytes;

    private readonly TextOption _endpoints = new("--from", "URL,…", "Client addresses of the source, separated by commas.");
    private readonly TextOption _context = new("--from-context", "NAME", "The source as a saved context, with its CA and its login.");
    private readonly TextOption _caFile = new("--from-cacert", "FILE", "The source's CA certificates. Default: those of --from-context, or --cacert.");
    private readonly TextOption _certificate = new("--from-cert", "FILE", "The client certificate for the source, in PEM.");
    private readonly TextOption _key = new("--from-key", "FILE", "The key of --from-cert.");
    private readonly TextOption _user = new("--from-user", "NAME", $"The user at the source. The password comes from {PasswordVariable}, or a prompt.");
    private readonly TextOption _tokenFile = new("--from-token-file", "FILE", "A file with a bearer token for the source. Default: the saved login.");

    public Option[] All => [_endpoints, _context, _caFile, _certificate, _key, _user, _tokenFile];

    /// <summary>Connects to the destination, which the global options name.</summary>
    public static EtcdClient ConnectDestination(Session session) =>
        Connect(session, session.Endpoints, EtcdCredentials.Of(session) with { ClusterId = EtcdCredentials.ParseClusterId(session.ClusterId) });

    public static EtcdClient Connect(Session session, IReadOnlyList<Uri> endpoints, EtcdCredentials credentials) =>
        new(endpoints, credentials with { MaxResponseBytes = MaxResponseBytes }, session.Timeout);

    /// <summary>Connects to the source cluster; returns null if the options specify no source.</summary>
    /// <exception cref="UsageException">An option is invalid.</exception>
    public EtcdClient? Connect(Session session)
    {
        (string? addresses, string? name) = (_endpoints.GetValue(session), _context.GetValue(session));
        if (addresses is null && name is null)
        {
            return null;
        }

        var saved = ContextFile.Read(session.Io);
        SavedContext? context = name is null ? null : addresses is null ? saved.Get(name) : throw new UsageException("give either --from or --from-context");
        List<Uri> endpoints = GlobalOptions.ParseEndpoints(context is null ? "--from" : $"context {name}", context?.Endpoints ?? addresses!);
        string? certificate = _certificate.GetValue(session);
        EtcdCredentials credentials = new(
            TlsFiles.Read((_caFile.Name, _certificate.Name, _key.Name), _caFile.GetValue(session) ?? context?.CaFile ?? session.CaFile, certificate,
                _key.GetValue(session)),
            _user.GetValue(session) is { } user ? $"{user}:{Credentials.Password(session.Io, $"Password of {user} at the source: ", PasswordVariable)}" : null)
        {
            TlsOptionNames = $"{_caFile.Name}, {_certificate.Name} and {_key.Name}",
            TokenFile = _tokenFile.GetValue(session) is { } path ? new TokenFile(session.Io, _tokenFile.Name, path) : null,
            Token = certificate is null ? saved.TokenFor(endpoints) : null,
            ClusterId = EtcdCredentials.ParseClusterId(context?.ClusterId),
        };
        return Connect(session, endpoints, credentials);
    }
}
