using RaftStore.Node.Codec;
using RaftStore.Node.Messages;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Network;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Faults;

/// <summary>
/// Makes one machine believe that its state is corrupt, until an operator replaces it. Every state hash that the
/// machine receives is replaced by the same false hash. The fault does not change the machine's actual state, so all
/// invariants still apply.
/// </summary>
internal sealed class HashFault(SimulatedWorld world)
{
    private readonly RandomStream _random = new(world.Seed, "deceiver");
    private SimulatedMachine? _victim;

    // Only these clients wait for a quarantine that begins after the other faults. And a lasting fault must be the only
    // one.
    private bool MayOutlastFaults => world.Workload is not null && !world.Profile.HasLastingFaults;

    public void Start()
    {
        _victim = world.Machines[_random.Below(world.Profile.Machines)];
        world.Tamper = Pass;
        new QuarantineOperator(world).Start();
    }

    /// <summary>
    /// Returns the frame that the receiver gets, with a false state hash if the receiver is the victim.
    /// </summary>
    private byte[] Pass(SimulatedMachine receiver, NodeId from, PeerChannel channel, byte[] frame)
    {
        bool isMeant = receiver == _victim && (!world.IsHealed || MayOutlastFaults);
        if (
            !isMeant
            || new FrameDecoder(world.Cluster, receiver.Id).TryDecode(from, channel, frame, out Message? message)
                is not null
            || message is not StateHashReport report
        )
        {
            return frame;
        }

        UInt128 hash = ~UInt128.Parse(report.State.Hash, NumberStyles.HexNumber, CultureInfo.InvariantCulture);
        StateHash other = report.State with { Hash = hash.ToString("x32") };
        PeerFrame altered = StateHashCodec.Encode(
            new FrameEnvelope(world.Cluster, from, receiver.Id, report.Term),
            report with
            {
                State = other,
            }
        );
        return SimulatedNetwork.Flatten(altered);
    }
}
