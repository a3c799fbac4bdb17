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
    private readonly PeerDiscovery? _search;

    // Under _gate.
    private Configuration? _founders;
    private NodeIdentity? _identity;
    private bool _joins;
    private ulong _instance;
    private PeerInfo? _member;

    /// <summary>Starts from what is on disk.</summary>
    /// <param name="self">The node's name, life and addresses.</param>
    /// <param name="search">Its search; null for a node that was given a list of founders or a cluster to join.</param>
    /// <param name="identity">The identity on disk; null if the disk is empty.</param>
    /// <param name="given">The configured list of founders; null for none.</param>
    public BootstrapState(PeerInfo self, PeerDiscovery? search, NodeIdentity? identity, Configuration? given)
    {
        _self = self;
        _search = search;
        _identity = identity;

        // A formed node answers founders that were away. A forming one continues with the list on its disk.
        bool hasOwnList = identity is not null && (identity.State == BootstrapPhase.Formed || search is not null);
        _founders = hasOwnList ? new Configuration(identity!.InitialMembers.Members) : given;
        if (identity is { State: BootstrapPhase.Forming })
        {
            search?.Fix(_founders!);
        }
    }

    /// <summary>The list with which founders are answered; null for none.</summary>
    public Configuration? InitialMembers
    {
        get
        {
            lock (_gate)
            {
                return _founders;
            }
        }
    }

    /// <summary>How this node introduces itself to one that asks on the peer port. A node that searches knows the asker from now on.</summary>
    /// <param name="asker">The asker's name.</param>
    /// <param name="askersAddress">The asker's peer address as it gives it; may be empty.</param>
    /// <param name="nowMs">The monotonic time.</param>
    public PeerInfo RespondToProbe(string asker, string askersAddress, long nowMs)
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

            if (_search is not null && _identity is null)
            {
                (Configuration? choice, bool isFirm) = _search.Answer(asker, askersAddress, nowMs);
                return _self with { Stage = NodeStage.Discovering, Expect = _search.Expect, InitialMembers = choice, IsFirm = isFirm };
            }

            return _founders is null ? _self : _self with { Stage = NodeStage.Forming, InitialMembers = _founders, IsFirm = true };
        }
    }

    /// <summary>Decides what to do after a step of the search.</summary>
    public BootstrapTransition Handle(DiscoveryStep step)
    {
        lock (_gate)
        {
            switch (step.Action)
            {
                case DiscoveryAction.Bootstrap when _founders is null:
                    _founders = step.InitialMembers;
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

    /// <summary>Call this once the formation has ended, as <see cref="BootstrapTransition.Abort"/> asked, and can write nothing more to disk. Its list is
    /// dropped, unless it has reached the disk and so is this node's list forever.</summary>
    public void BootstrapAborted()
    {
        lock (_gate)
        {
            _founders = null;
            if (_identity is { State: BootstrapPhase.Forming })
            {
                _search?.Fix(_identity.InitialMembers);
            }
        }
    }

    /// <summary>Call this once the formation has made that identity durable.</summary>
    public void IdentityWritten(NodeIdentity identity)
    {
        lock (_gate)
        {
            _identity = identity;
            _search?.Fix(identity.InitialMembers);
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
