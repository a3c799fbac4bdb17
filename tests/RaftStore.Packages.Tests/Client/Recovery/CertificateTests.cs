using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using RaftStore.Client.Tests.Hosting;
using RaftStore.Testing.Tests.Support;

namespace RaftStore.Client.Tests.Recovery;

/// <summary>Certificates that change or are wrong, in a running host.</summary>
/// <remarks>
/// New connections use the current files, as in NATS.Net (https://github.com/nats-io/nats.net/issues/285).
/// </remarks>
public sealed class CertificateTests(SingleNode node) : IDisposable
{
    private static readonly DateTimeOffset Now = DateTimeOffset.UtcNow;

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("raftstore-certificates-");
    private readonly string _prefix = SingleNode.NewPrefix();

    private RaftStoreTestCertificates Ca => node.Cluster.Certificates!;

    private string Link => Path.Combine(_directory.FullName, "..data");

    public void Dispose() => _directory.Delete(recursive: true);

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Certificates_ReplacedWithTheirCa_NameTheRefusalAndThenEverythingResumes(bool usesHttp2)
    {
        await using RaftStoreTestCluster cluster = await RaftStoreTestCluster.StartAsync(
            new() { NodeCount = 1, RequireClientCertificates = true }
        );
        Mount(cluster.Certificates!.Issue("web"));
        HostApplicationBuilder builder = TestHosts.Builder(
            ConnectionString(cluster),
            $"RaftStore:Client:UseHttp2={usesHttp2}"
        );
        builder.Configuration.AddRaftStore("store", _prefix);
        builder.AddRaftStoreClient("store", options => options.Timeout = TimeSpan.FromSeconds(1));
        using IHost host = await builder.StartAsync();
        IRaftStoreClient store = host.Get<IRaftStoreClient>();
        await SucceedsAsync(() => store.PutAsync(_prefix + "Mode", "old"));

        await cluster.Nodes[0].KillAsync();
        cluster.Certificates.ReplaceCa();
        await cluster.Nodes[0].RestartAsync();

        RaftStoreException error = await FailsAsync(
            () => store.PutAsync(_prefix + "Mode", "refused"),
            "refuses the client certificate CN=web"
        );
        Assert.True(!usesHttp2 || error.Outcome == WriteOutcome.NotApplied, error.Message);
        await host.LoggedAsync("refuses the client certificate CN=web");
        Mount(cluster.Certificates.Issue("web"));
        await SucceedsAsync(() => store.PutAsync(_prefix + "Mode", "new"));
        await TestHosts.UntilAsync("the configuration follows", () => host.Get<IConfiguration>()["Mode"] == "new");
    }

    [Fact]
    public async Task Certificate_ReplacedByAnotherUsers_TakesEffectAndRunningWatchesContinue()
    {
        (string reader, string writer) = ($"r{Guid.NewGuid():N}", $"w{Guid.NewGuid():N}");
        await node.Cluster.AddUserAsync(reader, "unused", [_prefix + "a/"]);
        await node.Cluster.AddUserAsync(writer, "unused", [_prefix]);
        Mount(Ca.Issue(reader));
        await using RaftStoreClient store = new(ConnectionString(node.Cluster) + ";Timeout=2m");
        await using IAsyncEnumerator<WatchUpdate> watch = store
            .WatchAsync(KeyRange.Prefix(_prefix + "a/"))
            .GetAsyncEnumerator();
        await store.PutAsync(_prefix + "a/k", "1");
        Assert.True(await watch.MoveNextAsync());
        Assert.True((await Assert.ThrowsAsync<RaftStoreException>(() => store.PutAsync(_prefix + "b", "1"))).IsDenied);

        Mount(Ca.Issue(writer));

        await store.Txn().Put(_prefix + "a/k", "2").Put(_prefix + "b", "2").CommitAsync();
        Assert.True(await watch.MoveNextAsync() && watch.Current.Changes[0].Entry.Value == "2");
    }

    [Theory]
    [InlineData("half written")]
    [InlineData("mismatched")]
    [InlineData("not valid yet")]
    public async Task Files_Unusable_KeepTheLastGoodPairAndAreLoggedOnce(string fault)
    {
        string user = $"u{Guid.NewGuid():N}";
        await node.Cluster.AddUserAsync(user, "unused", [_prefix]);
        Mount(Ca.Issue(user));
        using IHost host = await StartAsync(ConnectionString(node.Cluster) + ";Timeout=2m");
        IRaftStoreClient store = host.Get<IRaftStoreClient>();
        (string certificate, string key) = Ca.Issue("root");

        Mount(
            fault switch
            {
                "half written" => (certificate[..200], key),
                "mismatched" => (certificate, Ca.Issue("root").Key),
                _ => Ca.Issue("root", notBefore: Now.AddDays(1)),
            }
        );

        // Each refusal makes the client read the files at once.
        for (int i = 0; i < 3; i++)
        {
            Assert.Equal(
                RaftStoreErrorCode.Forbidden,
                (await Assert.ThrowsAsync<RaftStoreException>(() => store.GetAsync("other"))).Code
            );
            await store.PutAsync(_prefix + "k", "v");
        }

        Assert.Equal(1, host.Get<LineLogger>().ToString().AsSpan().Count("keeps the last good version"));
    }

