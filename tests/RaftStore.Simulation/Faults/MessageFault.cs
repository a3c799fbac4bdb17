using System.Collections.Immutable;
using RaftStore.Node.Codec;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Network;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Faults;

/// <summary>
/// Sends forged messages, either as a non-member or as a member with an impossible term. The attacker knows the cluster
/// id and every node's term, which are not secret. The run's final, fault-free phase checks that the forged messages
/// have not prevented elections.
/// </summary>
internal sealed class MessageFault(SimulatedWorld world)
{
    private readonly RandomStream _random = new(world.Seed, "forged messages");

    public void Strike()
    {
        IReadOnlyList<SimulatedMachine> present = world.Present;
        if (present.Count == 0 || present[_random.Below(present.Count)] is not { Replica: { } replica } victim)
        {
            return;
        }

        bool isForeign = _random.OneIn(2);
        NodeId from = isForeign
            ? new NodeId(SimulatedWorld.FirstForeignId + (uint)_random.Below(3))
            : present[_random.Below(present.Count)].Id;
        if (from == victim.Id)
        {
            return;
        }

        long[] steps = [0, 1, 100, 1L << 40, (1L << 60) - replica.Core.Term];
        long term = Math.Max(
            1,
            replica.Core.Term + steps[isForeign ? _random.Below(steps.Length) : _random.Between(3, 4)]
        );
        PeerFrame frame = MessageEncoder.Encode(
            victim.Identity!.Cluster,
            Draw(from, victim.Id, term),
            out PeerChannel channel
        );
        victim.Receive(from, channel, SimulatedNetwork.Flatten(frame));
        world.Coverage.Hit(isForeign ? "non-member sent a message" : "impossible term sent in a member's name");
    }

    private Message Draw(NodeId from, NodeId to, long term)
    {
        EntryId last = new(1L << 50, term);
        return _random.Below(6) switch
        {
            0 => new VoteRequest(from, to, term, last, IsTransfer: true),
            1 => new PreVoteRequest(from, to, term, last),
            2 => new PreVoteResponse(from, to, term, VoteGranted: false),
            3 => new AppendEntries(from, to, term, last, ImmutableArray<EntryBatch>.Empty, last.Index),
            4 => new Heartbeat(
                from,
                to,
                term,
                LeaderCommit: 0,
                ReadRound: 1,
                EchoedStampMs: -1,
                QuorumAgeMs: 0,
                CommitAtEcho: 0
            ),
            _ => new TimeoutNow(from, to, term),
        };
    }
}
