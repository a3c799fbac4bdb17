using System.Diagnostics;

namespace RaftStore.Node.Messages;

/// <summary>The outcome of a forwarded command. The numbers are part of the wire format.</summary>
internal enum ForwardOutcome : byte
{
    /// <summary>The command was committed and applied, and the response includes its result.</summary>
    Applied = 0,

    /// <summary>
    /// The receiver is not the leader of the request's term, or the command's log entry was overwritten. The command
    /// was not applied and never will be.
    /// </summary>
    NotLeader = 1,

    /// <summary>Refused before it was proposed: a queue is full.</summary>
    Overloaded = 2,

    /// <summary>Refused before it was proposed: the leader's disk is full.</summary>
    DiskFull = 3,

    /// <summary>Refused before it was proposed: the leader is shutting down.</summary>
    ShuttingDown = 4,

    /// <summary>The command may or may not have been applied.</summary>
    Unknown = 5,

    /// <summary>Refused before it was proposed: the leader is short of memory.</summary>
    LowOnMemory = 6,
}

/// <summary>One command that a follower forwards.</summary>
/// <param name="Id">The sender's id for the command. Ids are never reused.</param>
/// <param name="TimeoutMs">How much longer the caller waits, in milliseconds.</param>
/// <param name="RecordsOrigin">True if the leader must record the sender and the command's id in the log entry.</param>
internal readonly record struct ForwardedCommand(
    ulong Id,
    uint TimeoutMs,
    ReadOnlyMemory<byte> Command,
    bool RecordsOrigin = false
);

/// <summary>
/// Commands forwarded to the leader of <paramref name="Term"/>. A request that arrives in a later term is harmless,
/// because the leader of that term refuses the commands.
/// </summary>
/// <param name="CommandBytes">The total length of the commands.</param>
internal sealed record ForwardRequest(
    NodeId From,
    NodeId To,
    long Term,
    IReadOnlyList<ForwardedCommand> Commands,
    long CommandBytes
) : Message(From, To, Term)
{
    /// <summary>The trace contexts of the sampled commands, by command id; null if no command is sampled.</summary>
    public IReadOnlyDictionary<ulong, ActivityContext>? Traces { get; init; }
}

/// <summary>The outcome of one forwarded command.</summary>
internal readonly record struct ForwardedResult(ulong Id, ForwardOutcome Outcome, KvResult Result);

/// <summary>
/// Asks the leader of <paramref name="Term"/> for overdue responses to commands forwarded in that term. The query uses
/// the same connection as the commands, so that it cannot overtake the commands.
/// </summary>
internal sealed record ForwardStatusRequest(NodeId From, NodeId To, long Term, IReadOnlyList<ulong> Ids)
    : Message(From, To, Term)
{
    /// <summary>
    /// The maximum number of ids in one query. The responses (up to 2 KiB each) must not delay heartbeats on the
    /// control channel.
    /// </summary>
    public const int MaxIds = 128;
}

/// <summary>The outcomes of forwarded commands.</summary>
internal sealed record ForwardResponse(NodeId From, NodeId To, long Term, IReadOnlyList<ForwardedResult> Results)
    : Message(From, To, Term)
{
    /// <summary>
    /// The sender's applied index. Every command that this response reports as applied is at or below this index.
    /// </summary>
    public long AppliedIndex { get; init; }
}
