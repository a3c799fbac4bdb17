using RaftStore.Kv;
using RaftStore.Services.Errors;

namespace RaftStore.Services.Keys;

/// <summary>Decides whether a view can answer a read: it must be fresh enough, and have the revision.</summary>
internal static class ViewCheck
{
    /// <returns>The error, or null.</returns>
    public static Problem? Check(KvView? view, in ReadConstraints constraints, long stalenessMs)
    {
        if (constraints.MaxStalenessMs is { } maxMs && stalenessMs > maxMs)
        {
            return TooStale(stalenessMs, maxMs);
        }

        if (view is null)
        {
            return OutcomeMapper.Loading();
        }

        if (constraints.Revision is not { } revision)
        {
            return null;
        }

        return constraints.Continues
            ? CheckContinued(
                view,
                revision,
                constraints with
                {
                    Range = MomentResolver.VisibleRange(view, constraints.Range),
                }
            )
            : MomentResolver.CheckReadable(view, revision, constraints);
    }

    private static Problem TooStale(long stalenessMs, long maxMs)
    {
        string age =
            stalenessMs == ReadOutcome.UnknownAge
                ? "has had no contact with a leader yet"
                : $"may be {stalenessMs} ms behind";
        return new Problem(
            ProblemType.TooStale,
            $"This node {age}, but max_staleness allows only {maxMs} ms. Ask another node, or try again."
        );
    }

    /// <summary>Checks that a list can continue at the revision of its first page.</summary>
    /// <returns>Null if the list can continue.</returns>
    private static Problem? CheckContinued(KvView view, long revision, in ReadConstraints constraints) =>
        view.Past.Of(constraints.Range, revision) switch
        {
            RevisionAvailability.Readable => null,
            RevisionAvailability.Compacted => new Problem(
                ProblemType.Compacted,
                $"The list was at revision {revision}, but history now begins at {view.Past.Oldest(constraints.Range)}. Start again without the cursor."
            ),
            _ => constraints.IsStale
                ? new Problem(
                    ProblemType.NotCaughtUp,
                    $"The list is at revision {revision}, but this node is only at {view.Revision}. Try again, or ask for a linearizable read."
                )
                : new Problem(
                    ProblemType.InvalidCursor,
                    $"The cursor belongs to revision {revision}, but the store is only at {view.Revision}. The cursor comes from another cluster."
                ),
        };
}
