using RaftStore.Node;
using RaftStore.Raft.Membership;

namespace RaftStore.Server.Middleware;

/// <summary>The leader's name and the term as text, cached until either changes. Immutable.</summary>
/// <remarks>They also depend on the members: a node that has just joined still reads old entries, and its leader may not be a member yet in the configuration
/// they contain. The leader's name then appears with a later configuration.</remarks>
internal sealed class LeaderTexts
{
    /// <summary>The texts while nothing is known.</summary>
    public static readonly LeaderTexts Unknown = new();

    private readonly NodeId _leader;
    private readonly long _term;
    private readonly Configuration? _members;

    /// <summary>Makes the texts for a status.</summary>
    public LeaderTexts(NodeStatus status)
    {
        _leader = status.Leader;
        _term = status.Term;
        _members = status.Configuration;
        LeaderName = _leader.IsNone ? null : _members.Find(_leader)?.Name;
        TermText = _term.ToString(CultureInfo.InvariantCulture);
    }

    private LeaderTexts() => TermText = "0";

    /// <summary>The leader's name; null if no leader is known, or its name is not.</summary>
    public string? LeaderName { get; }

    /// <summary>The term, in digits.</summary>
    public string TermText { get; }

    /// <summary>True if the texts still match the status.</summary>
    public bool Matches(NodeStatus status) => status.Leader == _leader && status.Term == _term && ReferenceEquals(status.Configuration, _members);
}
