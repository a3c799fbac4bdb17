using System.Collections.Concurrent;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Time.Testing;
using RaftStore.Client.Hosting;
using RaftStore.Testing.Tests.Support;
using static RaftStore.Client.Tests.Hosting.TestHosts;

namespace RaftStore.Client.Tests.Hosting;

public sealed class LeaderElectedServiceTests(SingleNode node)
{
    /// <summary>With this TTL nothing expires during a test, so a takeover proves a resignation.</summary>
    private static readonly TimeSpan Forever = TimeSpan.FromHours(1);

    private readonly string _name = $"jobs/{Guid.NewGuid():N}";
    private readonly ConcurrentQueue<Job> _jobs = [];

    private delegate Task Work(Job job, CancellationToken stopping);

    [Fact]
    public async Task Shutdown_OfTheLeader_StopsAndDisposesOfTheServiceBeforeItResigns()
    {
        ConcurrentQueue<string> steps = [];
        HostApplicationBuilder builder = Builder(node.Cluster.ConnectionString);
        builder
            .Services.AddSingleton(steps)
            .AddLeaderElectedHostedService<FencedSteps>(_name, options => options.Ttl = Forever);
        builder.AddRaftStoreClient("store");
        using IHost first = await builder.StartAsync();
        await UntilAsync("the service has started", () => steps.Count == 3);
        using IHost second = await StartAsync(IdleAsync, Forever);

        await first.StopAsync();

        Assert.Equal(["starting", "start", "started", "stopping", "stop", "stopped", "dispose"], steps);
        await UntilAsync("the other instance leads", () => _jobs.Count == 1);
    }

    [Fact]
    public async Task Leaders_WhileStoreLeadersFailAndInstancesAreCutOff_NeverActAtOnce()
    {
        await using RaftStoreTestCluster cluster = await RaftStoreTestCluster.StartAsync();
        RaftStoreTestLink[] links = [cluster.CreateLink(), cluster.CreateLink(), cluster.CreateLink()];
        ConcurrentQueue<(Job Job, int Instance, int Rivals)> terms = [];
        IHost[] hosts = await Task.WhenAll(
            links.Select(
                (link, instance) =>
                    StartAsync(
                        (job, stopping) =>
                        {
                            terms.Enqueue((job, instance, _jobs.Count(other => other != job && other.MayAct)));
                            return IdleAsync(job, stopping);
                        },
                        TimeSpan.FromSeconds(2),
                        cluster.ConnectionString,
                        link.Attach
                    )
            )
        );
        try
        {
            await DisturbAsync(leader => leader.KillAsync(), leader => leader.RestartAsync());
            await DisturbAsync(leader => Task.Run(leader.Freeze), leader => Task.Run(leader.Resume));
            await DisturbAsync(leader => Task.Run(() => cluster.Partition(leader)), _ => Task.Run(cluster.Heal));
        }
        finally
        {
            Array.ForEach(hosts, host => host.Dispose());
        }

        Assert.All(terms, term => Assert.Equal(0, term.Rivals));
        Assert.True(
            terms.Select(term => term.Job.Term.Fence.Token).Distinct().Count() == terms.Count,
            "Each term has its own service and token."
        );

        // The store's leader fails while the application's leader is cut off, so each round needs a takeover during an
        // election.
        async Task DisturbAsync(Func<RaftStoreTestNode, Task> begin, Func<RaftStoreTestNode, Task> end)
        {
            RaftStoreTestNode leader = await cluster.WaitForLeaderAsync();
            await UntilAsync("an instance leads", () => terms.Any(term => term.Job.MayAct));
            (Job job, int instance, _) = terms.Last();
            links[instance].Cut();
            await begin(leader);
            await UntilAsync("another instance leads", () =>
                terms.Last() is { Job.MayAct: true } last && last.Instance != instance
            );
            await UntilAsync("the old service has ended", () => job.ExecuteTask!.IsCompleted);
            RaftStoreException refused = await Assert.ThrowsAsync<RaftStoreException>(() =>
                cluster
                    .CreateClient(options => options.Timeout = Eventually.Deadline)
                    .Txn()
                    .Fenced(job.Term.Fence)
                    .Put("late", "1")
                    .CommitAsync()
            );
            Assert.Equal(RaftStoreErrorCode.FenceFailed, refused.Code);
            links[instance].Restore();
            await end(leader);
        }
    }

