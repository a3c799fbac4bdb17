using RaftStore.Node.Loop;
using RaftStore.Node.Messages;
using RaftStore.Raft;
using RaftStore.Raft.Membership;

namespace RaftStore.Node.Membership;

/// <summary>A cluster change that a caller on this node has requested. Pump thread.</summary>
internal sealed class PendingAdminRequest(AdminInput inquiry)
{
    public AdminAction Action { get; } = inquiry.Action;

    public long DeadlineMs { get; } = inquiry.DeadlineMs;

    public TaskCompletionSource<AdminOutcome> Answer { get; } = inquiry.Answer;

    /// <summary>The member it is about, if known.</summary>
    public NodeId Member { get; set; } = inquiry.Action is RepairState repair ? repair.Member : NodeId.None;

    /// <summary>True while a node is carrying it out.</summary>
    public bool IsUnderWay { get; set; }

    /// <summary>The question sent to another member; null if there is none.</summary>
    public AdminRequest? Asked { get; set; }

    /// <summary>The term in which it was last started or asked for.</summary>
    public long Term { get; set; }

    public long NotBeforeMs { get; set; }

    /// <summary>The term of the last leader that was lost while it had this request; 0 for none. That leader is not asked again in that term.</summary>
    public long LostTerm { get; set; }

    /// <summary>True if a lost leader may have done it.</summary>
    public bool IsRepeated { get; set; }
}
