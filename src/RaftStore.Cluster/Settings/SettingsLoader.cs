using System.Collections.Immutable;
using RaftStore.Storage.Files;

namespace RaftStore.Cluster.Settings;

/// <summary>
/// Builds <see cref="ServerSettings"/> from flags: validates flag combinations, and fills in defaults that depend on
/// other flags.
/// </summary>
internal static class SettingsLoader
{
    private const int MaxElectionTimeoutMs = 600_000;
    private const string DefaultListen = "http://127.0.0.1:7400";
    private const string DefaultTlsListen = "https://127.0.0.1:7400";
    private const string DefaultPeerListen = "127.0.0.1:7500";

    /// <summary>Checks all settings. Writes nothing to disk.</summary>
    /// <exception cref="SettingsException">A setting is malformed, or conflicts with another setting.</exception>
    public static ServerSettings Load(FlagSet flags)
    {
        ServerSettings given = new(flags);
        ImmutableArray<InitialMember> listed = InitialMembers(flags, given.ClusterEntries);
        ImmutableArray<string> join = Join(flags, given.Join, listed);
        DiscoveryTarget? discover = Discover(flags, given.DiscoverUrl);
        bool joins = !join.IsEmpty || discover is not null;
        if (given.Rejoins && !joins)
        {
            throw new SettingsException(
                "--rejoin needs --join or --discover to find the cluster. Give one of them, or leave --rejoin out."
            );
        }

        CheckName(flags, given.Name, listed);
        CheckPlacement(given, joins);
        CheckSecurity(given);
        CheckEncryption(given);

        // A read replica may share the voters' other flags, and still take no backups.
        if (!given.IsReadReplica)
        {
            CheckTogether(
                flags,
                required: ["backup-to"],
                "backup-interval",
                "backup-archive-interval",
                "backup-keep",
                "backup-keep-hourly",
                "backup-keep-daily",
                "backup-keep-weekly",
                "backup-key-file",
                "backup-s3-endpoint",
                "backup-rate"
            );
        }

        InitialMember? own = listed.FirstOrDefault(member => member.Name == given.Name);
        ClientUrl[] listen = Listen(flags, given.Listen, given.IsInsecure || flags.Has("tls-cert"));
        HostPort peerListen = PeerListen(flags, given.PeerListen, own, given.IsInsecure || flags.Has("peer-tls-cert"));
        string peerAdvertise = PeerAdvertise(flags, given.PeerAdvertise, own, peerListen, joins);
        CheckPortsDiffer(flags, listen, peerListen);
        bool isOnLoopback = Array.TrueForAll(listen, url => url.Endpoint.IsLoopback);
        if (given.InjectsFaults && !given.IsInsecure && !isOnLoopback)
        {
            throw new SettingsException(
                "--enable-fault-injection lets every client of --listen break this node: use 127.0.0.1, or --insecure."
            );
        }

        // The first zone in --leader-zones gets the highest priority, and the last gets 1.
        int zoneRank = given.LeaderZones.IndexOf(given.Zone);
        return WithTimeouts(given) with
        {
            DataPath = Path.GetFullPath(flags.Has("data") ? given.DataPath : Path.Combine("data", given.Name)),
            Listen = [.. listen.Select(url => url.ToString())],
            MetricsListen = MetricsListen(
                flags,
                given.MetricsListen,
                [peerListen.Port, .. listen.Select(url => url.Endpoint.Port)]
            ),
            PeerListen = peerListen.ToString(),
            InitialMembers = listed.IsEmpty ? [new InitialMember(given.Name, peerAdvertise)] : listed,
            AreInitialMembersGiven = !listed.IsEmpty,
            Join = join,
            LeaderPriority = zoneRank >= 0 ? given.LeaderZones.Length - zoneRank : given.LeaderPriority,
            Discover = discover,
            Advertise = Advertise(flags, given.Advertise, listen, isAlone: !joins && listed.Length <= 1),
            PeerAdvertise = peerAdvertise,
            IssuerTokens = IssuerTokens(given),
            Tls = ClientTls(given, listen),
            PeerTls = given.PeerTlsCertificate is null
                ? null
                : new TlsPaths(given.PeerTlsCertificate, given.PeerTlsKey!, given.PeerTlsCa),
            // --insecure has no effect if no other machine can connect.
            IsInsecure = given.IsInsecure && !(peerListen.IsLoopback && isOnLoopback),
        };
    }

