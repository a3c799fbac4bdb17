namespace RaftStore.Raft;

/// <summary>Whether a proposal was appended, or why not.</summary>
public enum ProposeStatus
{
    /// <summary>Appended to this leader's log; it may or may not commit.</summary>
    Appended,

    /// <summary>This node is not the leader, or is transferring leadership. Nothing was appended.</summary>
    NotLeader,

    /// <summary>The proposal was not appended, because too many log bytes are waiting to be applied.</summary>
    Overloaded,
}

/// <summary>The result of a proposal.</summary>
/// <param name="Status">Whether the proposal was appended.</param>
/// <param name="FirstIndex">The index of the first entry; the other entries follow it. Set only if appended.</param>
/// <param name="Term">The term of the entries. Set only if appended.</param>
public readonly record struct ProposeResult(ProposeStatus Status, long FirstIndex, long Term);
