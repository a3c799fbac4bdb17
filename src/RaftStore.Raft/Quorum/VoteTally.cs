using System.Collections.Immutable;
using RaftStore.Raft.Membership;

namespace RaftStore.Raft.Quorum;

/// <summary>Counts the votes of one election. Each voter counts once, even if its answer arrives twice. While voters change, it counts in each majority
/// it belongs to (thesis §4.3).</summary>
internal sealed class VoteTally(Configuration configuration)
{
    private readonly bool[] _answered = new bool[configuration.AllVoterIds.Length];
    private readonly bool[] _granted = new bool[configuration.AllVoterIds.Length];

    /// <summary>True once a majority has granted its vote, and also a majority of the outgoing voters if there are any.</summary>
    public bool IsWon => IsMajority(configuration.VoterIds) && (!configuration.IsJoint || IsMajority(configuration.OutgoingIds));

    /// <summary>True if that voter has answered.</summary>
    public bool HasAnswered(NodeId voter) => _answered[PositionOf(voter)];

    /// <summary>Records an answer. Only voters count; if a voter answers more than once, a grant wins.</summary>
    public void Answered(NodeId from, bool granted)
    {
        if (PositionOf(from) is >= 0 and int place)
        {
            _answered[place] = true;
            _granted[place] |= granted;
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
