using RaftStore.Raft;
using RaftStore.Raft.Membership;

namespace RaftStore.Node.Messages;

/// <summary>A change to the cluster. The leader carries it out, except for a repair. One of the types below.</summary>
internal abstract record AdminAction;

/// <summary>Changes the members.</summary>
internal sealed record ChangeMembership(MembershipChange Change) : AdminAction;

/// <summary>Transfers leadership.</summary>
internal sealed record TransferLeadership(NodeId Target) : AdminAction;

/// <summary>Repairs the state of a quarantined member, which does this itself.</summary>
internal sealed record RepairState(NodeId Member, bool Trusts) : AdminAction;

/// <summary>Asks the leader of that term to carry out an action, or the member itself if it is a repair.</summary>
/// <param name="TimeoutMs">How long the sender waits for the response, in milliseconds.</param>
/// <param name="IsRepeated">True if the leader of an earlier term was asked too, and may have done it.</param>
internal sealed record AdminRequest(NodeId From, NodeId To, long Term, ulong Id, long TimeoutMs, bool IsRepeated, AdminAction Action)
    : PeerRpcRequest(From, To, Term, Id);

/// <summary>The response to that request. It has no outcome if the receiver is not responsible and did nothing.</summary>
internal sealed record AdminResponse(NodeId From, NodeId To, long Term, ulong Id, AdminOutcome? Outcome) : PeerRpcResponse(From, To, Term, Id);
