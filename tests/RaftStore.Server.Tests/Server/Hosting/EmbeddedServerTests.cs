using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using RaftStore.Cluster.Settings;
using RaftStore.Storage.Files;

namespace RaftStore.Server.Tests.Hosting;

/// <summary><see cref="RaftStoreServer"/>, through its public members only.</summary>
public sealed class EmbeddedServerTests : IDisposable
{
    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(60);

    private readonly DirectoryInfo _data = Directory.CreateTempSubdirectory("raftstore-embedded-");
    private readonly HttpClient _client = new() { Timeout = Deadline };

    public void Dispose()
    {
        _client.Dispose();
        _data.Delete(recursive: true);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task ThreeServers_OneHasAFatalDiskError_TheOthersKeepServing(bool isLeader)
    {
        Dictionary<string, string> cluster = Enumerable
            .Range(0, 3)
            .ToDictionary(i => $"n{i}", _ => $"127.0.0.1:{Ports.Next()}");
        MemoryFileSystem[] disks = [new(), new(), new()];
        RaftStoreServerOptions[] options =
        [
            .. disks.Select(
                (disk, i) =>
                    new RaftStoreServerOptions
                    {
                        DataDirectory = "/data",
                        FileSystem = disk,
                        Name = $"n{i}",
                        ListenUrl = $"http://127.0.0.1:{Ports.Next()}",
                        InitialCluster = cluster,
                        MaxMemoryBytes = 256 << 20,
                        Flags = { ["election-timeout-min"] = "500ms" },
                    }
            ),
        ];
        await using RaftStoreServer first = await RaftStoreServer.StartAsync(options[0]);
        await using RaftStoreServer second = await RaftStoreServer.StartAsync(options[1]);
        await using RaftStoreServer third = await RaftStoreServer.StartAsync(options[2]);
        RaftStoreServer[] servers = [first, second, third];
        await Task.WhenAll(servers.Select(server => server.WaitUntilReadyAsync())).WaitAsync(Deadline);
        await PutAsync(first, "before", "1");
        int victim = (await FindLeaderAsync(first) + (isLeader ? 0 : 1)) % 3;
        RaftStoreServer[] survivors = [.. servers.Where(server => server != servers[victim])];
        using TcpClient idle = new();
        await idle.ConnectAsync(IPAddress.Loopback, servers[victim].ClientUrls[0].Port);

        disks[victim].BeforeSync = path => throw new StorageIoException("fdatasync", path, -1, 5, "I/O error");
        await PutAsync(survivors[0], "during", "2");

        StorageIoException failure = await Assert.ThrowsAsync<StorageIoException>(() =>
            servers[victim].Completion.WaitAsync(Deadline)
        );
        Assert.Contains("I/O error", failure.Message);
        Assert.True(
            idle.Client.Poll(Deadline, SelectMode.SelectRead) && idle.Available == 0,
            "the failed server closes its connections without a response"
        );
        await Assert.ThrowsAsync<HttpRequestException>(() => GetAsync(servers[victim], "before"));
        Assert.Same(
            failure,
            (
                await Assert.ThrowsAsync<InvalidOperationException>(() => servers[victim].WaitUntilReadyAsync())
            ).InnerException
        );
        await PutAsync(survivors[0], "a", "3");
        await PutAsync(survivors[1], "b", "4");
        Assert.Equal(
            ("1", "4", "3"),
            (
                await GetAsync(survivors[0], "before"),
                await GetAsync(survivors[0], "b"),
                await GetAsync(survivors[1], "a")
            )
        );
        Assert.All(survivors, server => Assert.False(server.Completion.IsCompleted));

        // The failed server has released its ports and its directory.
        disks[victim].BeforeSync = null;
        await using RaftStoreServer restarted = await RaftStoreServer.StartAsync(options[victim]);
        await restarted.WaitUntilReadyAsync().WaitAsync(Deadline);
        Assert.Equal("4", await GetAsync(restarted, "b"));
    }

    [Fact]
    public async Task Server_WithOnlyADirectory_ServesOnFreePortsAndAdvertisesThem()
    {
        await using RaftStoreServer server = await RaftStoreServer.StartAsync(new() { DataDirectory = _data.FullName });
        await server.WaitUntilReadyAsync().WaitAsync(Deadline);

        Assert.NotEqual(0, IPEndPoint.Parse(server.PeerAddress).Port);
        Assert.Contains(
            $"\"http://{server.ClientUrls[0].Authority}\"",
            await _client.GetStringAsync(new Uri(server.ClientUrls[0], "/v1/cluster"))
        );

        await server.StopAsync().WaitAsync(Deadline);
        Assert.True(server.Stopping.IsCancellationRequested && server.Completion.IsCompletedSuccessfully);
    }

    [Fact]
    public async Task Server_InAnAspNetCoreApplication_ServesItAndOutlivesIt()
    {
        await using RaftStoreServer server = await RaftStoreServer.StartAsync(new() { DataDirectory = _data.FullName });
        await server.WaitUntilReadyAsync().WaitAsync(Deadline);
        Uri key = new(server.ClientUrls[0], "/v1/kv/greeting");
        (await _client.PutAsync(key, "hello")).EnsureSuccessStatusCode();
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        Microsoft.AspNetCore.TestHost.WebHostBuilderExtensions.UseTestServer(builder.WebHost);
        await using WebApplication app = builder.Build();
        app.Run(async context => await context.Response.WriteAsync(await _client.GetStringAsync(key)));
        await app.StartAsync();
        using HttpClient visitor = Microsoft.AspNetCore.TestHost.HostBuilderTestServerExtensions.GetTestClient(app);

        Assert.Equal("hello", await visitor.GetStringAsync("/"));
        await app.StopAsync();
        Assert.Equal("hello", await _client.GetStringAsync(key));
    }

    [Fact]
    public async Task Stop_HostsCallbackThrows_CompletesAnyway()
    {
        await using RaftStoreServer server = await RaftStoreServer.StartAsync(new() { DataDirectory = _data.FullName });
        server.Stopping.Register(() => throw new InvalidOperationException("the host's own bug"));

        await server.StopAsync().WaitAsync(Deadline);

        Assert.True(server.Completion.IsCompletedSuccessfully);
    }

    [Fact]
    public async Task Put_HostsHeapExceedsTheNodesBudget_IsAccepted()
    {
        byte[] hostsData = new byte[128 << 20];
        await using RaftStoreServer server = await RaftStoreServer.StartAsync(
            new() { DataDirectory = _data.FullName, MaxMemoryBytes = hostsData.Length }
        );
        await server.WaitUntilReadyAsync().WaitAsync(Deadline);

        using HttpResponseMessage response = await _client.PutAsync(
            new Uri(server.ClientUrls[0], "/v1/kv/large"),
            new ByteArrayContent(new byte[500_000])
        );

        Assert.Equal(HttpStatusCode.OK, response.StatusCode);
        GC.KeepAlive(hostsData);
    }

    [Fact]
    public async Task Server_OnThePortableFileSystem_KeepsItsDataOverARestartAndWarns()
    {
        using LineLogger log = new();
        RaftStoreServerOptions options = new()
        {
            DataDirectory = _data.FullName,
            FileSystem = new PortableFileSystem(),
            LoggerFactory = log,
        };
        await using (RaftStoreServer first = await RaftStoreServer.StartAsync(options))
        {
            await PutAsync(first, "key", "value");
            await Assert.ThrowsAsync<DataDirectoryException>(() => RaftStoreServer.StartAsync(options));
        }

        await using RaftStoreServer second = await RaftStoreServer.StartAsync(options);
        await second.WaitUntilReadyAsync().WaitAsync(Deadline);

        Assert.Equal("value", await GetAsync(second, "key"));
        Assert.Contains(log.Lines, line => line.Contains("not meant for production"));
    }

    [Theory]
    [InlineData("max-memory", "1KiB", "Flags[\"max-memory\"] '1KiB' must be from")]
    [InlineData("--quota", "1GiB", "Flags[\"--quota\"] is not a setting")]
    [InlineData("listen", "http://0.0.0.0:1", "is open to other machines")]
    public async Task Start_InvalidOption_IsNamedAndWritesNothing(string flag, string value, string message)
    {
        RaftStoreServerOptions options = new() { DataDirectory = _data.FullName, Flags = { [flag] = value } };

        Assert.Contains(
            message,
            (await Assert.ThrowsAsync<SettingsException>(() => RaftStoreServer.StartAsync(options))).Message
        );
        Assert.Empty(_data.EnumerateFileSystemInfos());
    }

    [Fact]
    public async Task Disk_Full_RaisesEtcdsAlarmUntilThereIsSpace()
    {
        MemoryFileSystem disk = new();
        await using RaftStoreServer server = await RaftStoreServer.StartAsync(
            new RaftStoreServerOptions { DataDirectory = "/data", FileSystem = disk }
        );
        await PutAsync(server, "key", "value");

        // Not the bytes in use: the node may be building a spare segment, and would make room by deleting it.
        disk.CapacityBytes = 0;
        await Eventually.HoldsAsync("the node is unhealthy", async () => !await IsHealthyAsync());
        using HttpResponseMessage alarms = await _client.PostAsync(
            new Uri(server.ClientUrls[0], "/v3/maintenance/alarm"),
            new StringContent("{}")
        );
        Assert.Contains("NOSPACE", await alarms.Content.ReadAsStringAsync());

        disk.CapacityBytes = long.MaxValue;
        await Eventually.HoldsAsync("the node is healthy", IsHealthyAsync);

        async Task<bool> IsHealthyAsync() =>
            (await _client.GetAsync(new Uri(server.ClientUrls[0], "/health?serializable=true"))).IsSuccessStatusCode;
    }

    private async Task<int> FindLeaderAsync(RaftStoreServer server)
    {
        string? leader = null;
        await Eventually.HoldsAsync("there is a leader", async () =>
        {
            using HttpResponseMessage response = await _client.GetAsync(new Uri(server.ClientUrls[0], "/v1/status"));
            leader = response.Headers.TryGetValues("RaftStore-Leader", out IEnumerable<string>? names)
                ? names.Single()
                : null;
            return leader is ['n', _];
        });
        return leader![1] - '0';
    }

    /// <summary>Retries until the write is acknowledged: the cluster may be electing a leader.</summary>
    private Task PutAsync(RaftStoreServer server, string key, string value) =>
        Eventually.HoldsAsync($"{key} is written", async () =>
            (await _client.PutAsync(new Uri(server.ClientUrls[0], "/v1/kv/" + key), value)).IsSuccessStatusCode
        );

    private Task<string> GetAsync(RaftStoreServer server, string key) =>
        _client.GetStringAsync(new Uri(server.ClientUrls[0], "/v1/kv/" + key));
}
