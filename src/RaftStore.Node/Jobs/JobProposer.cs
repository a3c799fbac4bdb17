using RaftStore.Kv.Commands;
using RaftStore.Node.Loop;
using RaftStore.Node.StateMachine;
using RaftStore.Raft;
using RaftStore.Raft.Log;

namespace RaftStore.Node.Jobs;

/// <summary>Proposes the commands of one background job on the leader. There is one at a time: while it is in progress, the job does not see its effect yet,
/// and would propose the same again. Event loop only.</summary>
internal sealed class JobProposer(LoopContext context, LogState log, Applier applier)
{
    private readonly ReadOnlyMemory<byte>[] _command = new ReadOnlyMemory<byte>[1];
    private EntryId _last;

    /// <summary>True if this node leads, its state includes everything from before its term, and this job's last command is applied. The job may then act on
    /// what the state shows.</summary>
    public bool IsFree => context.IsLeader && applier.Store is not null && applier.Last.Term == context.Core.Term
        && (_last.Term != context.Core.Term || _last.Index <= applier.Last.Index);

    /// <summary>Proposes a command, if the job <see cref="IsFree"/> and there is room for it. Call it again in a later iteration if not.</summary>
    /// <returns>True if it is in this leader's log. It may still be lost if another node takes over; that leader's job then sees that it is missing.</returns>
    public bool TryPropose<TCommand>(TCommand command)
        where TCommand : IKvCommand, allows ref struct
    {
        if (!IsFree)
        {
            return false;
        }

        ReadOnlyMemory<byte> bytes = command.Encode();
        return TryPropose(bytes, freesSpace: !KvCommand.MayGrow(bytes.Span));
    }

    /// <summary>Proposes an entry without a command, which only advances the cluster time and drops history.</summary>
    /// <param name="freesSpace">True if the store gets smaller by it, so that it may use a part of the log's reserve.</param>
    public bool TryProposeEmpty(bool freesSpace) => IsFree && TryPropose(default, freesSpace);

    private bool TryPropose(ReadOnlyMemory<byte> command, bool freesSpace)
    {
        if ((context.IsLowOnMemory && !freesSpace) || !log.HasSpaceFor(LogState.CostOf(EntryBatch.EntryHeaderBytes + command.Length), freesSpace))
        {
            return false;
        }

        _command[0] = command;
        ProposeResult result = context.Core.Propose(_command);
        _command[0] = default;
        if (result.Status != ProposeStatus.Appended)
        {
            return false;
        }

        _last = new EntryId(result.FirstIndex, result.Term);
        return true;
    }
}