    /// <summary>Parses the entries of <c>--cluster</c>, and sorts them by name.</summary>
    private static ImmutableArray<InitialMember> InitialMembers(FlagSet flags, ImmutableArray<string> entries)
    {
        if (entries.Length > ServerSettings.MaxInitialMembers)
        {
            throw flags.Invalid(
                "cluster",
                $"names {entries.Length} members: use at most {ServerSettings.MaxInitialMembers}; three or five are usual."
            );
        }

        List<InitialMember> members = [];
        foreach (string entry in entries)
        {
            int equals = entry.IndexOf('=');
            if (
                equals < 0
                || !NodeName.IsValid(entry.AsSpan(0, equals))
                || !HostPort.TryParse(entry[(equals + 1)..], out HostPort address)
                || address.Port == 0
            )
            {
                throw flags.Invalid("cluster", $"has the entry '{entry}', which is not NAME=HOST:PORT.");
            }

            InitialMember member = new(entry[..equals], address.ToString());
            if (members.Exists(other => other.Name == member.Name))
            {
                throw flags.Invalid("cluster", $"names {member.Name} twice: every node needs its own name.");
            }

            if (members.Find(other => other.PeerAddress == member.PeerAddress) is { } twin)
            {
                throw flags.Invalid(
                    "cluster",
                    $"gives {twin.Name} and {member.Name} the same address {member.PeerAddress}: every node needs its own."
                );
            }

            members.Add(member);
        }

        return [.. members.OrderBy(member => member.Name, StringComparer.Ordinal)];
    }

    private static ImmutableArray<string> Join(
        FlagSet flags,
        ImmutableArray<string> given,
        ImmutableArray<InitialMember> listed
    )
    {
        string[] urls = [.. given.Select(url => ParseUrl(flags, "join", url).ToString())];
        if (urls.Length > 0 && !listed.IsEmpty)
        {
            throw new SettingsException(
                "--join and --cluster contradict each other: --join enters a running cluster, --cluster bootstraps a new one. Leave one out."
            );
        }

        if (urls.Length > 0 && !flags.Has("name"))
        {
            throw new SettingsException(
                "--name is missing: with --join, it is the name that this node gets in the cluster."
            );
        }

        return [.. urls];
    }

    private static DiscoveryTarget? Discover(FlagSet flags, string? url)
    {
        if (url is null)
        {
            if (flags.Has("bootstrap-expect"))
            {
                throw new SettingsException(
                    "--bootstrap-expect needs --discover to find the other nodes. Give both, or list the members with --cluster."
                );
            }

            return null;
        }

        if (Array.Find(["cluster", "join"], flags.Has) is { } other)
        {
            throw new SettingsException($"--discover and --{other} both say where the cluster is: leave one out.");
        }

        if (!flags.Has("name"))
        {
            throw new SettingsException(
                "--name is missing: with --discover, the other nodes need it to tell this one apart."
            );
        }

        return DiscoveryTarget.TryParse(url)
            ?? throw flags.Invalid(
                "discover",
                "must be dns://NAME:PORT, such as dns://raftstore.example:7500, optionally followed by ?server=ADDRESS:PORT."
            );
    }

    private static void CheckName(FlagSet flags, string name, ImmutableArray<InitialMember> listed)
    {
        if (!NodeName.IsValid(name))
        {
            throw flags.Invalid("name", $"is not a name: {NodeName.Rule}.");
        }

        string names = string.Join(", ", listed.Select(member => member.Name));
        if (!listed.IsEmpty && !flags.Has("name"))
        {
            throw new SettingsException($"--name is missing: say which of {names} in --cluster this node is.");
        }

        if (!listed.IsEmpty && listed.All(member => member.Name != name))
        {
            throw flags.Invalid("name", $"is not in --cluster, which has {names}: correct one of the two.");
        }
    }

