using System.Collections;
using RaftStore.Cluster.Settings;
using RaftStore.Daemon.CommandLine;

namespace RaftStore.Cluster.Tests.Settings;

public sealed class SettingsLoaderTests : IDisposable
{
    private const string Three = "n1=127.0.0.1:7501,n2=127.0.0.1:7502,n3=127.0.0.1:7503";

    private readonly TempDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void Load_Nothing_IsAClusterOfOne()
    {
        ServerSettings settings = Load();

        Assert.Equal("n1", settings.Name);
        Assert.Equal(Path.GetFullPath("data/n1"), settings.DataPath);
        Assert.Equal(["http://127.0.0.1:7400"], settings.Listen.AsEnumerable());
        Assert.Equal("127.0.0.1:7500", settings.PeerListen);
        Assert.Equal([new InitialMember("n1", "127.0.0.1:7500")], settings.InitialMembers.AsEnumerable());
        Assert.Equal("http://127.0.0.1:7400", settings.Advertise);
        Assert.Equal("127.0.0.1:7500", settings.PeerAdvertise);
        Assert.Equal(
            (100, 1000, 2000, 5000),
            (
                settings.HeartbeatMs,
                settings.MinElectionTimeoutMs,
                settings.MaxElectionTimeoutMs,
                settings.RequestTimeoutMs
            )
        );
        Assert.Equal(256L << 20, settings.SnapshotLogBytes);
        Assert.Equal((0, 16_384), (settings.RequestsPerSecond, settings.MaxConnections));
        Assert.Empty(settings.AllowedHosts);
        Assert.False(settings.IsInsecure);
    }

    [Fact]
    public void Load_DocumentedExample_Works()
    {
        ServerSettings settings = Load(
            "--name",
            "n2",
            "--data",
            "/tmp/x/n2",
            "--listen",
            "http://127.0.0.1:7402",
            "--peer-listen",
            "127.0.0.1:7502",
            "--cluster",
            Three
        );

        Assert.Equal(
            ("n2", Path.GetFullPath("/tmp/x/n2"), "127.0.0.1:7502", "http://127.0.0.1:7402"),
            (settings.Name, settings.DataPath, settings.PeerAdvertise, settings.Advertise)
        );
        Assert.Equal(["n1", "n2", "n3"], settings.InitialMembers.Select(member => member.Name));
    }

    [Fact]
    public void Load_Discovery_IsRead()
    {
        ServerSettings settings = Load(
            "--name",
            "a",
            "--discover",
            "dns://Raft.example:7500?server=127.0.0.1:8600",
            "--bootstrap-expect",
            "5"
        );

        Assert.Equal("dns://raft.example:7500?server=127.0.0.1:8600", settings.Discover!.ToString());
        Assert.Equal(
            ("raft.example", 7500, 5),
            (settings.Discover.Name, settings.Discover.Port, settings.BootstrapExpect)
        );
        Assert.Null(Load("--name", "a", "--discover", "dns://raft.example:7500").Discover!.Server);
        Assert.Equal(0, Load("--name", "a", "--discover", "dns://raft.example:7500").BootstrapExpect);
        Assert.Equal(60_000, settings.DeadMemberTimeoutMs);
        Assert.Null(Load("--dead-member-timeout", "none").DeadMemberTimeoutMs);
    }

