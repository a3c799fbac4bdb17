using System.Text.Json;

namespace RaftStore.Integration.Consumers;

/// <summary>Programs that were written for etcd keep working while the store loses its leader, and restarts.</summary>
public sealed class ConsumerTests : IAsyncLifetime
{
    private const string Signaling = "nextcloud-spreed-signaling-server";

    private readonly TempDirectory _directory = new();
    private readonly List<ServerProcess> _processes = [];
    private LoopbackCluster _cluster = null!;

    private string Logs =>
        string.Join("\n\n", _processes.Select(process => string.Join('\n', process.Output.Split('\n').TakeLast(20))));

    private string[] HostsAndPorts => [.. _cluster.Nodes.Select(node => node.ClientUrl.Authority)];

    public async ValueTask InitializeAsync() => _cluster = await LoopbackCluster.StartAsync(3);

    public ValueTask DisposeAsync()
    {
        _processes.ForEach(process => process.Dispose());
        _cluster.Dispose();
        _directory.Dispose();
        return ValueTask.CompletedTask;
    }

    [Fact]
    public async Task Signaling_ThroughTheFaults_FollowsItsBackends()
    {
        ServerProcess signaling = await StartSignalingAsync();

        await AfterEachFaultAsync(round => AddBackendAsync(signaling, $"cloud{round}"));
    }

    /// <summary>The program never lists its keys again after <c>compacted</c>.</summary>
    [Fact]
    public async Task Signaling_OtherKeysPushOutItsRevision_FollowsItsBackendsAfterARestart()
    {
        ServerProcess signaling = await StartSignalingAsync();
        await AddBackendAsync(signaling, "before");
        TestNode leader = await _cluster.LeaderAsync();
        long seen = await LoopbackCluster.StatusNumberAsync(leader, "revision");
        await KvctlAsync("settings", "set", "quotaBytes=32MiB", "--yes");
        for (int i = 0; await LoopbackCluster.StatusNumberAsync(leader, "compactedRevision") < seen + 100; i++)
        {
            await _cluster.PutAsync(leader, $"sessions/{i}", Convert.ToHexString(Incompressible.Bytes(25_000)));
            await leader.Http.DeleteAsync($"sessions/{i}");
        }

        await RestartAllAsync();

        await AddBackendAsync(signaling, "after");
    }

    [Fact]
    public async Task Minio_ThroughTheFaults_SharesItsUsersWithASecondServer()
    {
        Requires.Programs("minio", "mc");
        string first = await StartMinioAsync("first");
        string second = await StartMinioAsync("second");

        await AfterEachFaultAsync(async round =>
        {
            await SucceedsAsync(Mc(first, "admin", "user", "add", "minio", $"user{round}", "user-secret"));
            await SucceedsAsync(Mc(second, "admin", "user", "info", "minio", $"user{round}"));
        });
    }

    [Fact]
    public async Task RabbitMq_ThroughTheFaults_StaysRegistered()
    {
        Requires.Programs("rabbitmq-server", "epmd");
        const int TtlSeconds = 20;
        StartRabbitMq(TtlSeconds);
        await Eventually.HoldsAsync("RabbitMQ registers", IsRegisteredAsync, () => Logs);

        await AfterEachFaultAsync(async _ =>
        {
            // The key has a lease, so it stays only if the renewals go on.
            await Eventually.PassAsync(TimeSpan.FromSeconds(1.5 * TtlSeconds));
            Assert.True(await IsRegisteredAsync(), Logs);
        });

        async Task<bool> IsRegisteredAsync() =>
            (await KvctlAsync("list", "/rabbitmq/discovery/", "--keys-only")).Contains("nodes/rabbit@localhost");
    }

    [Fact]
    public async Task Ansible_ThroughTheFaults_PutsOnlyWhatDiffers()
    {
        Requires.Programs("ansible");
        Requires.Command("Python's etcd3", "/usr/bin/python3", "-c", "import etcd3");

        await AfterEachFaultAsync(async round =>
        {
            TestNode node = (await _cluster.FollowersAsync()).First(follower => follower.IsRunning);
            Assert.True(await PutAsync(node, $"{round}"));
            Assert.False(await PutAsync(node, $"{round}"));
            Assert.Equal($"{round}", (await KvctlAsync("get", "/ansible/round")).Trim());
        });

        // Returns whether Ansible reports a change.
        async Task<bool> PutAsync(TestNode node, string value)
        {
            string output = await Programs.RunAsync(
                "env",
                $"ANSIBLE_HOME={_directory.PathOf("ansible")}",
                $"ANSIBLE_REMOTE_TMP={_directory.PathOf("ansible")}",
                "LC_ALL=C.UTF-8",
                "ansible",
                "localhost",
                "--module-name=community.general.etcd3",
                $"--args=key=/ansible/round value={value} state=present host=127.0.0.1 port={node.ClientPort}"
            );
            return output.Contains("localhost | CHANGED");
        }
    }

    /// <summary>Runs a check after the leader was killed, and again after all nodes were restarted.</summary>
    private async Task AfterEachFaultAsync(Func<int, Task> check)
    {
        TestNode leader = await _cluster.LeaderAsync();
        leader.Kill();
        await _cluster.LeaderAsync(otherThan: leader);
        await check(1);

        await RestartAllAsync();
        await check(2);
    }

