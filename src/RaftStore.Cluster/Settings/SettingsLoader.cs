using System.Collections.Immutable;
using RaftStore.Cluster.Limits;
using RaftStore.Node.Bootstrap;

namespace RaftStore.Cluster.Settings;

/// <summary>Makes <see cref="ServerSettings"/> from flags, environment and file, or says which setting is wrong. Writes nothing to disk.</summary>
internal static class SettingsLoader
{
    /// <summary>With more founders, each write would wait for more than eight votes, which is slower than it is worth.</summary>
    private const int MaxInitialMembers = 15;

    private const string DefaultName = "n1";
    private const string DefaultListen = "http://127.0.0.1:7400";
    private const string DefaultTlsListen = "https://127.0.0.1:7400";
    private const string DefaultPeerListen = "127.0.0.1:7500";

    /// <summary>Checks all settings.</summary>
    /// <exception cref="SettingsException">A setting is malformed, or contradicts another.</exception>
    public static ServerSettings Validate(SettingsReader reader)
    {
        bool insecure = reader.Switch("insecure");
        ImmutableArray<Founder> listed = InitialMembers(reader);
        ImmutableArray<string> join = Join(reader, listed);
        DiscoverTarget? discover = DiscoverySettings.Target(reader);
        bool joins = !join.IsEmpty || discover is not null;
        string name = Name(reader, listed);
        bool knowsClients = TlsSettings.RequiresClientCertificates(reader);
        TlsPaths? peerTls = TlsSettings.ForPeers(reader);
        ClientUrl[] listen = Listen(reader, insecure || reader.Has("tls-cert"));
        HostPort peerListen = PeerListen(reader, listed.FirstOrDefault(founder => founder.Name == name), insecure || peerTls is not null);
        string peerAdvertise = PeerAdvertise(reader, listed.FirstOrDefault(founder => founder.Name == name), peerListen, joins);
        CheckPortsDiffer(reader, listen, peerListen);
        int lowerMs = reader.DurationMs("election-timeout-lower", 1000, 30, 600_000);
        int upperMs = reader.DurationMs("election-timeout-upper", reader.Has("election-timeout-lower") ? Math.Min(lowerMs * 2, 600_000) : 2000, 30, 600_000);
        int heartbeatMs = reader.DurationMs("heartbeat", Math.Min(100, lowerMs / 3), 10, 60_000);
        CheckTimes(reader, heartbeatMs, lowerMs, upperMs);
        return new ServerSettings
        {
            Name = name,
            DataPath = Path.GetFullPath(reader.Text("data") ?? Path.Combine("data", name)),
            Listen = [.. listen.Select(url => url.ToString())],
            MetricsListen = MetricsListen(reader, [peerListen.Port, .. listen.Select(url => url.Endpoint.Port)]),
            PeerListen = peerListen.ToString(),
            InitialMembers = listed.IsEmpty ? [new Founder(name, peerAdvertise)] : listed,
            AreFoundersGiven = !listed.IsEmpty,
            Join = join,
            Discover = discover,
            BootstrapExpect = DiscoverySettings.Expect(reader, MaxInitialMembers),
            Advertise = Advertise(reader, listen, clusterSize: Math.Max(joins ? 2 : 1, listed.Length)),
            PeerAdvertise = peerAdvertise,
            AllowedHosts = AllowedHosts(reader),
            HeartbeatMs = heartbeatMs,
            MinElectionTimeoutMs = lowerMs,
            MaxElectionTimeoutMs = upperMs,
            RequestTimeoutMs = reader.DurationMs("request-timeout", 5000, 10, 600_000),
            MaxValueBytes = (int)reader.SizeBytes("value-limit", Kv.HardLimits.MaxValueBytes, 1, Kv.HardLimits.MaxValueBytes),
            SnapshotLogBytes = reader.SizeBytes("snapshot-log-size", 256L << 20, 64L << 10, 1L << 40),
            KeptLogBytes = reader.SizeBytes("kept-log-size", 1L << 30, 0, 1L << 40),
            QuotaBytes = reader.SizeBytes("quota", 0, 16 << 10, 1L << 40),
            MaxMemoryBytes = reader.SizeBytes("max-memory", 0, 128 << 20, 1L << 40) is > 0 and long memory ? memory : MemoryBudget.DefaultBytes,
            ClientBytesPerSecond = reader.SizeBytes("byte-rate-limit", 0, 1 << 10, 1 << 30),
            MaxClientConnections = reader.Number("client-connection-limit", 0, 1, 1_000_000),
            MaxClientWatches = reader.Number("client-watch-limit", 0, 1, 1_000_000),
            RequestsPerSecond = reader.Number("rate-limit", 0, 0, 1_000_000),
            MaxConnections = reader.Number("connection-limit", 16_384, 1, 1_000_000),
            ServesEtcd = reader.OnOrOff("etcd-api", fallback: true),
            EtcdVersion = EtcdVersion(reader),
            InjectsFaults = InjectsFaults(reader, listen, insecure),
            Tls = TlsSettings.ForClients(reader, listen),
            RequiresClientCertificates = knowsClients,
            PeerTls = peerTls,
            TrustedPeers = [.. TlsSettings.TrustedPeers(reader)],
            JoinToken = reader.FileText("join-token-file"),
            Audit = AuditSettings.Read(reader),
            EtcdProgressMs = reader.DurationMs("etcd-progress-interval", 2000, 100, 60 * 60 * 1000),
            LoginMs = reader.DurationMs("login-ttl", 12 * 60 * 60 * 1000, 1000, 500 * 60 * 60 * 1000),
            IsInsecure = insecure && !(peerListen.IsLoopback && Array.TrueForAll(listen, url => url.Endpoint.IsLoopback)),
        };
    }

