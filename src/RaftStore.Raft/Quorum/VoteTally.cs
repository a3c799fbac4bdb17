using System.Collections.Immutable;
using RaftStore.Raft.Membership;

namespace RaftStore.Raft.Quorum;

/// <summary>
/// Counts the votes of one election. Each voter counts once, even if its response arrives twice. In a joint
/// configuration, a vote counts in each majority that the voter belongs to (thesis §4.3).
/// </summary>
internal sealed class VoteTally(Configuration configuration)
{
    private readonly bool[] _responded = new bool[configuration.AllVoterIds.Length];
    private readonly bool[] _granted = new bool[configuration.AllVoterIds.Length];

    /// <summary>
    /// True once a majority has granted its vote. A joint configuration also needs a majority of the outgoing voters.
    /// </summary>
    public bool IsWon =>
        IsMajority(configuration.VoterIds) && (!configuration.IsJoint || IsMajority(configuration.OutgoingIds));

    /// <summary>True if the voter has responded.</summary>
    public bool HasResponded(NodeId voter) => _responded[PositionOf(voter)];

    /// <summary>
    /// Records a response. Only voters count; if a voter responds more than once, a grant overrides a rejection.
    /// </summary>
    public void OnResponse(NodeId from, bool granted)
    {
        if (PositionOf(from) is >= 0 and int position)
        {
            _responded[position] = true;
            _granted[position] |= granted;
        }
    }

    private int PositionOf(NodeId voter) => configuration.AllVoterIds.BinarySearch(voter);

    private bool IsMajority(ImmutableArray<NodeId> voters)
    {
        int grants = 0;
        foreach (NodeId voter in voters)
        {
            grants += _granted[PositionOf(voter)] ? 1 : 0;
        }

        return grants >= Majority.Of(voters.Length);
    }
}
