using RaftStore.Node.Handshakes;
using RaftStore.Node.Messages;

namespace RaftStore.Node.Bootstrap;

/// <summary>Converts between <see cref="PeerInfo"/> and the handshake response to a probe.</summary>
public static class ProbeResponse
{
    /// <summary>Builds the response in the negotiated protocol version.</summary>
    public static HandshakeResponse Create(PeerInfo self, uint version)
    {
        return new HandshakeResponse
        {
            Version = version,
            ClusterId = self.Cluster.Value,
            NodeId = self.Id.Value,
            Name = self.Name,
            ClientAddress = self.ClientAddress,
            Stage = self.Stage,
            Incarnation = self.Incarnation,
            Instance = self.Instance,
            PeerAddress = self.PeerAddress,
            Expect = (uint)self.Expect,
            InitialMembers = InitialClusterMember.Of(self.InitialMembers),
            Firm = self.IsFirm,
            UnboundAddresses = [.. self.UnboundAddresses],
            ExpectsSender = self.ExpectsSender,
            Standing = self.Lineage.Standing,
            Ancestors = [.. self.Lineage.Ancestors.Select(cluster => cluster.Value)],
            Successors = [.. self.Lineage.Successors.Select(cluster => cluster.Value)],
            HasQuorum = self.HasQuorum,
            Voters = self.Voters,
            Evicted = [.. self.Evicted.Select(id => id.Value)],
        };
    }

    /// <summary>Validates an untrusted response and returns the node that it describes.</summary>
    /// <exception cref="HandshakeException">The response is a refusal, or is malformed.</exception>
    public static PeerInfo Parse(HandshakeResponse response)
    {
        if (response.Refusal != HandshakeRefusal.None)
        {
            throw HandshakeRules.ToException(response);
        }

        bool isValid =
            NodeName.IsValid(response.Name)
            && response.ClientAddress.Length <= HandshakeRules.MaxClientAddressLength
            && response.PeerAddress.Length <= BootstrapCodec.MaxAddressLength
            && response.Ancestors.Length <= Lineage.MaxClusters
            && response.Successors.Length <= Lineage.MaxClusters
            && response.Expect <= BootstrapCodec.MaxInitialMembers
            && response.InitialMembers.Length <= BootstrapCodec.MaxInitialMembers
            && response.InitialMembers.All(member =>
                NodeName.IsValid(member.Name) && member.PeerAddress.Length is > 0 and <= BootstrapCodec.MaxAddressLength
            )
            && response.InitialMembers.DistinctBy(member => member.Name).Count() == response.InitialMembers.Length;
        if (!isValid)
        {
            throw new HandshakeException("the response has no name, or something in it is too long or duplicated");
        }

        return new PeerInfo
        {
            Name = response.Name,
            Stage = Enum.IsDefined(response.Stage) ? response.Stage : NodeStage.Unknown,
            Incarnation = response.Incarnation,
            Cluster = new ClusterId(response.ClusterId),
            Id = new NodeId(response.NodeId),
            PeerAddress = response.PeerAddress,
            ClientAddress = response.ClientAddress,
            Instance = response.Instance,
            Expect = (int)response.Expect,
            InitialMembers =
                response.InitialMembers.Length == 0
                    ? null
                    : InitialCluster.Create(
                        response.InitialMembers.Select(member => (member.Name, member.PeerAddress))
                    ),
            IsFirm = response.Firm,
            UnboundAddresses = response.UnboundAddresses,
            ExpectsSender = response.ExpectsSender,
            MaxRulesVersion = (RulesVersion)response.MaxRulesVersion,
            Lineage = new Lineage
            {
                Standing = response.Standing,
                Ancestors = [.. response.Ancestors.Select(value => new ClusterId(value))],
                Successors = [.. response.Successors.Select(value => new ClusterId(value))],
            },
            HasQuorum = response.HasQuorum,
            Voters = response.Voters,
            Evicted = [.. response.Evicted.Select(value => new NodeId(value))],
        };
    }
}
