using System.Net;
using System.Net.Sockets;
using System.Text.Json.Nodes;

namespace RaftStore.Integration.Vault;

/// <summary>Vault 2.0.1 moves from Consul 1.7.3 as <c>docs/from-consul-or-zookeeper.md</c> says.</summary>
public sealed class VaultTests : IDisposable
{
    private readonly TempDirectory _directory = new();
    private readonly List<ServerProcess> _processes = [];

    private string Logs =>
        string.Join("\n\n", _processes.Select(process => string.Join('\n', process.Output.Split('\n').TakeLast(20))));

    public void Dispose()
    {
        _processes.ForEach(process => process.Dispose());
        _directory.Dispose();
    }

    [Fact]
    public async Task Vault_MigratedFromConsul_KeepsItsSecretsAndFailsOver()
    {
        Requires.Programs("vault", "consul");
        using LoopbackCluster cluster = await LoopbackCluster.StartSecuredAsync(3);
        string etcd = $$"""
            "etcd" {
              address     = "{{string.Join(',', cluster.Nodes.Select(node => node.ClientAddress))}}"
              ha_enabled  = "true"
              tls_ca_file = "{{cluster.Certificates!.CaFile}}"
              username    = "root"
              password    = "secret"
            }
            """;
        string consul = await StartConsulAsync();
        (ServerProcess old, string address) = await StartVaultAsync(consul);
        JsonNode keys = JsonNode.Parse(
            await Programs.RunAsync(
                Command(address, "", "operator", "init", "-key-shares=1", "-key-threshold=1", "-format=json")
            )
        )!;
        (string unsealKey, string token) = ((string)keys["unseal_keys_b64"]![0]!, (string)keys["root_token"]!);
        await Programs.RunAsync(Command(address, token, "operator", "unseal", unsealKey));
        await HasModeAsync(address, "active");
        await Programs.RunAsync(Command(address, token, "secrets", "enable", "-path=secret", "kv"));
        await Programs.RunAsync(Command(address, token, "kv", "put", "secret/old", "value=from Consul"));
        old.Terminate();
        await old.ExitCodeAsync();

        await Programs.RunAsync(
            "vault",
            "operator",
            "migrate",
            "-config",
            await WriteAsync($"storage_source {consul}\nstorage_destination {etcd}")
        );

        (ServerProcess active, string first) = await StartVaultAsync(etcd);
        await Programs.RunAsync(Command(first, token, "operator", "unseal", unsealKey));
        await HasModeAsync(first, "active");
        (_, string second) = await StartVaultAsync(etcd);
        await Programs.RunAsync(Command(second, token, "operator", "unseal", unsealKey));
        await HasModeAsync(second, "standby");
        (await cluster.LeaderAsync()).Kill();
        await Eventually.HoldsAsync(
            "Vault writes without the store's former leader",
            async () =>
                (
                    await Programs.TryRunAsync(Command(first, token, "kv", "put", "secret/new", "value=from RaftStore"))
                ).Code == 0,
            () => Logs
        );
        active.Kill();
        await HasModeAsync(second, "active");

        Assert.Equal(
            "from Consul",
            (await Programs.RunAsync(Command(second, token, "kv", "get", "-field=value", "secret/old"))).Trim()
        );
        Assert.Equal(
            "from RaftStore",
            (await Programs.RunAsync(Command(second, token, "kv", "get", "-field=value", "secret/new"))).Trim()
        );
    }

    private static string[] Command(string address, string token, params string[] arguments) =>
        ["env", $"VAULT_ADDR={address}", $"VAULT_TOKEN={token}", "vault", .. arguments];

    /// <returns>Vault's configuration for this storage.</returns>
    private async Task<string> StartConsulAsync()
    {
        // Gossip also uses UDP, so it cannot have one of the ports that Ports reserves with a UDP socket.
        using TcpListener free = Ports.Listen();
        (int port, int gossip) = (Ports.Next(), ((IPEndPoint)free.LocalEndpoint).Port);
        free.Stop();
        _processes.Add(
            ServerProcess.StartProgram([
                "consul",
                "agent",
                "-dev",
                "-log-level=warn",
                $"-http-port={port}",
                $"-server-port={Ports.Next()}",
                $"-serf-lan-port={gossip}",
                "-serf-wan-port=-1",
                "-dns-port=-1",
                "-grpc-port=-1",
            ])
        );
        await Eventually.HoldsAsync(
            "Consul accepts writes",
            async () =>
                (await Programs.TryRunAsync("consul", "kv", "put", $"-http-addr=127.0.0.1:{port}", "ready")).Code == 0,
            () => Logs
        );
        return $$""" "consul" { address = "127.0.0.1:{{port}}" }""";
    }

    private async Task<(ServerProcess Process, string Address)> StartVaultAsync(string storage)
    {
        string host = $"127.0.0.1:{Ports.Next()}",
            address = $"http://{host}";
        ServerProcess process = ServerProcess.StartProgram([
            "vault",
            "server",
            "-config",
            await WriteAsync(
                $$"""
                disable_mlock = true
                api_addr      = "{{address}}"
                storage {{storage}}
                listener "tcp" {
                  address         = "{{host}}"
                  cluster_address = "127.0.0.1:{{Ports.Next()}}"
                  tls_disable     = true
                }
                """
            ),
        ]);
        _processes.Add(process);
        using NodeClient vault = new(address);
        await Eventually.HoldsAsync(
            "Vault responds",
            async () => await vault.JsonAsync("/v1/sys/seal-status") is not null,
            () => Logs
        );
        return (process, address);
    }

    private async Task HasModeAsync(string address, string mode)
    {
        using NodeClient vault = new(address);
        await Eventually.HoldsAsync(
            $"the Vault at {address} is {mode}",
            async () =>
                (await vault.SendJsonAsync(HttpMethod.Get, "/v1/sys/health", null)).Status
                == (mode == "active" ? 200 : 429),
            () => Logs
        );
    }

    private async Task<string> WriteAsync(string text)
    {
        string path = _directory.PathOf(Guid.NewGuid().ToString("N"));
        await File.WriteAllTextAsync(path, text);
        return path;
    }
}
