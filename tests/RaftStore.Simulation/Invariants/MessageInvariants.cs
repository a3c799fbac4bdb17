using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Invariants;

/// <summary>
/// Invariants of messages: a node never votes twice in a term, and never promises anything that is not yet durable.
/// </summary>
internal sealed class MessageInvariants(ClusterInvariants invariants)
{
    private readonly Dictionary<(NodeId Voter, long Term), NodeId> _votes = [];
    private readonly Dictionary<NodeId, long> _termSpoken = [];
    private readonly HashSet<(NodeId Candidate, long Term)> _preVotes = [];

    public void Sent(SimulatedMachine sender, Message message)
    {
        ReadReplicaInvariants.Sent(sender, message, invariants.Coverage);

        // The status is published after an iteration's messages, so it may still show a loss that has ended.
        if (sender.Replica?.Status.LostFiles is not null && sender.Directory.Guard().Loss is not null)
        {
            SimAssert.That(
                message
                    is not (
                        VoteResponse
                        or PreVoteResponse
                        or AppendEntriesResponse
                        or HeartbeatResponse
                        or AppendEntries
                        or Heartbeat
                    ),
                $"{sender.Id} sends {message.GetType().Name}, although it knows that its files are missing"
            );
        }

        switch (message)
        {
            case VoteRequest request:
                // A candidate requests votes only after its own vote is durable.
                Voted(sender, request.Term, sender.Id);
                Spoke(sender, request.Term);

                // A node needs another voter's pre-vote before it starts an election, even if it knows that the leader
                // is down. Only a leadership transfer skips the pre-vote.
                SimAssert.That(
                    request.IsTransfer || _preVotes.Contains((sender.Id, request.Term)),
                    $"{sender.Id} campaigns in term {request.Term} without a pre-vote from another voter"
                );
                break;
            case VoteResponse { VoteGranted: true } response:
                Voted(sender, response.Term, response.To);
                invariants.Coverage.Hit("vote granted on a full disk", sender.Disk.IsFull ? 1 : 0);
                Spoke(sender, response.Term);
                NotForRemoved(sender, response.To);
                break;
            case VoteResponse response:
                NotForRemoved(sender, response.To);
                Spoke(sender, response.Term);
                invariants.Coverage.Hit("vote denied");
                break;
            case PreVoteResponse { VoteGranted: true } response:
                _preVotes.Add((response.To, response.Term));
                NotForRemoved(sender, response.To);
                break;
            case PreVoteResponse { VoteGranted: false } response:
                NotForRemoved(sender, response.To);
                invariants.Coverage.Hit("pre-vote refused");
                break;
            case AppendEntriesResponse { Success: true } response:
                // I9: a follower never acknowledges entries that are not durable.
                SimAssert.That(
                    response.MatchIndex <= sender.Replica!.Core.DurableIndex,
                    $"{sender.Id} acknowledges {response.MatchIndex} with {sender.Replica.Core.DurableIndex} durable"
                );
                Spoke(sender, response.Term);
                break;
            case AppendEntriesResponse:
                invariants.Coverage.Hit("append refused");
                break;
            case InstallSnapshot chunk when chunk.OffsetBytes + chunk.Data.Length == chunk.Snapshot.LengthBytes:
                invariants.Coverage.Hit("snapshot sent");
                break;
        }
    }

    /// <summary>
    /// I6, across restarts: a process must not restart with a lower term than that of any acknowledgement it has sent.
    /// </summary>
    public void Started(SimulatedMachine machine)
    {
        long term = machine.Replica!.Core.Term;
        long spoken = _termSpoken.GetValueOrDefault(machine.Id);
        SimAssert.That(
            term >= spoken,
            $"{machine.Id} starts in term {term}, although it voted or acknowledged in term {spoken}"
        );
        if (!machine.IsDamaged)
        {
            StartedWithVote(machine, invariants.DurableHardState(machine));
        }
    }

    /// <summary>Whether the voter voted for the candidate in the given term.</summary>
    public bool HasVoted(NodeId voter, long term, NodeId candidate) =>
        _votes.TryGetValue((voter, term), out NodeId votedFor) && votedFor == candidate;

    // A removed server must not disrupt the cluster: a voter that has applied the removal does not respond to that
    // server's vote requests. Until a voter has applied the removal, it may still send a vote response that it created
    // earlier.
    private static void NotForRemoved(SimulatedMachine sender, NodeId candidate) =>
        SimAssert.That(
            !sender.Replica!.Status.AppliedConfiguration.WasRemoved(candidate),
            $"{sender.Id} responds to the campaign of {candidate}, although it applied the entry that removed {candidate}"
        );

    // I6, for durable images: a vote that was sent stays on disk until the term changes, and every vote on disk was
    // requested by its candidate.
    private void StartedWithVote(SimulatedMachine machine, HardState found)
    {
        if (_votes.TryGetValue((machine.Id, found.Term), out NodeId given))
        {
            SimAssert.That(
                found.VotedFor == given,
                $"{machine.Id} starts with its vote of term {found.Term} given to {found.VotedFor}, although it voted for {given}"
            );
        }
        else
        {
            bool wasAsked =
                found.VotedFor.IsNone
                || found.VotedFor == machine.Id
                || found.VotedFor.Value >= SimulatedWorld.FirstForeignId
                || HasVoted(found.VotedFor, found.Term, found.VotedFor);
            SimAssert.That(
                wasAsked,
                $"{machine.Id} starts with its vote of term {found.Term} given to {found.VotedFor}, who never asked for it"
            );
        }
    }

    // I6: across all messages ever sent, a node casts one vote per term, and sends no vote before it is durable.
    private void Voted(SimulatedMachine machine, long term, NodeId candidate)
    {
        NodeId voter = machine.Id;
        if (!_votes.TryAdd((voter, term), candidate))
        {
            NodeId first = _votes[(voter, term)];
            SimAssert.That(
                first == candidate,
                $"{voter} votes for {candidate} in term {term}, after voting for {first}"
            );
            return;
        }

        if (machine.IsDamaged)
        {
            return;
        }

        HardState durable = invariants.DurableHardState(machine);
        SimAssert.That(
            durable.Term > term || (durable.Term == term && durable.VotedFor == candidate),
            $"{voter} votes for {candidate} in term {term}, but its disk holds a vote for {durable.VotedFor} in term {durable.Term}"
        );
    }

    private void Spoke(SimulatedMachine sender, long term) =>
        _termSpoken[sender.Id] = Math.Max(term, _termSpoken.GetValueOrDefault(sender.Id));
}
