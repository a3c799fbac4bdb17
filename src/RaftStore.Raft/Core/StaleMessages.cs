using RaftStore.Raft.Protocol;
using RaftStore.Raft.State;

namespace RaftStore.Raft.Core;

/// <summary>Handles messages of an earlier term (Figure 2, receivers, step 1).</summary>
internal static class StaleMessages
{
    /// <summary>Rejects a stale request, so that its sender learns the new term. Stale responses are ignored.</summary>
    public static void Respond(Message message, CoreState state)
    {
        Message? response = message switch
        {
            VoteRequest => new VoteResponse(state.Id, message.From, state.Term, false),
            AppendEntries append => new AppendEntriesResponse(
                state.Id,
                message.From,
                state.Term,
                false,
                append.PrevLog.Index,
                0,
                EntryId.Zero
            ),
            Heartbeat => new HeartbeatResponse(
                state.Id,
                message.From,
                state.Term,
                0,
                state.NowMs,
                state.Log.AppliedIndex
            ),
            InstallSnapshot chunk => new InstallSnapshotResponse(
                state.Id,
                message.From,
                state.Term,
                chunk.Snapshot.LastIncluded,
                0
            ),
            ReadIndexRequest request => new ReadIndexResponse(state.Id, message.From, state.Term, request.Id, -1),
            _ => null,
        };
        if (response is not null)
        {
            state.Output.Send(response);
        }
    }
}