    private static void CheckPlacement(ServerSettings given, bool joins)
    {
        if (given.Zone.Length > 0 && !NodeName.IsValid(given.Zone))
        {
            throw given.Flags.Invalid("zone", $"is not a zone's name: {NodeName.Rule}.");
        }

        if (!given.LeaderZones.IsEmpty && given.LeaderPriority != 0)
        {
            throw new SettingsException("--leader-zones sets the leader priority: leave out --leader-priority.");
        }

        if (given.LeavesOnStop && !given.IsReadReplica)
        {
            throw new SettingsException(
                "--leave-on-stop needs --read-replica. To remove a voter, use kvctl member remove."
            );
        }

        if (given.IsReadReplica && (!joins || given.BootstrapExpect > 0))
        {
            throw new SettingsException(
                "--read-replica joins a running cluster: give --join or --discover, and leave out --cluster and --bootstrap-expect."
            );
        }
    }

    private static void CheckSecurity(ServerSettings given)
    {
        FlagSet flags = given.Flags;
        if (given.RequiresClientCertificates && given.TlsClientCa is null)
        {
            throw new SettingsException(
                "--tls-client-auth required needs --tls-client-ca: the CAs of the clients' certificates."
            );
        }

        CheckTogether(flags, required: ["tls-cert", "tls-key"], "tls-client-ca");
        CheckTogether(flags, required: ["peer-tls-cert", "peer-tls-key", "peer-tls-ca"]);
        CheckTogether(flags, required: ["audit-log"], "audit-log-size", "audit-log-full");
        CheckTogether(flags, required: ["metrics-listen"], "probes-only");
        if (given.TrustedPeers.FirstOrDefault(name => Uri.CheckHostName(name) == UriHostNameType.Unknown) is { } peer)
        {
            throw flags.Invalid(
                "peer-trust",
                $"has '{peer}': use a DNS name or IP address from the member's certificate, without a port."
            );
        }

        if (given.TlsCrl is not null && given.TlsClientCa is null && given.PeerTlsCa is null)
        {
            throw flags.Invalid("tls-crl", "has no effect without --tls-client-ca or --peer-tls-ca: leave it out.");
        }

        if (!given.TrustedPeers.IsEmpty && given.PeerTlsCa is null)
        {
            throw flags.Invalid("peer-trust", "has no effect without --peer-tls-ca: leave it out.");
        }

        if (
            given.AllowedHosts.FirstOrDefault(name =>
                name != "*" && Uri.CheckHostName(name.Trim('[', ']')) == UriHostNameType.Unknown
            ) is
            { } host
        )
        {
            throw flags.Invalid(
                "allowed-hosts",
                $"has '{host}', which is not a host: use names or addresses without scheme and port, or *."
            );
        }
    }

    private static ImmutableDictionary<string, string> IssuerTokens(ServerSettings given)
    {
        ImmutableDictionary<string, string> paths = ImmutableDictionary<string, string>.Empty;
        foreach (string entry in given.IssuerTokenEntries)
        {
            if (
                entry.Split('=', 2) is not [string url, { Length: > 0 } path]
                || !Uri.TryCreate(url, UriKind.Absolute, out Uri? server)
                || server.Scheme is not ("https" or "http")
            )
            {
                throw given.Flags.Invalid(
                    "issuer-token-file",
                    "must be URL=FILE, such as https://kubernetes.default.svc=/var/run/secrets/token."
                );
            }

            paths = paths.SetItem(server.GetLeftPart(UriPartial.Authority), path);
        }

        return paths;
    }

    private static void CheckEncryption(ServerSettings given)
    {
        if (given.DataKeyFile is null)
        {
            return;
        }

        if (Inode.At(given.DataKeyFile) is { IsPipe: true })
        {
            throw given.Flags.Invalid(
                "data-key-file",
                "is a pipe, but it is read more than once: use a file in memory, such as one below /run."
            );
        }

        if (given.BackupTarget is not null && given.BackupKeyFile is null)
        {
            throw new SettingsException(
                "--backup-key-file is missing: with --data-key-file, backups must be encrypted too."
            );
        }
    }

    /// <summary>
    /// Checks flags that belong together. If any flag of the group is given, all of the group's
    /// <paramref name="required"/> flags must be given too.
    /// </summary>
    private static void CheckTogether(FlagSet flags, string[] required, params string[] optional)
    {
        if (
            required.Concat(optional).FirstOrDefault(flags.Has) is { } given
            && Array.Find(required, name => !flags.Has(name)) is { } missing
        )
        {
            throw new SettingsException($"--{missing} is missing: {flags.SourceOf(given)} needs it.");
        }
    }

