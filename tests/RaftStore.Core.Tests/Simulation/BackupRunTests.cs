using RaftStore.Backup;
using RaftStore.Raft;
using RaftStore.Simulation.Archiving;

namespace RaftStore.Simulation.Tests;

/// <summary>Clusters that back up to a faulty bucket.</summary>
public sealed class BackupRunTests
{
    private const ulong Seeds = 16;

    [Fact]
    public void Backups_AnyFaults_RestoreExactlyOrRefuse()
    {
        HashSet<string> reached = [];
        for (ulong seed = 1; seed <= Seeds; seed++)
        {
            SimulationResult result = Simulator.RunBackups(seed);
            Assert.True(result.Failure is null, $"replay with scripts/simulate.sh --backups --seed {seed}: {result.Failure}");
            reached.UnionWith(result.CoverageHits.Keys);
        }

        Assert.Empty(CoveragePoints.OfBackups.Except(reached));
    }

    // A node crashed between a backup and its manifest. Nobody audited that backup, so the archive still offered its revisions after it was damaged.
    [Fact]
    public void Ranges_OlderBackupMissingFromManifest_IsNotOffered()
    {
        ArchiveFile[] backups = [.. Enumerable.Range(1, 3)
            .Select(revision => new ArchiveFile(new ClusterId(1), revision, DateTime.UnixEpoch, After: null, KeyId: null) { IsVerified = true })];
        BackupCatalog catalog = new(new ClusterId(1), backups, []) { Manifest = new BackupManifest(new ClusterId(1)).With(backups[1]) };

        Assert.Equal([2, 3], catalog.Ranges().Select(range => range.FirstRevision));
    }

    [Fact]
    public void Run_Repeated_GivesSameTraceAndLeavesNoThread() => Assert.Equal(Run(seed: 53), Run(seed: 53));

    private static string Run(ulong seed)
    {
        BackupRun run = new(seed, listener: null);
        using (run)
        {
            run.Run();
            Assert.Contains("machine lost power", run.Coverage.Hits);
            Assert.Equal(run.Machines.Count, run.LiveThreads);
        }

        Assert.Equal(0, run.LiveThreads);
        return run.Trace.Hash;
    }
}
