using RaftStore.Node.Codec;
using RaftStore.Node.Messages;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Membership;
using RaftStore.Simulation.Network;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Faults;

/// <summary>Makes one machine believe that its state is corrupt, and then requests a repair. Every state hash that the machine receives is replaced by the same
/// false hash. The fault does not change the machine's actual state, so all invariants still apply.</summary>
internal sealed class HashFault
{
    private readonly SimulatedWorld _world;
    private readonly MembershipWorkload _membership;
    private readonly RandomStream _random;
    private SimulatedMachine? _victim;
    private SimulatedRepairOperator? _repair;

    public HashFault(SimulatedWorld world, MembershipWorkload membership)
    {
        _world = world;
        _membership = membership;
        _random = new RandomStream(world.Seed, "deceiver");
    }

    public void Start()
    {
        if (_world.Profile.FalsifiesHashes)
        {
            _victim = _world.Machines[_random.Below(_world.Profile.Machines)];
            _repair = new SimulatedRepairOperator(_world, _membership, _random, _victim, () => false);
            Again();
        }
    }

    /// <summary>Returns the frame that the receiver gets, with a false state hash if the receiver is the victim.</summary>
    public byte[] Pass(SimulatedMachine receiver, NodeId from, PeerChannel channel, byte[] frame)
    {
        // A lasting fault must be the only one. A quarantined member could not replace a stalled leader.
        bool isMeant = receiver == _victim && _repair is { IsQuarantined: false, IsOver: false } && !(_world.IsHealed && _world.Profile.HasLastingFaults);
        if (!isMeant || new FrameDecoder(_world.Cluster, receiver.Id).TryDecode(from, channel, frame, out Message? message) is not null
            || message is not StateHashReport report)
        {
            return frame;
        }

        UInt128 hash = ~UInt128.Parse(report.State.Hash, NumberStyles.HexNumber, CultureInfo.InvariantCulture);
        StateHash other = report.State with { Hash = hash.ToString("x32", CultureInfo.InvariantCulture) };
        PeerFrame altered = StateHashCodec.Encode(new FrameEnvelope(_world.Cluster, from, receiver.Id, report.Term), report with { State = other });
        return SimulatedNetwork.Flatten(altered);
    }

    private void Again() => _world.Events.After(_random.Between(100_000, 1_000_000), () =>
    {
        _repair!.Look();
        if (!_repair.IsOver)
        {
            Again();
        }
    });
}
