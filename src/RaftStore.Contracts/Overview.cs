namespace RaftStore.Contracts;

/// <summary>A problem, and what to do about it, in whole sentences.</summary>
/// <param name="IsError">True if something fails already; false if the cluster works, but is at risk.</param>
/// <param name="Member">The member that the finding is about; null for several, or for the whole cluster.</param>
/// <param name="Reporters">
/// The names of the members that report this about themselves; null if only others can see it.
/// </param>
public sealed record Finding(
    string Check,
    bool IsError,
    string Message,
    string Advice,
    string? Member,
    string? Reporters = null
);

/// <summary>What a cluster survives at this moment.</summary>
/// <param name="Working">The voters that are known to write, and that all reach each other.</param>
/// <param name="Failures">
/// How many more voters may fail; -1 if writes may fail already, and absent if it is unknown.
/// </param>
/// <param name="Summary">The same as a sentence.</param>
public sealed record FaultTolerance(int Voters, int Working, int? Failures, string Summary);

/// <summary>What the dashboard shows of a cluster. It is not part of the API.</summary>
/// <param name="Self">The status of the node that serves the page.</param>
/// <param name="Cluster">Absent if no node knows the members.</param>
/// <param name="Findings">What <c>kvctl doctor</c> reports.</param>
public sealed record ClusterOverview(
    NodeStatus Self,
    ClusterStatus? Cluster,
    string? Leader,
    long Term,
    FaultTolerance Tolerance,
    IReadOnlyList<MemberOverview> Members,
    IReadOnlyList<Finding> Findings,
    CallerOverview Caller
);

/// <summary>A row of <c>kvctl status</c>, for the dashboard.</summary>
/// <param name="CanWrite">Absent if it is unknown.</param>
/// <param name="CutPeers">The names of the members to which its link is broken.</param>
public sealed record MemberOverview(
    string? Id,
    string? Name,
    string? Role,
    string Health,
    bool? CanWrite,
    long? Lag,
    NodeStatus? Status,
    bool IsDenied,
    IReadOnlyList<string?> CutPeers
);

/// <summary>Who looks at the dashboard, and what they may do.</summary>
/// <param name="Name">Absent while authentication is off.</param>
/// <param name="Admin">See <see cref="RoleInfo.Admin"/>.</param>
public sealed record CallerOverview(
    string? Name,
    IReadOnlyList<string> Admin,
    IReadOnlyList<KeyBounds> Readable,
    IReadOnlyList<KeyBounds> Writable
);

/// <summary>
/// The keys from <paramref name="Start"/> to just before <paramref name="End"/>, which may be absent.
/// </summary>
public sealed record KeyBounds(byte[] Start, byte[]? End);
