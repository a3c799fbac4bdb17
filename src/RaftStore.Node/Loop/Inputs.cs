using RaftStore.Node.Messages;

namespace RaftStore.Node.Loop;

/// <summary>
/// Writes forwarded by another member. If the input queue has no room for the writes, <c>Refusal</c> holds the reason
/// for refusing them.
/// </summary>
internal sealed record ForwardedWritesInput(ForwardRequest Request, RefusalReason Refusal);

/// <summary>The log writer has finished a request.</summary>
internal sealed record LogCompletionInput(LogCompletion Completion);

/// <summary>A connection to a peer was opened or lost.</summary>
internal sealed record PeerConnectionChange(NodeId Peer, PeerChannel Channel, bool IsConnected);

/// <summary>All connections from a peer have ended.</summary>
internal sealed record PeerDisconnectedInput(NodeId Peer);

/// <summary>Reports that a peer's process appears to have ended.</summary>
internal sealed record PeerDownInput(NodeId Peer);

/// <summary>Reports whether the process is low on memory.</summary>
internal sealed record MemoryPressureInput(bool IsLow);

/// <summary>A local request for the current state, for a backup.</summary>
internal sealed record StateCaptureInput(TaskCompletionSource<CapturedState?> Completion);

/// <summary>A local request for the status of all members.</summary>
internal sealed record ClusterStatusInput(TaskCompletionSource<ClusterView> Completion, long DeadlineMs);

/// <summary>A local request for the end of the log.</summary>
internal sealed record LogEndInput(int Count, long ThroughIndex, TaskCompletionSource<LogEnd?> Completion);

/// <summary>A local request to ask each member for the newest rules version that it supports.</summary>
internal sealed record RulesVersionsInput(TaskCompletionSource<IReadOnlyDictionary<NodeId, RulesVersion>?> Completion);

/// <summary>A local request for a membership change or a leadership transfer.</summary>
internal sealed record AdminInput(AdminAction Action, TaskCompletionSource<AdminOutcome> Completion, long DeadlineMs);

/// <summary>A local request to ask the leader about leases, and optionally to renew them in its memory.</summary>
internal sealed record LeasesInput(
    long[] Leases,
    bool Renews,
    TaskCompletionSource<LeaseReport?> Completion,
    long DeadlineMs
);

/// <summary>Only ends the event loop's sleep.</summary>
internal sealed record WakeInput;

/// <summary>The process is about to stop.</summary>
internal sealed record ShutdownInput;
