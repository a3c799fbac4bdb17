namespace RaftStore.Node;

/// <summary>The stages of a node's repair.</summary>
public enum RepairStage
{
    /// <summary>There is no repair.</summary>
    None,

    /// <summary>The node is waiting for the leader's snapshot, or for a leader to be elected.</summary>
    Waiting,

    /// <summary>Receiving the leader's snapshot.</summary>
    Receiving,

    /// <summary>The snapshot is complete, checked and durable, and is being loaded. The node has already dropped its corrupt state.</summary>
    Loading,

    /// <summary>The leader's state is loaded; the quarantine mark is being removed.</summary>
    Lifting,
}

/// <summary>The progress of a repair.</summary>
/// <param name="Index">The last index of the most recent incoming snapshot; 0 if no snapshot has arrived yet.</param>
/// <param name="ReceivedBytes">Bytes of the snapshot received so far.</param>
/// <param name="LengthBytes">The snapshot's length in bytes; 0 if unknown.</param>
public readonly record struct RepairStatus(RepairStage Stage, long Index, long ReceivedBytes, long LengthBytes);