    [Fact]
    public void Load_EverySetting_IsRead()
    {
        ServerSettings settings = Load(
            "--name",
            "b",
            "--data",
            "/tmp/b",
            "--listen",
            "http://0.0.0.0:80,http://[::1]:81",
            "--peer-listen",
            "0.0.0.0:90",
            "--cluster",
            "b=b.example:90,a=a.example:90",
            "--advertise",
            "http://B.example:80/",
            "--peer-advertise",
            "b.example:90",
            "--allowed-hosts",
            "x.example,*",
            "--insecure",
            "--heartbeat-interval",
            "1s",
            "--election-timeout-min",
            "1m",
            "--election-timeout-max",
            "2m",
            "--request-timeout",
            "250ms",
            "--snapshot-log-size",
            "1GiB",
            "--rate-limit",
            "7",
            "--connection-limit",
            "9"
        );

        Assert.Equal(["http://0.0.0.0:80", "http://[::1]:81"], settings.Listen.AsEnumerable());
        Assert.Equal(
            [new InitialMember("a", "a.example:90"), new InitialMember("b", "b.example:90")],
            settings.InitialMembers.AsEnumerable()
        );
        Assert.Equal(
            ("http://b.example:80", "b.example:90", "0.0.0.0:90"),
            (settings.Advertise, settings.PeerAdvertise, settings.PeerListen)
        );
        Assert.Equal(["x.example", "*"], settings.AllowedHosts.AsEnumerable());
        Assert.Equal(
            (1000, 60_000, 120_000, 250),
            (
                settings.HeartbeatMs,
                settings.MinElectionTimeoutMs,
                settings.MaxElectionTimeoutMs,
                settings.RequestTimeoutMs
            )
        );
        Assert.Equal(
            (1L << 30, 7, 9),
            (settings.SnapshotLogBytes, settings.RequestsPerSecond, settings.MaxConnections)
        );
        Assert.True(settings.IsInsecure);
    }

    [Fact]
    public void Load_NoPeerListen_UsesTheEntryInCluster()
    {
        Assert.Equal("127.0.0.1:7503", Load("--name", "n3", "--cluster", Three).PeerListen);
        Assert.Equal(
            "n3.example:1",
            Load(
                "--name",
                "n3",
                "--insecure",
                "--peer-listen",
                "0.0.0.0:1",
                "--cluster",
                "n3=n3.example:1"
            ).PeerAdvertise
        );
    }

    [Fact]
    public void Load_ShorterElectionTimeout_AdjustsTheUpperOne()
    {
        ServerSettings settings = Load("--election-timeout-min", "150ms");

        Assert.Equal(
            (50, 150, 300),
            (settings.HeartbeatMs, settings.MinElectionTimeoutMs, settings.MaxElectionTimeoutMs)
        );
    }

    [Fact]
    public void Load_FlagEnvironmentAndFile_FlagWinsThenEnvironment()
    {
        string file = Write(
            """
            {"name": "file", "heartbeat-interval": "11ms", "rate-limit": 5, "insecure": true, "listen": ["http://127.0.0.1:1", "http://127.0.0.1:2"],
            "Logging": {"LogLevel": {"Default": "Warning"}}}
            """
        );
        Dictionary<string, string> environment = new()
        {
            ["RAFTSTORE_NAME"] = "environment",
            ["RAFTSTORE_HEARTBEAT_INTERVAL"] = "12ms",
            ["HOME"] = "/root",
        };

        ServerSettings settings = Load(["--name", "flag"], environment, file);

        Assert.Equal(("flag", 12, 5), (settings.Name, settings.HeartbeatMs, settings.RequestsPerSecond));
        Assert.Equal(["http://127.0.0.1:1", "http://127.0.0.1:2"], settings.Listen.AsEnumerable());
    }

    [Fact]
    public void Load_KubernetesServiceLinks_AreIgnored()
    {
        Dictionary<string, string> environment = new()
        {
            ["RAFTSTORE_SERVICE_HOST"] = "10.0.0.1",
            ["RAFTSTORE_SERVICE_PORT"] = "7400",
            ["RAFTSTORE_SERVICE_PORT_HTTP"] = "7400",
            ["RAFTSTORE_PORT"] = "tcp://10.0.0.1:7400",
            ["RAFTSTORE_PORT_7400_TCP_ADDR"] = "10.0.0.1",
            ["RAFTSTORE_READ_ONLY_SERVICE_HOST"] = "10.96.0.7",
            ["RAFTSTORE_READ_ONLY_SERVICE_PORT_PEER"] = "7500",
            ["RAFTSTORE_READ_ONLY_PORT"] = "tcp://10.96.0.7:7400",
            ["RAFTSTORE_READ_ONLY_PORT_7400_TCP"] = "tcp://10.96.0.7:7400",
        };

        Assert.Equal("n1", Load([], environment, Missing).Name);
        Assert.Throws<SettingsException>(() =>
            Load([], new Dictionary<string, string> { ["RAFTSTORE_PEER_PORT"] = "7500" }, Missing)
        );
    }

