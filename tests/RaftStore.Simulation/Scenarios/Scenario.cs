using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Scenarios;

/// <summary>A choice of faults, clients and invariants.</summary>
/// <param name="Name">The name on the command line.</param>
/// <param name="Seeds">
/// How many seeds reach its coverage points. A batch of all scenarios runs them in these proportions.
/// </param>
/// <param name="DrawUsual">Draws a seed's profile, with the faults that the scenario was made for.</param>
/// <param name="Run">
/// Adds the clients and invariants to a new world, and runs it. A broken rule is an exception.
/// </param>
internal sealed record Scenario(
    string Name,
    ulong Seeds,
    WorldParts Parts,
    Func<ulong, FaultProfile> DrawUsual,
    Action<SimulatedWorld> Run,
    IReadOnlyList<string> Points
)
{
    private const WorldParts UsualParts = WorldParts.KnownMembers | WorldParts.Services;
    private const int AddsFaultOneIn = 5;

    public static Scenario Cluster { get; } =
        new(
            "cluster",
            200,
            UsualParts | WorldParts.ModelClients,
            ClusterScenario.Draw,
            world => new ClusterScenario(world).Run(),
            CoveragePoints.OfCluster
        );

    public static Scenario Deployment { get; } =
        new(
            "deployment",
            40,
            WorldParts.Addresses,
            DeploymentScenario.Draw,
            world => new DeploymentScenario(world).Run(),
            CoveragePoints.OfDeployments
        );

    public static Scenario Healing { get; } =
        new(
            "healing",
            48,
            WorldParts.None,
            HealingScenario.Draw,
            world => new HealingScenario(world).Run(),
            CoveragePoints.OfHealing
        );

    public static Scenario Succession { get; } =
        new(
            "succession",
            24,
            WorldParts.None,
            SuccessionScenario.Draw,
            world => new SuccessionScenario(world).Run(),
            CoveragePoints.OfSuccession
        );

    public static Scenario Leases { get; } =
        new("leases", 20, UsualParts, LeaseScenario.Draw, LeaseScenario.Run, CoveragePoints.OfLeases);

    public static Scenario Retention { get; } =
        new("retention", 12, UsualParts, RetentionScenario.Draw, RetentionScenario.Run, CoveragePoints.OfRetention);

    public static Scenario Backups { get; } =
        new(
            "backups",
            16,
            UsualParts | WorldParts.Bucket,
            BackupScenario.Draw,
            BackupScenario.Run,
            CoveragePoints.OfBackups
        );

    public static Scenario Client { get; } =
        new(
            "client",
            24,
            UsualParts | WorldParts.Applications,
            ClientScenario.Draw,
            ClientScenario.RunClients,
            CoveragePoints.OfClient
        );

    public static Scenario Etcd { get; } =
        new(
            "etcd",
            12,
            UsualParts | WorldParts.Applications,
            ClientScenario.Draw,
            ClientScenario.RunEtcdClients,
            CoveragePoints.OfEtcd
        );

    public static IReadOnlyList<Scenario> All { get; } =
    [Cluster, Deployment, Healing, Succession, Leases, Retention, Backups, Client, Etcd];

    public static Scenario? Find(string name) => All.FirstOrDefault(scenario => scenario.Name == name);

    public bool CanDraw(Fault fault)
    {
        // An archive can tell the time only if some clock is right.
        if (Parts.HasFlag(WorldParts.Bucket) && fault == Fault.ClockSkew)
        {
            return false;
        }

        // The invariants judge a move by the zones, so those must not change meanwhile.
        if (this == Healing && fault == Fault.Zone)
        {
            return false;
        }

        return Parts.HasFlag(fault.Needs);
    }

    /// <summary>
    /// The profile of a seed. Some seeds add one more fault from the whole list, so that faults and clients meet that
    /// nobody has combined.
    /// </summary>
    public FaultProfile Draw(ulong seed)
    {
        FaultProfile profile = DrawUsual(seed);
        RandomStream random = new(seed, "one more fault");
        if (!random.OneIn(AddsFaultOneIn))
        {
            return profile;
        }

        Fault[] others = [.. Fault.All.Where(fault => CanDraw(fault) && !profile.Has(fault))];
        return profile.Add(others[random.Below(others.Length)]);
    }
}
