using RaftStore.Simulation.Network;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Machines;

/// <summary>The faults of a run and their strength. The seed switches each fault on or off independently. A few strong faults can expose bugs that stay hidden
/// when all faults are on ("swarm testing", Groce et al., ISSTA 2012).</summary>
public sealed record FaultProfile
{
    /// <summary>The number of machines in the cluster.</summary>
    public required int Machines { get; init; }

    /// <summary>The network's normal behaviour.</summary>
    public required NetworkFaults Network { get; init; }

    /// <summary>Mean time between faults of single links, in milliseconds; 0 for none.</summary>
    public required int PartitionEveryMs { get; init; }

    /// <summary>The kinds of link faults.</summary>
    public required LinkFaultKinds LinkFaults { get; init; }

    /// <summary>Mean time between crashes, in milliseconds; 0 for none.</summary>
    public required int CrashEveryMs { get; init; }

    /// <summary>Mean time between pauses of a process, in milliseconds; 0 for none.</summary>
    public required int PauseEveryMs { get; init; }

    /// <summary>Mean time between disk failures, in milliseconds; 0 for none.</summary>
    public required int DiskErrorEveryMs { get; init; }

    /// <summary>Mean time between periods with little or no free disk space, in milliseconds; 0 for none.</summary>
    public int DiskFullEveryMs { get; init; }

    /// <summary>Mean time between faults that damage data already on a disk, in milliseconds; 0 for none. A damaged disk may make its machine unusable. Disks
    /// are damaged only in runs without false state hashes or corrupted state.</summary>
    public int DamageEveryMs { get; init; }

    /// <summary>How many log writes in a thousand hang, for up to three seconds.</summary>
    public required int DiskStallPerMille { get; init; }

    /// <summary>How many loop iterations in a thousand start late, because the thread is syncing the log, applying entries or completing requests.</summary>
    public int LoopStallPerMille { get; init; }

    /// <summary>The simulated time to write or drop one key version, in microseconds; 0 for no delay.</summary>
    public int ApplyUsPerStep { get; init; }

    /// <summary>How far a machine's clock may run fast or slow, in per cent.</summary>
    public required int MaxDriftPercent { get; init; }

    /// <summary>Bytes of log after which a snapshot is due; small, so that short runs take snapshots too.</summary>
    public required long SnapshotLogBytes { get; init; }

    /// <summary>Bytes of log retained for lagging members, even if a snapshot covers those entries.</summary>
    public long KeptLogBytes { get; init; }

    /// <summary>Bytes of applied entries that a leader keeps for followers that are behind.</summary>
    public required long CatchUpBytes { get; init; }

    /// <summary>Mean time between an operator's membership changes, in milliseconds; 0 for none.</summary>
    public required int MembershipEveryMs { get; init; }

    /// <summary>Mean time between losses of a whole disk, in milliseconds; 0 for none. Disks are lost only in runs with membership changes.</summary>
    public required int WipeEveryMs { get; init; }

    /// <summary>Whether one machine receives false state hashes. This fault is used only if the membership is fixed and enough other machines can become
    /// leader.</summary>
    public required bool FalsifiesHashes { get; init; }

    /// <summary>Whether one machine's state is corrupted. State is corrupted only if the membership is fixed and enough other machines can become leader. A run
    /// never combines this fault with <see cref="FalsifiesHashes"/>.</summary>
    public required bool CorruptsState { get; init; }

    /// <summary>The total request rate of all clients, per virtual second. If the rate is 0, each client waits a random time after each response.</summary>
    public int OperationsPerSecond { get; init; }

    /// <summary>The faults during DNS discovery; null if the run uses a static list of initial members.</summary>
    public DiscoveryFaults? Discovery { get; init; }

    /// <summary>The number of zones that the machines are spread over; 0 for none.</summary>
    public int Zones { get; init; }

    /// <summary>The lowest concurrency limit of fair queuing, in seats; 0 for a run without fair queuing and without a greedy client.</summary>
    public int MinSeats { get; init; }

    /// <summary>The services and their clients; null in a run whose clients use the replicas directly.</summary>
    public ServiceProfile? Services { get; init; }

    /// <summary>Whether the run ends with faults that nobody repairs. They take about two virtual minutes.</summary>
    public bool HasLastingFaults { get; init; }

    /// <summary>Whether a second cluster follows, whose operator clones machines, rolls disks back and swaps addresses.</summary>
    public bool HasOperatorMistakes { get; init; }

