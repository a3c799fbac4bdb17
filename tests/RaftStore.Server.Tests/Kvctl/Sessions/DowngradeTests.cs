using RaftStore.Kvctl.Tests.Fakes;
using RaftStore.Testing;

namespace RaftStore.Kvctl.Tests.Sessions;

/// <summary>A user who asks for TLS never has credentials sent in clear.</summary>
public sealed class DowngradeTests : IDisposable
{
    private readonly ScriptedServer _plain = new(Reply.Value("v", 2));
    private readonly RaftStoreTestCertificates _certificates = new("ca");
    private readonly TempDirectory _directory = new();
    private readonly Dictionary<string, string> _variables = new()
    {
        ["KVCTL_TIMEOUT"] = "80s",
        ["KVCTL_PASSWORD"] = "secret",
        ["KVCTL_NEW_PASSWORD"] = "secret",
    };

    public void Dispose()
    {
        _plain.Dispose();
        _certificates.Dispose();
        _directory.Dispose();
    }

    [Theory]
    [InlineData("--cacert")]
    [InlineData("KVCTL_CACERT")]
    [InlineData("KVCTL_CERT")]
    [InlineData("context")]
    public async Task Endpoint_WithoutASchemeButWithTlsFiles_IsHttps(string source)
    {
        using PlainServer server = new();

        Shell.Ran ran = await RunAsync($"get k --user root {await ConfigureAsync(source, server.Authority)}");

        ran.AssertReports(4, "TLS");
    }

    [Fact]
    public async Task Endpoint_WithoutASchemeBesideHttps_IsHttps()
    {
        using PlainServer server = new();

        Shell.Ran ran = await RunAsync(
            $"get k --user root --endpoints {server.Authority},https://127.0.0.1:{Ports.Next()}"
        );

        ran.AssertReports(4, "TLS");
    }

    [Theory]
    [InlineData("--cacert", "get k")]
    [InlineData("KVCTL_CACERT", "get k --user root")]
    [InlineData("KVCTL_CERT", "status --user root")]
    [InlineData("context", "get k --user root")]
    [InlineData("KVCTL_CACERT", "bench put --user root")]
    [InlineData("KVCTL_CACERT", "login root")]
    [InlineData("KVCTL_CACERT", "user add ada")]
    [InlineData("KVCTL_CACERT", "user password ada")]
    public async Task HttpEndpoint_WithTlsFiles_IsRefused(string source, string command)
    {
        Shell.Ran ran = await RunAsync($"{command} {await ConfigureAsync(source, $"{_plain.Endpoint}")}");

        ran.AssertReports(2, "https://");
        Assert.Equal(0, _plain.Connections);
    }

    [Fact]
    public async Task HttpEndpoint_AfterAnHttpsOne_GetsNoCredentials()
    {
        string options = await ConfigureAsync("KVCTL_CACERT", $"https://127.0.0.1:{Ports.Next()},{_plain.Endpoint}");

        (await RunAsync($"get k --user root {options}")).AssertReports(2, "in clear");
    }

    [Theory]
    [InlineData("KVCTL_CACERT")]
    [InlineData("context")]
    public async Task HttpEndpoint_WithDefaultTlsFilesAndNoCredentials_Works(string source) =>
        (await RunAsync($"get k {await ConfigureAsync(source, $"{_plain.Endpoint}")}")).AssertExit(0, "v");

    [Fact]
    public async Task Member_WithAnHttpAddress_IsNeverAskedFromHttps()
    {
        await using RaftStoreTestCluster cluster = await RaftStoreTestCluster.StartAsync(
            new RaftStoreTestClusterOptions
            {
                NodeCount = 1,
                UseTls = true,
                Flags = { ["enable-fault-injection"] = "true" },
            }
        );
        string options = $"--endpoints {cluster.Nodes[0].Endpoint.Authority} --cacert {cluster.Certificates!.CaFile}";
        _variables["KVCTL_TOKEN"] = "secret";
        (
            await RunAsync(
                $"member add n2 --peer 127.0.0.1:{Ports.Next()} --client http://{_plain.Endpoint.Authority} --learner --force {options}"
            )
        ).AssertOk();

        string[] commands =
        [
            "status",
            "doctor",
            "top --count 1",
            "member list",
            "chaos status",
            "chaos heal",
            $"debug bundle {_directory.PathOf("bundle")}",
            $"snapshot save {_directory.PathOf("snapshot")}",
            "bench put --clients 1 --warmup 0 --duration 100ms",
            $"check --clients 1 --duration 100ms --report {_directory.PathOf("report")}",
        ];
        foreach (string command in commands)
        {
            Shell.Ran ran = await RunAsync($"{command} {options}");

            Assert.True(ran.Code != 2 && _plain.Connections == 0, $"{command}: {ran.Error}");
        }

        Assert.Contains("has no TLS", (await RunAsync($"doctor {options}")).Text);
    }

    /// <summary>Gives kvctl the endpoints, and TLS files from a source. Returns the options for that.</summary>
    private async Task<string> ConfigureAsync(string source, string endpoints)
    {
        switch (source)
        {
            case "--cacert":
                return $"--endpoints {endpoints} --cacert {_certificates.CaFile}";
            case "context":
                _variables["XDG_CONFIG_HOME"] = _directory.FullName;
                Directory.CreateDirectory(_directory.PathOf("kvctl"));
                await File.WriteAllTextAsync(
                    _directory.PathOf("kvctl/contexts.json"),
                    $$"""{"contexts":{"prod":{"endpoints":"{{endpoints}}","cacert":"{{System.Text.Json.JsonEncodedText.Encode(_certificates.CaFile)}}"} } }"""
                );
                return "--context prod";
            case "KVCTL_CERT":
                (await RunAsync($"tls client {_directory.FullName} ada")).AssertOk();
                _variables[source] = _directory.PathOf("ada.crt");
                _variables["KVCTL_KEY"] = _directory.PathOf("ada.key");
                return $"--endpoints {endpoints}";
            default:
                _variables[source] = _certificates.CaFile;
                return $"--endpoints {endpoints}";
        }
    }

    private Task<Shell.Ran> RunAsync(string line) =>
        Shell.RunAsync(line.Split(' '), environment: _variables.GetValueOrDefault);
}
