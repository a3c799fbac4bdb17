using RaftStore.Node.Messages;
using RaftStore.Raft;
using RaftStore.Storage.Wal;

namespace RaftStore.Node.Loop;

/// <summary>Writes from another member, and the reason if they must be refused.</summary>
internal sealed record ForwardInput(ForwardRequest Request, RefusalReason Refusal);

/// <summary>The log writer has finished a request.</summary>
internal sealed record LogFinished(LogCompletion Completion);

/// <summary>A connection to a peer was opened or lost.</summary>
internal sealed record PeerChange(NodeId Peer, PeerChannel Channel, bool IsConnected);

/// <summary>The process is short of memory, or no longer is.</summary>
internal sealed record MemoryReport(bool IsLow);

/// <summary>A caller wants the current state, to write it somewhere.</summary>
internal sealed record CaptureInput(TaskCompletionSource<CapturedState?> Completion);

/// <summary>A caller asks about the cluster.</summary>
internal sealed record DescribeClusterInput(TaskCompletionSource<ClusterView> Completion, long DeadlineMs);

/// <summary>A caller wants to change something about the cluster.</summary>
internal sealed record AdminInput(AdminAction Action, TaskCompletionSource<AdminOutcome> Completion, long DeadlineMs);
