using RaftStore.Kv;
using RaftStore.Services.Errors;

namespace RaftStore.Services.Keys;

/// <summary>How recent a read must be, and which revision it reads.</summary>
/// <param name="IsStale">True to read this node's local state; false for a linearizable read.</param>
/// <param name="MinRevision">The read waits until this node has reached this revision; 0 for none.</param>
/// <param name="MaxStalenessMs">How old a stale read may be, in milliseconds; null for any age.</param>
/// <param name="Revision">The revision to read; null for the latest.</param>
/// <param name="Continues">True if the read fetches a later page of a list. For a later page,
/// <paramref name="Revision"/> is the revision at which the first page was read.</param>
/// <remarks>The default is a linearizable read of the latest revision.</remarks>
internal readonly record struct ReadConstraints(
    bool IsStale,
    long MinRevision = 0,
    long? MaxStalenessMs = null,
    long? Revision = null,
    bool Continues = false
)
{
    /// <summary>
    /// True if the caller reads keys. A caller that reads keys must dispose of the <see cref="ReadOutcome.Reader"/>.
    /// </summary>
    public bool ReadsKeys { get; init; }

    /// <summary>
    /// The moment to read, instead of a <see cref="Revision"/>; null for none. It needs <see cref="ReadsKeys"/>.
    /// </summary>
    public Contracts.Moment? At { get; init; }

    /// <summary>The keys whose history must have the revision or the moment; the default for all keys.</summary>
    public KvRange Range { get; init; }

    /// <summary>True to read only the shared history, as etcd's API does, and no retention.</summary>
    public bool IsShared { get; init; }

    /// <summary>
    /// True if an inspection endpoint issued the read. Inspection reads are excluded from traffic sampling.
    /// </summary>
    public bool IsInspection { get; init; }
}

/// <summary>The result of a read: the state to read from, or an error.</summary>
/// <param name="View">The state to read from; null if the read is refused.</param>
/// <param name="Problem">The error if the read is refused; otherwise null.</param>
internal readonly record struct ReadOutcome(KvView? View, Problem? Problem) : IDisposable
{
    /// <summary>
    /// The value of <see cref="StalenessMs"/> if this node has not yet received a message from a leader.
    /// </summary>
    public const long UnknownAge = long.MaxValue;

    /// <summary>The revision to read: that of the constraints, or the view's.</summary>
    public long Revision { get; init; }

    /// <summary>
    /// An upper bound on a stale read's age, in milliseconds; -1 for a linearizable read. The age is reported even if
    /// the read is refused because the data is too old.
    /// </summary>
    public long StalenessMs { get; init; } = -1;

    /// <summary>
    /// The open reader for <see cref="View"/>. The reader is null unless the read succeeded and
    /// <see cref="ReadConstraints.ReadsKeys"/> was true.
    /// </summary>
    public KvReader? Reader { get; init; }

    /// <inheritdoc/>
    public void Dispose() => Reader?.Dispose();

    /// <summary>A refused read.</summary>
    public static ReadOutcome Refused(Problem problem) => new(View: null, problem);
}
