namespace RaftStore.Daemon.CommandLine;

/// <summary>Helps people who start this program with etcd's flags or environment variables.</summary>
internal static class EtcdSettings
{
    /// <summary>
    /// For each of etcd's usual flags, the corresponding flag of this program, or a sentence if there is none.
    /// </summary>
    private static readonly Dictionary<string, string> Equivalents = new()
    {
        ["--name"] = "--name",
        ["--data-dir"] = "--data",
        ["--initial-cluster"] = "--cluster",
        ["--initial-cluster-state"] = "--join",
        ["--initial-cluster-token"] = "A new cluster needs no token.",
        ["--listen-client-urls"] = "--listen",
        ["--listen-peer-urls"] = "--peer-listen",
        ["--listen-metrics-urls"] = "--metrics-listen",
        ["--advertise-client-urls"] = "--advertise",
        ["--initial-advertise-peer-urls"] = "--peer-advertise",
        ["--discovery-srv"] = "--discover",
        ["--cert-file"] = "--tls-cert",
        ["--key-file"] = "--tls-key",
        ["--trusted-ca-file"] = "--tls-client-ca",
        ["--client-cert-auth"] = "--tls-client-auth",
        ["--peer-cert-file"] = "--peer-tls-cert",
        ["--peer-key-file"] = "--peer-tls-key",
        ["--peer-trusted-ca-file"] = "--peer-tls-ca",
        ["--peer-client-cert-auth"] = "With --peer-tls-cert, nodes always require each other's certificates.",
        ["--client-crl-file"] = "--tls-crl",
        ["--peer-crl-file"] = "--tls-crl",
        ["--host-whitelist"] = "--allowed-hosts",
        ["--auth-token"] = "There is no JWT: a login is replicated, so its token works on every node.",
        ["--auth-token-ttl"] = "--login-ttl",
        ["--heartbeat-interval"] = "--heartbeat-interval",
        ["--election-timeout"] = "--election-timeout-min",
        ["--quota-backend-bytes"] = "--quota",
        ["--snapshot-count"] = "--snapshot-log-size",
        ["--max-request-bytes"] = "Use kvctl settings set valueBytesMax=N.",
        ["--max-txn-ops"] = "A transaction may always have 16384 operations.",
        ["--auto-compaction-retention"] = "Use kvctl settings set historyAge=1h.",
        ["--auto-compaction-mode"] = "Use kvctl settings set historyAge=1h.",
        ["--config-file"] = "Put the settings into appsettings.json next to the program, or into RAFTSTORE_ variables.",
        ["--force-new-cluster"] = "See raftstore recover --help.",
        ["--watch-progress-notify-interval"] = "--etcd-progress-interval",
        ["--experimental-watch-progress-notify-interval"] = "--etcd-progress-interval",
    };

    /// <summary>Says that a flag is unknown, and what to use instead if it is one of etcd's.</summary>
    /// <param name="argument">The flag as it was given, with or without <c>=VALUE</c>.</param>
    public static string Unknown(string argument) =>
        Equivalents.GetValueOrDefault(argument.Split('=')[0]) switch
        {
            null => $"'{argument}' is not a setting. raftstore --help lists them.",
            ['-', ..] flag =>
                $"'{argument}' is not a setting; did you mean {flag}? docs/reference/etcd.md translates etcd's settings.",
            string advice =>
                $"'{argument}' is not a setting. {advice} docs/reference/etcd.md translates etcd's settings.",
        };

    /// <summary>
    /// The names of etcd's variables that are set. Only known names count: Kubernetes also sets <c>ETCD_PORT</c> for a
    /// service.
    /// </summary>
    public static string[] VariablesIn(Func<string, string?> environment) =>
        [
            .. Equivalents
                .Keys.Select(flag => "ETCD_" + flag[2..].Replace('-', '_').ToUpperInvariant())
                .Where(name => environment(name) is not null),
        ];
}
