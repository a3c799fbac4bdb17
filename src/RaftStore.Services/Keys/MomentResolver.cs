using RaftStore.Contracts;
using RaftStore.Kv;
using RaftStore.Kv.History;
using RaftStore.Services.Errors;

namespace RaftStore.Services.Keys;

/// <summary>Finds the revision of a moment, or explains which revisions can be read instead.</summary>
internal static class MomentResolver
{
    /// <summary>Finds a revision at which a range can be read.</summary>
    /// <param name="now">This node's time of day, from which an age counts.</param>
    /// <param name="isStale">True if this node may be behind.</param>
    /// <returns>The error, or null.</returns>
    public static Problem? Resolve(
        KvReader reader,
        KvRange range,
        Moment moment,
        DateTimeOffset now,
        bool isStale,
        out long revision
    ) =>
        Find(reader, range, moment, now, out revision)
        ?? CheckReadable(reader.View, revision, new(isStale) { Range = range });

    /// <summary>Finds the revision of a moment, whether or not a range can be read at it.</summary>
    /// <inheritdoc cref="Resolve"/>
    public static Problem? Find(KvReader reader, KvRange range, Moment moment, DateTimeOffset now, out long revision)
    {
        KvView view = reader.View;
        if (moment.Fix(now).Time is not { } time)
        {
            revision = moment.Revision!.Value;
            return null;
        }

        long oldest = view.Past.OldestKept(range);

        // At that time, the store was at one of the revisions from first to revision. Normally they are the same.
        (long first, revision) = reader.RevisionsAt(time.ToUnixTimeMilliseconds(), range);
        if (first < oldest && revision <= oldest)
        {
            string next = reader.TimeAfter(oldest, range) is > 0 and long nextMs
                ? $", which lasted until {Moment.Format(DateTimeOffset.FromUnixTimeMilliseconds(nextMs))}"
                : "";
            return new Problem(
                ProblemType.Compacted,
                $"The history of {Moment.Format(time)} has been compacted. The oldest revision left is {oldest}{next}. "
                    + "Older data is only in backups."
            );
        }

        // The state notices a clock that is ahead only once another follows it. Until then, a change that is dated in
        // the future gives it away.
        long latestMs = now.ToUnixTimeMilliseconds() + Timeline.ToleranceMs;
        if (time.ToUnixTimeMilliseconds() <= latestMs && reader.TimeAfter(revision, range) > latestMs)
        {
            revision = view.Revision;
        }

        string why = view.FirstDatedRevision() switch
        {
            null => "Revisions have no time until the upgrade is finalized (kvctl upgrade finalize).",
            long dated when first < dated - 1 || (first == 1 && dated > 2) =>
                $"The history has no times before revision {dated}.",
            _ => "A leader's clock was wrong around then, or this node's is.",
        };
        return first == revision
            ? null
            : new Problem(
                ProblemType.TimeInDoubt,
                $"{why} At {Moment.Format(time)}, the store was at one of the revisions {Math.Max(first, oldest)} to {revision}"
                    + $"{(first < oldest ? ", or at a compacted one" : "")}. Choose one with kvctl log, and give it instead."
            );
    }

    /// <summary>Checks that a revision can be read.</summary>
    /// <returns>The error, or null.</returns>
    public static Problem? CheckReadable(KvView view, long revision, in ReadConstraints read) =>
        view.Past.Of(read.Range, revision, read.IsShared) switch
        {
            RevisionAvailability.Readable => null,
            RevisionAvailability.Compacted => new Problem(
                ProblemType.Compacted,
                view.Past.Oldest(read.Range, read.IsShared) is var first && revision < first
                    ? $"Revision {revision} has been compacted. The oldest one left is {first}."
                    : $"Revision {revision} was skipped by a restore. Choose another one with kvctl log."
            )
            {
                StoreRevision = view.Revision,
            },
            RevisionAvailability.Future => new Problem(
                ProblemType.FutureRevision,
                read.IsStale
                    ? $"This node is only at revision {view.Revision}. Use min_revision to wait for a later one."
                    : $"The store is only at revision {view.Revision}."
            )
            {
                StoreRevision = view.Revision,
            },
            _ => throw new ArgumentOutOfRangeException(nameof(revision), revision, "Unknown readability."),
        };
}
