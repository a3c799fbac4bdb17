using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Grpc.Core;
using Microsoft.AspNetCore.Identity;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using RaftStore.Cluster.Hosting;
using RaftStore.Cluster.Overload;
using RaftStore.Cluster.Settings;
using RaftStore.Etcd;
using RaftStore.Kv;
using RaftStore.Node.Supervision;
using RaftStore.Server.Tests.Security;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Overload;
using RaftStore.Services.Watches;
using RaftStore.Storage.Files;
using RaftStore.Testing;

namespace RaftStore.Server.Tests.Supervision;

/// <summary>
/// Makes each job of an embedded server throw (ADR 60). An exception that escaped would end this process.
/// </summary>
public sealed class JobFailureTests : IDisposable
{
    private const string Bug = "This stands for a bug.";

    private static readonly Job[] All = [.. typeof(Job).GetFields().Select(field => (Job)field.GetValue(null)!)];

    private readonly TempDirectory _directory = new();
    private readonly BrokenHasher _hasher = new();
    private readonly LineLogger _log = new();
    private readonly HttpClient _http = new() { Timeout = Eventually.Deadline };
    private readonly ConcurrentDictionary<Job, int> _failures = [];
    private readonly ConcurrentDictionary<Job, int> _runs = [];
    private volatile Job[] _failing = [];

    public static TheoryData<string> CriticalJobs =>
        [.. All.Where(job => job.Kind == JobKind.Critical).Select(job => job.Name)];

    public void Dispose()
    {
        _http.Dispose();
        _directory.Dispose();
    }

