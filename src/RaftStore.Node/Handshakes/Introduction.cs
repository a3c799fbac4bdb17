using RaftStore.Node.Bootstrap;
using RaftStore.Raft;

namespace RaftStore.Node.Handshakes;

/// <summary>How a node introduces itself in the answer to an inquiry on its peer port.</summary>
public static class Introduction
{
    /// <summary>Makes the answer.</summary>
    public static HandshakeResponse Describe(PeerInfo self, uint version)
    {
        return new HandshakeResponse
        {
            Version = version,
            ClusterId = self.Cluster.Value,
            NodeId = self.Id.Value,
            Name = self.Name,
            ClientAddress = self.ClientAddress,
            Stage = ToWire(self.Stage),
            Life = self.Life,
            Instance = self.Instance,
            PeerAddress = self.PeerAddress,
            Expect = (uint)self.Expect,
            Founders = InitialClusterMember.Of(self.Founders),
            Firm = self.IsFirm,
            UnservedAddresses = [.. self.UnservedAddresses],
            ExpectsAsker = self.ExpectsAsker,
        };
    }

    /// <summary>Reads an answer.</summary>
    /// <exception cref="HandshakeException">It is a refusal, or malformed.</exception>
    public static PeerInfo Read(HandshakeResponse welcome)
    {
        if (welcome.Refusal != HelloRefusal.None)
        {
            throw new HandshakeException($"refused ({welcome.Refusal}): {(welcome.Reason.Length <= HandshakeRules.MaxReasonLength ? welcome.Reason : "")}",
                welcome.Refusal);
        }

        bool isSane = NodeName.IsValid(welcome.Name)
            && welcome.ClientAddress.Length <= HandshakeRules.MaxClientAddressLength
            && welcome.PeerAddress.Length <= BootstrapCodec.MaxAddressLength
            && welcome.Expect <= BootstrapCodec.MaxFounders
            && welcome.Founders.Length <= BootstrapCodec.MaxFounders
            && welcome.Founders.All(founder => NodeName.IsValid(founder.Name) && founder.PeerAddress.Length is > 0 and <= BootstrapCodec.MaxAddressLength)
            && welcome.Founders.Select(founder => founder.Name).Distinct(StringComparer.Ordinal).Count() == welcome.Founders.Length;
        if (!isSane)
        {
            throw new HandshakeException("the answer has no name, or something in it is too long or duplicated");
        }

        return new PeerInfo
        {
            Name = welcome.Name,
            Stage = FromWire(welcome.Stage),
            Life = welcome.Life,
            Cluster = new ClusterId(welcome.ClusterId),
            Id = new NodeId(welcome.NodeId),
            PeerAddress = welcome.PeerAddress,
            ClientAddress = welcome.ClientAddress,
            Instance = welcome.Instance,
            Expect = (int)welcome.Expect,
            Founders = welcome.Founders.Length == 0 ? null : InitialCluster.Create(welcome.Founders.Select(founder => (founder.Name, founder.PeerAddress))),
            IsFirm = welcome.Firm,
            UnservedAddresses = welcome.UnservedAddresses,
            ExpectsAsker = welcome.ExpectsAsker,
        };
    }

    private static HelloStage ToWire(NodeStage stage) => stage switch
    {
        NodeStage.Joining => HelloStage.Joining,
        NodeStage.Searching => HelloStage.Searching,
        NodeStage.Forming => HelloStage.Forming,
        NodeStage.Formed => HelloStage.Formed,
        _ => HelloStage.Unspecified,
    };

    private static NodeStage FromWire(HelloStage stage) => stage switch
    {
        HelloStage.Joining => NodeStage.Joining,
        HelloStage.Searching => NodeStage.Searching,
        HelloStage.Forming => NodeStage.Forming,
        HelloStage.Formed => NodeStage.Formed,
        _ => NodeStage.Unknown,
    };
}
