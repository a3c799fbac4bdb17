using RaftStore.Node.Codec;
using RaftStore.Node.Runtime;
using RaftStore.Simulation.Disk;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Invariants;

/// <summary>
/// Checks a node whose disk was restored from an older copy. A heartbeat may reveal that the restored disk lacks
/// entries that the node had acknowledged. A node that detects lost entries must stop before it sends anything. If the
/// configuration on the old disk does not list the current leader, the node stops only after a long time without a
/// leader. The check starts an extra node (the shadow node) outside the simulated cluster, on a copy of a live
/// machine's disk. The node on the copied disk receives a heartbeat that was sent to the original machine.
/// </summary>
internal sealed class StaleDiskInvariants(SimulatedWorld world)
{
    private const int CopiesOneIn = 200;

    /// <summary>
    /// How long the node on the copied disk runs without a leader, in milliseconds. This duration is more than twice
    /// the longest election timeout.
    /// </summary>
    private const int WithoutLeaderMs = 4100;

    private readonly RandomStream _random = new(world.Seed, "older copies");
    private SimulatedMachine? _owner;
    private SimulatedDisk? _copy;
    private HardState _hardState;
    private long _lastIndex;

    /// <summary>Called when a frame arrives at a machine.</summary>
    public void Arrives(SimulatedMachine machine, NodeId from, PeerChannel channel, byte[] frame)
    {
        if (channel != PeerChannel.Control || !machine.IsUp || machine.IsDamaged)
        {
            return;
        }

        if (_copy is null)
        {
            if (_random.OneIn(CopiesOneIn))
            {
                Keep(machine);
            }
        }
        else if (
            machine == _owner
            && new FrameDecoder(world.Cluster, machine.Id).TryDecode(from, channel, frame, out Message? message) is null
            && message is Heartbeat heartbeat
            && heartbeat.Term >= _hardState.Term
            && heartbeat.LeaderCommit > _lastIndex
        )
        {
            PutBack(machine, heartbeat, frame);
            (_owner, _copy) = (null, null);
        }
    }

    // Saves a copy of the disk, unless the configuration on the disk has this node as its only voter. A sole voter gets
    // no heartbeats, so it cannot detect that its disk is out of date.
    private void Keep(SimulatedMachine machine)
    {
        SimulatedDisk copy = machine.Disk.CopyAsSeen();
        using StaleDiskReplica shadow = new(world, machine, copy);
        if (!shadow.Replica.Core.Configuration.IsSoleVoter(machine.Id))
        {
            (_owner, _copy, _hardState, _lastIndex) = (
                machine,
                copy,
                shadow.Found.HardState,
                shadow.Replica.Core.LastEntry.Index
            );
        }
    }

    private void PutBack(SimulatedMachine machine, Heartbeat heartbeat, byte[] frame)
    {
        using StaleDiskReplica shadow = new(world, machine, _copy!);
        string which = $"{machine.Id}, on a copy of its disk with the log up to {_lastIndex}";
        bool isKnown = shadow.Replica.Core.Knows(heartbeat.From);
        long atMs = machine.NowMs + (isKnown ? 0 : WithoutLeaderMs);
        try
        {
            if (!isKnown)
            {
                shadow.Replica.RunOnce(atMs);
            }

            string? error = shadow.Replica.Receive(heartbeat.From, PeerChannel.Control, frame);
            SimAssert.That(
                error is null,
                $"{machine.Id} on an older copy of its disk refuses a frame of {heartbeat.From}: {error}"
            );
            shadow.Replica.RunOnce(atMs);
        }
        catch (LostEntriesException)
        {
            SimAssert.That(
                shadow.FramesSent == 0 || !isKnown,
                $"{which}, sent {shadow.FramesSent} frames before it noticed that {heartbeat.From} remembers entry {heartbeat.LeaderCommit}"
            );
            world.Coverage.Hit("older copy of a disk noticed");
            return;
        }

        throw new SimulationFailureException(
            $"{which}, keeps running although {heartbeat.From} has entry {heartbeat.LeaderCommit} in term {heartbeat.Term}"
        );
    }

    /// <summary>A node that runs on a copy of a machine's disk. Its messages are discarded.</summary>
    private sealed class StaleDiskReplica : IPeerTransport, IDisposable
    {
        private readonly DataDirectory _directory;
        private readonly RecoveredNode _recovered;

        public StaleDiskReplica(SimulatedWorld world, SimulatedMachine machine, SimulatedDisk disk)
        {
            _directory = disk.OpenDataDirectory(SimulatedMachine.DataPath);
            _recovered = NodeRecovery.Recover(
                disk,
                _directory,
                machine.Identity!,
                SimulatedMachine.Wal,
                machine.NowMs,
                () => world.Events.NowUs
            );
            NodeOptions options = new()
            {
                Cluster = world.Cluster,
                Raft = new RaftOptions { Id = machine.Id, Seed = world.Seed },
            };
            Replica = new Replica(options, _recovered.Start, this);
        }

        public Replica Replica { get; }

        public RecoveredLog Found => _recovered.Found;

        public int FramesSent { get; private set; }

        public bool Send(NodeId to, PeerChannel channel, PeerFrame frame)
        {
            // Ignore state hash frames. Sending a state hash is harmless, because even an old copy of the disk has the
            // correct hash for the entries it applied.
            FramesSent += frame.Head.Span[12] == (byte)FrameKind.StateHash ? 0 : 1;
            return false;
        }

        /// <inheritdoc/>
        public void Follow(Configuration configuration)
        {
            // The node on the copied disk connects to no peers.
        }

        public void Dispose()
        {
            _recovered.Log.Dispose();
            _directory.Dispose();
        }
    }
}
