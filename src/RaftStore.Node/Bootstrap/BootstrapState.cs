using RaftStore.Node.Messages;
using RaftStore.Raft;
using RaftStore.Raft.Membership;
using RaftStore.Storage;

namespace RaftStore.Node.Bootstrap;

/// <summary>Tracks a node from its start until it belongs to a cluster. It decides what follows from the disk and from each step of the search, and
/// how the node introduces itself meanwhile. It does no I/O and reads no clock; its caller writes identities, carries messages and asks to join.</summary>
public sealed class BootstrapState
{
    private readonly Lock _gate = new();
    private readonly PeerInfo _self;
    private readonly PeerDiscovery? _discovery;

    // Under _gate.
    private Configuration? _initialMembers;
    private NodeIdentity? _identity;
    private bool _joins;
    private ulong _instance;
    private PeerInfo? _member;

    /// <summary>Starts from what is on disk.</summary>
    /// <param name="self">The node's name, life and addresses.</param>
    /// <param name="discovery">Its search; null for a node that was given a list of initial members or a cluster to join.</param>
    /// <param name="identity">The identity on disk; null if the disk is empty.</param>
    /// <param name="configured">The configured list of initial members; null for none.</param>
    public BootstrapState(PeerInfo self, PeerDiscovery? discovery, NodeIdentity? identity, Configuration? configured)
    {
        _self = self;
        _discovery = discovery;
        _identity = identity;

        // A formed node answers initial members that were away. A forming one continues with the list on its disk.
        bool hasOwnList = identity is not null && (identity.State == BootstrapPhase.Formed || discovery is not null);
        _initialMembers = hasOwnList ? new Configuration(identity!.InitialMembers.Members) : configured;
        if (identity is { State: BootstrapPhase.Forming })
        {
            discovery?.Pin(_initialMembers!);
        }
    }

    /// <summary>The list with which initial members are answered; null for none.</summary>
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

    /// <summary>How this node introduces itself to one that asks on the peer port. A node that searches knows the sender from now on.</summary>
    /// <param name="sender">The sender's name.</param>
    /// <param name="senderAddress">The sender's peer address as it gives it; may be empty.</param>
    /// <param name="nowMs">The monotonic time.</param>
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
                return _self with { Stage = NodeStage.Discovering, Expect = _discovery.Expect, InitialMembers = choice, IsFirm = isFirm };
            }

            return _initialMembers is null ? _self : _self with { Stage = NodeStage.Forming, InitialMembers = _initialMembers, IsFirm = true };
        }
    }

    /// <summary>Decides what to do after a step of the search.</summary>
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
                    throw new InvalidOperationException($"The search asks for the unknown action {step.Action}.");
            }
        }
    }

    /// <summary>Call this once the bootstrap has ended, as <see cref="BootstrapTransition.Abort"/> asked, and can write nothing more to disk. Its list is
    /// dropped, unless it has reached the disk and so is this node's list forever.</summary>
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

    /// <summary>Call this once the bootstrap has made that identity durable.</summary>
    public void IdentityWritten(NodeIdentity identity)
    {
        lock (_gate)
        {
            _identity = identity;
            _discovery?.Pin(identity.InitialMembers);
        }
    }

    /// <summary>Call this when this node starts asking a cluster to add it.</summary>
    /// <param name="instance">The number of its data directory.</param>
    public void Joining(ulong instance)
    {
        lock (_gate)
        {
            _joins = true;
            _instance = instance;
        }
    }

    /// <summary>Call this once this node is that member.</summary>
    public void BecameMember(ClusterId cluster, NodeId id)
    {
        lock (_gate)
        {
            _member = _self with { Stage = NodeStage.Formed, Cluster = cluster, Id = id };
        }
    }
}

/// <summary>What a searching node has to do next.</summary>
public enum BootstrapTransition
{
    /// <summary>Start the next round. A node that is joining may have new addresses to ask.</summary>
    None,

    /// <summary>Start forming the cluster of <see cref="BootstrapState.InitialMembers"/>.</summary>
    Start,

    /// <summary>End the current formation, then call <see cref="BootstrapState.BootstrapAborted"/>.</summary>
    Abort,

    /// <summary>Ask the cluster to add this node, and call <see cref="BootstrapState.Joining"/>.</summary>
    Join,
}