    private async Task RestartAllAsync()
    {
        await Task.WhenAll(_cluster.Nodes.Where(node => node.IsRunning).Select(node => node.StopAsync()));
        foreach (TestNode node in _cluster.Nodes)
        {
            node.Start();
        }

        await _cluster.AllReadyAsync();
    }

    private async Task<ServerProcess> StartSignalingAsync()
    {
        Requires.Programs(Signaling);
        string configuration = Write(
            "signaling.conf",
            $"""
            [http]
            listen = 127.0.0.1:{Ports.Next()}
            [sessions]
            hashkey = {new string('h', 32)}
            blockkey = {new string('b', 16)}
            [backend]
            backendtype = etcd
            backendprefix = /signaling/backend
            [nats]
            url = nats://loopback
            [etcd]
            endpoints = {string.Join(',', HostsAndPorts)}
            """
        );
        ServerProcess signaling = Start(Signaling, "-config", configuration);
        await AddBackendAsync(signaling, "first");
        return signaling;
    }

    private async Task AddBackendAsync(ServerProcess signaling, string name)
    {
        string url = $"https://{name}.example";
        await KvctlAsync("put", $"/signaling/backend/{name}", JsonSerializer.Serialize(new { url, secret = "secret" }));
        await signaling.PrintsAsync($"Added backend {url}");
    }

    /// <returns>The server's address, with its root's password.</returns>
    private async Task<string> StartMinioAsync(string name)
    {
        string address = $"127.0.0.1:{Ports.Next()}";
        Start(
            "env",
            $"HOME={_directory.FullName}",
            "MINIO_ROOT_USER=root",
            "MINIO_ROOT_PASSWORD=root-secret",
            "MINIO_BROWSER=off",
            "MINIO_UPDATE=off",
            $"MINIO_ETCD_ENDPOINTS={string.Join(',', _cluster.Nodes.Select(node => node.ClientAddress))}",
            "minio",
            "server",
            $"--address={address}",
            _directory.PathOf(name)
        );
        string url = $"http://root:root-secret@{address}";
        await SucceedsAsync(Mc(url, "admin", "user", "list", "minio"));
        return url;
    }

    /// <summary>A command of MinIO's client, in which the name "minio" stands for the server.</summary>
    private string[] Mc(string url, params string[] arguments) =>
        ["env", $"MC_CONFIG_DIR={_directory.PathOf("mc")}", $"MC_HOST_minio={url}", "mc", .. arguments];

    private void StartRabbitMq(int ttlSeconds)
    {
        IEnumerable<string> endpoints = HostsAndPorts.Select(
            (address, index) => $"cluster_formation.etcd.endpoints.{index + 1} = {address}"
        );
        string configuration = Write(
            "rabbitmq.conf",
            $"""
            listeners.tcp = none
            distribution.listener.interface = 127.0.0.1
            cluster_formation.peer_discovery_backend = etcd
            cluster_formation.etcd.node_ttl = {ttlSeconds}
            {string.Join('\n', endpoints)}
            """
        );

        // Otherwise Erlang would start its port mapper as a daemon, which would outlive the test.
        int mapperPort = Ports.Next();
        Start("epmd", "-address", "127.0.0.1", "-port", $"{mapperPort}");

        // With RABBITMQ_ALLOW_INPUT, the script replaces itself with the server, so that killing it is enough.
        Start(
            "env",
            $"HOME={_directory.FullName}",
            $"ERL_EPMD_PORT={mapperPort}",
            "RABBITMQ_ALLOW_INPUT=1",
            "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS=-noinput",
            "RABBITMQ_NODENAME=rabbit@localhost",
            $"RABBITMQ_DIST_PORT={Ports.Next()}",
            $"RABBITMQ_CONFIG_FILE={configuration}",
            $"RABBITMQ_ENABLED_PLUGINS_FILE={Write("plugins", "[rabbitmq_peer_discovery_etcd].")}",
            $"RABBITMQ_MNESIA_BASE={_directory.PathOf("rabbitmq")}",
            $"RABBITMQ_LOG_BASE={_directory.PathOf("rabbitmq")}",
            "RABBITMQ_LOGS=-",
            "rabbitmq-server"
        );
    }

    private Task SucceedsAsync(string[] command) =>
        Eventually.HoldsAsync(
            $"'{string.Join(' ', command)}' succeeds",
            async () => (await Programs.TryRunAsync(command)).Code == 0,
            () => Logs
        );

    private Task<string> KvctlAsync(params string[] arguments) =>
        Programs.RunAsync([.. Programs.Kvctl, .. arguments, "--endpoints", string.Join(',', HostsAndPorts)]);

    private ServerProcess Start(params string[] command)
    {
        _processes.Add(ServerProcess.StartProgram(command));
        return _processes[^1];
    }

    private string Write(string name, string text)
    {
        File.WriteAllText(_directory.PathOf(name), text + "\n");
        return _directory.PathOf(name);
    }
}
