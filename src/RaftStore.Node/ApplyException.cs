namespace RaftStore.Node;

/// <summary>
/// The state machine threw while it applied an entry. The state is now undefined, so the node must stop.
/// </summary>
public sealed class ApplyException(EntryId entry, Exception cause)
    : Exception($"Entry {entry.Index} of term {entry.Term} cannot be applied", cause)
{
    /// <summary>The index and term of the entry that failed.</summary>
    public EntryId Entry => entry;
}
