using System.Collections.Immutable;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Invariants;

/// <summary>
/// Checks, from the messages alone, that a leader returns a read index only when that is safe (thesis §6.4). Clients
/// would notice an unsafe read index only if another leader happened to write at the same moment.
/// </summary>
internal sealed class ReadInvariants
{
    private readonly Dictionary<(NodeId From, long Id), PendingReadIndex> _asked = [];
    private readonly HashSet<(NodeId From, long Id)> _ids = [];
    private readonly Dictionary<(NodeId Leader, long Term, long Round), long> _rounds = [];
    private readonly Dictionary<(NodeId Leader, long Term, NodeId Voter), long> _onResponse = [];
    private long _messages;
    private long _committed;

    /// <summary>Records that some node has committed this index.</summary>
    public void Committed(long index) => _committed = Math.Max(_committed, index);

    /// <summary>Called when a message is sent.</summary>
    public void Sent(SimulatedMachine sender, Message message)
    {
        _messages++;
        switch (message)
        {
            case ReadIndexRequest request:
                // Request ids must be unique, so that a late response cannot be matched to the wrong request.
                SimAssert.That(
                    _ids.Add((request.From, request.Id.Value)),
                    $"{sender.Id} asks for a read index under the id {request.Id.Value}, which it used before"
                );
                _asked.Add((request.From, request.Id.Value), new PendingReadIndex(_messages, _committed));
                break;
            case Heartbeat heartbeat:
                _rounds.TryAdd((heartbeat.From, heartbeat.Term, heartbeat.ReadRound), _messages);
                break;
            case HeartbeatResponse response:
                (NodeId, long, NodeId) voter = (response.To, response.Term, response.From);
                _onResponse[voter] = Math.Max(_onResponse.GetValueOrDefault(voter), response.ReadRound);
                break;
            case ReadIndexResponse { Index: >= 0 } response
                when _asked.Remove((response.To, response.Id.Value), out PendingReadIndex asked):
                Check(sender, response, asked);
                break;
        }
    }

    private void Check(SimulatedMachine leader, ReadIndexResponse response, PendingReadIndex asked)
    {
        SimAssert.That(
            response.Index >= asked.Committed,
            $"{leader.Id} responds to a read of {response.To} with index {response.Index}, although {asked.Committed} was committed when it was asked"
        );
        Configuration configuration = leader.Replica!.Core.Configuration;
        bool isConfirmed =
            HasMajority(configuration.VoterIds, response, asked.Message)
            && (!configuration.IsJoint || HasMajority(configuration.OutgoingIds, response, asked.Message));
        SimAssert.That(
            isConfirmed,
            $"{leader.Id} responds to a read of {response.To} in term {response.Term} before a majority has confirmed it after the read began"
        );
    }

    private bool HasMajority(ImmutableArray<NodeId> voters, ReadIndexResponse response, long askedAt)
    {
        int confirming = 0;
        foreach (NodeId voter in voters)
        {
            long round = _onResponse.GetValueOrDefault((response.From, response.Term, voter));

            // A follower's request for a read index also counts as that follower's confirmation of the leader.
            confirming +=
                voter == response.From
                || voter == response.To
                || _rounds.GetValueOrDefault((response.From, response.Term, round)) > askedAt
                    ? 1
                    : 0;
        }

        return 2 * confirming > voters.Length;
    }

    private readonly record struct PendingReadIndex(long Message, long Committed);
}
