using System.Collections.Immutable;
using RaftStore.Cluster.Settings;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Network;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Faults;

/// <summary>
/// The faults of a run and their strength. The seed switches each fault on or off independently. A few strong faults
/// can expose bugs that stay hidden when all faults are on ("swarm testing", Groce et al., ISSTA 2012).
/// </summary>
public sealed record FaultProfile
{
    private const LinkFaultKinds AllLinkFaults = (LinkFaultKinds)((2 * (int)LinkFaultKinds.Reconnect) - 1);

    /// <summary>The number of machines in the cluster.</summary>
    public int Machines { get; init; } = 3;

    /// <summary>The faults that strike, each with its mean interval in milliseconds.</summary>
    public ImmutableDictionary<Fault, int> Faults { get; private init; } = ImmutableDictionary<Fault, int>.Empty;

    /// <summary>The network's normal behaviour.</summary>
    public NetworkFaults Network { get; init; } = NetworkFaults.None with { IsOrdered = true };

    /// <summary>What <see cref="Fault.Links"/> may do.</summary>
    public LinkFaultKinds LinkFaults { get; init; }

    /// <summary>How many log writes in a thousand hang, for up to three seconds.</summary>
    public int DiskStallPerMille { get; init; }

    /// <summary>
    /// How many loop iterations in a thousand start late, because the thread is syncing the log, applying entries or
    /// completing requests.
    /// </summary>
    public int LoopStallPerMille { get; init; }

    /// <summary>The simulated time to write or drop one key version, in microseconds; 0 for no delay.</summary>
    public int ApplyUsPerStep { get; init; }

    /// <summary>How far a machine's clock may run fast or slow, in per cent.</summary>
    public int MaxDriftPercent { get; init; }

    /// <summary>Bytes of log after which a snapshot is due; small, so that short runs take snapshots too.</summary>
    public long SnapshotLogBytes { get; init; } = 1 << 20;

    /// <summary>Bytes of log retained for lagging members, even if a snapshot covers those entries.</summary>
    public long KeptLogBytes { get; init; }

    /// <summary>Bytes of applied entries that a leader keeps for followers that are behind.</summary>
    public long CatchUpBytes { get; init; } = 1 << 20;

    /// <summary>Whether each machine has a random leader priority of -1, 0 or 1.</summary>
    public bool HasPriorities { get; init; }

    /// <summary>
    /// The total request rate of all clients, per virtual second. If the rate is 0, each client waits a random time
    /// after each response.
    /// </summary>
    public int OperationsPerSecond { get; init; }

    /// <summary>The faults during DNS discovery; null if the run uses a static list of initial members.</summary>
    public DiscoveryFaults? Discovery { get; init; }

    /// <summary>The number of zones that the machines are spread over; 0 for none.</summary>
    public int Zones { get; init; }

    /// <summary>
    /// The lowest concurrency limit of fair queuing, in seats; 0 for a run without fair queuing and without a greedy
    /// client.
    /// </summary>
    public int MinSeats { get; init; }

    /// <summary>The services and their clients; null in a run whose clients use the replicas directly.</summary>
    public ServiceProfile? Services { get; init; }

    /// <summary>Changes the flags of every process with services; null to leave them.</summary>
    internal Func<ServerSettings, ServerSettings>? Configure { get; init; }

    /// <summary>Whether the run ends with faults that nobody repairs. They take about two virtual minutes.</summary>
    public bool HasLastingFaults { get; init; }

    /// <summary>False if only clients, clocks and slow disks may disturb the cluster.</summary>
    internal bool HasMachineFaults => Services?.HasMachineFaults != false;