    private static TlsPaths? ClientTls(ServerSettings given, ClientUrl[] listen)
    {
        bool hasCertificate = given.Flags.Has("tls-cert");
        foreach (ClientUrl url in listen)
        {
            if (url.IsTls && !hasCertificate)
            {
                throw new SettingsException(
                    $"--listen {url} needs a certificate: give --tls-cert and --tls-key, or use http://."
                );
            }

            if (!url.IsTls && hasCertificate)
            {
                throw new SettingsException(
                    $"--listen {url} would not use the certificate in --tls-cert: use https://, also for every other address in --listen."
                );
            }
        }

        return given.TlsCertificate is null
            ? null
            : new TlsPaths(given.TlsCertificate, given.TlsKey!, given.TlsClientCa);
    }

    private static ClientUrl[] Listen(FlagSet flags, ImmutableArray<string> urls, bool mayBePublic)
    {
        if (urls.Length == 0)
        {
            urls = [flags.Has("tls-cert") ? DefaultTlsListen : DefaultListen];
        }

        ClientUrl[] endpoints = new ClientUrl[urls.Length];
        for (int i = 0; i < urls.Length; i++)
        {
            endpoints[i] = ParseUrl(flags, "listen", urls[i]);
            CheckBindable(flags, "listen", endpoints[i].Endpoint, mayBePublic);
            if (endpoints[i].Endpoint is { Port: 0, Address: null })
            {
                throw flags.Invalid(
                    "listen",
                    "asks for a free port on localhost, which is two addresses: use 127.0.0.1 or [::1]."
                );
            }

            if (endpoints.AsSpan(0, i).Contains(endpoints[i]) && endpoints[i].Endpoint.Port != 0)
            {
                throw flags.Invalid("listen", $"names {urls[i]} twice: remove one.");
            }
        }

        return endpoints;
    }

    private static ImmutableArray<string> MetricsListen(FlagSet flags, ImmutableArray<string> urls, int[] otherPorts) =>
        [
            .. urls.Select(text =>
                    ParseUrl(flags, "metrics-listen", text) switch
                    {
                        { IsTls: true } => throw flags.Invalid(
                            "metrics-listen",
                            "has no TLS: use http://. With TLS, --listen serves health and metrics too."
                        ),
                        { Endpoint.IsBindable: false } => throw flags.Invalid(
                            "metrics-listen",
                            "names a host: listen on an IP address or localhost."
                        ),
                        { Endpoint.Port: var port } when port == 0 || otherPorts.Contains(port) => throw flags.Invalid(
                            "metrics-listen",
                            "needs a port of its own: not 0, and none of --listen or --peer-listen."
                        ),
                        var url => url.ToString(),
                    }
                )
                .Distinct(),
        ];

    /// <summary>The address in <c>--peer-listen</c>, or else this node's in <c>--cluster</c>, or the default.</summary>
    private static HostPort PeerListen(FlagSet flags, string given, InitialMember? own, bool mayBePublic)
    {
        string text = given.Length > 0 ? given : own?.PeerAddress ?? DefaultPeerListen;
        if (!HostPort.TryParse(text, out HostPort endpoint))
        {
            throw flags.Invalid("peer-listen", "must be ADDRESS:PORT, such as 127.0.0.1:7500.");
        }

        if (given.Length > 0)
        {
            CheckBindable(flags, "peer-listen", endpoint, mayBePublic);
        }
        else if (!endpoint.IsBindable || (!endpoint.IsLoopback && !mayBePublic))
        {
            throw new SettingsException(
                $"--peer-listen is missing: this node's address in --cluster, {text}, is not on loopback. Give the address to "
                    + "listen on."
            );
        }

        return endpoint;
    }

    private static string PeerAdvertise(
        FlagSet flags,
        string given,
        InitialMember? own,
        HostPort peerListen,
        bool joins
    )
    {
        string address;
        if (given.Length > 0)
        {
            if (!HostPort.TryParse(given, out HostPort endpoint) || endpoint.Port == 0 || endpoint.IsEveryAddress)
            {
                throw flags.Invalid(
                    "peer-advertise",
                    "must be a HOST:PORT that other nodes can connect to, such as node1.example:7500."
                );
            }

            address = endpoint.ToString();
        }
        else
        {
            if (joins && (peerListen.IsEveryAddress || peerListen.Port == 0))
            {
                throw new SettingsException(
                    $"--peer-advertise is missing: other nodes cannot connect to --peer-listen {peerListen}. Give the HOST:PORT where they reach this node."
                );
            }

            address = peerListen.IsEveryAddress && own is not null ? own.PeerAddress : peerListen.ToString();
        }

        if (own is not null && own.PeerAddress != address)
        {
            throw new SettingsException(
                $"--cluster says {own.Name} is at {own.PeerAddress}, but --peer-advertise or --peer-listen says {address}: make them the same."
            );
        }

        return address;
    }

