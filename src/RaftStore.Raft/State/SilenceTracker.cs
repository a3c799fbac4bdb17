using System.Collections.Immutable;

namespace RaftStore.Raft.State;

/// <summary>
/// Measures for how long each voter and each spare has not responded to this voter's probes. The tracker runs in every
/// role, so a new leader does not start the measurement again.
/// </summary>
internal sealed class SilenceTracker(CoreState state)
{
    private SortedList<NodeId, long> _silentMs = [];

    /// <summary>The members that have been silent for <see cref="RaftOptions.DeadMemberTimeoutMs"/>.</summary>
    public ImmutableArray<NodeId> SilentMembers { get; private set; } = [];

    /// <summary>Records a response, which ends the member's silence.</summary>
    public void Heard(NodeId member)
    {
        _silentMs.Remove(member);
        SilentMembers = SilentMembers.Remove(member);
    }

    /// <summary>Adds time to the silence of the probed members, and forgets all others.</summary>
    public void Advance(IEnumerable<NodeId> probed, long elapsedMs)
    {
        SortedList<NodeId, long> silentMs = [];
        SilentMembers = [];
        foreach (NodeId member in probed)
        {
            silentMs[member] = _silentMs.GetValueOrDefault(member) + elapsedMs;
            if (silentMs[member] > state.Options.DeadMemberTimeoutMs)
            {
                SilentMembers = SilentMembers.Add(member);
            }
        }

        _silentMs = silentMs;
    }
}
