using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Network;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Machines;

/// <summary>
/// The settings of a run in which the clients use the product's services, and some clients are hostile.
/// </summary>
/// <param name="HasMachineFaults">Whether machines crash, pause, join and leave, and the network fails.</param>
/// <param name="HasAccounts">
/// Whether authentication is enabled. Without it, clients are told apart by their addresses.
/// </param>
/// <param name="HostileTenants">The number of hostile accounts.</param>
/// <param name="Logins">How many clients log in as one shared user.</param>
/// <param name="CompactEveryMs">Mean time between an operator's compactions, in milliseconds; 0 for none.</param>
public sealed record ServiceProfile(
    bool HasMachineFaults,
    bool HasAccounts,
    int HostileTenants,
    int Logins,
    int CompactEveryMs
)
{
    /// <summary>The setting <c>requestCostMax</c>. A hostile tenant has enough keys to exceed it.</summary>
    internal const int MaxRequestCost = 5_000;

    /// <summary>
    /// Turns a seed's fault profile into one with services. Most such runs have no faults but their clients, because
    /// only then must every request of a well-behaved client succeed.
    /// </summary>
    internal static FaultProfile AddTo(FaultProfile drawn, ulong seed)
    {
        RandomStream random = new(seed, "services");
        bool hasFaults = random.OneIn(4);
        FaultProfile profile = new()
        {
            Services = new ServiceProfile(
                hasFaults,
                HasAccounts: !random.OneIn(4),
                HostileTenants: (int)random.Between(1, 2),
                Logins: random.OneIn(4) ? 1_200 : 40,
                CompactEveryMs: random.OneIn(2) ? 0 : (int)random.Between(500, 4_000)
            ),
            Machines = hasFaults ? drawn.Machines : 3,
            Network = hasFaults ? drawn.Network : NetworkFaults.None,
            LinkFaults = drawn.LinkFaults,
            MaxDriftPercent = hasFaults ? drawn.MaxDriftPercent : 0,
            DiskStallPerMille = random.OneIn(4) ? (int)random.Between(2, 10) : 0,
            ApplyUsPerStep = (int)random.Between(2, 20),
            SnapshotLogBytes = random.Between(256 << 10, 2 << 20),
            CatchUpBytes = 256 << 10,
            KeptLogBytes = hasFaults ? drawn.KeptLogBytes : 16 << 20,
            HasPriorities = hasFaults && drawn.HasPriorities,
        };
        if (hasFaults)
        {
            profile = profile.WithFaultsOf(
                drawn,
                Fault.Links,
                Fault.Crash,
                Fault.Pause,
                Fault.DiskError,
                Fault.Membership,
                Fault.DiskLoss,
                Fault.SlowLeader,
                Fault.ForgedMessage
            );
        }

        return profile.With(Fault.ClockSkew, Fault.ClockSkew.UsualMs);
    }
}