    [Theory]
    [InlineData("--nme x", "'--nme'")]
    [InlineData("stray", "'stray'")]
    [InlineData("--name", "--name needs a value: NAME.")]
    [InlineData("--name a --name b", "--name is given twice. Leave one out.")]
    [InlineData("--name --insecure", "--name")]
    [InlineData("--insecure maybe", "'maybe'")]
    [InlineData("--name=", "--name")]
    [InlineData("--name ä", "--name 'ä'")]
    [InlineData("--name -n", "--name '-n'")]
    [InlineData("--name a=b", "--name 'a=b'")]
    [InlineData("--heartbeat-interval 100", "--heartbeat-interval '100'")]
    [InlineData("--heartbeat-interval 1.5s", "--heartbeat-interval '1.5s'")]
    [InlineData("--heartbeat-interval -1s", "--heartbeat-interval '-1s'")]
    [InlineData("--heartbeat-interval 9ms", "10ms to 60000ms")]
    [InlineData(
        "--heartbeat-interval 400ms",
        "--heartbeat-interval 400ms is too long: use at most 333ms, or raise --election-timeout-min."
    )]
    [InlineData("--election-timeout-min 3s --election-timeout-max 2s", "--election-timeout-min (3000ms) is above")]
    [InlineData("--election-timeout-min 1d", "--election-timeout-min '1d'")]
    [InlineData("--election-timeout-max 11m", "--election-timeout-max '11m'")]
    [InlineData("--request-timeout 0s", "--request-timeout '0s'")]
    [InlineData("--request-timeout 99999999999999999999s", "--request-timeout")]
    [InlineData("--max-memory 2TiB", "--max-memory '2TiB'")]
    [InlineData("--max-memory 1MB", "--max-memory '1MB'")]
    [InlineData("--max-memory 0", "--max-memory '0'")]
    [InlineData("--snapshot-log-size 1KiB", "--snapshot-log-size '1KiB'")]
    [InlineData("--rate-limit many", "--rate-limit 'many'")]
    [InlineData("--connection-limit 0", "--connection-limit '0'")]
    [InlineData("--listen 127.0.0.1:7400", "--listen '127.0.0.1:7400'")]
    [InlineData("--listen http://127.0.0.1", "--listen 'http://127.0.0.1'")]
    [InlineData("--listen http://127.0.0.1:7400/base", "without a path")]
    [InlineData("--listen http://127.0.0.1:99999", "--listen")]
    [InlineData("--listen https://127.0.0.1:7400", "--tls-cert")]
    [InlineData("--listen http://127.0.0.1:7400 --tls-cert a --tls-key b", "use https://")]
    [InlineData("--login-ttl 501h", "--login-ttl")]
    [InlineData(
        "--enable-fault-injection --listen https://10.1.2.3:1 --tls-cert a --tls-key b --tls-client-ca c --tls-client-auth required",
        "--insecure"
    )]
    [InlineData("--tls-cert a", "--tls-key is missing: --tls-cert needs it.")]
    [InlineData("--peer-tls-cert a --peer-tls-key b", "--peer-tls-ca is missing")]
    [InlineData("--tls-crl ca.crl", "has no effect without --tls-client-ca or --peer-tls-ca")]
    [InlineData("--backup-interval 10m", "--backup-to is missing: --backup-interval needs it.")]
    [InlineData("--backup-s3-endpoint http://127.0.0.1:9000", "--backup-to is missing")]
    [InlineData("--probes-only", "--metrics-listen is missing")]
    [InlineData("--peer-trust n4", "has no effect without --peer-tls-ca")]
    [InlineData("--peer-trust n4:7500", "without a port")]
    [InlineData("--tls-cert a --tls-key b --tls-client-auth required", "--tls-client-ca")]
    [InlineData("--listen http://localhost:0", "two addresses")]
    [InlineData(
        "--listen http://0.0.0.0:7400",
        "--listen 0.0.0.0 is open to other machines: use 127.0.0.1, or --tls-cert, or --insecure."
    )]
    [InlineData("--listen http://10.1.2.3:7400", "--insecure")]
    [InlineData("--listen http://node.example:7400 --insecure", "--advertise")]
    [InlineData("--listen http://127.0.0.1:1,http://127.0.0.1:1", "twice")]
    [InlineData("--listen http://127.0.0.1:1,,http://127.0.0.1:2", "extra comma")]
    [InlineData("--listen http://0.0.0.0:7400 --insecure", "--advertise is missing")]
    [InlineData("--listen http://127.0.0.1:7500", "--peer-listen")]
    [InlineData("--peer-listen 127.0.0.1", "--peer-listen '127.0.0.1'")]
    [InlineData("--initial-cluster n1=x:1", "'--initial-cluster' is not a setting; did you mean --cluster?")]
    [InlineData("--data-dir x", "did you mean --data?")]
    [InlineData("--cert-file=x", "did you mean --tls-cert?")]
    [InlineData("--watch-progress-notify-interval=5s", "did you mean --etcd-progress-interval?")]
    [InlineData("--auto-compaction-retention 1h", "kvctl settings set historyAge")]
    [InlineData("--auth-token jwt", "There is no JWT")]
    [InlineData("--config-file etcd.yaml", "appsettings.json")]
    [InlineData("start", "'start' does not follow a flag")]
    [InlineData("--name n1 --cluster n1=x:1 n2=x:2", "lists use commas")]
    [InlineData("--peer-listen 10.0.0.1:7500", "--insecure")]
    [InlineData("--peer-listen node.example:7500 --insecure", "--peer-advertise")]
    [InlineData("--advertise ftp://x:1", "--advertise")]
    [InlineData("--advertise http://0.0.0.0:1", "--advertise")]
    [InlineData("--advertise x:1", "--advertise 'x:1'")]
    [InlineData("--peer-advertise 0.0.0.0:1", "--peer-advertise")]
    [InlineData("--peer-advertise x", "--peer-advertise 'x'")]
    [InlineData("--allowed-hosts http://x", "'http://x'")]
    [InlineData("--cluster " + Three, "--name is missing")]
    [InlineData("--name n4 --cluster " + Three, "--name 'n4' is not in --cluster")]
    [InlineData("--name n1 --peer-listen 127.0.0.1:9 --cluster " + Three, "n1 is at 127.0.0.1:7501")]
    [InlineData("--name n1 --cluster n1", "'n1', which is not NAME=HOST:PORT")]
    [InlineData("--name n1 --cluster n1=127.0.0.1", "NAME=HOST:PORT")]
    [InlineData("--name n1 --cluster n1=127.0.0.1:0", "NAME=HOST:PORT")]
    [InlineData("--name n1 --cluster =127.0.0.1:1", "NAME=HOST:PORT")]
    [InlineData("--name n1 --cluster n1=a:1,n1=b:1", "n1 twice")]
    [InlineData("--name n1 --cluster n1=A:1,n2=a:1", "same address")]
    [InlineData("--name n1 --cluster n1=a.example:1", "--peer-listen is missing")]
    [InlineData(
        "--name n1 --cluster n1=127.0.0.1:7501,n2=127.0.0.1:7502 --listen http://127.0.0.1:0",
        "--advertise is missing"
    )]
    [InlineData("--join http://x:1", "--name is missing")]
    [InlineData("--name n4 --join x:1", "use http://HOST:PORT")]
    [InlineData("--name n1 --join http://x:1 --cluster n1=127.0.0.1:7501", "contradict each other")]
    [InlineData("--discover dns://x:1", "--name is missing")]
    [InlineData("--rejoin", "--rejoin needs --join or --discover")]
    [InlineData("--zone eu/1", "--zone 'eu/1' is not a zone's name")]
    [InlineData("--leader-priority high", "--leader-priority 'high' must be a whole number")]
    [InlineData("--read-replica", "--read-replica joins a running cluster")]
    [InlineData("--dead-member-timeout 0s", "must be from 1000ms")]
    [InlineData("--bootstrap-expect 3", "--bootstrap-expect needs --discover")]
    [InlineData(
        "--name a --discover dns://x:1 --bootstrap-expect 0",
        "--bootstrap-expect '0' must be a whole number from 1 to 15"
    )]
    [InlineData("--name a --discover dns://x:1 --bootstrap-expect 16", "from 1 to 15")]
    [InlineData("--name a --discover dns://x:1 --join http://x:1", "--discover and --join both say")]
    [InlineData("--name n1 --discover dns://x:1 --cluster n1=127.0.0.1:7501", "--discover and --cluster both say")]
    [InlineData("--name a --discover x:1", "must be dns://NAME:PORT")]
    [InlineData("--name a --discover dns://x", "must be dns://NAME:PORT")]
    [InlineData("--name a --discover dns://x:0", "must be dns://NAME:PORT")]
    [InlineData("--name a --discover dns://127.0.0.1:1", "must be dns://NAME:PORT")]
    [InlineData("--name a --discover dns://x:1?server=y:1", "must be dns://NAME:PORT")]
    [InlineData("--name a --discover dns://x:1?port=1", "must be dns://NAME:PORT")]
    [InlineData("--name a --insecure --discover dns://x:1 --peer-listen 0.0.0.0:1", "--peer-advertise is missing")]
    public void Load_BadFlags_AreNamedInOneLine(string arguments, string named)
    {
        SettingsException refusal = Assert.Throws<SettingsException>(() => Load(arguments.Split(' ')));

        Assert.Contains(named, refusal.Message);
        Assert.DoesNotContain('\n', refusal.Message);
    }

