using RaftStore.Node.Bootstrap;
using RaftStore.Raft;
using RaftStore.Raft.Membership;

namespace RaftStore.Node.Handshakes;

/// <summary>This node's identity in handshakes.</summary>
/// <param name="Cluster">None while it is forming.</param>
/// <param name="Id">None while it is forming.</param>
/// <param name="Name">Its name.</param>
/// <param name="ClientAddress">Its client URL.</param>
/// <param name="PeerAddress">Its peer address, host:port.</param>
public sealed record PeerIdentity(ClusterId Cluster, NodeId Id, string Name, string ClientAddress, string PeerAddress);

/// <summary>Decides whether to accept a handshake. It does no I/O.</summary>
public static class HandshakeRules
{
    /// <summary>The versions of the peer protocol that this program supports. Each release also supports the previous version, so that a cluster can
    /// be upgraded node by node.</summary>
    public const uint MinVersion = 1;

    /// <inheritdoc cref="MinVersion"/>
    public const uint MaxVersion = 1;

    /// <summary>The longest client address, in characters.</summary>
    public const int MaxClientAddressLength = 1024;

    /// <summary>The longest reason of a refusal that is shown, in characters, because a stranger may have written it.</summary>
    public const int MaxReasonLength = 1024;

    /// <summary>The hello for a member, on one of its channels.</summary>
    public static HandshakeRequest MakeHello(PeerIdentity self, Member target, PeerChannel channel) => new()
    {
        MinVersion = MinVersion,
        MaxVersion = MaxVersion,
        ClusterId = self.Cluster.Value,
        SenderId = self.Id.Value,
        SenderName = self.Name,
        TargetId = target.Id.Value,
        TargetName = target.Name,
        Channel = ToHello(channel),
        ClientAddress = self.ClientAddress,
        PeerAddress = self.PeerAddress,
    };

    /// <summary>The hello from one founder to another.</summary>
    public static HandshakeRequest MakeFormationHello(PeerIdentity self, string targetName) => new()
    {
        MinVersion = MinVersion,
        MaxVersion = MaxVersion,
        SenderName = self.Name,
        TargetName = targetName,
        Channel = HelloChannel.Formation,
        ClientAddress = self.ClientAddress,
        PeerAddress = self.PeerAddress,
    };

    /// <summary>The hello that asks who is there.</summary>
    public static HandshakeRequest MakeInquiry(PeerIdentity asker) => new()
    {
        MinVersion = MinVersion,
        MaxVersion = MaxVersion,
        SenderName = asker.Name,
        Channel = HelloChannel.Inquiry,
        ClientAddress = asker.ClientAddress,
        PeerAddress = asker.PeerAddress,
    };

    /// <summary>Answers a hello. For an inquiry, it only decides whether to answer; <see cref="Introduction.Describe"/> makes that answer.</summary>
    /// <param name="hello">The hello from the other side.</param>
    /// <param name="self">This node.</param>
    /// <param name="members">The members as of the last applied entry; null while the cluster is forming.</param>
    /// <param name="canForm">Whether this node has a list of founders with which to answer another founder.</param>
    public static HandshakeResponse Judge(HandshakeRequest hello, PeerIdentity self, Configuration? members, bool canForm = true)
    {
        bool isMalformed = hello.SenderName.Length is 0 or > BootstrapCodec.MaxNameLength || hello.TargetName.Length > BootstrapCodec.MaxNameLength
            || (hello.TargetName.Length == 0 && hello.Channel != HelloChannel.Inquiry)
            || hello.ClientAddress.Length > MaxClientAddressLength || hello.PeerAddress.Length > MaxClientAddressLength || hello.MinVersion > hello.MaxVersion;
        if (isMalformed)
        {
            return Refuse(self, HelloRefusal.Malformed, "the hello has no name, or one that is too long");
        }

        if (hello.MaxVersion < MinVersion || hello.MinVersion > MaxVersion)
        {
            return Refuse(self, HelloRefusal.Version,
                $"{self.Name} speaks versions {MinVersion} to {MaxVersion} of the peer protocol, {hello.SenderName} speaks {hello.MinVersion} to "
                + $"{hello.MaxVersion}");
        }

        if (hello.Channel == HelloChannel.Inquiry)
        {
            return Accept(hello, self);
        }

        if (!string.Equals(hello.TargetName, self.Name, StringComparison.Ordinal))
        {
            return Refuse(self, HelloRefusal.Target, $"this is {self.Name}, not {hello.TargetName}");
        }

        if (hello.Channel == HelloChannel.Formation)
        {
            return canForm ? Accept(hello, self) : Refuse(self, HelloRefusal.Forming, $"{self.Name} has no founders yet");
        }

        if (members is null)
        {
            return Refuse(self, HelloRefusal.Forming, $"{self.Name} is still forming its cluster");
        }

        return JudgeMember(hello, self, members);
    }

