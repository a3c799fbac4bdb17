namespace RaftStore.Node.Messages;

/// <summary>A request to another member that gets one response.</summary>
/// <param name="Id">The sender's id for the request. Ids are never reused.</param>
internal abstract record PeerRpcRequest(NodeId From, NodeId To, long Term, ulong Id) : Message(From, To, Term);

/// <summary>The response to the request with the same id.</summary>
internal abstract record PeerRpcResponse(NodeId From, NodeId To, long Term, ulong Id) : Message(From, To, Term);