    /// <summary>A random profile with the faults of machines, disks and networks, for a run without services.</summary>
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
                IsOrdered: network.OneIn(2)
            ),
            LinkFaults = (LinkFaultKinds)network.Between(1, (int)AllLinkFaults),
        };
        profile = profile
            .With(Fault.Links, Sometimes(random, 500, 5_000))
            .With(Fault.Crash, Sometimes(random, 700, 8_000))
            .With(Fault.Pause, Sometimes(random, 1_000, 8_000))
            .With(Fault.DiskError, Sometimes(random, 2_000, 10_000));
        profile = profile with
        {
            DiskStallPerMille = Sometimes(random, 20),
            MaxDriftPercent = Sometimes(random, 20),
            SnapshotLogBytes = random.OneIn(3) ? 1 << 20 : random.Between(4 << 10, 64 << 10),
            CatchUpBytes = random.OneIn(3) ? 1 << 20 : random.Between(1 << 10, 32 << 10),
        };
        int membershipMs = random.OneIn(4) ? 0 : (int)random.Between(200, 2_000);
        int diskLossMs = Sometimes(random, 2_000, 8_000);

        // A quarantined machine needs enough others that can lead, and no change of members but its own replacement.
        bool mayQuarantine = membershipMs == 0 && profile.Machines >= 3;
        RandomStream disks = new(seed, "fault profile of disks");
        RandomStream logs = new(seed, "fault profile of logs");
        RandomStream zones = new(seed, "fault profile of zones");
        RandomStream intruder = new(seed, "intruder");
        profile = profile with
        {
            MinSeats = seed % 28 is 3 or 21 or 23 or 25
                ? 1 << new RandomStream(seed, "fault profile of queues").Below(4)
                : 0,
            Zones = zones.OneIn(3) ? (int)zones.Between(2, 4) : 0,
            KeptLogBytes = logs.OneIn(2) ? 0 : logs.Between(4 << 10, 128 << 10),
            ApplyUsPerStep = Sometimes(new RandomStream(seed, "fault profile of processors"), 20, 100),
            LoopStallPerMille = Sometimes(new RandomStream(seed, "fault profile of pumps"), 50),
            Discovery = DiscoveryFaults.Draw(seed, mayChange: membershipMs > 0),
            HasPriorities = new RandomStream(seed, "priorities").OneIn(3),
        };

        // Few runs drop large frames, because little else happens while the leader is stalled.
        return profile
            .With(Fault.Membership, membershipMs)
            .With(Fault.DiskLoss, membershipMs == 0 ? 0 : diskLossMs)
            .With(Fault.DiskFull, Sometimes(disks, 1_000, 6_000))
            .With(Fault.DiskDamage, mayQuarantine ? 0 : Sometimes(disks, 2_000, 10_000))
            .With(Fault.ForgedMessage, intruder.OneIn(2) ? (int)intruder.Between(50, 2_000) : 0)
            .WithIf(mayQuarantine, random.OneIn(2) ? Fault.FalseHashes : Fault.CorruptState)
            .WithIf(!mayQuarantine && seed % 28 is 0 or 14 or 19, Fault.FileLoss)
            .WithIf(profile.Zones > 0, Fault.Zone)
            .WithIf(!new RandomStream(seed, "slow leader").OneIn(2), Fault.SlowLeader)
            .WithIf(seed % 28 is 9 or 27 && profile.Has(Fault.Links), Fault.LargeFrames);
    }

    public bool Has(Fault fault) => Faults.ContainsKey(fault);

    /// <summary>The mean interval of a fault, in milliseconds; 0 if it does not strike.</summary>
    public int MeanMs(Fault fault) => Faults.GetValueOrDefault(fault);

    /// <summary>Sets the mean interval of a fault, in milliseconds; 0 switches it off.</summary>
    public FaultProfile With(Fault fault, int meanMs) =>
        this with
        {
            Faults = meanMs == 0 ? Faults.Remove(fault) : Faults.SetItem(fault, meanMs),
        };

    public FaultProfile WithIf(bool isOn, Fault fault) => With(fault, isOn ? fault.UsualMs : 0);

    public FaultProfile Without(params Fault[] faults) => this with { Faults = Faults.RemoveRange(faults) };

    /// <summary>Switches some faults on if another profile has them, with its intervals.</summary>
    public FaultProfile WithFaultsOf(FaultProfile other, params Fault[] faults) =>
        faults.Aggregate(this, (profile, fault) => profile.With(fault, other.MeanMs(fault)));

    /// <summary>
    /// Adds a fault to a profile that was not made for it: provides what the fault needs, and removes what conflicts
    /// with it.
    /// </summary>
    public FaultProfile Add(Fault fault)
    {
        Fault[] quarantines = [Fault.FalseHashes, Fault.CorruptState];
        Fault[] changesOfMembers = [Fault.Membership, Fault.DiskLoss, Fault.DiskDamage, Fault.FileLoss];
        FaultProfile profile = this with
        {
            Services = Services is null ? null : Services with { HasMachineFaults = true },
        };
        if (quarantines.Contains(fault))
        {
            profile = profile.Without([.. quarantines, .. changesOfMembers]) with
            {
                Machines = Math.Max(3, Machines),
                Discovery = null,
            };
        }
        else if (changesOfMembers.Contains(fault))
        {
            profile = profile.Without(quarantines);
        }
        else if (fault == Fault.Links)
        {
            profile = profile with { LinkFaults = AllLinkFaults };
        }
        else if (fault == Fault.Zone)
        {
            profile = profile with { Zones = Math.Max(2, Zones) };
        }

        return profile.With(fault, fault.UsualMs);
    }

    private static int Sometimes(RandomStream random, int most) => random.OneIn(2) ? 0 : (int)random.Between(1, most);

    private static int Sometimes(RandomStream random, int least, int most) =>
        random.OneIn(2) ? 0 : (int)random.Between(least, most);
}