    /// <summary>Checks the answer to this node's own hello.</summary>
    /// <exception cref="HandshakeException">It is a refusal, or does not come from the node that the hello was for.</exception>
    public static void CheckWelcome(HandshakeResponse welcome, HandshakeRequest hello)
    {
        if (welcome.Refusal != HelloRefusal.None)
        {
            string reason = welcome.Reason.Length <= MaxReasonLength ? welcome.Reason : "";
            throw new HandshakeException($"refused ({welcome.Refusal}): {reason}", welcome.Refusal);
        }

        bool isMeant = string.Equals(welcome.Name, hello.TargetName, StringComparison.Ordinal)
            && (hello.Channel == HelloChannel.Formation || (welcome.NodeId == hello.TargetId && welcome.ClusterId == hello.ClusterId));
        if (!isMeant)
        {
            throw new HandshakeException(
                $"{welcome.Name} (id {welcome.NodeId} in cluster {new ClusterId(welcome.ClusterId)}) answered instead of {hello.TargetName}");
        }

        if (welcome.Version < hello.MinVersion || welcome.Version > hello.MaxVersion || welcome.ClientAddress.Length > MaxClientAddressLength)
        {
            throw new HandshakeException($"{welcome.Name} answered with version {welcome.Version} of the peer protocol, which was not offered");
        }
    }

    /// <summary>The channel in a member's hello.</summary>
    public static PeerChannel ToChannel(HelloChannel channel) => channel switch
    {
        HelloChannel.Control => PeerChannel.Control,
        HelloChannel.Bulk => PeerChannel.Bulk,
        HelloChannel.Snapshot => PeerChannel.Snapshot,
        _ => throw new ArgumentOutOfRangeException(nameof(channel), channel, "Not a member's channel."),
    };

    /// <summary>The answer to a node with a certificate that is on no member list.</summary>
    public static HandshakeResponse RefuseUnlisted(HandshakeRequest hello, PeerIdentity self) => Refuse(self, HelloRefusal.Sender,
        $"neither {self.Name} nor any member that it reaches lists {hello.SenderName}. If that node really joined while {self.Name} was away, start one of "
        + $"the older members, or restart {self.Name} with --peer-trust and the name in that node's certificate");

    private static HandshakeResponse JudgeMember(HandshakeRequest hello, PeerIdentity self, Configuration members)
    {
        if (hello.ClusterId != self.Cluster.Value)
        {
            return Refuse(self, HelloRefusal.Cluster, $"{self.Name} belongs to cluster {self.Cluster}, not to {new ClusterId(hello.ClusterId)}");
        }

        if (hello.TargetId != self.Id.Value)
        {
            return Refuse(self, HelloRefusal.Target, $"the id of {self.Name} is {self.Id}, not {hello.TargetId}");
        }

        NodeId senderId = new(hello.SenderId);
        if (members.WasRemoved(senderId))
        {
            return Refuse(self, HelloRefusal.Removed, $"{hello.SenderName} (id {senderId}) was removed from cluster {self.Cluster}");
        }

        // An unknown sender that has the right cluster id and knows this node may have been added by entries that this node does not have yet.
        Member? sender = members.Find(senderId);
        if (senderId.IsNone || senderId == self.Id || (sender is not null && !string.Equals(sender.Name, hello.SenderName, StringComparison.Ordinal)))
        {
            return Refuse(self, HelloRefusal.Sender, $"cluster {self.Cluster} has no other member {hello.SenderName} with the id {hello.SenderId}");
        }

        return hello.Channel is HelloChannel.Control or HelloChannel.Bulk or HelloChannel.Snapshot
            ? Accept(hello, self)
            : Refuse(self, HelloRefusal.Malformed, $"there is no channel {(int)hello.Channel}");
    }

    private static HandshakeResponse Accept(HandshakeRequest hello, PeerIdentity self) => new()
    {
        Version = Math.Min(hello.MaxVersion, MaxVersion),
        ClusterId = self.Cluster.Value,
        NodeId = self.Id.Value,
        Name = self.Name,
        ClientAddress = self.ClientAddress,
    };

    /// <summary>A refusal reveals only this node's name, because anybody may have asked.</summary>
    private static HandshakeResponse Refuse(PeerIdentity self, HelloRefusal refusal, string reason) => new() { Refusal = refusal, Reason = reason, Name = self.Name };

    private static HelloChannel ToHello(PeerChannel channel) => channel switch
    {
        PeerChannel.Control => HelloChannel.Control,
        PeerChannel.Bulk => HelloChannel.Bulk,
        PeerChannel.Snapshot => HelloChannel.Snapshot,
        _ => throw new ArgumentOutOfRangeException(nameof(channel), channel, "Not a channel."),
    };
}
