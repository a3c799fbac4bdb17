namespace RaftStore.Client;

/// <summary>
/// One address, and what the client knows about the node behind it. This state is only used for routing: a stale value
/// may delay a request, but never causes a wrong response. Any thread may read these properties without a lock.
/// </summary>
/// <param name="isSeed">True if the user gave the address; false if a member advertised it.</param>
internal sealed class NodeEndpoint(Uri address, bool isSeed)
{
    public Uri Address => address;

    /// <summary>The scheme, host and port, without a trailing slash.</summary>
    public string Origin { get; } = address.GetLeftPart(UriPartial.Authority);

    public bool IsSeed { get; } = isSeed;

    /// <summary>
    /// Whether requests may be sent here. An address that a member advertises is used only after it has responded to a
    /// probe.
    /// </summary>
    public bool IsVerified { get; set; } = isSeed;

    /// <summary>False while the node's circuit breaker is open.</summary>
    public bool IsReachable { get; set; } = isSeed;

    /// <summary>
    /// False if the node is unreachable, or has lost contact with the leader that another node reports.
    /// </summary>
    public bool IsHealthy { get; set; } = isSeed;

    /// <summary>How the node last failed, as a phrase that follows its address; null once it has responded.</summary>
    public string? Failure { get; set; }

    /// <summary>True if <see cref="Failure"/> blames the certificate of either side.</summary>
    public bool HasCertificateProblem { get; set; }

    /// <summary>If another cluster responded to the last probe: which one, and what to do. Otherwise null.</summary>
    public string? OtherCluster { get; set; }

    public bool HasResponded { get; set; }

    /// <summary>The node's name, leader and term in its last response. An unknown Raft term is 0.</summary>
    public (string? Name, string? Leader, long Term) Report { get; set; }

    public TimeSpan HeardAt { get; set; } = TimeSpan.FromTicks(-1);

    /// <summary>After a request times out on this node, other nodes are preferred until this time.</summary>
    public TimeSpan AvoidedUntil { get; set; }

    public bool IsProbing { get; set; }

    /// <summary>When the last probe was sent; negative before the first.</summary>
    public TimeSpan ProbedAt { get; set; } = TimeSpan.FromTicks(-1);

    /// <summary>How long the node has been silent since the current probe was sent.</summary>
    public TimeSpan ProbeWaited { get; set; }

    /// <summary>How long the last successful probe took.</summary>
    public TimeSpan ProbeTook { get; set; }

    public int FailedProbes { get; set; }
}
