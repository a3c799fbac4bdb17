using RaftStore.Verification.Operations;

namespace RaftStore.Verification.Keys;

/// <summary>An observation of a value.</summary>
/// <param name="By">The event that observed the value.</param>
/// <param name="Value">The observed value.</param>
/// <param name="ModRevision">
/// The revision that wrote the value, according to the response; -1 if the response does not say.
/// </param>
internal readonly record struct Observation(Operation By, string Value, long ModRevision);

/// <summary>
/// A write whose revision is known, either from the write's own response or from the response to a read.
/// </summary>
/// <param name="Revision">The revision.</param>
/// <param name="Value">The key's value after the write; null after a deletion.</param>
/// <param name="Event">The write.</param>
internal readonly record struct KnownWrite(long Revision, string? Value, KeyEvent Event);

/// <summary>
/// A revision that a client has seen, which is a lower bound for the revisions in later responses. Once a client has
/// seen a revision, the response to any later request must have at least that revision.
/// </summary>
/// <param name="Revision">The lower bound; -1 if there is none.</param>
/// <param name="By">The event whose response contained the revision.</param>
internal readonly record struct RevisionLowerBound(long Revision, Operation? By)
{
    public static readonly RevisionLowerBound None = new(-1, null);
}

/// <summary>A contradiction found without a search.</summary>
/// <param name="Title">What is wrong, in one sentence.</param>
/// <param name="Piece">The operations that contradict each other.</param>
internal sealed record HistoryContradiction(string Title, params IReadOnlyList<Operation> Piece);