    /// <summary>Whether a second cluster follows, whose clients only hold leases while its leader keeps changing.</summary>
    public bool HasLeaseRun { get; init; }

    /// <summary>False if only clients and slow disks may disturb the cluster.</summary>
    internal bool HasMachineFaults => Services?.HasMachineFaults != false;

    /// <summary>The fault profile of a seed. One seed in seven runs the services, and another has lasting faults. One in five has an operator's
    /// mistakes, and one in ten has a run for leases.</summary>
    public static FaultProfile Of(ulong seed)
    {
        FaultProfile profile = seed % 28 is 7 or 8 or 11 or 26 ? ServiceProfile.AddTo(Draw(seed), seed)
            : Draw(seed) with { HasLastingFaults = seed % 28 is 9 or 18 or 22 or 27 };
        return profile with { HasOperatorMistakes = seed % 5 == 3, HasLeaseRun = seed % 10 == 4 };
    }

    /// <summary>The fault profile of a seed, for a run without services.</summary>
    public static FaultProfile Draw(ulong seed)
    {
        RandomStream random = new(seed, "fault profile");
        RandomStream network = new(seed, "network profile");
        int[] sizes = [3, 3, 3, 3, 5, 5, 1, 2, 4];
        FaultProfile profile = new()
        {
            Machines = sizes[random.Below(sizes.Length)],
            Network = new NetworkFaults(
                LossPerMille: Sometimes(random, 300),
                ReplayPerMille: Sometimes(random, 500),
                MaxDelayUs: random.OneIn(2) ? 300 : random.Between(300, 60_000),
                SlowPerMille: Sometimes(random, 50),
                IsOrdered: network.OneIn(2)),
            LinkFaults = (LinkFaultKinds)network.Between(1, (2 * (int)LinkFaultKinds.Reconnect) - 1),
            PartitionEveryMs = Sometimes(random, 500, 5_000),
            CrashEveryMs = Sometimes(random, 700, 8_000),
            PauseEveryMs = Sometimes(random, 1_000, 8_000),
            DiskErrorEveryMs = Sometimes(random, 2_000, 10_000),
            DiskStallPerMille = Sometimes(random, 20),
            MaxDriftPercent = Sometimes(random, 20),
            SnapshotLogBytes = random.OneIn(3) ? 1 << 20 : random.Between(4 << 10, 64 << 10),
            CatchUpBytes = random.OneIn(3) ? 1 << 20 : random.Between(1 << 10, 32 << 10),
            MembershipEveryMs = random.OneIn(4) ? 0 : (int)random.Between(200, 2_000),
            WipeEveryMs = Sometimes(random, 2_000, 8_000),
            FalsifiesHashes = random.OneIn(2),
            CorruptsState = false,
        };
        bool isQuiet = profile.MembershipEveryMs == 0 && profile.Machines >= 3;
        RandomStream disks = new(seed, "fault profile of disks");
        RandomStream logs = new(seed, "fault profile of logs");
        RandomStream zones = new(seed, "fault profile of zones");
        return profile with
        {
            // These remainders leave the runs of the seeds in regression tests unchanged.
            MinSeats = seed % 28 is 3 or 21 or 23 or 25 ? 1 << new RandomStream(seed, "fault profile of queues").Below(4) : 0,
            Zones = zones.OneIn(3) ? (int)zones.Between(2, 4) : 0,
            KeptLogBytes = logs.OneIn(2) ? 0 : logs.Between(4 << 10, 128 << 10),
            FalsifiesHashes = profile.FalsifiesHashes && isQuiet,
            CorruptsState = !profile.FalsifiesHashes && isQuiet,
            DiskFullEveryMs = Sometimes(disks, 1_000, 6_000),
            ApplyUsPerStep = Sometimes(new RandomStream(seed, "fault profile of processors"), 20, 100),
            LoopStallPerMille = Sometimes(new RandomStream(seed, "fault profile of pumps"), 50),
            Discovery = DiscoveryFaults.Draw(seed, mayChange: profile.MembershipEveryMs > 0),
            DamageEveryMs = isQuiet ? 0 : Sometimes(disks, 2_000, 10_000),
        };
    }

    private static int Sometimes(RandomStream random, int most) => random.OneIn(2) ? 0 : (int)random.Between(1, most);

    private static int Sometimes(RandomStream random, int least, int most) => random.OneIn(2) ? 0 : (int)random.Between(least, most);
}
