using RaftStore.Node.Handshakes;
using RaftStore.Node.Messages;
using RaftStore.Raft;

namespace RaftStore.Node.Bootstrap;

/// <summary>How a node introduces itself in the answer to an inquiry on its peer port.</summary>
public static class ProbeResponse
{
    /// <summary>Makes the answer.</summary>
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
            UnservedAddresses = [.. self.UnservedAddresses],
            ExpectsSender = self.ExpectsSender,
        };
    }

    /// <summary>Reads an answer.</summary>
    /// <exception cref="HandshakeException">It is a refusal, or malformed.</exception>
    public static PeerInfo Parse(HandshakeResponse welcome)
    {
        if (welcome.Refusal != HandshakeRefusal.None)
        {
            throw new HandshakeException($"refused ({welcome.Refusal}): {(welcome.Reason.Length <= HandshakeRules.MaxReasonLength ? welcome.Reason : "")}",
                welcome.Refusal);
        }

        bool isSane = NodeName.IsValid(welcome.Name)
            && welcome.ClientAddress.Length <= HandshakeRules.MaxClientAddressLength
            && welcome.PeerAddress.Length <= BootstrapCodec.MaxAddressLength
            && welcome.Expect <= BootstrapCodec.MaxInitialMembers
            && welcome.InitialMembers.Length <= BootstrapCodec.MaxInitialMembers
            && welcome.InitialMembers.All(founder => NodeName.IsValid(founder.Name) && founder.PeerAddress.Length is > 0 and <= BootstrapCodec.MaxAddressLength)
            && welcome.InitialMembers.Select(founder => founder.Name).Distinct(StringComparer.Ordinal).Count() == welcome.InitialMembers.Length;
        if (!isSane)
        {
            throw new HandshakeException("the answer has no name, or something in it is too long or duplicated");
        }

        return new PeerInfo
        {
            Name = welcome.Name,
            Stage = Enum.IsDefined(welcome.Stage) ? welcome.Stage : NodeStage.Unknown,
            Incarnation = welcome.Incarnation,
            Cluster = new ClusterId(welcome.ClusterId),
            Id = new NodeId(welcome.NodeId),
            PeerAddress = welcome.PeerAddress,
            ClientAddress = welcome.ClientAddress,
            Instance = welcome.Instance,
            Expect = (int)welcome.Expect,
            InitialMembers = welcome.InitialMembers.Length == 0 ? null : InitialCluster.Create(welcome.InitialMembers.Select(founder => (founder.Name, founder.PeerAddress))),
            IsFirm = welcome.Firm,
            UnservedAddresses = welcome.UnservedAddresses,
            ExpectsSender = welcome.ExpectsSender,
        };
    }
}
