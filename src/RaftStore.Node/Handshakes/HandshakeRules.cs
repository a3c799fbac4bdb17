using RaftStore.Node.Messages;

namespace RaftStore.Node.Handshakes;

/// <summary>This node's identity in handshakes.</summary>
/// <param name="Cluster">The cluster's id; none until the cluster is formed.</param>
/// <param name="Id">This node's id; none until the cluster is formed.</param>
/// <param name="Name">The node's unique name in the cluster.</param>
/// <param name="ClientAddress">The advertised client URL.</param>
/// <param name="PeerAddress">The advertised peer address, host:port.</param>
/// <param name="IsReadReplica">True for a read replica.</param>
public sealed record PeerIdentity(
    ClusterId Cluster,
    NodeId Id,
    string Name,
    string ClientAddress,
    string PeerAddress,
    bool IsReadReplica = false
)
{
    /// <inheritdoc cref="HandshakeResponse.Incarnation"/>
    public ulong Incarnation { get; init; }

    /// <inheritdoc cref="HandshakeRequest.HasOlderCopy"/>
    public bool HasOlderCopy { get; init; }

    /// <summary>
    /// True if this node keeps connections to the member. Read replicas do not connect to each other.
    /// </summary>
    public bool ConnectsTo(Member member) => member.Id != Id && !(IsReadReplica && member.IsReadReplica);
}

/// <summary>Decides whether to accept a handshake. It does no I/O.</summary>
public static class HandshakeRules
{
    /// <summary>
    /// The range of peer protocol versions that this program supports. It is the range of its
    /// <see cref="RulesVersion"/>s, so two builds connect exactly if they can apply the same log.
    /// </summary>
    public const uint MinVersion = (uint)RulesVersion.Oldest;

    /// <inheritdoc cref="MinVersion"/>
    public const uint MaxVersion = (uint)RulesVersion.Latest;

    /// <summary>The longest node name, in characters.</summary>
    public const int MaxNameLength = 64;

    /// <summary>The longest client address, in characters.</summary>
    public const int MaxClientAddressLength = 1024;

    /// <summary>
    /// The longest refusal reason that is shown, in characters. A longer one is left out, because it comes from an
    /// untrusted peer.
    /// </summary>
    public const int MaxReasonLength = 1024;

    /// <summary>Creates the request that opens a channel to a member.</summary>
    public static HandshakeRequest CreateRequest(PeerIdentity self, Member target, PeerChannel channel) =>
        CreateProbe(self) with
        {
            ClusterId = self.Cluster.Value,
            SenderId = self.Id.Value,
            TargetId = target.Id.Value,
            TargetName = target.Name,
            Channel = ToHandshakeChannel(channel),
            IsReadReplica = self.IsReadReplica,
            Incarnation = self.Incarnation,
            HasOlderCopy = self.HasOlderCopy,
        };

    /// <summary>Creates the request that opens the bootstrap channel to another initial member.</summary>
    public static HandshakeRequest CreateBootstrapRequest(PeerIdentity self, string targetName) =>
        CreateProbe(self) with
        {
            TargetName = targetName,
            Channel = HandshakeChannel.Bootstrap,
        };

    /// <summary>Creates a probe: a request for the acceptor's name, stage and cluster.</summary>
    public static HandshakeRequest CreateProbe(PeerIdentity sender) =>
        new()
        {
            MinVersion = MinVersion,
            MaxVersion = MaxVersion,
            ClusterId = sender.Cluster.Value,
            SenderName = sender.Name,
            Channel = HandshakeChannel.Probe,
            ClientAddress = sender.ClientAddress,
            PeerAddress = sender.PeerAddress,
        };

