using System.Diagnostics;
using System.Net.Sockets;
using System.Text.Json;

namespace RaftStore.EndToEnd.Tests.EtcdApi;

/// <summary>
/// Patroni keeps a PostgreSQL primary and its standby, and finds its state in RaftStore through etcd's JSON gateway.
/// </summary>
[Trait("Category", "Extended")]
public sealed class PatroniTests
{
    private static readonly TimeSpan Deadline = TimeSpan.FromMinutes(3);

    [Fact]
    public async Task Patroni_StoresLeaderThenPrimaryKilled_KeepsAPrimary()
    {
        Requires.Command(
            "patroni with PostgreSQL",
            "sh",
            "-c",
            "patroni --version && ls /usr/lib/postgresql/*/bin/initdb"
        );
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 3);
        using Patroni first = new(cluster, "pg1");
        await first.HoldsAsync("leader", "running");
        using Patroni second = new(cluster, "pg2");
        await second.HoldsAsync("replica", "running");

        TestNode leader = await cluster.LeaderAsync();
        leader.Kill();
        await cluster.LeaderAsync(otherThan: leader);
        await first.HoldsAsync("leader", "running");
        first.Kill();

        await second.HoldsAsync("leader", "running");
    }

    private sealed class Patroni : IDisposable
    {
        private readonly HttpClient _http = new() { Timeout = TimeSpan.FromSeconds(5) };
        private readonly string _name;
        private readonly string _directory;
        private readonly int _port = Ports.Next();
        private readonly Process _process;

        public Patroni(LoopbackCluster cluster, string name)
        {
            _name = name;
            _directory = Directory.CreateTempSubdirectory("raftstore-patroni-").FullName;
            string file = Path.Combine(_directory, "patroni.yml");
            File.WriteAllText(file, Configuration(cluster));
            string[] command = ["patroni", file];
            if (Environment.IsPrivilegedProcess)
            {
                // PostgreSQL refuses to run as root.
                Process.Start("chown", ["-R", "postgres", _directory]).WaitForExit();
                command = ["runuser", "-u", "postgres", "--", .. command];
            }

            _process = Process.Start(
                new ProcessStartInfo(command[0], command[1..])
                {
                    RedirectStandardError = true,
                    RedirectStandardOutput = true,
                }
            )!;
            _process.OutputDataReceived += Keep;
            _process.ErrorDataReceived += Keep;
            _process.BeginOutputReadLine();
            _process.BeginErrorReadLine();
        }

        private List<string> Log { get; } = [];

        /// <summary>Waits until PostgreSQL has a role and a state.</summary>
        public Task HoldsAsync(string role, string state) =>
            Eventually.HoldsAsync(
                $"{_name} is a {state} {role}",
                async () =>
                {
                    try
                    {
                        using var cluster = JsonDocument.Parse(
                            await _http.GetStringAsync($"http://127.0.0.1:{_port}/cluster")
                        );
                        return cluster
                            .RootElement.Items("members")
                            .Any(member =>
                                member.Text("name") == _name
                                && member.Text("role") == role
                                && member.Text("state") is { } now
                                && (now == state || now == "streaming")
                            );
                    }
                    catch (Exception e)
                        when (e is HttpRequestException or SocketException or TaskCanceledException or JsonException)
                    {
                        return false;
                    }
                },
                Tail,
                Deadline
            );

        /// <summary>Kills Patroni and PostgreSQL, as a machine that fails does.</summary>
        public void Kill()
        {
            _process.Kill(entireProcessTree: true);
            string file = Path.Combine(_directory, "data", "postmaster.pid");
            if (File.Exists(file))
            {
                // PostgreSQL has left Patroni's process tree.
                using Process postgres = Process.GetProcessById(int.Parse(File.ReadLines(file).First()));
                postgres.Kill(entireProcessTree: true);
                File.Delete(file);
            }
        }

        public void Dispose()
        {
            Kill();
            _process.WaitForExit();
            _process.Dispose();
            _http.Dispose();
            Directory.Delete(_directory, recursive: true);
        }

        private void Keep(object sender, DataReceivedEventArgs line)
        {
            lock (Log)
            {
                Log.Add(line.Data ?? "");
            }
        }

        private string Tail()
        {
            lock (Log)
            {
                return string.Join('\n', Log.TakeLast(40));
            }
        }

        private string Configuration(LoopbackCluster cluster)
        {
            // Patroni divides retry_timeout among the nodes. A busy machine must respond within one share while Patroni
            // bootstraps, since Patroni then takes the key it created itself for somebody else's.
            int port = Ports.Next();
            string binaries = Directory
                .GetDirectories("/usr/lib/postgresql")
                .Select(version => Path.Combine(version, "bin"))
                .Last(Directory.Exists);
            return $$$"""
                scope: demo
                name: {{{_name}}}
                restapi: {listen: "127.0.0.1:{{{_port}}}", connect_address: "127.0.0.1:{{{_port}}}"}
                etcd3: {hosts: "{{{string.Join(',', cluster.Nodes.Select(node => $"127.0.0.1:{node.ClientPort}"))}}}"}
                bootstrap:
                  dcs: {ttl: 32, loop_wait: 1, retry_timeout: 15, postgresql: {parameters: {max_connections: 20, shared_buffers: 16MB} } }
                  initdb: [{encoding: UTF8}, no-sync]
                postgresql:
                  listen: 127.0.0.1:{{{port}}}
                  connect_address: 127.0.0.1:{{{port}}}
                  data_dir: {{{_directory}}}/data
                  bin_dir: {{{binaries}}}
                  pgpass: {{{_directory}}}/pgpass
                  pg_hba: ["host replication all 127.0.0.1/32 trust", "host all all 127.0.0.1/32 trust", "local all all trust"]
                  authentication: {replication: {username: standby, password: standby}, superuser: {username: postgres, password: postgres}}
                  parameters: {unix_socket_directories: "{{{_directory}}}", fsync: "off"}
                """;
        }
    }
}
