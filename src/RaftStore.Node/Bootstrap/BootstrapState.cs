using RaftStore.Node.Messages;

namespace RaftStore.Node.Bootstrap;

/// <summary>
/// Tracks a node from its start until it belongs to a cluster. This class decides what the node does after each round
/// of discovery, and responds to probes. The class does no I/O and reads no clock: the caller writes the identities,
/// and sends the messages and join requests. Thread-safe.
/// </summary>
public sealed class BootstrapState
{
    private readonly Lock _gate = new();
    private readonly PeerInfo _self;
    private readonly PeerDiscovery? _discovery;

    // The following fields are protected by _gate.
    private Configuration? _initialMembers;
    private NodeIdentity? _identity;
    private bool _joins;
    private ulong _instance;

    // The response to every probe once this node is a member.
    private PeerInfo? _member;

    /// <summary>Initializes the state from the identity on disk.</summary>
    /// <param name="self">The node's name, incarnation and addresses.</param>
    /// <param name="discovery">DNS discovery; null if the initial members or a cluster to join are configured.</param>
    /// <param name="identity">The identity on disk; null if the disk is empty.</param>
    /// <param name="configured">The configured list of initial members; null for none.</param>
    public BootstrapState(PeerInfo self, PeerDiscovery? discovery, NodeIdentity? identity, Configuration? configured)
    {
        _self = self;
        _discovery = discovery;
        _identity = identity;

        // A formed node still responds to initial members that were offline. A node that restarted during bootstrap
        // continues with the member list on its disk.
        bool hasOwnList = identity is not null && (identity.State == BootstrapPhase.Formed || discovery is not null);
        _initialMembers = hasOwnList ? ListOf(identity!) : configured;
        if (identity is { State: BootstrapPhase.Forming })
        {
            discovery?.Pin(_initialMembers!);
        }
    }

    /// <summary>The initial members that this node bootstraps with; null if it has none.</summary>
    public Configuration? InitialMembers
    {
        get
        {
            lock (_gate)
            {
                return _initialMembers;
            }
        }
    }

    /// <summary>
    /// Describes this node to the sender of a probe. During discovery, this method also records the sender as a
    /// candidate.
    /// </summary>
    /// <param name="senderAddress">The sender's advertised peer address; may be empty.</param>
    public PeerInfo RespondToProbe(string sender, string senderAddress, long nowMs)
    {
        lock (_gate)
        {
            if (_member is not null)
            {
                return _member;
            }

            if (_joins)
            {
                return _self with { Stage = NodeStage.Joining, Instance = _instance };
            }

            if (_discovery is not null && _identity is null)
            {
                (Configuration? choice, bool isFirm) = _discovery.RespondToProbe(sender, senderAddress, nowMs);
                return _self with
                {
                    Stage = NodeStage.Discovering,
                    Expect = _discovery.Expect,
                    InitialMembers = choice,
                    IsFirm = isFirm,
                };
            }

            return _initialMembers is null
                ? _self
                : _self with
                {
                    Stage = NodeStage.Forming,
                    InitialMembers = _initialMembers,
                    IsFirm = true,
                };
        }
    }

    /// <summary>Decides what to do after a round of discovery.</summary>
    public BootstrapTransition Handle(DiscoveryStep step)
    {
        lock (_gate)
        {
            switch (step.Action)
            {
                case DiscoveryAction.Bootstrap when _initialMembers is null:
                    _initialMembers = step.InitialMembers;
                    return BootstrapTransition.Start;
                case DiscoveryAction.Release:
                    return BootstrapTransition.Abort;
                case DiscoveryAction.Join when !_joins:
                    return BootstrapTransition.Join;
                case DiscoveryAction.Bootstrap or DiscoveryAction.Join or DiscoveryAction.Wait:
                    return BootstrapTransition.None;
                default:
                    throw new InvalidOperationException($"Unknown discovery action {step.Action}.");
            }
        }
    }

    /// <summary>
    /// Call this after <see cref="BootstrapTransition.Abort"/>, once the bootstrap protocol has stopped writing to
    /// disk. This node forgets its list of initial members, unless the list is already on disk.
    /// </summary>
    public void BootstrapAborted()
    {
        lock (_gate)
        {
            _initialMembers = null;
            if (_identity is { State: BootstrapPhase.Forming })
            {
                _discovery?.Pin(_identity.InitialMembers);
            }
        }
    }

    /// <summary>Call this once the bootstrap protocol has made the identity durable.</summary>
    public void IdentityWritten(NodeIdentity identity)
    {
        lock (_gate)
        {
            _identity = identity;
            _discovery?.Pin(identity.InitialMembers);
        }
    }

    /// <summary>Call this when this node starts asking a cluster to add it.</summary>
    /// <param name="instance">The instance id of this node's data directory.</param>
    public void Joining(ulong instance)
    {
        lock (_gate)
        {
            _joins = true;
            _instance = instance;
        }
    }

    /// <summary>Call this once this node is a member of a formed cluster.</summary>
    public void BecameMember(ClusterId cluster, NodeId id)
    {
        lock (_gate)
        {
            _member = _self with { Stage = NodeStage.Formed, Cluster = cluster, Id = id };
        }
    }

    /// <summary>
    /// The list with which a member responds to initial members. To keep it short, it omits all read replicas except
    /// the member itself. That one is not marked as a read replica, because bootstrap messages cannot carry the flag.
    /// </summary>
    public static Configuration ListOf(NodeIdentity identity) =>
        new(
            identity
                .InitialMembers.Members.Where(member => !member.IsReadReplica || member.Id == identity.Node)
                .Select(member => member with { IsReadReplica = false })
        );
}

/// <summary>What the caller of <see cref="BootstrapState.Handle"/> must do next.</summary>
public enum BootstrapTransition
{
    /// <summary>
    /// Start the next round. A node that is joining a cluster should also try any new addresses that discovery has
    /// found.
    /// </summary>
    None,

    /// <summary>Start the bootstrap protocol with <see cref="BootstrapState.InitialMembers"/>.</summary>
    Start,

    /// <summary>Stop the bootstrap protocol, then call <see cref="BootstrapState.BootstrapAborted"/>.</summary>
    Abort,

    /// <summary>Ask the cluster to add this node, and call <see cref="BootstrapState.Joining"/>.</summary>
    Join,
}