    /// <summary>
    /// Accepts or refuses a handshake request. For an accepted probe, <see cref="Bootstrap.ProbeResponse.Create"/>
    /// builds the full response.
    /// </summary>
    /// <param name="members">The members as of the last applied entry; null while the cluster is forming.</param>
    /// <param name="canBootstrap">
    /// False if this node has no list of initial members yet, and so refuses the bootstrap channel.
    /// </param>
    /// <param name="hasLeader">True if this node knows a leader, so its cluster has a quorum.</param>
    public static HandshakeResponse Respond(
        HandshakeRequest request,
        PeerIdentity self,
        Configuration? members,
        bool canBootstrap = true,
        bool hasLeader = true
    )
    {
        bool isMalformed =
            request.SenderName.Length is 0 or > MaxNameLength
            || request.TargetName.Length > MaxNameLength
            || (request.TargetName.Length == 0 && request.Channel != HandshakeChannel.Probe)
            || request.ClientAddress.Length > MaxClientAddressLength
            || request.PeerAddress.Length > MaxClientAddressLength
            || request.MinVersion > request.MaxVersion;
        if (isMalformed)
        {
            return Refuse(
                self,
                HandshakeRefusal.Malformed,
                "the handshake request has no name, or one that is too long"
            );
        }

        if (request.MaxVersion < MinVersion || request.MinVersion > MaxVersion)
        {
            return Refuse(
                self,
                HandshakeRefusal.Version,
                $"{self.Name} speaks versions {MinVersion} to {MaxVersion} of the peer protocol, {request.SenderName} "
                    + $"speaks {request.MinVersion} to {request.MaxVersion}"
            );
        }

        if (request.Channel == HandshakeChannel.Probe)
        {
            return Accept(request, self);
        }

        if (request.TargetName != self.Name)
        {
            return Refuse(self, HandshakeRefusal.Target, $"this is {self.Name}, not {request.TargetName}");
        }

        if (request.Channel == HandshakeChannel.Bootstrap)
        {
            return canBootstrap
                ? Accept(request, self)
                : Refuse(self, HandshakeRefusal.Forming, $"{self.Name} has no initial members yet");
        }

        if (members is null)
        {
            return Refuse(self, HandshakeRefusal.Forming, $"{self.Name} is still forming its cluster");
        }

        return RespondToMember(request, self, members, hasLeader);
    }

    /// <summary>Checks the response to this node's own handshake request.</summary>
    /// <exception cref="HandshakeException">
    /// The response is a refusal, or does not come from the request's target.
    /// </exception>
    public static void CheckResponse(HandshakeResponse response, HandshakeRequest request)
    {
        if (response.Refusal != HandshakeRefusal.None)
        {
            throw ToException(response);
        }

        bool isExpected =
            response.Name == request.TargetName
            && (
                request.Channel == HandshakeChannel.Bootstrap
                || (response.NodeId == request.TargetId && response.ClusterId == request.ClusterId)
            );
        if (!isExpected)
        {
            throw new HandshakeException(
                $"{response.Name} (id {response.NodeId} in cluster {new ClusterId(response.ClusterId)}) responded instead of {request.TargetName}"
            );
        }

        if (
            response.Version < request.MinVersion
            || response.Version > request.MaxVersion
            || response.ClientAddress.Length > MaxClientAddressLength
        )
        {
            throw new HandshakeException(
                $"{response.Name} responded with version {response.Version} of the peer protocol, which was not offered"
            );
        }
    }

    /// <summary>Describes a refusal from a peer.</summary>
    public static HandshakeException ToException(HandshakeResponse refusal)
    {
        string reason = refusal.Reason.Length <= MaxReasonLength ? refusal.Reason : "";
        string advice =
            refusal.Refusal == HandshakeRefusal.Version ? ". Install the same version of RaftStore on both nodes" : "";
        return new HandshakeException($"refused ({refusal.Refusal}): {reason}{advice}", refusal.Refusal);
    }

    /// <summary>Maps the channel of a member's handshake request to the transport's channel.</summary>
    public static PeerChannel ToChannel(HandshakeChannel channel) =>
        channel switch
        {
            HandshakeChannel.Control => PeerChannel.Control,
            HandshakeChannel.Bulk => PeerChannel.Bulk,
            HandshakeChannel.Snapshot => PeerChannel.Snapshot,
            _ => throw new ArgumentOutOfRangeException(nameof(channel), channel, "Not a member's channel."),
        };

    /// <summary>Refuses a node that has a valid certificate but is not on any member list.</summary>
    public static HandshakeResponse RefuseUnlisted(HandshakeRequest request, PeerIdentity self) =>
        Refuse(
            self,
            HandshakeRefusal.Sender,
            $"neither {self.Name} nor any member that it reaches lists {request.SenderName}. If that node really "
                + $"joined while {self.Name} was away, start one of the older members, or restart {self.Name} with "
                + $"--peer-trust and the name in that node's certificate"
        );

