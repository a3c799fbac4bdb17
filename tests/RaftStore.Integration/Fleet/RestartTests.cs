using System.Diagnostics;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Grpc.Core;
using RaftStore.Contracts.Tls;
using RaftStore.Etcd;

namespace RaftStore.Integration.Fleet;

/// <summary>
/// A node restarts, and all its clients return at once. Each has its own connection with mutual TLS, and a lease (ADR
/// 44).
/// </summary>
public sealed class RestartTests : ILauncher, IDisposable
{
    private static readonly int AgentCount = Knobs.Number("AGENTS") ?? 600;
    private static readonly ParallelOptions FewAtOnce = new() { MaxDegreeOfParallelism = 16 };

    /// <summary>The pause of etcd's Go client before it opens another stream.</summary>
    private static readonly TimeSpan RetryPause = TimeSpan.FromMilliseconds(500);

    private readonly int[] _tlsPorts = [Ports.Next(), Ports.Next(), Ports.Next()];
    private readonly SslClientAuthenticationOptions _tls = new() { AllowTlsResume = false };
    private readonly LoopbackCluster _cluster;

    public RestartTests() => _cluster = new LoopbackCluster(this, _tlsPorts.Length);

    private string Certificates => Path.Combine(_cluster.Directory, "certs");

    public void Dispose() => _cluster.Dispose();

    [Theory]
    [InlineData(true, 1)]
    [InlineData(false, 1)]
    [InlineData(true, 3)]
    [InlineData(false, 3)]
    public async Task Node_KilledAndRestarted_NoAgentLosesItsLease(bool isLeader, int endpoints)
    {
        await StartAsync();
        int first = await FindAsync(isLeader);
        TestNode node = _cluster.Nodes[first];
        Agent[] agents =
        [
            .. Enumerable
                .Range(0, AgentCount)
                .Select(_ => new Agent(attempt => Connect(first + (attempt % endpoints)))),
        ];
        using CancellationTokenSource end = new();
        try
        {
            var connecting = Stopwatch.StartNew();
            await Parallel.ForEachAsync(agents, FewAtOnce, (agent, _) => new(agent.ConnectAsync()));
            TimeSpan ttl = ChooseTtl(connecting.Elapsed);
            await Parallel.ForEachAsync(agents, FewAtOnce, (agent, _) => new(agent.StartAsync(ttl, end.Token)));

            node.Kill();
            node.Start();

            // Four more renewals take a whole TTL, so every lease from before the restart would have ended.
            int[] before = [.. agents.Select(agent => agent.Renewals)];
            await _cluster.HoldsAsync("every agent has renewed its lease four times, or has lost it", () =>
                Task.FromResult(
                    agents
                        .Index()
                        .All(agent => agent.Item.Renewals >= before[agent.Index] + 4 || agent.Item.Running.IsCompleted)
                )
            );
            Assert.Equal(0, agents.Count(agent => agent.Running.IsCompleted));
        }
        finally
        {
            await end.CancelAsync();
            await Task.WhenAll(agents.Select(agent => agent.Running));
        }
    }

    /// <summary>The nodes' usual client ports serve only probes.</summary>
    IRunningProgram ILauncher.Start(IReadOnlyList<string> arguments)
    {
        (int index, TestNode node) = _cluster.Nodes.Index().Single(node => arguments.Contains(node.Item.DataPath));
        return ServerProcess.Start([
            .. arguments.Select(argument => argument == "--listen" ? "--metrics-listen" : argument),
            "--listen",
            $"https://127.0.0.1:{_tlsPorts[index]}",
            "--tls-cert",
            $"{Certificates}/{node.Name}.crt",
            "--tls-key",
            $"{Certificates}/{node.Name}.key",
            "--tls-client-ca",
            $"{Certificates}/ca.crt",
            "--tls-client-auth",
            "required",
        ]);
    }

    /// <summary>
    /// No server can save a lease that ends before the machine has computed the handshakes. At least two thirds of a
    /// lease remain at the kill, so with this TTL, returning all at once may take twice as long as
    /// <paramref name="connecting"/> in turns did.
    /// </summary>
    private static TimeSpan ChooseTtl(TimeSpan connecting)
    {
        int seconds = Knobs.Number("LEASE_SECONDS") ?? Math.Max(10, (int)(3 * connecting.TotalSeconds));
        TestContext.Current.TestOutputHelper!.WriteLine(
            $"{AgentCount} agents connected in {connecting.TotalSeconds:F1} s. Their leases last {seconds} s."
        );
        return TimeSpan.FromSeconds(seconds);
    }