    private static string Advertise(FlagSet flags, string given, ClientUrl[] listen, bool isAlone)
    {
        if (given.Length > 0)
        {
            ClientUrl url = ParseUrl(flags, "advertise", given);
            if (url.Endpoint.Port == 0 || url.Endpoint.IsEveryAddress)
            {
                throw flags.Invalid("advertise", "is not a URL that clients can use: give one host and one port.");
            }

            return url.ToString();
        }

        if (listen[0].Endpoint.IsEveryAddress)
        {
            throw new SettingsException(
                $"--advertise is missing: --listen {listen[0]} means every address of this machine. Give the URL that clients should use."
            );
        }

        if (listen[0].Endpoint.Port == 0 && !isAlone)
        {
            throw new SettingsException(
                "--advertise is missing: with port 0 in --listen, other nodes cannot tell clients where this one is."
            );
        }

        return listen[0].ToString();
    }

    private static ServerSettings WithTimeouts(ServerSettings given)
    {
        int minMs = given.MinElectionTimeoutMs;
        int maxMs = given.Flags.Has("election-timeout-max")
            ? given.MaxElectionTimeoutMs
            : Math.Min(2 * minMs, MaxElectionTimeoutMs);
        // Three heartbeats must fit in the election timeout, so that losing two does not trigger an election.
        int maxHeartbeatMs = minMs / 3;
        int heartbeatMs = given.Flags.Has("heartbeat-interval")
            ? given.HeartbeatMs
            : Math.Min(given.HeartbeatMs, maxHeartbeatMs);
        if (minMs > maxMs)
        {
            throw new SettingsException(
                $"--election-timeout-min ({minMs}ms) is above --election-timeout-max ({maxMs}ms): lower the first or raise the second."
            );
        }

        if (heartbeatMs > maxHeartbeatMs)
        {
            throw new SettingsException(
                $"--heartbeat-interval {heartbeatMs}ms is too long: use at most {maxHeartbeatMs}ms, or raise --election-timeout-min."
            );
        }

        return given with
        {
            HeartbeatMs = heartbeatMs,
            MaxElectionTimeoutMs = maxMs,
        };
    }

    private static void CheckPortsDiffer(FlagSet flags, ClientUrl[] listen, HostPort peerListen)
    {
        if (peerListen.Port != 0 && Array.Exists(listen, url => url.Endpoint == peerListen))
        {
            throw new SettingsException(
                $"--listen and --peer-listen are both {peerListen}: clients and peers need separate "
                    + $"ports{(flags.Has("listen") ? "" : "; the default for clients is 7400")}."
            );
        }
    }

    /// <summary>Checks the address in <c>--listen</c> or <c>--peer-listen</c>.</summary>
    /// <param name="mayBePublic">True with TLS or <c>--insecure</c>, which allow addresses other than loopback.</param>
    private static void CheckBindable(FlagSet flags, string name, HostPort endpoint, bool mayBePublic)
    {
        if (!endpoint.IsBindable)
        {
            throw flags.Invalid(
                name,
                $"names the host {endpoint.Host}: listen on an IP address or localhost, and give others the name with "
                    + $"--{(name == "listen" ? "advertise" : "peer-advertise")}."
            );
        }

        if (!endpoint.IsLoopback && !mayBePublic)
        {
            throw new SettingsException(
                $"{flags.SourceOf(name)} {endpoint.Host} is open to other machines: use 127.0.0.1, or "
                    + $"{(name == "listen" ? "--tls-cert" : "--peer-tls-cert")}, or --insecure."
            );
        }
    }

    private static ClientUrl ParseUrl(FlagSet flags, string name, string url)
    {
        if (!ClientUrl.TryParse(url, out ClientUrl parsed))
        {
            throw flags.Invalid(
                name,
                "has an invalid URL: use http://HOST:PORT or https://HOST:PORT, with a port up to 65535 and without a path."
            );
        }

        return parsed;
    }
}