    /// <summary>
    /// Creates a refusal. The refusal reveals only this node's name, because the sender is not trusted.
    /// </summary>
    public static HandshakeResponse Refuse(PeerIdentity self, HandshakeRefusal refusal, string reason) =>
        new()
        {
            Refusal = refusal,
            Reason = reason,
            Name = self.Name,
        };

    private static HandshakeResponse RespondToMember(
        HandshakeRequest request,
        PeerIdentity self,
        Configuration members,
        bool hasLeader
    )
    {
        if (request.ClusterId != self.Cluster.Value)
        {
            return Refuse(
                self,
                HandshakeRefusal.Cluster,
                $"{self.Name} belongs to cluster {self.Cluster}, not to {new ClusterId(request.ClusterId)}"
            );
        }

        if (request.TargetId != self.Id.Value)
        {
            return Refuse(self, HandshakeRefusal.Target, $"the id of {self.Name} is {self.Id}, not {request.TargetId}");
        }

        NodeId senderId = new(request.SenderId);
        if (members.Evicted.Contains(senderId))
        {
            // Without a quorum, the sender could not join again, and a recovery may need its data where it is.
            string evicted =
                $"{request.SenderName} (id {senderId}) stayed dead, and was removed from cluster {self.Cluster}";
            return hasLeader
                ? Refuse(self, HandshakeRefusal.Evicted, evicted)
                : Refuse(self, HandshakeRefusal.Busy, $"{evicted}. It can join again once that has a quorum");
        }

        if (members.WasRemoved(senderId))
        {
            return Refuse(
                self,
                HandshakeRefusal.Removed,
                $"{request.SenderName} (id {senderId}) was removed from cluster {self.Cluster}"
            );
        }

        // An unknown sender with the right cluster id may be a new member that this node has not learned about yet, or
        // not by its name.
        Member? sender = members.Find(senderId);
        if (
            senderId.IsNone
            || senderId == self.Id
            || (sender is { IsNameless: false } && sender.Name != request.SenderName)
        )
        {
            return Refuse(
                self,
                HandshakeRefusal.Sender,
                $"cluster {self.Cluster} has no other member {request.SenderName} with the id {request.SenderId}"
            );
        }

        // A node accepts only a few connections from senders that are not in its member list. Refuse unknown read
        // replicas, so that those few connections stay available for a leader that this node does not know yet.
        if (sender is null && request.IsReadReplica)
        {
            return Refuse(
                self,
                HandshakeRefusal.Forming,
                $"{self.Name} has not applied the entry that adds {request.SenderName} yet"
            );
        }

        return request.Channel is HandshakeChannel.Control or HandshakeChannel.Bulk or HandshakeChannel.Snapshot
            ? Accept(request, self)
            : Refuse(self, HandshakeRefusal.Malformed, $"there is no channel {(int)request.Channel}");
    }

    private static HandshakeResponse Accept(HandshakeRequest request, PeerIdentity self) =>
        new()
        {
            Version = Math.Min(request.MaxVersion, MaxVersion),
            ClusterId = self.Cluster.Value,
            NodeId = self.Id.Value,
            Name = self.Name,
            ClientAddress = self.ClientAddress,
            Incarnation = self.Incarnation,
        };

    private static HandshakeChannel ToHandshakeChannel(PeerChannel channel) =>
        channel switch
        {
            PeerChannel.Control => HandshakeChannel.Control,
            PeerChannel.Bulk => HandshakeChannel.Bulk,
            PeerChannel.Snapshot => HandshakeChannel.Snapshot,
            _ => throw new ArgumentOutOfRangeException(nameof(channel), channel, "Not a channel."),
        };
}

/// <summary>
/// The remote end of a connection is not the expected node, or violates the protocol. The connection is closed, but the
/// node keeps running.
/// </summary>
/// <param name="refusal">The peer's reason for refusing the handshake, if it refused.</param>
public sealed class HandshakeException(string message, HandshakeRefusal refusal = HandshakeRefusal.None)
    : Exception(message)
{
    /// <summary>The peer's reason for refusing the handshake; none if this node aborted the handshake itself.</summary>
    public HandshakeRefusal Refusal { get; } = refusal;
}
