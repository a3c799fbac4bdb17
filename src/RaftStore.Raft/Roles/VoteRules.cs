using RaftStore.Raft.Protocol;
using RaftStore.Raft.State;

namespace RaftStore.Raft.Roles;

/// <summary>
/// Decides how a node votes. All roles use the same voting rules, but each role decides for itself whether it is in
/// contact with a leader.
/// </summary>
internal static class VoteRules
{
    /// <summary>
    /// Responds to a pre-vote (thesis §9.6). A pre-vote changes neither the term, nor the vote, nor the time of the
    /// last contact with a leader.
    /// </summary>
    /// <param name="mayGrant">
    /// False if a real vote request would be rejected: there is a leader, or the candidate's term is not acceptable.
    /// </param>
    /// <returns>True if the pre-vote was granted.</returns>
    public static bool Respond(PreVoteRequest request, CoreState state, bool mayGrant)
    {
        bool couldVote =
            request.Term > state.Term
            || (
                request.Term == state.Term
                && (state.HardState.VotedFor.IsNone || state.HardState.VotedFor == request.From)
            );
        bool granted = couldVote && mayGrant && request.LastLog.IsAtLeastAsUpToDateAs(state.Log.Last);
        state.Output.Send(new PreVoteResponse(state.Id, request.From, granted ? request.Term : state.Term, granted));

        // A candidate that hears no probe will not hear this response either, so nobody should wait for its election.
        if (granted && state.RoundTrips.ReportOf(request.From) is not null)
        {
            state.Evidence.PreVoteGranted(request.From);
        }

        return granted;
    }

    /// <summary>Responds to a RequestVote of the current term (Figure 2, RequestVote, receiver).</summary>
    /// <returns>True if the vote was granted.</returns>
    public static bool Respond(VoteRequest request, CoreState state)
    {
        NodeId votedFor = state.HardState.VotedFor;
        bool granted =
            (votedFor.IsNone || votedFor == request.From) && request.LastLog.IsAtLeastAsUpToDateAs(state.Log.Last);
        if (granted)
        {
            state.Vote(request.From);
        }

        // A newly granted vote is not durable yet, so the response is held until the vote is on disk.
        state.Output.Send(new VoteResponse(state.Id, request.From, state.Term, granted));
        return granted;
    }
}
