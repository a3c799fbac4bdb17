using RaftStore.Raft;
using RaftStore.Raft.Log;

namespace RaftStore.Node;

/// <summary>The state machine threw while it applied an entry. Its state is undefined from then on, so the node must stop.</summary>
/// <param name="entry">That entry.</param>
/// <param name="cause">What it threw.</param>
public sealed class ApplyException(EntryId entry, Exception cause)
    : Exception(FormattableString.Invariant($"Entry {entry.Index} of term {entry.Term} cannot be applied"), cause)
{
    /// <summary>The entry.</summary>
    public EntryId Entry => entry;
}
