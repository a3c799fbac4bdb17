using Microsoft.Extensions.Time.Testing;
using RaftStore.Kv;
using RaftStore.Node.Supervision;
using RaftStore.Raft;
using RaftStore.Simulation;

namespace RaftStore.Server.Tests.Supervision;

/// <summary>The rules themselves, in virtual time.</summary>
public sealed class SupervisorTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly List<Exception> _fatal = [];
    private readonly List<Exception> _logged = [];
    private readonly Supervisor _supervisor;

    public SupervisorTests() => _supervisor = new Supervisor(_time, _fatal.Add, (_, failure) => _logged.Add(failure));

    public static TheoryData<JobKind> Kinds => [.. Enum.GetValues<JobKind>()];

    // A side job's own timeout must not end it for good.
    [Fact]
    public void SideJob_KeepsFailing_StartsAgainAfterGrowingPauses() => SimulatedCluster.Run(nodes: 1, async cluster =>
        {
            Supervisor supervisor = Supervisors.Reporting(_ => { }, cluster.Nodes[0].Services!.Node.Time);
            List<long> startsMs = [];

            await supervisor.RunAsync(Job.Discovery, () =>
            {
                startsMs.Add(supervisor.NowMs);
                return startsMs.Count < 10 ? throw new TaskCanceledException() : Task.CompletedTask;
            });

            IEnumerable<double> pauses = startsMs.Zip(startsMs.Skip(1), (before, after) =>
                Math.Round((after - before) / 1000.0, 1)
            );
            Assert.Equal([0.1, 0.2, 0.4, 0.8, 1.6, 3.2, 6.4, 10, 10], pauses);
        });

    [Fact]
    public void Timer_KeepsFailing_SkipsTicksAndIsNamedUntilItHasRecovered()
    {
        TimeSpan period = TimeSpan.FromMilliseconds(100);
        long startMs = _supervisor.NowMs;
        List<long> ticksMs = [];
        using ITimer timer = _supervisor.StartTimer(Job.MemorySweep, Tick, period, period);

        for (int step = 0; step < 18; step++)
        {
            _time.Advance(period);
        }

        Assert.Equal([100, 200, 400, 800, 1600, 1700, 1800], ticksMs);
        Assert.Equal(4, _supervisor.ContainedCount);
        Assert.Single(_logged);
        Assert.Equal("InvalidCastException: bug", Assert.Single(_supervisor.FindFailingJobs()).Error);
        _time.Advance(TimeSpan.FromMilliseconds(Supervisor.RecoveryMs));
        Assert.Empty(_supervisor.FindFailingJobs());

        void Tick()
        {
            ticksMs.Add(_supervisor.NowMs - startMs);
            if (ticksMs.Count <= 4)
            {
                Throw();
            }
        }
    }

    [Theory]
    [MemberData(nameof(Kinds))]
    public void Job_Throws_IsCleanedUpAndEndsWhatItsKindSays(JobKind kind)
    {
        int cleanups = 0;

        Task running = _supervisor.RunAsync(
            new Job("job", kind),
            () => throw new InvalidCastException(),
            _ => cleanups++
        );

        Assert.Equal(1, cleanups);
        Assert.Equal(kind != JobKind.Side, running.IsCompletedSuccessfully);
        Assert.Equal(kind == JobKind.Critical ? 1 : 0, _fatal.Count);
        Assert.Equal(kind == JobKind.Critical ? 0 : 1, _logged.Count);
        Assert.Equal(kind is JobKind.Shared or JobKind.Side ? 1 : 0, _supervisor.FindFailingJobs().Length);
    }

    [Theory]
    [MemberData(nameof(Kinds))]
    public void Job_FindsABrokenInvariant_StopsTheNode(JobKind kind)
    {
        Job job = new("job", kind);

        _supervisor.TryRun(job, () => throw new RaftInvariantException("rule"));
        _supervisor.TryRun(job, () => throw new IOException("wrapped", new KvInvariantException("rule")));
        _supervisor.TryRun(job, Throw, _ => throw new KvInvariantException("rule"));

        Assert.Equal(3, _fatal.Count);
        Assert.Equal(0, _supervisor.ContainedCount);
    }

    [Fact]
    public void Cancellation_OfARequestOrAtShutdown_IsNoFailure()
    {
        _supervisor.TryRun(Job.Request, () => throw new OperationCanceledException());
        _supervisor.BeginShutdown();
        _supervisor.TryRun(Job.Startup, () => throw new OperationCanceledException());

        Assert.Empty(_fatal.Concat(_logged));
    }

    [Fact]
    public async Task Shutdown_WhileJobsKeepFailing_EndsThem()
    {
        Task running = _supervisor.RunAsync(Job.Discovery, () => throw new InvalidCastException());
        Thread thread = _supervisor.StartThread(Job.MemoryMonitor, "test", Throw);
        await Eventually.HoldsAsync("the thread has started again", () => _supervisor.ContainedCount >= 3);

        _supervisor.BeginShutdown();

        await running.WaitAsync(Eventually.Deadline);
        Assert.True(thread.Join(Eventually.Deadline));
    }

    [Fact]
    public void Deadline_OneCallbackThrows_TheOthersRun()
    {
        using Deadline deadline = new(TimeSpan.FromSeconds(1), _supervisor.Time, CancellationToken.None);
        using Deadline linked = new(Timeout.InfiniteTimeSpan, _supervisor.Time, deadline.Token);
        deadline.Token.Register(Throw);

        _time.Advance(TimeSpan.FromSeconds(1));

        Assert.True(linked.IsCancellationRequested);
        Assert.IsType<InvalidCastException>(Assert.Single(_logged).InnerException);
    }

    [Theory]
    [MemberData(nameof(Kinds))]
    public void Job_ItsCleanupAndTheLoggerAllThrow_NothingLeaves(JobKind kind) =>
        Assert.False(Supervisors.Reporting(_ => Throw()).TryRun(new Job("job", kind), Throw, _ => Throw()));

    private static void Throw() => throw new InvalidCastException("bug");
}
