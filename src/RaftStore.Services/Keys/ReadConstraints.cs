using RaftStore.Services.Errors;

namespace RaftStore.Services.Keys;

/// <summary>How recent a read must be, and of which revision.</summary>
/// <param name="IsStale">True to read this node's own state as it is; false for a linearizable read.</param>
/// <param name="MinRevision">The read waits until this node has reached this revision; 0 for none.</param>
/// <param name="MaxStalenessMs">How old a stale read may be, in milliseconds; null for any age.</param>
/// <param name="Revision">The revision to read; null for the latest.</param>
/// <param name="Continues">True if an earlier read of the same list was at <paramref name="Revision"/>.</param>
/// <remarks>The default is a linearizable read of the latest revision.</remarks>
internal readonly record struct ReadConstraints(bool IsStale, long MinRevision = 0, long? MaxStalenessMs = null, long? Revision = null, bool Continues = false)
{
    /// <summary>True if the caller reads keys, and disposes of the <see cref="ReadOutcome.Reader"/>.</summary>
    public bool ReadsKeys { get; init; }
}

/// <summary>The state to read from, or why there is none.</summary>
/// <param name="View">The state; not null unless the read is refused.</param>
/// <param name="Problem">Why the read is refused; null if it is not.</param>
internal readonly record struct ReadOutcome(KvView? View, Problem? Problem) : IDisposable
{
    /// <summary>A value of <see cref="StalenessMs"/>: this node has not heard from a leader yet.</summary>
    public const long UnknownAge = long.MaxValue;

    /// <summary>The most that a stale read may be behind, in milliseconds, even if the read is refused for being too stale; -1 for a linearizable
    /// read.</summary>
    public long StalenessMs { get; init; } = -1;

    /// <summary>The read scope of <see cref="View"/>, if the caller asked for <see cref="ReadConstraints.ReadsKeys"/> and is not refused.</summary>
    public KvReader? Reader { get; init; }

    /// <inheritdoc/>
    public void Dispose() => Reader?.Dispose();

    /// <summary>A refused read.</summary>
    public static ReadOutcome Refused(Problem problem) => new(View: null, problem);
}