    [Fact]
    public void Load_TooManyInitialMembers_IsRefused()
    {
        string cluster = string.Join(',', Enumerable.Range(1, 16).Select(number => $"n{number}=127.0.0.1:{number}"));

        Assert.Contains(
            "16 members",
            Assert.Throws<SettingsException>(() => Load("--name", "n1", "--cluster", cluster)).Message
        );
    }

    [Theory]
    [InlineData("RAFTSTORE_HARTBEAT", "1s", "RAFTSTORE_HARTBEAT")]
    [InlineData("RAFTSTORE_HEARTBEAT_INTERVAL", "fast", "RAFTSTORE_HEARTBEAT_INTERVAL 'fast'")]
    [InlineData("RAFTSTORE_HEARTBEAT_INTERVAL", "", "RAFTSTORE_HEARTBEAT_INTERVAL is empty")]
    [InlineData("RAFTSTORE_INSECURE", "yes", "RAFTSTORE_INSECURE 'yes'")]
    [InlineData("RAFTSTORE_JOIN", "http://x", "RAFTSTORE_JOIN")]
    public void Load_BadEnvironment_IsNamed(string name, string value, string named) =>
        Assert.Contains(
            named,
            Assert.Throws<SettingsException>(() => Load([], new() { [name] = value }, Missing)).Message
        );

