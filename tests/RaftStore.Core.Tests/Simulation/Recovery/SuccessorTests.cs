using RaftStore.Services.Status;
using RaftStore.Simulation.Deployment;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Scenarios;
using RaftStore.Storage;

namespace RaftStore.Simulation.Tests.Recovery;

/// <summary>A cluster and its successor on one set of addresses, with <c>--cluster</c> and with <c>--discover</c>.</summary>
public sealed class SuccessorTests
{
    private const int LongMs = 25_000;

    private SimulatedWorld _world = null!;
    private ulong _recoveries;

    public static TheoryData<ulong, bool> Runs =>
        new()
        {
            { 1, false },
            { 2, true },
            { 3, false },
            { 4, true },
        };

    // Source: https://github.com/rancher/rke2/issues/2857
    [Theory, MemberData(nameof(Runs))]
    public void DarkSite_BootsAfterTwoRecoveries_IsSupersededForGood(ulong seed, bool discovers)
    {
        DeployedNode[] nodes = Deploy(seed, discovers, voters: 5);
        DeployedNode[] dark = nodes[..3];
        Stop(nodes);
        Recover(nodes[3]);
        nodes[3].Launch();
        nodes[4].Wipe();
        AwaitServing(nodes[3..]);
        _world.RunFor(5_000);

        // The second recovery is from a node that has only joined.
        Stop(nodes);
        Recover(nodes[4]);
        nodes[4].Launch();
        AwaitServing(nodes[4]);
        Launch(dark);

        AssertNeverRun(dark);
        AssertStanding(Standing.Superseded, dark);
        Assert.True(Serves(nodes[4]));
        Assert.Equal(3, nodes[4].Process!.Node.ForeignNodes.Nodes.Length);

        // A new machine joins, although superseded nodes respond too.
        nodes[3].Wipe();
        AwaitServing(nodes[3..]);

        Stop(nodes);
        Launch(dark);
        AssertNeverRun(dark);
    }

    [Theory, MemberData(nameof(Runs))]
    public void OldNodes_ReachOnlyASupersededPeer_AreSupersededToo(ulong seed, bool discovers)
    {
        DeployedNode[] nodes = Deploy(seed, discovers, voters: 5);
        Stop([nodes[0], .. nodes[2..]]);
        Recover(nodes[0]);
        _world.RunFor(10_000);
        nodes[0].Launch();
        Assert.True(_world.Within(LongMs, () => nodes[1].Process?.Node.State.Standing == Standing.Superseded));

        Stop(nodes[0]);
        _world.RunFor(5_000);
        Launch(nodes[2..]);

        AssertNeverRun(nodes[1..]);
        AssertStanding(Standing.Superseded, nodes[1..]);
    }

    [Theory, MemberData(nameof(Runs))]
    public void OldNodes_WereCutOffFromEachOther_NeverGetReadyAgain(ulong seed, bool discovers)
    {
        DeployedNode[] nodes = Deploy(seed, discovers, voters: 3);
        _world.CutOff([nodes[1].Machine], LongMs * 1000L);
        _world.CutOff([nodes[2].Machine], LongMs * 1000L);
        Stop(nodes[0]);
        Recover(nodes[0]);
        _world.RunFor(10_000);
        nodes[0].Launch();

        Assert.False(_world.Within(2 * LongMs, () => nodes[1..].Any(Serves)));
        AssertStanding(Standing.Superseded, nodes[1..]);
        Assert.True(Serves(nodes[0]));
    }

    [Theory, MemberData(nameof(Runs))]
    public void OldNodes_WereFrozen_AreSuperseded(ulong seed, bool discovers)
    {
        DeployedNode[] nodes = Deploy(seed, discovers, voters: 3);
        nodes[1].Machine.PauseFor(LongMs * 1000L);
        nodes[2].Machine.PauseFor(LongMs * 1000L);
        Stop(nodes[0]);
        Recover(nodes[0]);
        nodes[0].Launch();

        _world.RunFor(2 * LongMs);

        AssertStanding(Standing.Superseded, nodes[1..]);
        Assert.True(Serves(nodes[0]));
    }

