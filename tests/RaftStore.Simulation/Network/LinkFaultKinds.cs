namespace RaftStore.Simulation.Network;

/// <summary>Faults of the links between machines.</summary>
[Flags]
public enum LinkFaultKinds
{
    /// <summary>No fault.</summary>
    None = 0,

    /// <summary>Two groups that cannot reach each other.</summary>
    Split = 1,

    /// <summary>One machine that cannot receive, cannot send, or both.</summary>
    Isolate = 2,

    /// <summary>Frames from one machine to another are dropped, but the reverse direction works.</summary>
    OneWay = 4,

    /// <summary>Two groups that cannot reach each other, and one machine that reaches both.</summary>
    Bridge = 8,

    /// <summary>A link that fails and recovers many times in a row.</summary>
    Flap = 16,

    /// <summary>Several machines are disconnected one by one, and then reconnected in a different order.</summary>
    Swizzle = 32,

    /// <summary>One side uses a dead connection; its frames are lost until it detects the fault.</summary>
    HalfOpen = 64,

    /// <summary>A link with very little capacity.</summary>
    Narrow = 128,

    /// <summary>Connections are replaced while frames on the old connections are still in flight.</summary>
    Reconnect = 256,
}
