namespace RaftStore.Simulation.Network;

/// <summary>One direction between two machines, with its three connections.</summary>
internal sealed class SimulatedLink
{
    private const int Channels = 3;

    /// <summary>The number of partitions that block this link.</summary>
    public int Partitions { get; set; }

    /// <summary>
    /// True while the sender still uses connections that the receiver has closed. All frames sent on a half-open
    /// connection are lost.
    /// </summary>
    public bool IsHalfOpen { get; set; }

    /// <summary>The capacity of each connection in bytes per second; 0 for no limit.</summary>
    public long BytesPerSecond { get; set; }

    /// <summary>The delay that is added to every frame, in microseconds.</summary>
    public long ExtraDelayUs { get; set; }

    /// <summary>The longest frame that passes, in bytes; 0 for no limit.</summary>
    public int MaxFrameBytes { get; set; }

    /// <summary>
    /// The time of the last fault; -1 if there was none. A fault is a reconnection, or a lost, refused, reordered or
    /// duplicated frame.
    /// </summary>
    public long LastFaultUs { get; set; } = -1;

    /// <summary>The connections by channel.</summary>
    public Connection[] Connections { get; } = [.. Enumerable.Range(0, Channels).Select(_ => new Connection())];

    /// <summary>
    /// Replaces the connections, as when the sender detects that they are dead. Frames in flight on the old connections
    /// may still arrive.
    /// </summary>
    public void Reconnect()
    {
        IsHalfOpen = false;
        foreach (Connection connection in Connections)
        {
            connection.OlderArriveUntilUs = Math.Max(connection.OlderArriveUntilUs, connection.LastArrivalUs);
            connection.LastArrivalUs = 0;
            connection.FreeAtUs = 0;
            connection.StalledUntilUs = 0;
        }
    }

    /// <summary>Carries the frames of one channel, in order.</summary>
    internal sealed class Connection
    {
        /// <summary>The time by which all frames sent so far on this connection will have arrived.</summary>
        public long LastArrivalUs { get; set; }

        /// <summary>
        /// The time at which all queued frames will have been sent. Frames are queued only if the link's bandwidth is
        /// limited.
        /// </summary>
        public long FreeAtUs { get; set; }

        /// <summary>
        /// The time at which a connection that is stalled behind a large frame is replaced; 0 if it is not stalled.
        /// </summary>
        public long StalledUntilUs { get; set; }

        /// <summary>The time by which all frames sent before the last reconnection will have arrived.</summary>
        public long OlderArriveUntilUs { get; set; }
    }
}
