using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Network;

/// <summary>
/// Carries encoded frames between machines, and may delay, duplicate, reorder or drop them. Each direction between two
/// machines has its own link, so one-way faults are possible. A link can be cut, throttled or half-open.
/// </summary>
public sealed class SimulatedNetwork(
    EventHeap events,
    RandomStream random,
    Action<NodeId, NodeId, PeerChannel, byte[]> deliver
)
{
    private const long MinDelayUs = 20;
    private const long MaxSlowUs = 500_000;

    /// <summary>
    /// The maximum queueing delay. A frame that would wait longer than this delay is refused, as if the queue were
    /// full.
    /// </summary>
    private const long MaxQueuedUs = 2_000_000;

    /// <summary>The real transport closes a connection on which nothing arrives for three election timeouts.</summary>
    private const long SilenceTimeoutUs = 6_000_000;

    private readonly Dictionary<(NodeId From, NodeId To), SimulatedLink> _links = [];
    private readonly List<Partition> _raised = [];

    /// <summary>How unreliable the network is now.</summary>
    public NetworkFaults Faults { get; set; } = NetworkFaults.None;

    /// <summary>Called with each frame as it is sent, before the network decides whether to drop or delay it.</summary>
    public Action<NodeId, NodeId, PeerChannel, byte[]>? Sent { get; set; }

    /// <summary>Called when a stalled connection has been replaced (from, to, channel).</summary>
    public Action<NodeId, NodeId, PeerChannel>? Reopened { get; set; }

    /// <summary>Counts of the frames that were lost, blocked or otherwise affected by faults.</summary>
    public NetworkCounts Counts { get; } = new();

    /// <summary>Adds a partition; does nothing if it is already there.</summary>
    public void Raise(Partition partition)
    {
        if (!partition.IsRaised)
        {
            partition.IsRaised = true;
            _raised.Add(partition);
            Count(partition, 1);
        }
    }

    /// <summary>Removes a partition; does nothing if it is already gone.</summary>
    public void Clear(Partition partition)
    {
        if (partition.IsRaised)
        {
            partition.IsRaised = false;
            _raised.Remove(partition);
            Count(partition, -1);
        }
    }

    /// <summary>Limits the capacity of each connection in a direction, in bytes per second; 0 for no limit.</summary>
    public void Narrow(NodeId from, NodeId to, long bytesPerSecond) => LinkOf(from, to).BytesPerSecond = bytesPerSecond;

    /// <summary>Adds a delay to every frame in a direction, in microseconds; 0 for none.</summary>
    public void Delay(NodeId from, NodeId to, long delayUs) => LinkOf(from, to).ExtraDelayUs = delayUs;

    /// <summary>
    /// Drops the frames in a direction that are longer than the given bytes, as a wrong MTU does. As with TCP, the
    /// later frames of that connection wait behind the dropped one, and are lost when the connection is replaced. The
    /// other connections are not affected.
    /// </summary>
    public void LimitFrames(NodeId from, NodeId to, int maxBytes) => LinkOf(from, to).MaxFrameBytes = maxBytes;

    /// <summary>Until <see cref="Reconnect"/>, the sender uses dead connections, and all its frames are lost.</summary>
    public void HalfOpen(NodeId from, NodeId to) => LinkOf(from, to).IsHalfOpen = true;

    /// <summary>
    /// Replaces the connections that carry frames from one machine to another. Frames in flight on the old connections
    /// may arrive after newer frames.
    /// </summary>
    public void Reconnect(NodeId from, NodeId to) => MakeAnew(LinkOf(from, to));

    /// <summary>
    /// Called when a process has restarted. The machines that were connected to the previous process reconnect.
    /// </summary>
    public void Restarted(NodeId id)
    {
        // The order does not matter, since each link changes independently.
        foreach (((NodeId from, NodeId to), SimulatedLink link) in _links)
        {
            if (from == id || to == id)
            {
                MakeAnew(link);
            }
        }
    }

    /// <summary>Removes all partitions, limits and extra delays, and replaces the connections.</summary>
    public void Heal()
    {
        while (_raised.Count > 0)
        {
            Clear(_raised[^1]);
        }

        foreach (SimulatedLink link in _links.Values)
        {
            link.BytesPerSecond = 0;
            link.ExtraDelayUs = 0;
            link.MaxFrameBytes = 0;
            MakeAnew(link);
        }
    }

    /// <summary>True if a partition blocks the given direction.</summary>
    public bool IsCut(NodeId from, NodeId to) => LinkOf(from, to).Partitions > 0;

    /// <summary>
    /// The time of the last fault on the given link that could have lost, duplicated or reordered a frame; -1 if there
    /// was none.
    /// </summary>
    public long LastFaultUs(NodeId from, NodeId to) => LinkOf(from, to).LastFaultUs;

    /// <summary>Sends a copy of a frame.</summary>
    /// <returns>False if the frame was refused because the link's bandwidth is limited and its queue is full.</returns>
    public bool Send(NodeId from, NodeId to, PeerChannel channel, PeerFrame frame)
    {
        SimulatedLink link = LinkOf(from, to);
        SimulatedLink.Connection connection = link.Connections[(int)channel];
        byte[] bytes = Flatten(frame);
        Sent?.Invoke(from, to, channel, bytes);
        Counts.Sent++;
        if (link.MaxFrameBytes > 0 && bytes.Length > link.MaxFrameBytes && connection.StalledUntilUs == 0)
        {
            Stall(from, to, channel);
        }

        if (link.IsHalfOpen || connection.StalledUntilUs > 0)
        {
            Counts.Vanished++;
            Trouble(link);
            return true;
        }

        if (!TryLeave(link, connection, bytes.Length, out long waitUs))
        {
            Trouble(link);
            return false;
        }

        waitUs += link.ExtraDelayUs;
        bool isReplayed = random.PerMille(Faults.ReplayPerMille);
        if (random.PerMille(Faults.LossPerMille))
        {
            Counts.Lost++;
            Trouble(link);
        }
        else
        {
            long atUs = events.NowUs + waitUs + DrawDelayUs();
            if (Faults.IsOrdered)
            {
                atUs = Math.Max(atUs, connection.LastArrivalUs + 1);
                Counts.Overtook += atUs < connection.OlderArriveUntilUs ? 1 : 0;
            }

            connection.LastArrivalUs = Math.Max(connection.LastArrivalUs, atUs);

            // Copy the bytes of a duplicated frame, because the receiver takes ownership of them.
            Schedule(link, from, to, channel, isReplayed ? (byte[])bytes.Clone() : bytes, atUs);
        }

        if (isReplayed)
        {
            Counts.Replayed++;
            Trouble(link);
            Schedule(link, from, to, channel, bytes, events.NowUs + waitUs + DrawDelayUs());
        }

        return true;
    }

    internal static byte[] Flatten(PeerFrame frame)
    {
        byte[] bytes = new byte[frame.LengthBytes];
        frame.Head.Span.CopyTo(bytes);
        int offset = frame.Head.Length;
        foreach (EntryBatch batch in frame.Batches)
        {
            batch.Bytes.Span.CopyTo(bytes.AsSpan(offset));
            offset += batch.LengthBytes;
        }

        return bytes;
    }

    private void Stall(NodeId from, NodeId to, PeerChannel channel)
    {
        SimulatedLink link = LinkOf(from, to);
        SimulatedLink.Connection connection = link.Connections[(int)channel];
        long untilUs = connection.StalledUntilUs = events.NowUs + SilenceTimeoutUs;
        events.At(untilUs, () =>
        {
            if (connection.StalledUntilUs == untilUs)
            {
                connection.StalledUntilUs = 0;
                Trouble(link);
                Reopened?.Invoke(from, to, channel);
            }
        });
    }

    // Computes how long the frame takes to leave the sender. Returns false if the link's queue is full.
    private bool TryLeave(SimulatedLink link, SimulatedLink.Connection connection, int lengthBytes, out long waitUs)
    {
        waitUs = 0;
        if (link.BytesPerSecond == 0)
        {
            return true;
        }

        long leavesAtUs =
            Math.Max(events.NowUs, connection.FreeAtUs) + (lengthBytes * 1_000_000L / link.BytesPerSecond);
        if (connection.FreeAtUs > events.NowUs + MaxQueuedUs)
        {
            Counts.Refused++;
            return false;
        }

        connection.FreeAtUs = leavesAtUs;
        waitUs = leavesAtUs - events.NowUs;
        Counts.Queued++;
        return true;
    }

    private long DrawDelayUs()
    {
        long delayUs = random.Between(MinDelayUs, Faults.MaxDelayUs);
        return random.PerMille(Faults.SlowPerMille) ? delayUs + random.Between(0, MaxSlowUs) : delayUs;
    }

    private void Schedule(SimulatedLink link, NodeId from, NodeId to, PeerChannel channel, byte[] bytes, long atUs) =>
        events.At(atUs, () =>
        {
            if (link.Partitions > 0)
            {
                Counts.Cut++;
                Trouble(link);
                return;
            }

            deliver(from, to, channel, bytes);
        });

    private void Trouble(SimulatedLink link) => link.LastFaultUs = events.NowUs;

    private void MakeAnew(SimulatedLink link)
    {
        link.Reconnect();
        Trouble(link);
    }

    private void Count(Partition partition, int change)
    {
        foreach ((NodeId from, NodeId to) in partition.Directions)
        {
            LinkOf(from, to).Partitions += change;
        }
    }

    private SimulatedLink LinkOf(NodeId from, NodeId to)
    {
        if (!_links.TryGetValue((from, to), out SimulatedLink? link))
        {
            _links.Add((from, to), link = new SimulatedLink());
        }

        return link;
    }
}
