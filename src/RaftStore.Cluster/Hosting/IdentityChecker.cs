using RaftStore.Cluster.Settings;
using RaftStore.Storage;
using RaftStore.Storage.Files;

namespace RaftStore.Cluster.Hosting;

/// <summary>Checks the identity in a data directory against the node's settings. Thread-safe.</summary>
internal sealed class IdentityChecker(ServerSettings settings, NodeEnvironment machine)
{
    /// <summary>How this process introduces itself as a member.</summary>
    public PeerIdentity PeerOf(NodeIdentity identity) =>
        new(
            identity.Cluster,
            identity.Node,
            identity.Name,
            settings.Advertise,
            settings.PeerAdvertise,
            identity.IsReadReplica
        )
        {
            Incarnation = machine.Bootstrap.Peers.Incarnation,
        };

    /// <summary>Returns the identity stored in the directory; null if there is none.</summary>
    /// <exception cref="DataDirectoryException">The node must not run with this directory.</exception>
    public NodeIdentity? Check(DataDirectory directory, Configuration initialMembers)
    {
        NodeIdentity? identity = directory.Identity;
        if (identity is null)
        {
            return null;
        }

        if (identity.Name != settings.Name)
        {
            throw new DataDirectoryException(
                directory.Path,
                offsetBytes: -1,
                $"it belongs to node {identity.Name} of cluster {identity.Cluster}, not to {settings.Name}: use --name {identity.Name}, or "
                    + "another directory"
            );
        }

        // Tell the members first, because the check below throws for an older copy.
        if (directory.IsOlderCopy)
        {
            ReportOlderCopy(identity, identity.InitialMembers);
        }

        OlderCopyGuard.Check(directory, settings);
        if (settings.IsReadReplica && !identity.IsReadReplica)
        {
            throw new DataDirectoryException(
                directory.Path,
                offsetBytes: -1,
                $"{identity.Name} did not join as a read replica, and cannot become one",
                $"Leave out --read-replica. Or run kvctl member remove {identity.Name}, and start the node with an empty directory"
            );
        }

        if (identity.IsReadReplica && !settings.IsReadReplica)
        {
            NodeLog.StaysReadReplica(machine.Log);
        }

        if (
            settings.AreInitialMembersGiven
            && identity.State == BootstrapPhase.Formed
            && InitialCluster.DescribeDifference(
                identity.InitialMembers,
                initialMembers,
                "the data directory",
                "--cluster"
            )
                is { } difference
        )
        {
            NodeLog.ListDiffers(machine.Log, difference);
        }

        return identity;
    }

    /// <summary>
    /// Tells the members why this node is down, so that <c>kvctl doctor</c> can say it. A refused log is not read, so
    /// before the node runs, only the initial members and those in <c>--cluster</c> are known.
    /// </summary>
    /// <param name="known">The latest members that the node knows.</param>
    public void ReportOlderCopy(NodeIdentity identity, Configuration known)
    {
        IEnumerable<Member> configured = settings.InitialMembers.Select(listed => new Member(
            NodeId.None,
            listed.Name,
            listed.PeerAddress,
            ""
        ));
        IEnumerable<Member> others = known
            .Voters.Concat(configured)
            .Where(member => member.Name != identity.Name)
            .DistinctBy(member => (member.Name, member.PeerAddress));
        machine.TellAll(PeerOf(identity) with { HasOlderCopy = true }, others);
    }
}
