using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Leases;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Model;
using RaftStore.Simulation.Tenants;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Scenarios;

/// <summary>
/// Clients that only hold leases, while the leader keeps changing (ADR 42). A run lasts for several long TTLs, and its
/// monotonic clocks are exact, so that the promises can be checked to a few milliseconds.
/// </summary>
internal static class LeaseScenario
{
    private const long WarmUpMs = 1_500;
    private const long SteadyMs = 4_000;
    private const long CalmMs = 8_000;
    private const long FaultyMs = 40_000;

    /// <summary>Long enough for most holders to renew again.</summary>
    private const long RecoveryMs = 8_000;

    private const long MaxWaitMs = 20_000;

    public static FaultProfile Draw(ulong seed)
    {
        RandomStream random = new(seed, "profile of the lease run");
        bool hasAccounts = new RandomStream(seed, "accounts of the lease run").OneIn(3);
        FaultProfile profile = new()
        {
            Services = new ServiceProfile(
                HasMachineFaults: true,
                hasAccounts,
                HostileTenants: 0,
                Logins: 0,
                CompactEveryMs: 0
            ),
            Machines = random.OneIn(4) ? 5 : 3,
            DiskStallPerMille = random.OneIn(4) ? 0 : (int)random.Between(10, 60),
            SnapshotLogBytes = random.Between(8 << 10, 32 << 10),
            CatchUpBytes = 32 << 10,
        };
        return profile.With(Fault.Leader, Fault.Leader.UsualMs);
    }

    public static void Run(SimulatedWorld world)
    {
        ReferenceStore reference = world.Invariants.Model.Reference!;
        LeaseInvariants rules = new(world, reference);
        ClientContext clients = new(world);
        LeaseHolders holders = new(clients, rules);
        world.BeforeChecks += rules.AfterIteration;
        world.IsHealed = true;
        world.FormCluster();
        SimAssert.That(world.Within(MaxWaitMs, () => world.Leader is not null), "a new cluster elects no leader");
        if (clients.Profile.HasAccounts)
        {
            clients.Start(holders.SetUpAccountsAsync);
            SimAssert.That(
                world.Within(MaxWaitMs, () => clients.IsIdle),
                "the administrator cannot set up the accounts"
            );
        }

        world.RunFor(WarmUpMs);

        holders.Start();
        Enter(LeasePhase.Steady, WarmUpMs);
        long index = reference.View.AppliedIndex;
        world.RunFor(SteadyMs);
        long entries = reference.View.AppliedIndex - index;
        SimAssert.That(entries == 0, $"renewals that were all on time have written {entries} log entries");
        if (clients.Profile.HasAccounts)
        {
            clients.Start(holders.RevokePermissionsAsync);
        }

        Enter(LeasePhase.Calm, CalmMs);

        world.StartFaults();
        Enter(LeasePhase.Faulty, FaultyMs);
        world.Heal();
        world.Settle();
        world.RunFor(RecoveryMs);

        Enter(LeasePhase.Abandoned, durationMs: 0);
        SimAssert.That(
            world.Within(MaxWaitMs, () => holders.PendingRequests == 0),
            "a request about a lease gets no response"
        );
        new LeaderFaults(world).Churn(rules.AreAllEnded);
        ConvergedCluster converged = new(world);
        new QuietFault(world).Check(converged);
        new SlowLeaseFault(world).Check(converged);

        void Enter(LeasePhase phase, long durationMs)
        {
            world.Trace.Print($"the leases' phase is now {phase}");
            holders.Phase = phase;
            world.RunFor(durationMs);
        }
    }
}