    [Theory, MemberData(nameof(Runs))]
    public void OneNodeOfAHealthyCluster_IsRecovered_WaitsUntilAllOthersAreGone(ulong seed, bool discovers)
    {
        DeployedNode[] nodes = Deploy(seed, discovers, voters: 3);
        Stop(nodes[0]);
        Recover(nodes[0]);
        nodes[0].Launch();
        _world.RunFor(3_000);

        // Each restart of an old node ends the quorum for a moment.
        foreach (DeployedNode node in nodes.Concat(nodes))
        {
            node.Restart("an upgrade");
            Assert.False(_world.Within(6_000, () => nodes[0].Process?.Node.Replica is not null));
        }

        AwaitServing(nodes[1..]);
        AssertStanding(Standing.Held, nodes[0]);

        // Defect: the silence of a broken link counted as a stop, and the stale copy began to serve.
        _world.CutOff([nodes[0].Machine], LongMs * 1000L);
        AssertNeverRun([nodes[0]]);
        Stop(nodes[1..]);
        AwaitServing(nodes[0]);
    }

    // Defect: the copy began at once, and superseded the healthy cluster.
    [Theory, MemberData(nameof(Runs))]
    public void OneNodeOfAHealthyCluster_StartsWhileAnotherRestarts_IsHeld(ulong seed, bool discovers)
    {
        DeployedNode[] nodes = Deploy(seed, discovers, voters: 3);
        Stop(nodes[0], nodes[2]);
        Recover(nodes[0]);
        _world.RunFor(3_000);
        nodes[0].Launch();
        nodes[2].StartAfter(3_000_000);

        AssertNeverRun([nodes[0]]);
        AwaitServing(nodes[1..]);
    }

    [Theory, MemberData(nameof(Runs))]
    public void BothClusters_StartAtOnce_OnlyOneServes(ulong seed, bool discovers)
    {
        foreach (long offsetUs in new[] { 1, 600, 1_200, 5_000 })
        {
            DeployedNode[] nodes = Deploy(seed, discovers, voters: 3);
            Stop(nodes);
            Recover(nodes[0]);
            nodes[0].Launch();
            nodes[1].StartAfter(offsetUs);
            nodes[2].StartAfter(offsetUs);

            _world.RunFor(10_000);

            Assert.NotEqual(Serves(nodes[0]), Serves(nodes[1]));
            Assert.Equal(Serves(nodes[1]), Serves(nodes[2]));
        }
    }

    [Theory, MemberData(nameof(Runs))]
    public void BothClusters_HaveServed_WarnAndGoOnAfterRestarts(ulong seed, bool discovers)
    {
        DeployedNode[] nodes = Deploy(seed, discovers, voters: 3);
        _world.CutOff([nodes[0].Machine], 10_000_000);
        Stop(nodes[0]);
        Recover(nodes[0]);
        nodes[0].Launch();
        _world.RunFor(LongMs);

        Stop(nodes);
        Launch(nodes);
        _world.RunFor(LongMs);

        Assert.All(nodes, node => Assert.True(Serves(node)));
        Assert.All(nodes, node => Assert.Contains(node.Process!.Node.ForeignNodes.Nodes, other => other.IsRival));
    }

    private static bool Serves(DeployedNode node) =>
        node.Process?.Node is { Replica.Status.Leader.IsNone: false, ForeignNodes.IsOutnumbering: false } running
        && running.Check(RequestKind.Linearizable) is null;

    private static void Stop(params DeployedNode[] nodes) =>
        Array.ForEach(nodes, node => node.Stop("a power cut", cutsPower: true));

    private static void Launch(DeployedNode[] nodes) => Array.ForEach(nodes, node => node.Launch());

    private static void AssertStanding(Standing standing, params DeployedNode[] nodes) =>
        Assert.All(nodes, node => Assert.Equal(standing, node.Process?.Node.State.Standing));

    private DeployedNode[] Deploy(ulong seed, bool discovers, int voters)
    {
        _world = new SimulatedWorld(seed, DeploymentScenario.Draw(seed) with { Machines = voters });
        DeployedCluster cluster = new(_world) { UsesDiscovery = discovers };
        cluster.Deploy();
        _world.Settle(cluster.Rules.FindUnsettled);
        _world.RunFor(2_000);

        // Superseded nodes do nothing, and a world without events counts as stuck.
        _world.Every("time passes", 1_000, () => { });
        return [.. cluster.Originals];
    }

    private void Recover(DeployedNode node) => node.Recover(++_recoveries);

    private void AwaitServing(params DeployedNode[] nodes) =>
        Assert.True(_world.Within(LongMs, () => nodes.All(Serves)));

    private void AssertNeverRun(DeployedNode[] nodes) =>
        Assert.False(_world.Within(LongMs, () => nodes.Any(node => node.Process?.Node.Replica is not null)));
}
