using RaftStore.Node;
using RaftStore.Raft.Membership;

namespace RaftStore.Server.Responses;

/// <summary>The leader's name and the term as text, cached until either changes. Immutable.</summary>
/// <remarks>
/// The cache is also refreshed when the configuration changes. A node that has just joined replays old configurations,
/// so it may know the leader's id before it knows the leader's name.
/// </remarks>
internal sealed class LeaderHeaderCache
{
    /// <summary>The header values to use before the node has a status.</summary>
    public static readonly LeaderHeaderCache Unknown = new();

    private readonly NodeId _leader;
    private readonly long _term;
    private readonly Configuration? _members;

    /// <summary>Creates the header values for a status.</summary>
    public LeaderHeaderCache(ReplicaStatus status)
    {
        _leader = status.Leader;
        _term = status.Term;
        _members = status.Configuration;
        LeaderName = _leader.IsNone ? null : _members.Find(_leader)?.Name;
        TermText = _term.ToString(CultureInfo.InvariantCulture);
    }

    private LeaderHeaderCache() => TermText = "0";

    /// <summary>The leader's name; null if the leader or its name is unknown.</summary>
    public string? LeaderName { get; }

    /// <summary>The term, in digits.</summary>
    public string TermText { get; }

    /// <summary>True if the header values still match the status.</summary>
    public bool Matches(ReplicaStatus status) =>
        status.Leader == _leader && status.Term == _term && ReferenceEquals(status.Configuration, _members);
}
