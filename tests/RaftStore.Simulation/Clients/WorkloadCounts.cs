namespace RaftStore.Simulation.Clients;

/// <summary>How the requests of a run ended.</summary>
public sealed class WorkloadCounts
{
    /// <summary>Writes that returned a result.</summary>
    public int WritesApplied { get; internal set; }

    /// <summary>The number of writes that are known not to have been applied.</summary>
    public int WritesNotApplied { get; internal set; }

    /// <summary>Writes with an unknown outcome.</summary>
    public int WritesUnknown { get; internal set; }

    /// <summary>Reads that returned a result.</summary>
    public int ReadsCompleted { get; internal set; }

    /// <summary>Reads refused.</summary>
    public int ReadsRefused { get; internal set; }

    /// <summary>All requests.</summary>
    public int Total => WritesApplied + WritesNotApplied + WritesUnknown + ReadsCompleted + ReadsRefused;
}