    [Theory]
    [InlineData(-2, "refused the client certificate CN=root, which expired at")]
    [InlineData(1, "refused the client certificate CN=root, which is not valid until")]
    public async Task ClientCertificate_OutsideItsDates_IsNamedByErrorLogAndHealthCheck(int startDay, string expected)
    {
        Mount(Ca.Issue("root", Now.AddDays(startDay), Now.AddDays(startDay + 1)));
        using IHost host = await StartAsync(ConnectionString(node.Cluster) + ";Timeout=500ms");
        IRaftStoreClient store = host.Get<IRaftStoreClient>();

        Assert.Equal(WriteOutcome.NotApplied, (await FailsAsync(() => store.PutAsync(_prefix, "v"), expected)).Outcome);
        await host.LoggedAsync(expected);
        await Eventually.HoldsAsync("the health check names the cause", async () =>
            (await host.Get<HealthCheckService>().CheckHealthAsync())
                .Entries["raftstore"]
                .Description!.Contains(expected)
        );

        Mount(Ca.Issue("root"));
        await SucceedsAsync(() => store.PutAsync(_prefix, "v"));
    }

    [Theory]
    [InlineData("its CA is unknown")]
    [InlineData("it is for another host name")]
    [InlineData("it has expired")]
    [InlineData("may require a client certificate")]
    public async Task Handshake_Failing_NamesTheCause(string cause)
    {
        await using RaftStoreTestCluster cluster = await RaftStoreTestCluster.StartAsync(
            new() { NodeCount = 1, RequireClientCertificates = true }
        );
        if (cause == "it has expired")
        {
            (string certificate, string key) = cluster.Certificates!.Issue("node", Now.AddDays(-2), Now.AddDays(-1));
            await cluster.Nodes[0].KillAsync();
            await File.WriteAllTextAsync(cluster.Certificates.NodeFile, certificate + key);
            await cluster.Nodes[0].RestartAsync();
        }

        RaftStoreClient store = cluster.CreateClient(options =>
        {
            options.Timeout = TimeSpan.FromMilliseconds(500);
            options.CaFile = cause == "its CA is unknown" ? Ca.CaFile : options.CaFile;
            options.CertificateFile = cause == "may require a client certificate" ? null : options.CertificateFile;
            if (cause == "it is for another host name")
            {
                options.Endpoints = [new UriBuilder(options.Endpoints[0]) { Host = "elsewhere" }.Uri];
                options.ConfigureHandler = ConnectToLoopback;
            }
        });

        Assert.Equal(WriteOutcome.NotApplied, (await FailsAsync(() => store.PutAsync("k", "v"), cause)).Outcome);
    }

    private static SocketsHttpHandler ConnectToLoopback(SocketsHttpHandler handler)
    {
        handler.ConnectCallback = async (context, cancellationToken) =>
        {
            Socket socket = new(SocketType.Stream, ProtocolType.Tcp);
            await socket.ConnectAsync(IPAddress.Loopback, context.DnsEndPoint.Port, cancellationToken);
            return new NetworkStream(socket, ownsSocket: true);
        };
        return handler;
    }

    private static Task<IHost> StartAsync(string connectionString)
    {
        HostApplicationBuilder builder = TestHosts.Builder(connectionString);
        builder.AddRaftStoreClient("store");
        return builder.StartAsync();
    }

    /// <summary>
    /// Repeats a call with a short timeout, because a busy machine may not even finish a handshake in that time.
    /// </summary>
    private static async Task<RaftStoreException> FailsAsync(Func<Task> call, string text)
    {
        RaftStoreException? error = null;
        await Eventually.HoldsAsync(
            $"the error says '{text}'",
            async () => (error = await Assert.ThrowsAsync<RaftStoreException>(call)).Message.Contains(text),
            () => error!.ToString()
        );
        return error!;
    }

    private static Task SucceedsAsync(Func<Task> call)
    {
        Exception? error = null;
        return Eventually.HoldsAsync(
            "the call succeeds",
            async () => (error = await Record.ExceptionAsync(call)) is null,
            () => error!.ToString()
        );
    }

    private string ConnectionString(RaftStoreTestCluster cluster) =>
        $"{cluster.Nodes[0].Endpoint};CaFile={cluster.Certificates!.CaFile};CertificateFile={Link}/tls.crt;KeyFile={Link}/tls.key";

    /// <summary>
    /// Replaces the files as Kubernetes does for a secret: it writes a new directory, and points a symbolic link at it.
    /// </summary>
    private void Mount((string Certificate, string Key) pair)
    {
        string version = _directory.CreateSubdirectory($"{Guid.NewGuid():N}").FullName;
        File.WriteAllText(Path.Combine(version, "tls.crt"), pair.Certificate);
        File.WriteAllText(Path.Combine(version, "tls.key"), pair.Key);
        Requires.Unix("it creates symbolic links");
        if (Directory.Exists(Link))
        {
            Directory.Delete(Link);
        }

        Directory.CreateSymbolicLink(Link, version);
    }
}
