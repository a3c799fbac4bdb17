namespace RaftStore.Client;

/// <summary>The cluster that a client uses, and how far the client has seen that cluster's history.</summary>
/// <param name="ClusterId">The cluster's id, as <c>kvctl status</c> shows it. A restore changes the id.</param>
/// <param name="Revision">The highest revision that a node has reported to the client.</param>
public sealed record ClusterPosition(string ClusterId, long Revision);
