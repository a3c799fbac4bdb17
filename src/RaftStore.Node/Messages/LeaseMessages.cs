namespace RaftStore.Node.Messages;

/// <summary>Asks the leader of the given term about leases.</summary>
/// <param name="Leases">The ids, from 1 to <see cref="RenewLeasesCommand.MaxCount"/> of them.</param>
/// <param name="Renews">True to renew them in memory first.</param>
internal sealed record LeaseRequest(NodeId From, NodeId To, long Term, ulong Id, long[] Leases, bool Renews)
    : PeerRpcRequest(From, To, Term, Id);

/// <summary>The response to a <see cref="LeaseRequest"/>.</summary>
/// <param name="Leases">
/// One element for each requested lease; none if the sender does not lead in the request's term.
/// </param>
internal sealed record LeaseResponse(NodeId From, NodeId To, long Term, ulong Id, LeaseTime[] Leases)
    : PeerRpcResponse(From, To, Term, Id);