    private static ImmutableArray<Founder> InitialMembers(SettingsReader reader)
    {
        string[] entries = reader.List("cluster");
        if (entries.Length > MaxInitialMembers)
        {
            throw reader.Refuse("cluster", $"names {entries.Length} founders: use at most {MaxInitialMembers}; three or five are usual.");
        }

        List<Founder> founders = [];
        foreach (string entry in entries)
        {
            int equals = entry.IndexOf('=', StringComparison.Ordinal);
            if (equals < 0 || !NodeName.IsValid(entry.AsSpan(0, equals)) || !HostPort.TryParse(entry[(equals + 1)..], out HostPort address)
                || address.Port == 0)
            {
                throw reader.Refuse("cluster", $"has the entry '{entry}', which is not NAME=HOST:PORT.");
            }

            Founder founder = new(entry[..equals], address.ToString());
            if (founders.Exists(other => other.Name == founder.Name))
            {
                throw reader.Refuse("cluster", $"names {founder.Name} twice: every node needs its own name.");
            }

            if (founders.Find(other => other.PeerAddress == founder.PeerAddress) is { } twin)
            {
                throw reader.Refuse("cluster",
                    $"gives {twin.Name} and {founder.Name} the same address {founder.PeerAddress}: every node needs its own.");
            }

            founders.Add(founder);
        }

        return [.. founders.OrderBy(founder => founder.Name, StringComparer.Ordinal)];
    }

    private static ImmutableArray<string> Join(SettingsReader reader, ImmutableArray<Founder> listed)
    {
        string[] urls = [.. reader.List("join").Select(url => ParseUrl(reader, "join", url).ToString())];
        if (urls.Length > 0 && !listed.IsEmpty)
        {
            throw new SettingsException(
                "--join and --cluster contradict each other: --join enters a running cluster, --cluster founds a new one. Leave one out.");
        }

        if (urls.Length > 0 && !reader.Has("name"))
        {
            throw new SettingsException("--name is missing: with --join, it is the name that this node gets in the cluster.");
        }

        return [.. urls];
    }

    private static string Name(SettingsReader reader, ImmutableArray<Founder> listed)
    {
        string? given = reader.Text("name");
        if (given is not null && !NodeName.IsValid(given))
        {
            throw reader.Refuse("name", $"is not a name: {NodeName.Rule}.");
        }

        if (listed.IsEmpty)
        {
            return given ?? DefaultName;
        }

        if (given is null)
        {
            throw new SettingsException(
                $"--name is missing: say which of {string.Join(", ", listed.Select(founder => founder.Name))} in --cluster this node is.");
        }

        return listed.Any(founder => founder.Name == given)
            ? given
            : throw reader.Refuse("name",
                $"is not in --cluster, which has {string.Join(", ", listed.Select(founder => founder.Name))}: correct one of the two.");
    }

