namespace RaftStore.Simulation.Network;

/// <summary>What happened to the frames of a run.</summary>
public sealed class NetworkCounts
{
    /// <summary>Frames that machines sent.</summary>
    public long Sent { get; internal set; }

    /// <summary>Frames that were lost on the way.</summary>
    public long Lost { get; internal set; }

    /// <summary>Frames that arrived twice.</summary>
    public long Replayed { get; internal set; }

    /// <summary>Frames that a partition blocked.</summary>
    public long Cut { get; internal set; }

    /// <summary>Frames that were lost on a half-open connection.</summary>
    public long Vanished { get; internal set; }

    /// <summary>Frames that were queued because the link's bandwidth was limited.</summary>
    public long Queued { get; internal set; }

    /// <summary>Frames refused because the queue of a link with limited bandwidth was full.</summary>
    public long Refused { get; internal set; }

    /// <summary>Frames of a new connection that arrived before a frame of the previous connection.</summary>
    public long Overtook { get; internal set; }
}
