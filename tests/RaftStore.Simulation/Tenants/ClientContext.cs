using RaftStore.Services.Errors;
using RaftStore.Simulation.Clients;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Model;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Tenants;

/// <summary>
/// What the clients of a run with services share. A client is an async method that runs outside the machines, on a
/// perfect clock.
/// </summary>
internal sealed class ClientContext(SimulatedWorld world)
{
    /// <summary>How long a well-behaved client may wait for a response in a calm run, in milliseconds.</summary>
    public const int MaxLatencyMs = 1_000;

    private readonly VirtualScheduler _scheduler = new(
        new WorldClock(world.Events),
        new RandomStream(world.Seed, "clients' threads")
    );
    private int _running;

    public SimulatedWorld World => world;

    public ServiceProfile Profile => world.Profile.Services!;

    public ReferenceStore Reference => world.Invariants.Model.Reference!;

    public WorkloadCounts Counts => world.Counts;

    public TimeProvider Time => _scheduler.Time;

    public long NowMs => world.Events.NowMs;

    /// <summary>True while other clients are the only thing that can hinder a client.</summary>
    public bool IsCalm => !Profile.HasMachineFaults && world.Profile.DiskStallPerMille == 0 && !world.IsHealed;

    /// <summary>True once the clients should finish their work.</summary>
    public bool IsEnding => world.IsHealed;

    /// <summary>True if every client has finished.</summary>
    public bool IsIdle => _running == 0;

    public RandomStream RandomFor(string name) => new(world.Seed, name);

    public void Start(Func<Task> client) =>
        _scheduler.Start(async () =>
        {
            _running++;
            await client();
            _running--;
        });

    public Task DelayAsync(long delayMs) => Task.Delay(TimeSpan.FromMilliseconds(delayMs), Time);

    /// <summary>I13: a well-behaved client makes progress, whatever other clients do.</summary>
    /// <param name="what">The request, for the failure's message.</param>
    /// <param name="dueMs">When the client could have had its response from an idle cluster.</param>
    /// <returns>True if the request has succeeded.</returns>
    public bool Expect(string what, Problem? problem, long dueMs)
    {
        SimAssert.That(!IsCalm || problem is null, $"{what} of a well-behaved client fails: {problem?.Detail}");
        SimAssert.That(
            !IsCalm || NowMs - dueMs <= MaxLatencyMs,
            $"{what} of a well-behaved client takes {NowMs - dueMs} ms"
        );
        world.Coverage.Hit("well-behaved client served beside hostile ones", IsCalm ? 1 : 0);
        return problem is null;
    }

    private sealed class WorldClock(EventHeap events) : VirtualTimeProvider
    {
        public override long GetTimestamp() => events.NowUs;

        public override void After(long delayUs, Action action) => events.After(delayUs, action);
    }
}