    [Theory]
    [InlineData("""{"hartbeat": "1s"}""", "'hartbeat' in appsettings.json")]
    [InlineData("""{"heartbeat-interval": "fast"}""", "heartbeat-interval in appsettings.json 'fast'")]
    [InlineData(
        """{"heartbeat-interval": {"value": 1}}""",
        "heartbeat-interval in appsettings.json '1' is not a duration"
    )]
    [InlineData("""{"name": {"deep": {"er": 1}}}""", "'name' in appsettings.json")]
    [InlineData("""{"name": """, "cannot be read")]
    [InlineData("[]", "cannot be read")]
    public void Load_BadFile_IsNamed(string content, string named)
    {
        string message = Assert.Throws<SettingsException>(() => Load([], [], Write(content))).Message;

        Assert.Contains(named, message);
        Assert.DoesNotContain('\n', message);
    }

    [Fact]
    public void Load_Placement_ComesFromFlagsOrVariables()
    {
        ServerSettings settings = Load(["--leader-priority", "-5"], new() { ["RAFTSTORE_ZONE"] = "eu-1a" }, Missing);

        Assert.Equal(("eu-1a", -5), (settings.Zone, settings.LeaderPriority));
        Assert.Equal("", Load([], new() { ["RAFTSTORE_ZONE"] = "" }, Missing).Zone);
        Assert.Equal("", Load("--zone=", "--name", "n1").Zone);
    }

