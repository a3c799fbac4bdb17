using System.Collections.Concurrent;
using System.Globalization;
using RaftStore.Simulation.Machines;

namespace RaftStore.Simulation.Tests;

public sealed class SeedsTests
{
    private const ulong Seeds = 200;

    /// <summary>Only about one ordinary run in 500 reaches this coverage point.</summary>
    private const string RarePoint = "node started from a disk damaged in use";

    [Fact]
    [Trait("Category", "Extended")]
    public void Rules_AnyFaults_Hold()
    {
        ConcurrentBag<SimulationResult> results = [];
        ParallelOptions perCore = new() { MaxDegreeOfParallelism = Environment.ProcessorCount };
        Parallel.For(1L, (long)Seeds + 1, perCore, seed => results.Add(Simulator.Run((ulong)seed)));
        for (ulong seed = 1; seed <= Seeds && !results.Any(result => result.CoverageHits.ContainsKey(RarePoint)); seed++)
        {
            FaultProfile damaging = FaultProfile.Draw(seed) with { Machines = 5, Discovery = null, FalsifiesHashes = false, CorruptsState = false };
            SimulationResult result = Simulator.Run(seed, damaging with { MembershipEveryMs = 2_000, DamageEveryMs = 300, CrashEveryMs = 700 });
            Assert.Null(result.Failure);
            results.Add(result);
        }

        string failures = string.Join(Environment.NewLine, results.Where(result => result.Failure is not null).OrderBy(result => result.Seed)
            .Select(result => $"FAILED, replay with scripts/simulate.sh --seed {result.Seed}: {result.Failure}"));
        Assert.True(failures.Length == 0, failures);
        string[] missing = [.. CoveragePoints.Expected.Where(point => results.All(result => result.CoverageHits.GetValueOrDefault(point) == 0))];
        Assert.True(missing.Length == 0, string.Create(CultureInfo.InvariantCulture, $"never occurred in {Seeds} runs: {string.Join("; ", missing)}"));

        Assert.Equal(0, results.Sum(result => result.CoverageHits.GetValueOrDefault("search for an order abandoned")));
        Assert.True(results.Sum(result => result.Counts.WritesApplied) > 1000, "hardly any write was applied");
        Assert.True(results.Sum(result => result.Counts.WritesUnknown) > 0, "no write had an unknown outcome");
    }

    // The leader of a cluster of two left. When everything stopped, it alone had the end of that change, so only it could win an election; but it did not
    // campaign, because it no longer had a vote.
    [Fact]
    public void Seed2101_OnlyLeavingLeaderCanWin_ClusterContinues() => Assert.Null(Simulator.Run(2101).Failure);

    // A follower's disk was slow. By the time it had written the old leader's entries, a new leader had replaced them. It still acknowledged them to the old
    // leader, which could not have used that.
    [Fact]
    public void Seed30427_EntriesReplacedBeforeDurable_AreNotAcknowledged() => Assert.Null(Simulator.Run(30427).Failure);

    // A forwarded request came twice, the second time after the first had succeeded but before its response arrived. The second response, that the name was
    // taken, overtook it.
    [Fact]
    public void Seed1839_AddRequestRepeated_IsNotReportedAsFailed() => Assert.Null(Simulator.Run(1839).Failure);

    // A file system gave up while its process was paused. The process ended only after everything had been healed, and nobody started it again.
    [Fact]
    public void Seed1265_FileSystemGaveUpDuringAPause_NodeIsStartedAgain() => Assert.Null(Simulator.Run(1265).Failure);

    // A non-member on the peer port claimed to lead while there was no leader. A learner followed it, and then nobody else in that term.
    [Fact]
    public void Seed1049_NonMemberClaimsToLead_RealLeaderIsFollowed() => Assert.Null(Simulator.Run(1049).Failure);

    // The leader was killed after it had carried out the request, restarted, and received it again in the same term. It reported that nothing was done, and
    // the next leader reported that the name was taken.
    [Fact]
    public void Seed7000762_AddRequestRepeatedAfterRestart_IsNotReportedAsFailed() => Assert.Null(Simulator.Run(7000762).Failure);

    // A quarantined node took over its leader's state while the entries it covers were queued for the disk, as replacements for others. The log was purged
    // before they were written, and could no longer be truncated.
    [Fact]
    public void Seed9021388_StateReplacedDuringWrite_LogIsPurgedAfterIt() => Assert.Null(Simulator.Run(9021388).Failure);

    // A machine that had settled on a list met a member of a formed cluster and gave up its list. Later it had forgotten that member, and bootstrapped a second
    // cluster with others.
    [Fact]
    public void Seed20030207_BootstrappingNodeMeetsFormedCluster_BootstrapsNoSecondOne() => Assert.Null(Simulator.Run(20030207).Failure);

    // The check of leader priorities restarted a machine with a damaged disk, and expected it to lead.
    [Fact]
    public void Seed2544_PreferredMachineIsDamaged_IsNotRestarted() => Assert.Null(Simulator.Run(2544).Failure);

    // A node that had not caught up yet did not know that authentication was on. It ignored a valid token, and the write was refused as unauthenticated.
    [Fact]
    [Trait("Category", "Extended")]
    public void Seed67_NodeDoesNotKnowOfAuthenticationYet_TokenIsNotIgnored() => Assert.Null(Simulator.Run(67).Failure);

    // A watch's periodic progress notification waited for a client that had paused, and arrived after a newer one for the whole stream.
    [Fact]
    public void Seed95_NotificationIsOvertaken_RevisionDoesNotGoBack() => Assert.Null(Simulator.Run(95).Failure);

    // A machine was killed while a new term was on its way to its slow disk.
    [Theory]
    [InlineData(1252)]
    [InlineData(1434)]
    public void Seed1252And1434_ProcessEndsBeforeTermIsDurable_DiskIsAccepted(int seed) => Assert.Null(Simulator.Run((ulong)seed).Failure);

    // Everything had converged when a new leader was elected. Its first entry was on its disk, and changed the state that a recovery produced.
    [Fact]
    public void Seed528_ElectionAtTheEnd_UncommittedEntryIsIgnored() => Assert.Null(Simulator.Run(528).Failure);

    // A read was waiting for its revision when the node's state was found to be wrong, and was served from that state.
    [Theory]
    [InlineData(98)]
    [InlineData(196)]
    public void Seed98And196_QuarantinedDuringRead_RefusesIt(int seed) => Assert.Null(Simulator.Run((ulong)seed).Failure);

    // A node that had just joined saved a snapshot while it caught up with the log. The snapshot had the members that the node was told when it joined,
    // which belong to a later entry, and was sent to another node.
    [Fact]
    public void Seed1612_NewNodeSavesSnapshot_HasMembersOfItsEntry() => Assert.Null(Simulator.Run(1612).Failure);
}
