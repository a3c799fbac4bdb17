using RaftStore.Backup;
using RaftStore.Raft;
using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Scenarios;

namespace RaftStore.Simulation.Tests;

/// <summary>Clusters that back up to a faulty bucket.</summary>
public sealed class BackupRunTests
{
    // A node crashed between a backup and its manifest. Nobody audited that backup, so the archive still offered its
    // revisions after it was damaged.
    [Fact]
    public void Ranges_OlderBackupMissingFromManifest_IsNotOffered()
    {
        ArchiveFile[] backups =
        [
            .. Enumerable
                .Range(1, 3)
                .Select(revision => new ArchiveFile(
                    new ClusterId(1),
                    revision,
                    DateTime.UnixEpoch,
                    After: null,
                    KeyId: null
                )
                {
                    IsVerified = true,
                }),
        ];
        BackupCatalog catalog = new(new ClusterId(1), backups, [])
        {
            Manifest = new BackupManifest(new ClusterId(1)).With(backups[1]),
        };

        Assert.Equal([2, 3], catalog.Ranges().Select(range => range.FirstRevision));
    }

    [Fact]
    public void Run_ProcessesHaveCrashed_LeavesNoThread()
    {
        SimulatedWorld world = new(seed: 1, BackupScenario.Draw(seed: 1).With(Fault.Crash, 1_000));
        BackupScenario scenario = new(world);
        using (scenario)
        {
            scenario.Run();
            Assert.Contains("machine lost power", world.Coverage.Hits);
            Assert.Equal(world.Machines.Count, scenario.LiveThreads);
        }

        Assert.Equal(0, scenario.LiveThreads);
    }
}