    [Theory]
    [MemberData(nameof(CriticalJobs))]
    public async Task CriticalJob_Throws_TheNodeStops(string name)
    {
        _failing = [All.Single(job => job.Name == name)];

        await using RaftStoreServer server = await StartAsync();

        Assert.Equal(
            Bug,
            (
                await Assert.ThrowsAsync<InvalidCastException>(() => server.Completion.WaitAsync(Eventually.Deadline))
            ).Message
        );
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Request_FindsABrokenInvariant_TheNodeStops(bool isGrpc)
    {
        await using RaftStoreServer server = await StartReadyAsync();
        using EtcdCaller etcd = new(server.ClientUrls[0]);
        _hasher.Failure = new KvInvariantException("rule");

        Task request = isGrpc
            ? etcd.CallAsync(EtcdMethods.UserAdd, new AuthNameRequest { Name = "ada", Password = "secret" })
            : _http.PutAsJsonAsync("/v1/auth/users/ada", new { password = "secret" });

        await Assert.ThrowsAsync<KvInvariantException>(() => server.Completion.WaitAsync(Eventually.Deadline));
        await request.ConfigureAwait(
            ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext
        );
    }

    // The injector's thread starts before any failpoint, so DelayedActionQueueTests makes it throw. Only the program
    // notifies systemd.
    [Fact]
    public async Task SideJobs_AllKeepThrowing_AreNamedAndStartAgain()
    {
        Job[] jobs =
        [
            .. All.Where(job => job.Kind == JobKind.Side)
                .Except([Job.FaultInjection, Job.ReadyNotification, Job.RejoinCleanup]),
        ];
        using RaftStoreTestCertificates ca = new("test");
        await File.WriteAllTextAsync(_directory.PathOf("key"), new string('a', 64));
        _failing = jobs;
        await using RaftStoreServer server = await StartReadyAsync([
            .. PeerFlags(ca, "n1"),
            ("backup-to", _directory.PathOf("backups")),
            ("backup-key-file", _directory.PathOf("key")),
            ("audit-log", _directory.PathOf("audit.log")),
        ]);
        await using RaftStoreServer joiner = await RaftStoreServer.StartAsync(
            Options([.. PeerFlags(ca, "n2"), ("join", $"{server.ClientUrls[0]}")])
        );

        await RunJobsUntilAsync(server, () => jobs.All(job => _failures.GetValueOrDefault(job) >= 2));

        await (await _http.PutAsync("/v1/kv/key", "value")).AssertSuccessAsync();
        string ready = await _http.GetStringAsync("/readyz?verbose");
        Assert.All(jobs, job => Assert.Matches($"jobs .*{job.Name}", ready));
        Assert.All(jobs, job =>
            Assert.Contains(_log.Lines, line => line.Contains($"'{job.Name}'") && line.EndsWith(Bug))
        );
        Assert.Contains(
            "raftstore_health_check_failing{check=\"jobs\",impact=\"warning\"} 1\n",
            await _http.GetStringAsync("/metrics")
        );
        Assert.Matches(
            "warning +jobs +n1",
            (await InProcessKvctl.RunAsync("doctor", "--endpoints", $"{server.ClientUrls[0]}")).Output
        );

        _failing = [];
        await RunJobsUntilAsync(server, () => jobs.All(_runs.ContainsKey));
        await joiner.WaitUntilReadyAsync().WaitAsync(Eventually.Deadline);
        await Eventually.HoldsAsync("the put is recorded", () =>
            File.ReadAllText(_directory.PathOf("audit.log")).Contains("\"key\":\"key\"")
        );
    }

    [Fact]
    public async Task Connection_Throws_ReleasesWhatItHeldAndRaisesNoWarning()
    {
        await using RaftStoreServer server = await StartReadyAsync();
        using TcpClient client = new();
        await client.ConnectAsync(IPAddress.Loopback, server.ClientUrls[0].Port);
        await client.Client.SendAsync("GET /v1/watch?key=a HTTP/1.1\r\nHost: localhost\r\n\r\n"u8.ToArray());
        await client.Client.ReceiveAsync(new byte[1]);
        _failing = [Job.Connection, Job.PeerReceiver];

        await Assert.ThrowsAsync<HttpRequestException>(() => _http.GetAsync("/v1/status"));
        await Assert.ThrowsAsync<HttpRequestException>(() => _http.GetAsync($"http://{server.PeerAddress}"));
        await Eventually.HoldsAsync("the open watch has ended", () =>
            server.Services.GetRequiredService<MemoryBudget>().Resident.ReservedBytes(MemoryUse.Watch) == 0
        );

        _failing = [];
        await (await _http.PutAsync("/v1/kv/a", "1")).AssertSuccessAsync();
        Assert.Equal(2, _failures.Count);
        Assert.Contains("[+]jobs ok", await _http.GetStringAsync("/readyz?verbose"));
        Assert.Matches("\nraftstore_contained_failures_total [1-9]", await _http.GetStringAsync("/metrics"));
    }

    [Fact]
    public async Task WatchDispatch_ThrowsWithinARevision_EndsTheStreamsOfBothApisWithoutAGap()
    {
        await using RaftStoreServer server = await StartReadyAsync();
        using EtcdCaller etcd = new(server.ClientUrls[0]);
        (HttpWatchReader watch, _) = await HttpWatchReader.StartAsync(_http, "key=a&progress=10m");
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> idle = etcd.Open(EtcdMethods.Watch);
        await idle.CreateAsync(new WatchCreateRequest { Key = EtcdCaller.Bytes("other") });
        await idle.NextAsync();
        _failing = [Job.WatchDispatch];

        long revision = await etcd.PutAsync("a", "1");

        Assert.Equal(["put:a=1"], (await watch.ReadChangeAsync()).Changes);
        Assert.Null(await watch.ReadAsync().WaitAsync(Eventually.Deadline));
        Assert.Equal(StatusCode.Unavailable, (await Assert.ThrowsAsync<RpcException>(idle.NextAsync)).StatusCode);
        await Eventually.HoldsAsync("the memory is released", () =>
            server.Services.GetRequiredService<MemoryBudget>().Resident.ReservedBytes(MemoryUse.Watch) == 0
        );
        _failing = [];
        await etcd.PutAsync("a", "2");
        (HttpWatchReader resumed, _) = await HttpWatchReader.StartAsync(_http, "key=a", revision);
        Assert.Equal(["put:a=2"], (await resumed.ReadChangeAsync()).Changes);
        await etcd.PutAsync("a", "3");
        Assert.Equal(["put:a=3"], (await resumed.ReadChangeAsync()).Changes);
    }

    [Fact]
    public async Task WatchDispatch_ThrowsAfterACompaction_DoesNotTellAQuietWatchThatItMissedChanges()
    {
        await using RaftStoreServer server = await StartReadyAsync();
        using EtcdCaller etcd = new(server.ClientUrls[0]);
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> quiet = etcd.Open(EtcdMethods.Watch);
        await quiet.CreateAsync(new WatchCreateRequest { Key = EtcdCaller.Bytes("other") });
        await quiet.NextAsync();
        await etcd.PutAsync("a", "1");
        await etcd.PutAsync("a", "2");
        long revision = await etcd.PutAsync("a", "3");
        await etcd.CallAsync(EtcdMethods.Compact, new CompactionRequest { Revision = revision, Physical = true });
        await HttpWatchReader.StartAsync(_http, "key=a&progress=10m");
        _failing = [Job.WatchDispatch];

        await etcd.PutAsync("a", "4");

        Assert.Equal(StatusCode.Unavailable, (await Assert.ThrowsAsync<RpcException>(quiet.NextAsync)).StatusCode);
    }

    [Fact]
    public async Task LockWaits_KeepThrowing_WaitersStillTimeOutOrGetTheirTurn()
    {
        await using RaftStoreServer server = await StartReadyAsync();
        using EtcdCaller etcd = new(server.ClientUrls[0]);
        LockRequest request = new() { Name = EtcdCaller.Bytes("job"), Lease = await etcd.GrantAsync(3600) };
        LockResponse held = await etcd.CallAsync(EtcdMethods.Lock, request);
        _failing = [Job.LockWaits];

        Task<LockResponse> waiting = etcd.CallAsync(
            EtcdMethods.Lock,
            request with
            {
                Lease = await etcd.GrantAsync(3600),
            }
        );

        await Eventually.HoldsAsync("the job has failed again", () => _failures.GetValueOrDefault(Job.LockWaits) >= 2);
        Assert.Equal(
            HttpStatusCode.Conflict,
            (await _http.PostAsJsonAsync("/v1/locks/job", new { ttl = "1h", wait = "300ms" })).StatusCode
        );
        Assert.False(waiting.IsCompleted);
        await etcd.CallAsync(EtcdMethods.Unlock, new UnlockRequest { Key = held.Key });
        await waiting;
    }

    [Fact]
    public async Task LockRequest_ThrowsWhileItWaits_LeavesTheQueue()
    {
        await using RaftStoreServer server = await StartReadyAsync();
        using EtcdCaller etcd = new(server.ClientUrls[0]);
        await _http.PostAsJsonAsync("/v1/locks/job", new { ttl = "1h" });

        // The first failure wakes the request, which then renews its lease.
        _failing = [Job.LockWaits, Job.LeaseBatches];
        using HttpResponseMessage failed = await _http.PostAsJsonAsync(
            "/v1/locks/job",
            new { ttl = "1h", wait = "1m" }
        );

        Assert.Equal(HttpStatusCode.InternalServerError, failed.StatusCode);
        await Eventually.HoldsAsync("only the holder is left", async () => (await etcd.ListAsync("job/")).Count == 1);
    }

    [Fact]
    public async Task StreamOfWatches_ItsSenderThrows_EndsAndReleasesItsWatches()
    {
        await using RaftStoreServer server = await StartReadyAsync();
        using EtcdCaller etcd = new(server.ClientUrls[0]);
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> watch = etcd.Open(EtcdMethods.Watch);
        await watch.CreateAsync(new WatchCreateRequest { Key = EtcdCaller.Bytes("a") });
        await watch.NextAsync();
        _failing = [Job.Request];

        await etcd.PutAsync("a", "1");

        Assert.Contains("Unexpected error", (await Assert.ThrowsAsync<RpcException>(watch.NextAsync)).Message);
        await Eventually.HoldsAsync("the memory is released", () =>
            server.Services.GetRequiredService<MemoryBudget>().Resident.ReservedBytes(MemoryUse.Watch) == 0
        );
    }

    [Fact]
    public async Task LoggerOfTheApplication_AlwaysThrows_TheServerServesAndStops()
    {
        RaftStoreServerOptions options = new()
        {
            DataDirectory = _directory.PathOf("data"),
            LoggerFactory = new LoggerFactory([new BrokenLogger()]),
        };

        // The second start needs the directory that the first has locked.
        for (int start = 0; start < 2; start++)
        {
            RaftStoreServer server = await RaftStoreServer.StartAsync(options);
            await server.WaitUntilReadyAsync().WaitAsync(Eventually.Deadline);
            await (await _http.GetAsync(new Uri(server.ClientUrls[0], "/v1/status"))).AssertSuccessAsync();
            await server.StopAsync();
        }
    }

    [Fact]
    public async Task TlsClient_BeginsWithAnAlert_IsRefusedWithoutAFailure()
    {
        using RaftStoreTestCertificates ca = new("test");
        TlsPaths files = ca.IssueFiles("server", "localhost");
        await using RaftStoreServer server = await StartReadyAsync(
            ("listen", "https://127.0.0.1:0"),
            ("tls-cert", files.Certificate),
            ("tls-key", files.Key)
        );
        using TcpClient client = new();
        await client.ConnectAsync(IPAddress.Loopback, server.ClientUrls[0].Port);

        // RFC 8446, section 6: the fatal alert handshake_failure.
        await client.Client.SendAsync(new byte[] { 21, 3, 1, 0, 2, 2, 40 });

        await client.GetStream().CopyToAsync(Stream.Null).WaitAsync(Eventually.Deadline);
        Assert.Equal(0, server.Supervisor.ContainedCount);
    }

    [Fact]
    public async Task LeaseBatches_Throw_TheirRequestsFailAndTheNextSucceed()
    {
        await using RaftStoreServer server = await StartReadyAsync();
        using EtcdCaller etcd = new(server.ClientUrls[0]);
        string renewal = $"/v1/leases/{await etcd.GrantAsync(3600)}/keepalive";

        _failing = [Job.LeaseBatches];
        Assert.Equal(HttpStatusCode.InternalServerError, (await _http.PostAsync(renewal, content: null)).StatusCode);

        _failing = [];
        Assert.Equal(HttpStatusCode.OK, (await _http.PostAsync(renewal, content: null)).StatusCode);
    }

    [Fact]
    public async Task AccessCheck_Throws_EndsTheStream()
    {
        await using RaftStoreServer server = await StartReadyAsync();
        TestAccounts accounts = await TestAccounts.EnableAsync(_http);
        _failing = [Job.AccessCheck];

        using HttpResponseMessage stream = await _http.SendAsync(
            TestAccounts.Request(accounts.Root, "POST /v3/watch", """{"create_request":{"key":"YQ=="}}""")
        );

        Assert.Contains("the credential of this stream has ended", await stream.Content.ReadAsStringAsync());
    }

    [Fact]
    [Trait("Category", "Processes")]
    public async Task Program_CallbackOfALibraryThrowsOnTheThreadPool_GoesOn()
    {
        using LoopbackCluster cluster = new(size: 1);
        TestNode node = cluster.Nodes[0];
        node.DllPath = ServerProgram.DllPath;
        node.Start(["env", "--default-signal=HUP", $"DOTNET_STARTUP_HOOKS={typeof(StartupHook).Assembly.Location}"]);
        await cluster.AllReadyAsync();
        Assert.True(node.IsRunning, node.Output);

        node.Process.Signal(Signals.Hangup);

        await node.Process.PrintsAsync("Unexpected error in 'callback'");
        await cluster.PutAsync(node, "key", "value");
        Assert.Equal(0, await node.StopAsync());
    }

    private static (string, string)[] PeerFlags(RaftStoreTestCertificates ca, string name)
    {
        TlsPaths files = ca.IssueFiles(name, name);
        return
        [
            ("name", name),
            ("listen", $"http://127.0.0.1:{Ports.Next()}"),
            ("peer-listen", $"127.0.0.1:{Ports.Next()}"),
            ("peer-tls-cert", files.Certificate),
            ("peer-tls-key", files.Key),
            ("peer-tls-ca", ca.CaFile),
        ];
    }

    private RaftStoreServerOptions Options((string, string)[] flags, Action<Job>? failpoint = null) =>
        new()
        {
            DataDirectory = "/data",
            FileSystem = new MemoryFileSystem(),
            Flags = flags.Append(("request-timeout", "1m")).ToDictionary(),
            LoggerFactory = _log,
            ConfigureWebHost = web =>
                web.ConfigureServices(services =>
                {
                    services
                        .Select(service => service.ImplementationInstance)
                        .OfType<LocalNode>()
                        .First()
                        .Supervisor.Failpoint = failpoint;
                    services.AddSingleton<IPasswordHasher<string>>(_hasher);
                }),
        };

    /// <summary>Gives work to the jobs that run only on demand.</summary>
    private async Task RunJobsUntilAsync(RaftStoreServer server, Func<bool> condition)
    {
        ProgressNotifier progress = server.Services.GetRequiredService<WatchService>().Progress;
        ProgressSubscription watch = progress.Subscribe(new WakeSignal());
        QueuedRequest request = new(
            server.Services.GetRequiredService<FairQueuing>().Levels[0],
            new RequestFlowId(Budgets.Account("test"), 0),
            cost: 1
        );
        await request;
        request.Seats.Release(isSample: false);
        ConnectionMemory memory = new(server.Services.GetRequiredService<MemoryBudget>(), Budgets.Account("test"));
        List<MemoryPermit> permits = [];
        while (
            await memory.AcquireAsync(MemoryUse.Request, memory.MaxPermitBytes, TimeSpan.Zero, default) is { } permit
        )
        {
            permits.Add(permit);
        }

        permits.ForEach(permit => permit.Dispose());
        await Eventually.HoldsAsync("all jobs have run", condition, () => $"{string.Join('\n', _failures)}\n{_log}");
        progress.Unsubscribe(watch);
    }

    private async Task<RaftStoreServer> StartReadyAsync(params (string, string)[] flags)
    {
        RaftStoreServer server = await StartAsync(flags);
        await server.WaitUntilReadyAsync().WaitAsync(Eventually.Deadline);
        _http.BaseAddress = server.ClientUrls[0];
        return server;
    }

    private Task<RaftStoreServer> StartAsync(params (string, string)[] flags) =>
        RaftStoreServer.StartAsync(Options(flags, Failpoint));

    private void Failpoint(Job job)
    {
        bool fails = _failing.Contains(job);
        (fails ? _failures : _runs).AddOrUpdate(job, 1, (_, count) => count + 1);
        if (fails)
        {
            throw new InvalidCastException(Bug);
        }
    }

    private sealed class BrokenLogger : ILoggerProvider, ILogger
    {
        public ILogger CreateLogger(string categoryName) => this;

        public IDisposable BeginScope<TState>(TState state)
            where TState : notnull => throw new InvalidCastException(Bug);

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(
            LogLevel logLevel,
            EventId eventId,
            TState state,
            Exception? exception,
            Func<TState, Exception?, string> formatter
        ) => throw new InvalidCastException(Bug);

        public void Dispose() { }
    }

    /// <summary>Lets a test throw within a handler.</summary>
    private sealed class BrokenHasher : PasswordHasher<string>
    {
        public Exception? Failure { get; set; }

        public override string HashPassword(string user, string password) =>
            Failure is null ? base.HashPassword(user, password) : throw Failure;
    }
}
