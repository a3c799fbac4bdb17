namespace RaftStore.Cluster.Settings;

/// <summary>Reads the settings for TLS.</summary>
internal static class TlsSettings
{
    /// <summary>The certificates for clients; null for none.</summary>
    /// <exception cref="SettingsException">They do not fit together, or do not fit <c>--listen</c>.</exception>
    public static TlsPaths? ForClients(SettingsReader reader, ClientUrl[] listen)
    {
        TlsPaths? paths = Read(reader, "tls-cert", "tls-key", "tls-client-ca", needsAuthorities: false);
        ClientUrl? other = listen.Cast<ClientUrl?>().FirstOrDefault(url => url!.Value.IsTls != (paths is not null));
        return other is not { } wrong ? paths
            : throw new SettingsException(wrong.IsTls
                ? $"--listen {wrong} needs a certificate: give --tls-cert and --tls-key, or use http://."
                : $"--listen {wrong} would not use the certificate in --tls-cert: use https://, also for every other address in --listen.");
    }

    /// <summary>The certificates for the other nodes; null for none.</summary>
    /// <exception cref="SettingsException">One is missing.</exception>
    public static TlsPaths? ForPeers(SettingsReader reader) => Read(reader, "peer-tls-cert", "peer-tls-key", "peer-tls-ca", needsAuthorities: true);

    /// <summary>The names in <c>--peer-trust</c>.</summary>
    /// <exception cref="SettingsException">No certificate can have one of them.</exception>
    public static string[] TrustedPeers(SettingsReader reader)
    {
        string[] names = reader.List("peer-trust");
        if (Array.Find(names, name => Uri.CheckHostName(name) == UriHostNameType.Unknown) is { } wrong)
        {
            throw reader.Refuse("peer-trust", $"has '{wrong}': use a DNS name or IP address from the member's certificate, without a port.");
        }

        return names.Length == 0 || reader.Has("peer-tls-ca") ? names : throw reader.Refuse("peer-trust", "has no effect without --peer-tls-ca: leave it out.");
    }

    /// <summary>Whether clients must have a certificate.</summary>
    /// <exception cref="SettingsException">Nobody could check them.</exception>
    public static bool RequiresClientCertificates(SettingsReader reader)
    {
        bool isRequired = reader.Text("tls-client-auth") switch
        {
            null or "optional" => false,
            "required" => true,
            _ => throw reader.Refuse("tls-client-auth", "must be optional or required."),
        };
        return !isRequired || reader.Has("tls-client-ca")
            ? isRequired : throw new SettingsException("--tls-client-auth required needs --tls-client-ca: the authorities of the clients' certificates.");
    }

    private static TlsPaths? Read(SettingsReader reader, string certificate, string key, string authorities, bool needsAuthorities)
    {
        string[] names = [certificate, key, authorities];
        if (!Array.Exists(names, reader.Has))
        {
            return null;
        }

        string? missing = names.FirstOrDefault(name => !reader.Has(name) && (name != authorities || needsAuthorities));
        return missing is null
            ? new TlsPaths(reader.Text(certificate)!, reader.Text(key)!, reader.Text(authorities))
            : throw new SettingsException($"--{missing} is missing: {reader.SourceOf(Array.Find(names, reader.Has)!)} needs it.");
    }
}