    private async Task StartAsync()
    {
        await Programs.RunAsync([
            .. Programs.Kvctl,
            "tls",
            "init",
            Certificates,
            .. _cluster.Nodes.Select(node => node.Name),
        ]);
        await Programs.RunAsync([.. Programs.Kvctl, "tls", "client", Certificates, "agent"]);
        _tls.Trust([X509CertificateLoader.LoadCertificateFromFile($"{Certificates}/ca.crt")]);
        _tls.ClientCertificateContext = SslStreamCertificateContext.Create(
            X509Certificate2.CreateFromPemFile($"{Certificates}/agent.crt", $"{Certificates}/agent.key"),
            additionalCertificates: null,
            offline: true
        );
        _cluster.Nodes.ToList().ForEach(node => node.Start());
        await _cluster.AllReadyAsync();
    }

    /// <summary>The index of the leader, or of a follower.</summary>
    private async Task<int> FindAsync(bool isLeader)
    {
        int node = -1;
        await _cluster.HoldsAsync("a node has the wanted role", async () =>
        {
            node = (node + 1) % _tlsPorts.Length;
            using EtcdCaller etcd = Connect(node);
            StatusResponse status = await etcd.CallAsync(EtcdMethods.Status, new());
            return isLeader == (status.Leader == status.Header!.MemberId);
        });
        return node;
    }

    private EtcdCaller Connect(int node) =>
        new(new Uri($"https://127.0.0.1:{_tlsPorts[node % _tlsPorts.Length]}"), tls: _tls);

    /// <param name="connect">Creates the connection for an attempt, counted from 0.</param>
    private sealed class Agent(Func<int, EtcdCaller> connect)
    {
        private EtcdCaller _etcd = connect(0);
        private int _renewals;

        public int Renewals => Volatile.Read(ref _renewals);

        /// <summary>Completes when the lease is lost, or when the test ends.</summary>
        public Task Running { get; private set; } = Task.CompletedTask;

        public async Task ConnectAsync() => await _etcd.CallAsync(EtcdMethods.Status, new());

        public async Task StartAsync(TimeSpan ttl, CancellationToken end)
        {
            long lease = (await _etcd.CallAsync(EtcdMethods.LeaseGrant, new() { Ttl = (long)ttl.TotalSeconds })).Id;
            Running = KeepAliveAsync(lease, ttl, end);
        }

        private async Task KeepAliveAsync(long lease, TimeSpan ttl, CancellationToken end)
        {
            for (int attempt = 1; !await RenewUntilDisconnectedAsync(lease, ttl, end); attempt++)
            {
                await Eventually.PassAsync(RetryPause);
                _etcd = connect(attempt);
            }
        }

        /// <summary>Closes the connection before it returns.</summary>
        /// <returns>True if the lease is lost or the test has ended.</returns>
        private async Task<bool> RenewUntilDisconnectedAsync(long lease, TimeSpan ttl, CancellationToken end)
        {
            using EtcdCaller etcd = _etcd;
            using AsyncDuplexStreamingCall<LeaseKeepAliveRequest, LeaseKeepAliveResponse> call = etcd.Open(
                EtcdMethods.LeaseKeepAlive
            );
            try
            {
                Task<bool> next = call.ResponseStream.MoveNext(end);
                await call.RequestStream.WriteAsync(new() { Id = lease }, end);
                while (await next && call.ResponseStream.Current.Ttl > 0)
                {
                    Interlocked.Increment(ref _renewals);

                    // The pending read notices a broken connection at once.
                    next = call.ResponseStream.MoveNext(end);
                    await Task.WhenAny(next, Eventually.PassAsync(ttl / 3));
                    await call.RequestStream.WriteAsync(new() { Id = lease }, end);
                }

                return true;
            }
            catch (Exception failure)
                when (failure is RpcException or OperationCanceledException or IOException or InvalidOperationException)
            {
                return end.IsCancellationRequested;
            }
        }
    }
}