    [Fact]
    public async Task Campaign_StoreIsDownAtTheStartAndLater_RunsANewServiceEachTimeItIsBack()
    {
        await using RaftStoreTestCluster cluster = await RaftStoreTestCluster.StartAsync(1);
        string restricted = await cluster.RestrictAsync("jobs/", "readwrite");
        await cluster.Nodes[0].KillAsync();
        using IHost host = await StartAsync(IdleAsync, TimeSpan.FromSeconds(2), restricted);
        Assert.Empty(_jobs);

        await cluster.Nodes[0].RestartAsync();
        await UntilAsync("the instance leads", () => !_jobs.IsEmpty);
        await cluster.Nodes[0].KillAsync();
        await host.LoggedAsync("lost the leadership");
        await cluster.Nodes[0].RestartAsync();

        await UntilAsync("the instance leads again", () => _jobs.Count > 1);
        Assert.True(_jobs.First().ExecuteTask!.IsCompleted);
        Assert.True(_jobs.Last().Term.Fence.Token > _jobs.First().Term.Fence.Token);
    }

    [Theory]
    [InlineData(typeof(InvalidOperationException))]
    [InlineData(typeof(TaskCanceledException))]
    public async Task Service_Throws_IsLoggedAndRunsAgainInANewTerm(Type exception)
    {
        using IHost host = await StartAsync(
            (job, stopping) =>
                _jobs.Count == 1
                    ? throw (Exception)Activator.CreateInstance(exception, "no invoices")!
                    : IdleAsync(job, stopping),
            Forever
        );

        await UntilAsync("the service runs again", () => _jobs.Count == 2);

        Assert.Contains("failed. This instance resigns", host.Get<LineLogger>().ToString());
        Assert.True(_jobs.Last().Term.Fence.Token > _jobs.First().Term.Fence.Token);
        Assert.False(host.Get<IHostApplicationLifetime>().ApplicationStopping.IsCancellationRequested);
    }

    [Fact]
    public async Task Service_Returns_TheInstanceRemainsTheLeader()
    {
        using IHost host = await StartAsync((_, _) => Task.CompletedTask, Forever);

        await host.LoggedAsync("has finished");

        Assert.Null(await node.Client.Locks.TryAcquireAsync(_name, TimeSpan.FromMilliseconds(200)));
        Assert.Single(_jobs);
    }

    [Fact]
    public async Task Service_IgnoresCancellation_IsLoggedAndTheInstanceNeverResigns()
    {
        FakeTimeProvider time = new();
        TaskCompletionSource stuck = new();
        IHost host = await StartAsync(
            (_, _) => stuck.Task,
            Forever,
            configure: options => options.TimeProvider = TimeProvider.System,
            time: time
        );
        LineLogger logs = host.Get<LineLogger>();
        await UntilAsync("the service runs", () => _jobs.Count == 1);
        using CancellationTokenSource shutdownTimeout = new();

        Task stopping = host.StopAsync(shutdownTimeout.Token);
        await UntilAsync("the service is reported", () =>
        {
            time.Advance(TimeSpan.FromSeconds(5));
            return logs.ToString().Contains("does not stop");
        });
        Assert.False(stopping.IsCompleted);
        await shutdownTimeout.CancelAsync();
        await stopping;
        host.Dispose();

        Assert.Contains("does not resign", logs.ToString());
        Assert.True(_jobs.Single().Term.Lost.IsCancellationRequested);
        Assert.Null(await node.Client.Locks.TryAcquireAsync(_name));
        stuck.SetResult();
    }

