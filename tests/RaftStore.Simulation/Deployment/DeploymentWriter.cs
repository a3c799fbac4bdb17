using RaftStore.Kv.Commands;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Deployment;

/// <summary>
/// Writes a new key through any node. Clients write through the copies too, but only the originals' acknowledgements
/// count.
/// </summary>
internal sealed class DeploymentWriter(DeployedCluster cluster)
{
    private const long TimeoutMs = 3_000;

    private readonly RandomStream _random = new(cluster.World.Seed, "writes of the deployment");
    private int _writes;

    public void Write()
    {
        if (
            cluster.Nodes[_random.Below(cluster.Nodes.Count)] is
            { Machine.Replica: { } replica, Process: { } process } node
        )
        {
            byte[] key = Encoding.ASCII.GetBytes($"key-{++_writes}");
            int earlierCount = cluster.Rules.AcknowledgedCount;
            process.Start(async () =>
            {
                ProposalOutcome outcome = await replica.WriteAsync(
                    PutCommand.Encode(key, key),
                    process.Clock.NowMs + TimeoutMs
                );
                if (outcome.Certainty == WriteCertainty.Applied && !node.IsCopy)
                {
                    cluster.Rules.Acknowledged(node, key, earlierCount);
                }
            });
        }
    }
}