    private static ClientUrl[] Listen(SettingsReader reader, bool insecure)
    {
        string[] urls = reader.List("listen");
        if (urls.Length == 0)
        {
            urls = [reader.Has("tls-cert") ? DefaultTlsListen : DefaultListen];
        }

        ClientUrl[] endpoints = new ClientUrl[urls.Length];
        for (int i = 0; i < urls.Length; i++)
        {
            endpoints[i] = ParseUrl(reader, "listen", urls[i]);
            CheckBindable(reader, "listen", endpoints[i].Endpoint, insecure);
            if (endpoints[i].Endpoint is { Port: 0, Address: null })
            {
                throw reader.Refuse("listen", "asks for a free port on localhost, which is two addresses: use 127.0.0.1 or [::1].");
            }

            if (endpoints.AsSpan(0, i).Contains(endpoints[i]) && endpoints[i].Endpoint.Port != 0)
            {
                throw reader.Refuse("listen", $"names {urls[i]} twice: remove one.");
            }
        }

        return endpoints;
    }

    private static ImmutableArray<string> MetricsListen(SettingsReader reader, int[] otherPorts) =>
    [
        .. reader.List("metrics-listen").Select(text => ParseUrl(reader, "metrics-listen", text) switch
        {
            { IsTls: true } => throw reader.Refuse("metrics-listen", "has no TLS: use http://. With TLS, --listen serves health and metrics too."),
            { Endpoint.IsBindable: false } => throw reader.Refuse("metrics-listen", "names a host: listen on an IP address or localhost."),
            { Endpoint.Port: var port } when port == 0 || otherPorts.Contains(port)
                => throw reader.Refuse("metrics-listen", "needs a port of its own: not 0, and none of --listen or --peer-listen."),
            var url => url.ToString(),
        }).Distinct(),
    ];

    private static Version EtcdVersion(SettingsReader reader) => reader.Text("etcd-version") is not { } text ? ServerSettings.DefaultEtcdVersion
        : Version.TryParse(text, out Version? version) && version is { Build: >= 0, Revision: < 0 } ? version
        : throw reader.Refuse("etcd-version", $"must be three numbers, such as {ServerSettings.DefaultEtcdVersion}.");

    private static HostPort PeerListen(SettingsReader reader, Founder? own, bool insecure)
    {
        string? given = reader.Text("peer-listen");
        string text = given ?? own?.PeerAddress ?? DefaultPeerListen;
        if (!HostPort.TryParse(text, out HostPort endpoint))
        {
            throw reader.Refuse("peer-listen", "must be ADDRESS:PORT, such as 127.0.0.1:7500.");
        }

        if (given is not null)
        {
            CheckBindable(reader, "peer-listen", endpoint, insecure);
        }
        else if (!endpoint.IsBindable || (!endpoint.IsLoopback && !insecure))
        {
            throw new SettingsException(
                $"--peer-listen is missing: this node's address in --cluster, {text}, is not on loopback. Give the address to "
                + "listen on.");
        }

        return endpoint;
    }

    private static string PeerAdvertise(SettingsReader reader, Founder? own, HostPort peerListen, bool joins)
    {
        string address;
        if (reader.Text("peer-advertise") is { } given)
        {
            if (!HostPort.TryParse(given, out HostPort endpoint) || endpoint.Port == 0 || endpoint.IsEveryAddress)
            {
                throw reader.Refuse("peer-advertise", "must be a HOST:PORT that other nodes can connect to, such as node1.example:7500.");
            }

            address = endpoint.ToString();
        }
        else
        {
            if (joins && (peerListen.IsEveryAddress || peerListen.Port == 0))
            {
                throw new SettingsException(
                    $"--peer-advertise is missing: other nodes cannot connect to --peer-listen {peerListen}. Give the HOST:PORT where they reach this node.");
            }

            address = peerListen.IsEveryAddress && own is not null ? own.PeerAddress : peerListen.ToString();
        }

        if (own is not null && own.PeerAddress != address)
        {
            throw new SettingsException(
                $"--cluster says {own.Name} is at {own.PeerAddress}, but --peer-advertise or --peer-listen says {address}: make them the same.");
        }

        return address;
    }

