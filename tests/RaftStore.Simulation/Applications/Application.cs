using RaftStore.Client;
using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Http;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Tenants;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Applications;

/// <summary>What a run expects of its applications.</summary>
internal enum ApplicationPhase
{
    /// <summary>Calls may fail.</summary>
    Faulty,

    /// <summary>
    /// Calls may still fail. The workloads finish their current step and then wait, which halves the cost of a run.
    /// </summary>
    Recovering,

    /// <summary>Calls that start now must succeed.</summary>
    Calm,

    /// <summary>As <see cref="Calm"/>, and the workloads finish.</summary>
    Ending,
}

/// <summary>How a call ended.</summary>
/// <param name="Failure">Null if the call returned a result.</param>
internal readonly record struct CallResult<T>(T? Value, IRaftStoreFailure? Failure);

/// <summary>One program with a real client, which all its workloads share.</summary>
/// <param name="maySessionEnd">
/// Whether an operator revokes sessions. If not, the cluster must never refuse a retry.
/// </param>
internal sealed class Application(ClientMachine machine, CommittedKeys keys, bool maySessionEnd)
{
    public const string User = "app";

    /// <summary>The only keys and locks that <see cref="User"/> may use.</summary>
    public const string Prefix = "app/";

    private static readonly int[] FaultsPerMille = [0, 3, 10, 30];

    private RaftStoreClient? _client;

    public ClientMachine Machine => machine;

    public CommittedKeys Keys => keys;

    public RandomStream Random => machine.Random;

    public CoverageCounters Coverage => machine.World.Coverage;

    public ApplicationPhase Phase { get; set; }

    public bool IsCalm => Phase >= ApplicationPhase.Calm;

    public IRaftStoreClient Client => _client!;

    /// <summary>
    /// Creates the client with random options, runs all workloads to their end, and disposes of the client.
    /// </summary>
    public void Start(SimulatedServers servers, params (string Name, Func<Task> RunAsync)[] workloads) =>
        _ = machine.Start("client", async () =>
        {
            await using RaftStoreClient client = new(DrawOptions(servers));
            _client = client;
            await Task.WhenAll([.. workloads.Select(workload => machine.Start(workload.Name, workload.RunAsync))]);
        });

    /// <summary>Draws the rate of packets that are late or lost.</summary>
    public int DrawFaultsPerMille() => FaultsPerMille[Random.Below(FaultsPerMille.Length)];

    /// <summary>Repeats a step, with random pauses, until the run ends.</summary>
    public async Task RepeatAsync(long maxPauseMs, Func<Task> step)
    {
        while (Phase != ApplicationPhase.Ending)
        {
            await (Phase == ApplicationPhase.Recovering ? Task.CompletedTask : step());
            await machine.DelayAsync(Random.Between(1, maxPauseMs));
        }
    }

    /// <summary>
    /// Makes one call. During the faults, the call may fail with a transient error, and the caller sometimes cancels
    /// it.
    /// </summary>
    /// <param name="allowed">An error that is correct at any time.</param>
    public async Task<CallResult<T>> CallAsync<T>(
        string what,
        Func<CancellationToken, Task<T>> call,
        RaftStoreErrorCode? allowed = null
    )
    {
        bool mayFail = !IsCalm;
        TimeSpan patience =
            mayFail && Random.OneIn(8)
                ? TimeSpan.FromMilliseconds(Random.Between(1, Random.OneIn(2) ? 5 : 2_000))
                : Timeout.InfiniteTimeSpan;
        using CancellationTokenSource caller = new(patience, machine);
        try
        {
            T value = await call(caller.Token);
            Coverage.Hit("call served after the faults", mayFail ? 0 : 1);
            return new(value, Failure: null);
        }
        catch (OperationCanceledException cancelled) when (caller.IsCancellationRequested)
        {
            Coverage.Hit("call cancelled by its caller");
            return new(
                default,
                cancelled as IRaftStoreFailure ?? new RaftStoreCanceledException(WriteOutcome.Unknown, caller.Token)
            );
        }
        catch (RaftStoreException failure)
        {
            machine.World.Trace.Print($"{machine.Name}: {what} fails: {failure.Message}");
            bool isExcused = failure.Code switch
            {
                RaftStoreErrorCode.SessionExpired => maySessionEnd,
                RaftStoreErrorCode.QuotaReached => machine.World.Profile.Has(Fault.DiskFull),
                _ => failure.IsTransient,
            };
            SimAssert.That(
                failure.Code == allowed || (mayFail && isExcused),
                $"{what} of {machine.Name} fails {(mayFail ? "without a cause" : "after the faults")} with {failure.Code}: {failure.Message}"
            );
            return new(default, failure);
        }
    }

    private RaftStoreClientOptions DrawOptions(SimulatedServers servers)
    {
        SimulatedWorld world = machine.World;
        IEnumerable<SimulatedMachine> seeds = Random.OneIn(4)
            ? [world.Machines[Random.Below(world.Machines.Count)]]
            : world.Machines;
        RetryMeter retries = new(machine);
        int faultsPerMille = DrawFaultsPerMille();
        RaftStoreClientOptions options = new()
        {
            Endpoints = [.. seeds.Select(node => SimulatedServers.AddressOf(node.Name))],
            User = User,
            Password = ServiceClient.PasswordOf(User),
            ExactlyOnce = !Random.OneIn(4),
            UseHttp2 = !Random.OneIn(4),
            Timeout = TimeSpan.FromSeconds(Random.OneIn(2) ? 3 : 10),
            TimeProvider = machine,
            LoggerFactory = new TraceLogger(world, machine.Name),
            ConfigureHandler = sockets =>
            {
                sockets.Dispose();
                return new SimulatedHttpHandler(machine, servers, faultsPerMille, retries);
            },
        };
        world.Trace.Print(
            $"{machine.Name} uses {options};ExactlyOnce={options.ExactlyOnce};UseHttp2={options.UseHttp2};Timeout={options.Timeout}; "
                + $"{faultsPerMille} of 1000 packets are late or lost"
        );
        return options;
    }
}
