using RaftStore.Kv.Auth;
using RaftStore.Kv.Commands;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;
using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Retentions;
using RaftStore.Simulation.Tenants;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Scenarios;

/// <summary>
/// Retentions, erasures and messages in a small store, while machines crash and load snapshots (ADR 62). Every machine's
/// past is compared with <see cref="RetentionModel"/>.
/// </summary>
internal static class RetentionScenario
{
    private const int Clients = 2;
    private const long FaultyMs = 15_000;
    private const long MaxWaitMs = 20_000;

    public static FaultProfile Draw(ulong seed)
    {
        RandomStream random = new(seed, "profile of the retention run");
        FaultProfile profile = new()
        {
            Services = new ServiceProfile(
                HasMachineFaults: true,
                HasAccounts: false,
                HostileTenants: 0,
                Logins: 0,
                CompactEveryMs: 0
            ),
            Machines = 3,
            SnapshotLogBytes = random.Between(32 << 10, 128 << 10),
            CatchUpBytes = 32 << 10,
        };
        return profile.With(Fault.Leader, Fault.Leader.UsualMs).With(Fault.Crash, Fault.Crash.UsualMs);
    }

    public static void Run(SimulatedWorld world)
    {
        using RetentionModel model = new(point => world.Coverage.Hit(point));
        world.Invariants.Model.Reference!.Committed += batch =>
        {
            foreach (Entry entry in batch)
            {
                model.Apply(batch.ClusterTimeMs, entry.Kind == EntryKind.Command ? entry.Payload : default);
            }
        };
        ClientContext context = new(world);
        RandomStream random = context.RandomFor("retentions");
        RetentionCommands commands = new(random);
        world.IsHealed = true;
        world.FormCluster();
        context.Start(() => new Administrator(context).SetAsync("quotaBytes", RetentionCommands.QuotaBytes));
        SimAssert.That(world.Within(MaxWaitMs, () => context.IsIdle), "the administrator cannot set the quota");

        world.StartFaults();
        for (int number = 1; number <= Clients; number++)
        {
            ServiceClient client = new(context, AuthRole.Root, number);
            context.Start(() => WriteAsync(client));
        }

        world.RunFor(FaultyMs);
        world.Heal();
        world.Settle(() => context.IsIdle ? Invariants.Convergence.FindPending(world) : "a client is still waiting");

        async Task WriteAsync(ServiceClient client)
        {
            for (; !context.IsEnding; await context.DelayAsync(random.Between(1, 40)))
            {
                IKvCommand command = commands.Next(model.View.Revision);
                WriteGuard guard = new(OnceKey: null, Acknowledged: 0, Lock: null, Token: 0, commands.NextMessage());
                (_, Problem? problem) = await client.WriteAsync(
                    (host, call) => host.Store.WriteAsync(call with { Guard = guard }, command),
                    RequiredPermission.Settings
                );
                world.Coverage.Hit(
                    "write refused by a full store with a retention",
                    problem?.Type == ProblemType.QuotaReached && model.View.Past.Retentions.All.Any() ? 1 : 0
                );
                CheckMachine();
            }
        }

        void CheckMachine()
        {
            if (world.DrawRunning(random)?.Replica is { Status.Divergence: null } replica)
            {
                using KvReader? reader = replica.OpenReader();
                if (reader is not null && !world.Invariants.Corruption.IsIn(reader.View))
                {
                    model.Check(reader, commands.NextPrefix(), commands.NextRevision(reader.View.Revision));
                    world.Coverage.Hit(
                        "retention ran out of space",
                        reader.View.Past.Retentions.All.Count(one => one.IsShortened)
                    );
                }
            }
        }
    }
}
