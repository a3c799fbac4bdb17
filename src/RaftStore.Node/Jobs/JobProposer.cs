using RaftStore.Node.Loop;
using RaftStore.Node.StateMachine;

namespace RaftStore.Node.Jobs;

/// <summary>
/// Proposes the commands of one background job on the leader. Only one command is pending at a time; otherwise the job
/// could repeat a command that is not applied yet. Event loop only.
/// </summary>
internal sealed class JobProposer(LoopContext context, LogState log, Applier applier)
{
    private readonly ReadOnlyMemory<byte>[] _command = new ReadOnlyMemory<byte>[1];
    private EntryId _last;

    /// <summary>
    /// True if the job may act on the current state. A job may act only on the leader, and only after its previous
    /// command and all entries of earlier terms are applied.
    /// </summary>
    public bool IsFree =>
        context.IsLeader
        && applier.Store is not null
        && applier.Last.Term == context.Core.Term
        && (_last.Term != context.Core.Term || _last.Index <= applier.Last.Index);

    /// <summary>
    /// Proposes a command if <see cref="IsFree"/> is true and there is enough disk space and memory. If the command is
    /// not proposed, the job must retry later.
    /// </summary>
    /// <returns>
    /// True if the command was appended. If the command is lost in a leader change, the same job on the new leader
    /// proposes it again.
    /// </returns>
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
    /// <param name="freesSpace">
    /// True if applying the entry frees space in the store. An entry that frees space may use part of the log space
    /// that is reserved for a full disk.
    /// </param>
    public bool TryProposeEmpty(bool freesSpace) => TryPropose(default, freesSpace);

    /// <summary>Proposes an encoded command, as <see cref="TryPropose{TCommand}"/> does.</summary>
    public bool TryPropose(ReadOnlyMemory<byte> command, bool freesSpace)
    {
        if (
            !IsFree
            || (context.IsLowOnMemory && !freesSpace)
            || !log.HasSpaceFor(log.CostOf(EntryBatch.EntryHeaderBytes + command.Length), freesSpace)
        )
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
