using RaftStore.Kv.Store;
using RaftStore.Node.Recovery;
using RaftStore.Raft;
using RaftStore.Simulation.Disk;
using RaftStore.Simulation.Time;
using RaftStore.Storage;
using RaftStore.Storage.Files;
using RaftStore.Storage.Snapshots;

namespace RaftStore.Simulation.Tests.Recovery;

public sealed class RestoredClusterTests
{
    private const string Place = "/restored";

    private static readonly RestoredCluster Schedule = new(new ClusterId(7), "n1", "n1:1", Index: 10, Revision: 11);

    // Regression: the snapshot directory's name was not durable when the identity was, so a power cut could leave a
    // node that bootstraps an empty cluster.
    [Fact]
    public void Write_PowerCut_LeavesNoIdentityWithoutState()
    {
        int cuts = 0;
        for (int operation = 1; Cut(operation); operation++)
        {
            cuts++;
        }

        Assert.InRange(cuts, 15, 200);
    }

    // Several random outcomes of the power cut. False if the operations had finished before it.
    private static bool Cut(int operation)
    {
        for (ulong seed = 0; seed < 40; seed++)
        {
            SimulatedDisk disk = new(new RandomStream(seed, "disk"));
            disk.CutPowerAfter(operation);
            try
            {
                Schedule.Write(disk, Place, new KvStore(), term: 1);
                return false;
            }
            catch (SimulatedPowerCutException)
            {
                disk.PowerCut();
                CheckLeft(disk, $"operation {operation}, seed {seed}");
            }
        }

        return true;
    }

    private static void CheckLeft(SimulatedDisk disk, string when)
    {
        try
        {
            using DataDirectory directory = DataDirectory.Open(disk, Place);
            Assert.True(
                directory.Identity is null
                    || SnapshotStore.OpenReadOnly(disk, directory.SnapshotPath, Schedule.Cluster).Latest is not null,
                $"{when}: an identity, and no state"
            );
        }
        catch (DataDirectoryException)
        {
            // A start refuses it.
        }
    }
}