    [Fact]
    public async Task Registration_Mistakes_FailAtStartupAndNameThemselves()
    {
        HostApplicationBuilder builder = Builder(connectionString: null);
        IServiceCollection services = builder.Services.AddLeaderElectedHostedService<Job>("a", options =>
            options.ClientKey = "archive"
        );

        Assert.Contains(
            "Ttl",
            Assert
                .Throws<ArgumentException>(() =>
                    services.AddLeaderElectedHostedService<Job>("b", o => o.Ttl = TimeSpan.Zero)
                )
                .Message
        );
        Assert.Contains(
            "'a'",
            Assert
                .Throws<ArgumentException>(() =>
                    services.AddLeaderElectedHostedService<Job>("a", o => o.ClientKey = "archive")
                )
                .Message
        );
        Assert.Contains("'archive'", (await Assert.ThrowsAsync<InvalidOperationException>(builder.StartAsync)).Message);
    }

    private static Task IdleAsync(Job job, CancellationToken stopping) =>
        new TaskCompletionSource().Task.WaitAsync(stopping);

    private Task<IHost> StartAsync(
        Work work,
        TimeSpan ttl,
        string? connectionString = null,
        Action<RaftStoreClientOptions>? configure = null,
        TimeProvider? time = null
    )
    {
        HostApplicationBuilder builder = Builder(connectionString ?? node.Cluster.ConnectionString);
        builder.AddRaftStoreClient("store", configure);
        builder
            .Services.AddSingleton(work)
            .AddSingleton(_jobs)
            .AddSingleton(time ?? TimeProvider.System)
            .AddLeaderElectedHostedService<Job>(_name, options =>
                (options.Ttl, options.RetryDelay) = (ttl, TimeSpan.FromMilliseconds(10))
            );
        return builder.StartAsync();
    }

    private sealed class Job(LeaderTerm term, Work work, ConcurrentQueue<Job> jobs) : BackgroundService
    {
        private CancellationToken _stopping;

        public LeaderTerm Term => term;

        /// <summary>
        /// What a careful service checks before it acts. <see cref="LeaderTerm.Lost"/> reads the clock, so a late timer
        /// does not matter.
        /// </summary>
        public bool MayAct => !term.Lost.IsCancellationRequested && !_stopping.IsCancellationRequested;

        protected override Task ExecuteAsync(CancellationToken stoppingToken)
        {
            _stopping = stoppingToken;
            jobs.Enqueue(this);
            return work(this, stoppingToken);
        }
    }

    /// <summary>
    /// A step is recorded only if the store accepts a fenced write, so only while the leadership is held.
    /// </summary>
    private sealed class FencedSteps(IRaftStoreClient store, LeaderTerm term, ConcurrentQueue<string> steps)
        : IHostedLifecycleService,
            IAsyncDisposable
    {
        public Task StartingAsync(CancellationToken cancellationToken) => RecordAsync("starting", cancellationToken);

        public Task StartAsync(CancellationToken cancellationToken) => RecordAsync("start", cancellationToken);

        public Task StartedAsync(CancellationToken cancellationToken) => RecordAsync("started", cancellationToken);

        public Task StoppingAsync(CancellationToken cancellationToken) => RecordAsync("stopping", cancellationToken);

        public Task StopAsync(CancellationToken cancellationToken) => RecordAsync("stop", cancellationToken);

        public Task StoppedAsync(CancellationToken cancellationToken) => RecordAsync("stopped", cancellationToken);

        public ValueTask DisposeAsync() => new(RecordAsync("dispose", CancellationToken.None));

        private async Task RecordAsync(string step, CancellationToken cancellationToken)
        {
            await store.Txn().Fenced(term.Fence).Put("steps", step).CommitAsync(cancellationToken);
            steps.Enqueue(step);
        }
    }
}