    private static string Advertise(SettingsReader reader, ClientUrl[] listen, int clusterSize)
    {
        if (reader.Text("advertise") is { } given)
        {
            ClientUrl url = ParseUrl(reader, "advertise", given);
            return url.Endpoint is { Port: not 0, IsEveryAddress: false }
                ? url.ToString()
                : throw reader.Refuse("advertise", "is not a URL that clients can use: give one host and one port.");
        }

        if (listen[0].Endpoint.IsEveryAddress)
        {
            throw new SettingsException(
                $"--advertise is missing: --listen {listen[0]} means every address of this machine. Give the URL that clients should use.");
        }

        return listen[0].Endpoint.Port != 0 || clusterSize == 1
            ? listen[0].ToString()
            : throw new SettingsException("--advertise is missing: with port 0 in --listen, other nodes cannot tell clients where this one is.");
    }

    private static ImmutableArray<string> AllowedHosts(SettingsReader reader)
    {
        string[] hosts = reader.List("allowed-hosts");
        foreach (string host in hosts)
        {
            if (host != "*" && Uri.CheckHostName(host.Trim('[', ']')) == UriHostNameType.Unknown)
            {
                throw reader.Refuse("allowed-hosts", $"has '{host}', which is not a host: use names or addresses without scheme and port, or *.");
            }
        }

        return [.. hosts];
    }

    private static bool InjectsFaults(SettingsReader reader, ClientUrl[] listen, bool insecure)
    {
        bool injects = reader.Switch("enable-fault-injection");
        return !injects || insecure || Array.TrueForAll(listen, url => url.Endpoint.IsLoopback)
            ? injects : throw new SettingsException("--enable-fault-injection lets every client of --listen break this node: use 127.0.0.1, or --insecure.");
    }

    private static void CheckTimes(SettingsReader reader, int heartbeatMs, int lowerMs, int upperMs)
    {
        if (lowerMs > upperMs)
        {
            throw new SettingsException(
                $"--election-timeout-lower ({lowerMs}ms) is above --election-timeout-upper ({upperMs}ms): lower the first or raise the second.");
        }

        if (heartbeatMs > lowerMs / 3)
        {
            // Two lost heartbeats must not depose a leader.
            throw new SettingsException($"--heartbeat {heartbeatMs}ms is too long: use at most {lowerMs / 3}ms, or raise --election-timeout-lower.");
        }
    }

    private static void CheckPortsDiffer(SettingsReader reader, ClientUrl[] listen, HostPort peerListen)
    {
        if (peerListen.Port != 0 && Array.Exists(listen, url => url.Endpoint == peerListen))
        {
            throw new SettingsException(
                $"--listen and --peer-listen are both {peerListen}: clients and peers need separate "
                + $"ports{(reader.Has("listen") ? "" : "; the default for clients is 7400")}.");
        }
    }

    private static void CheckBindable(SettingsReader reader, string name, HostPort endpoint, bool insecure)
    {
        if (!endpoint.IsBindable)
        {
            throw reader.Refuse(name,
                $"names the host {endpoint.Host}: listen on an IP address or localhost, and give others the name with "
                + $"--{(name == "listen" ? "advertise" : "peer-advertise")}.");
        }

        if (!endpoint.IsLoopback && !insecure)
        {
            throw new SettingsException(
                $"{reader.SourceOf(name)} {endpoint.Host} is open to other machines: use 127.0.0.1, or "
                + $"{(name == "listen" ? "--tls-cert" : "--peer-tls-cert")}, or --insecure.");
        }
    }

    private static ClientUrl ParseUrl(SettingsReader reader, string name, string url) => ClientUrl.TryParse(url, out ClientUrl parsed)
        ? parsed : throw reader.Refuse(name, "has an invalid URL: use http://HOST:PORT or https://HOST:PORT, with a port up to 65535 and without a path.");
}
