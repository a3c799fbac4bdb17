namespace RaftStore.Cluster.Settings;

/// <summary>One setting, as a flag, an environment variable and a key of <c>appsettings.json</c>.</summary>
/// <param name="Name">The flag without its dashes, which is also the key in <c>appsettings.json</c>.</param>
/// <param name="Value">The placeholder for its value in the help; empty for a switch.</param>
/// <param name="Meaning">What it does, with its unit and its default.</param>
internal sealed record SettingDefinition(string Name, string Value, string Meaning)
{
    /// <summary>True if it takes no value.</summary>
    public bool IsSwitch => Value.Length == 0;

    /// <summary>The name of its environment variable.</summary>
    public string EnvironmentName => SettingDefinitions.EnvironmentPrefix + Name.Replace('-', '_').ToUpperInvariant();
}

/// <summary>Every setting. Flags, environment, file and help are all made from this list.</summary>
internal static class SettingDefinitions
{
    /// <summary>The prefix of the environment variables.</summary>
    public const string EnvironmentPrefix = "RAFTSTORE_";

    /// <summary>In the order of the help.</summary>
    public static readonly IReadOnlyList<SettingDefinition> All =
    [
        new("name", "NAME", "This node's name: 1 to 63 letters, digits, '.', '_' or '-'. Required with --cluster, --join or --discover. Default: n1."),
        new("data", "DIRECTORY", "The data directory, created if missing. Default: ./data/NAME."),
        new("listen", "URL[,URL]",
            "Where to serve clients: http://ADDRESS:PORT, or https:// with --tls-cert. ADDRESS is an IP address or localhost; port 0 picks a free port. "
            + "Default: http://127.0.0.1:7400."),
        new("metrics-listen", "URL[,URL]",
            "Where to serve /metrics, /livez, /readyz and /health, and nothing else, without TLS or login: http://ADDRESS:PORT. Default: none."),
        new("peer-listen", "ADDRESS:PORT", "Where to serve the other nodes. Default: this node's entry in --cluster, or 127.0.0.1:7500 without --cluster."),
        new("cluster", "NAME=HOST:PORT,...",
            "The founders of a new cluster and their peer addresses, including this node. Give every founder the same list. Default: a cluster of this "
            + "node alone."),
        new("join", "URL[,URL]",
            "Joins a running cluster: the client URLs of some of its members. The node catches up first, then gets a vote. A node that has already joined "
            + "simply restarts. Not with --cluster or --discover. Default: none."),
        new("join-token-file", "FILE",
            "For a node that joins: a file with a token that has the right 'members', for a cluster that checks rights. Default: none; the cluster sees "
            + "this node's certificate."),
        new("discover", "dns://NAME:PORT",
            "Finds the other nodes through DNS: the A and AAAA records of NAME, with PORT as the peer port of all of them. The node joins the cluster that it "
            + "finds, or founds one with --bootstrap-expect. Later, this only helps to find members that have moved. Add ?server=ADDRESS:PORT to ask "
            + "that DNS server instead of the system's resolver. Not with --cluster or --join. Default: none."),
        new("bootstrap-expect", "NUMBER",
            "How many new nodes --discover must find, including this one, before they found a cluster: 1 to 15, the same number on all. If there are "
            + "more, the first by name are the founders and the others join. Default: none; this node only joins."),
        new("advertise", "URL", "The URL of this node that clients are given. Default: the first of --listen."),
        new("peer-advertise", "HOST:PORT",
            "Where other nodes reach this one. Default: --peer-listen, or this node's entry in --cluster if --peer-listen means every address."),
        new("allowed-hosts", "HOST[,HOST]",
            "Further names by which clients may ask for data over HTTP/1.1 without TLS; * accepts any. IP addresses, localhost and the host of --advertise "
            + "always are accepted. Default: none."),
        new("tls-cert", "FILE",
            "The certificate for clients, in PEM: this node's, then those between it and its authority. --listen must then use https://. All certificate files "
            + "are read again when they change. Default: none."),
        new("tls-key", "FILE", "The key of --tls-cert. Default: none."),
        new("tls-client-ca", "FILE", "Authorities whose certificates clients may show. Default: none; clients are not asked for certificates."),
        new("tls-client-auth", "optional|required", "Whether clients must have such a certificate. Default: optional."),
        new("peer-tls-cert", "FILE",
            "The certificate for the other nodes, which must name this one: its --name, or the host of its address. All nodes need one. Default: none; nodes "
            + "talk without TLS."),
        new("peer-tls-key", "FILE", "The key of --peer-tls-cert. Default: none."),
        new("peer-tls-ca", "FILE", "The authorities of the other nodes' certificates. Default: none."),
        new("peer-trust", "NAME,...", "Accepts these certificate names as members that joined while this node was away. Only needed if every other member "
            + "that it knows is gone. Default: none."),
        new("login-ttl", "DURATION", "How long a login lasts: 1s to 500h. Then clients log in again. Default: 12h."),
        new("audit-log", "FILE",
            "Writes a line for each request to this file: who, from where, what, which keys, and how it ended. It never has a value. Default: none."),
        new("audit-log-size", "SIZE", "When the audit log is renamed to FILE.1, of which ten are kept: 64KiB to 1TiB. Default: 100MiB."),
        new("audit-log-full", "drop|refuse",
            "What to do if the audit log cannot be written: go on without those lines, which /metrics counts, or refuse requests until it can. Default: drop."),
        new("insecure", "",
            "Allows addresses other than loopback: for --listen without --tls-cert, for --peer-listen without --peer-tls-cert. Default: off."),
        new("heartbeat", "DURATION", "Time between a leader's heartbeats: 10ms to 1m, at most a third of --election-timeout-lower. Default: 100ms."),
        new("election-timeout-lower", "DURATION", "The shortest time without a leader before a node stands for election: 30ms to 10m. Default: 1000ms."),
        new("election-timeout-upper", "DURATION",
            "The longest such time, up to 10m. Each node waits a random time between the two. Default: 2000ms, or twice the lower one if that is given."),
        new("request-timeout", "DURATION", "How long a request may wait for the cluster before it fails with 503 or 504: 10ms to 10m. Default: 5s."),
        new("value-limit", "SIZE",
            "The longest value that this node accepts: 1 to 16MiB, in bytes or with KiB or MiB. The cluster has its own limit, the setting valueBytesMax "
            + "(kvctl settings), 1536KiB at first. Default: 16MiB."),
        new("max-memory", "SIZE",
            "This node's memory for keys, history, log, requests, responses and watches: 128MiB to 1TiB. The cluster's quota follows the voter with the "
            + "least. Default: three quarters of the container's limit, or DOTNET_GCHeapHardLimit, or the machine's memory."),
        new("quota", "SIZE",
            "The largest store that this node can hold: 16KiB to 1TiB. When it is reached, the whole cluster is read-only until you end that, as in etcd. "
            + "Default: none; only the cluster's setting quotaBytes applies, which accepts puts again as soon as there is room."),
        new("snapshot-log-size", "SIZE",
            "Takes a snapshot once the log is longer than this and than the last snapshot, or would be slow to replay: 64KiB to 1TiB. Default: 256MiB."),
        new("kept-log-size", "SIZE",
            "How much log a leader keeps for members that are behind: 0 to 1TiB. A member that needs more gets a snapshot. Default: 1GiB."),
        new("rate-limit", "NUMBER",
            "Requests per second of one client, 1 to 1000000: of a user or token, or of an address without one. Further ones get 429. 0 means no limit. "
            + "Default: 0."),
        new("byte-rate-limit", "SIZE", "Bytes per second that one client may send and receive: 1KiB to 1GiB. Then its requests get 429. Default: no limit."),
        new("client-connection-limit", "NUMBER", "The most connections of one address, 1 to 1000000. Further ones are closed at once. Default: no limit."),
        new("client-watch-limit", "NUMBER", "The most watches of one client, 1 to 1000000. Further ones get 429. Default: no limit."),
        new("connection-limit", "NUMBER",
            "The most client connections at a time, 1 to 1000000. Another replaces one of the address that holds the most, or is closed. Default: 16384."),
        new("etcd-api", "on|off", "Whether etcd's clients are served too, on the addresses of --listen. Default: on."),
        new("etcd-version", "X.Y.Z",
            $"The version that clients are told, for tools that want a later etcd. It changes no behaviour. Default: {ServerSettings.DefaultEtcdVersion}."),
        new("etcd-progress-interval", "DURATION", "How often an idle watch of etcd's API reports its progress, if it asks for that: 100ms to 1h. Default: 2s."),
        new("enable-fault-injection", "",
            "Serves /v1/faults: anyone who reaches --listen can make this node lose or delay messages, stall its log or skew its clock. Also needs "
            + "--insecure if it is not on loopback. Default: off."),
    ];

    /// <summary>The definition with that name, or null.</summary>
    public static SettingDefinition? Find(string name) => All.FirstOrDefault(definition => definition.Name == name);
}