    [Fact]
    public void Help_ListsEverySettingWithItsMeaning()
    {
        StringWriter output = new();

        Assert.Null(SettingSources.Load(["--help"], new Hashtable(), Missing, output));

        Assert.All(output.ToString().Split('\n'), line => Assert.True(line.Length <= HelpWriter.MaxWidth, line));
        string help = string.Join(' ', output.ToString().Split([' ', '\n'], StringSplitOptions.RemoveEmptyEntries));
        Assert.Contains("Essential flags: --name <NAME>", help);
        foreach (FlagDefinition flag in FlagSet.All)
        {
            Assert.Contains("--" + flag.Name + (flag.IsSwitch ? "" : $" <{flag.Placeholder}>"), help);
            Assert.Contains(flag.Help, help);
            Assert.True(flag.Help.Contains("Default: "), flag.Name);
        }
    }

    [Fact]
    public void Help_EveryExample_IsValid() =>
        Assert.All(ServerHelp.Examples.ReplaceLineEndings("\n").Split("\n\n"), example =>
            Assert.NotNull(
                Load(example.Split("\nraftstore")[1].Split([' ', '\\', '\n'], StringSplitOptions.RemoveEmptyEntries))
            )
        );

    [Fact]
    public void Version_Asked_IsPrinted()
    {
        StringWriter output = new();

        Assert.Null(SettingSources.Load(["--version"], new Hashtable(), Missing, output));

        Assert.Matches(@"^\d+\.\d+\.\d+", output.ToString());
    }

    [Fact]
    public void EtcdVariables_AmongThoseOfAKubernetesService_AreFound()
    {
        Dictionary<string, string> environment = new()
        {
            ["ETCD_NAME"] = "etcd1",
            ["ETCD_INITIAL_CLUSTER"] = "etcd1=https://10.0.0.1:2380",
            ["ETCD_PORT"] = "tcp://10.96.0.9:2379",
            ["ETCD_SERVICE_HOST"] = "10.96.0.9",
        };

        Assert.Equal(
            ["ETCD_NAME", "ETCD_INITIAL_CLUSTER"],
            EtcdSettings.VariablesIn(name => environment.GetValueOrDefault(name))
        );
    }

    private string Missing => _directory.PathOf("none.json");

    private string Write(string content)
    {
        string path = _directory.PathOf("appsettings.json");
        File.WriteAllText(path, content);
        return path;
    }

    private ServerSettings Load(params string[] arguments) => Load(arguments, [], Missing);

    private static ServerSettings Load(string[] arguments, Dictionary<string, string> environment, string file) =>
        SettingSources.Load(arguments, environment, file, TextWriter.Null)
        ?? throw new InvalidOperationException("No settings.");
}
