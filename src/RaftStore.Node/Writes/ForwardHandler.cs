using RaftStore.Node.Loop;
using RaftStore.Node.Messages;
using RaftStore.Node.Waiters;

namespace RaftStore.Node.Writes;

/// <summary>The leader's side of forwarding. Accepts each write from another member once, and only as leader of the term that it is meant for;
/// refuses all others. Pump thread.</summary>
/// <param name="context">What the pump's parts share.</param>
/// <param name="pool">Provides the waiters.</param>
/// <param name="replies">Sends the refusals.</param>
/// <param name="accept">Receives the writes to propose.</param>
internal sealed class ForwardHandler(LoopContext context, WaiterPool<WriteWaiter> pool, ForwardResponder replies, Action<WriteWaiter> accept)
{
    private readonly ForwardDeduplicator _gate = new();

    /// <summary>Runs of members whose writes are remembered.</summary>
    public int RememberedSenders => _gate.SenderCount;

    /// <summary>The outcome to report to the member that forwarded a write.</summary>
    public static ForwardOutcome OutcomeOf(WriteOutcome outcome) => outcome.Certainty switch
    {
        WriteCertainty.Applied => ForwardOutcome.Applied,
        WriteCertainty.Unknown => ForwardOutcome.Unknown,
        WriteCertainty.NotApplied => OutcomeOf(outcome.Reason),
        _ => throw new NotSupportedException($"Unknown certainty {outcome.Certainty}."),
    };

    /// <summary>Starts accepting commands for that term, because this node leads it.</summary>
    public void Lead(long term) => _gate.Lead(term);

    /// <summary>Handles writes from another node. A node that is not a member gets no answer.</summary>
    public void Take(ForwardInput arrival)
    {
        ForwardRequest request = arrival.Request;
        bool isMember = context.Core.Knows(request.From);
        bool leadsTerm = context.IsLeader && request.Term == context.Core.Term;
        bool isAdmitted = arrival.Refusal == RefusalReason.None;
        foreach (ForwardedCommand command in request.Commands)
        {
            bool isNew = isMember && _gate.Judge(request.Term, request.From, command.Id) == ForwardVerdict.New;
            if (isNew && isAdmitted && leadsTerm)
            {
                accept(RentFor(request, command));
                continue;
            }

            GiveBack(command, isAdmitted);
            if (isNew)
            {
                // This refusal is certain, because no copy came before, and a later one will not be accepted.
                replies.Add(request.From, command.Id, leadsTerm ? OutcomeOf(arrival.Refusal) : ForwardOutcome.NotLeader);
            }
        }
    }

    /// <summary>Repeats answers that another member is missing.</summary>
    public void Take(ForwardQuery question)
    {
        if (!context.Core.Knows(question.From))
        {
            return;
        }

        foreach (ulong id in question.Ids)
        {
            if (replies.Find(question.From, id) is null && !_gate.Remembers(question.Term))
            {
                // An earlier run of this node led that term. Nobody knows any more what it did with the command.
                replies.Note(question.From, new ForwardedResult(id, ForwardOutcome.Unknown, default));
            }
            else if (replies.Find(question.From, id) is null && _gate.Judge(question.Term, question.From, id) == ForwardVerdict.New)
            {
                // The command was lost on its way here, and from now on no copy of it is accepted.
                replies.Note(question.From, new ForwardedResult(id, ForwardOutcome.NotLeader, default));
            }
        }

        replies.SendAgain(question);
    }

    private static ForwardOutcome OutcomeOf(RefusalReason reason) => reason switch
    {
        RefusalReason.Overloaded => ForwardOutcome.Overloaded,
        RefusalReason.DiskFull => ForwardOutcome.DiskFull,
        RefusalReason.LowOnMemory => ForwardOutcome.LowOnMemory,
        RefusalReason.ShuttingDown => ForwardOutcome.ShuttingDown,
        _ => ForwardOutcome.NotLeader,
    };

    private void GiveBack(ForwardedCommand command, bool isAdmitted)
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
        write.HeldBytes = command.Command.Length;
        write.Origin = request.From;
        write.OriginId = command.Id;
        write.DeadlineMs = context.NowMs + command.TimeoutMs;
        return write;
    }
}
