using RaftStore.Node.Messages;
using RaftStore.Raft;
using RaftStore.Raft.Membership;

namespace RaftStore.Node.Membership;

/// <summary>A cluster change that this node carries out. Pump thread.</summary>
/// <param name="action">The change.</param>
/// <param name="isRepeated">True if the leader of an earlier term was asked too, and may have done it.</param>
/// <param name="deadlineMs">When the caller stops waiting.</param>
/// <param name="then">Receives the outcome; null if nothing was done because this node does not lead in that term.</param>
internal sealed class AdminTask(AdminAction action, bool isRepeated, long deadlineMs, Action<AdminOutcome?> then)
{
    public AdminAction Action { get; } = action;

    public bool IsRepeated { get; } = isRepeated;

    public long DeadlineMs { get; } = deadlineMs;

    public Action<AdminOutcome?> Then { get; } = then;

    public AdminStage Stage { get; set; }

    public long NotBeforeMs { get; set; }

    /// <summary>The member it is about.</summary>
    public NodeId Member { get; set; } = action is RepairState repair ? repair.Member : NodeId.None;

    /// <summary>The term in which this node must lead to carry it out.</summary>
    public required long Term { get; init; }

    /// <summary>The index of the change's entry.</summary>
    public long Index { get; set; }
}

/// <summary>The stages of a task.</summary>
internal enum AdminStage
{
    /// <summary>Not started yet.</summary>
    Waiting,

    /// <summary>The change is in this leader's log.</summary>
    Changing,

    /// <summary>This leader is transferring leadership.</summary>
    Transferring,

    /// <summary>This node's state is being repaired.</summary>
    Repairing,
}
