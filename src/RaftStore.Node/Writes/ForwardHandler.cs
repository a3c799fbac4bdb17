using System.Diagnostics;
using RaftStore.Node.Loop;
using RaftStore.Node.Messages;
using RaftStore.Node.Waiters;

namespace RaftStore.Node.Writes;

/// <summary>
/// The leader's side of forwarding. Accepts each write from another member once, and only if this node leads in the
/// write's term. Other writes are refused. Event loop only.
/// </summary>
/// <param name="responder">Sends the refusals.</param>
/// <param name="accept">Receives the writes to propose.</param>
internal sealed class ForwardHandler(
    LoopContext context,
    WaiterPool<WriteWaiter> pool,
    ForwardResponder responder,
    Action<WriteWaiter> accept
)
{
    private readonly ForwardDeduplicator _deduplicator = new();

    /// <summary>The number of senders whose writes are remembered for deduplication.</summary>
    public int RememberedSenders => _deduplicator.SenderCount;

    /// <summary>The outcome to report to the member that forwarded a write.</summary>
    public static ForwardOutcome OutcomeOf(ProposalOutcome outcome) =>
        outcome.Certainty switch
        {
            WriteCertainty.Applied => ForwardOutcome.Applied,
            WriteCertainty.Unknown => ForwardOutcome.Unknown,
            WriteCertainty.NotApplied => OutcomeOf(outcome.Reason),
            _ => throw new NotSupportedException($"Unknown certainty {outcome.Certainty}."),
        };

    /// <summary>Starts accepting commands for a term in which this node has become leader.</summary>
    public void Lead(long term) => _deduplicator.Lead(term);

    /// <summary>Handles writes from another node. A non-member gets no response.</summary>
    public void Handle(ForwardedWritesInput input)
    {
        ForwardRequest request = input.Request;
        bool isMember = context.Core.Knows(request.From);
        bool leadsTerm = context.IsLeader && request.Term == context.Core.Term;

        // The input queue has counted admitted commands against its limits. Each one that is not accepted must be
        // released.
        bool isAdmitted = input.Refusal == RefusalReason.None;
        foreach (ForwardedCommand command in request.Commands)
        {
            bool isNew =
                isMember && _deduplicator.Check(request.Term, request.From, command.Id) == DeduplicationResult.New;
            if (isNew && isAdmitted && leadsTerm)
            {
                accept(RentFor(request, command));
                continue;
            }

            Release(command, isAdmitted);
            if (isNew)
            {
                // The command can safely be refused, because this is its first copy and any later copy will be dropped.
                responder.Add(
                    request.From,
                    command.Id,
                    leadsTerm ? OutcomeOf(input.Refusal) : ForwardOutcome.NotLeader
                );
            }
        }
    }

    /// <summary>Resends the responses that another member has not received.</summary>
    public void Handle(ForwardStatusRequest query)
    {
        if (!context.Core.Knows(query.From))
        {
            return;
        }

        // For each id without a response, cache one if possible. A write that is still in progress gets none.
        foreach (ulong id in query.Ids)
        {
            if (responder.Find(query.From, id) is null && !_deduplicator.Remembers(query.Term))
            {
                // The outcome is unknown, because this node no longer remembers the commands of the queried term (for
                // example, after a restart).
                responder.Remember(query.From, new ForwardedResult(id, ForwardOutcome.Unknown, default));
            }
            else if (
                responder.Find(query.From, id) is null
                && _deduplicator.Check(query.Term, query.From, id) == DeduplicationResult.New
            )
            {
                // The forwarded command never reached this node. If a copy of the command arrives later, it is
                // rejected.
                responder.Remember(query.From, new ForwardedResult(id, ForwardOutcome.NotLeader, default));
            }
        }

        responder.Resend(query);
    }

    private static ForwardOutcome OutcomeOf(RefusalReason reason) =>
        reason switch
        {
            RefusalReason.Overloaded => ForwardOutcome.Overloaded,
            RefusalReason.DiskFull => ForwardOutcome.DiskFull,
            RefusalReason.LowOnMemory => ForwardOutcome.LowOnMemory,
            RefusalReason.ShuttingDown => ForwardOutcome.ShuttingDown,
            _ => ForwardOutcome.NotLeader,
        };

    private void Release(ForwardedCommand command, bool isAdmitted)
    {
        if (isAdmitted)
        {
            context.ReleaseWaiter();
            context.ReleaseBytes(command.Command.Length);
        }
    }

    private WriteWaiter RentFor(ForwardRequest request, ForwardedCommand command)
    {
        WriteWaiter write = pool.Rent();
        write.Command = command.Command;
        write.UncompressedBytes = KvCommand.UncompressedLength(command.Command.Span);
        write.HeldBytes = command.Command.Length;
        write.Origin = request.From;
        write.OriginId = command.Id;
        write.RecordsOrigin = command.RecordsOrigin;
        write.DeadlineMs = context.NowMs + command.TimeoutMs;
        write.Trace =
            request.Traces is { } traces && traces.TryGetValue(command.Id, out ActivityContext parent)
                ? context.ContinueTrace(parent)
                : null;
        return write;
    }
}
