namespace RaftStore.Node.Messages;

/// <summary>A membership change or a leadership transfer.</summary>
internal abstract record AdminAction;

internal sealed record MembershipAction(MembershipChange Change) : AdminAction;

internal sealed record TransferAction(NodeId Target) : AdminAction;

/// <summary>Asks the leader of the given term to execute an action.</summary>
/// <param name="TimeoutMs">How long the sender waits for the response, in milliseconds.</param>
/// <param name="IsRepeated">
/// True if the request is a retry, and the leader of an earlier term may have executed it.
/// </param>
internal sealed record AdminRequest(
    NodeId From,
    NodeId To,
    long Term,
    ulong Id,
    long TimeoutMs,
    bool IsRepeated,
    AdminAction Action
) : PeerRpcRequest(From, To, Term, Id);

/// <summary>
/// The response to an <see cref="AdminRequest"/>. The outcome is null if the request went to the wrong node, which did
/// nothing.
/// </summary>
internal sealed record AdminResponse(NodeId From, NodeId To, long Term, ulong Id, AdminOutcome? Outcome)
    : PeerRpcResponse(From, To, Term, Id);
