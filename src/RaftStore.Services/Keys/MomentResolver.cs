using System.Text;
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

        range = VisibleRange(view, range);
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
                $"The history of {Moment.Format(time)} has been compacted. The oldest revision left is {oldest}{next}."
                    + (Hint(view, range, revision: -1) ?? " Older data is only in backups.")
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
    public static Problem? CheckReadable(KvView view, long revision, in ReadConstraints read)
    {
        KvRange range = VisibleRange(view, read.Range);
        return view.Past.Of(range, revision, read.IsShared) switch
        {
            RevisionAvailability.Readable => null,
            RevisionAvailability.Compacted => new Problem(
                ProblemType.Compacted,
                view.Past.Oldest(range, read.IsShared) is var first && revision < first
                    ? $"Revision {revision} has been compacted. The oldest one left is {first}.{Hint(view, range, revision)}"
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

    /// <summary>All keys instead of a range that the caller may not see, whose history must not show.</summary>
    public static KvRange VisibleRange(KvView view, KvRange range) =>
        view.Past.Retentions.IsEmpty || MaySee(view, range) ? range : KvRange.From(default);

    private static bool MaySee(KvView view, KvRange range) =>
        view.Permissions.Admin.HasFlag(AdminPermissions.Settings) || !view.HidesAll(range);

    /// <summary>Says which part of a range has another history than the rest; null if none has.</summary>
    private static string? Hint(KvView view, KvRange range, long revision) =>
        view
            .Past.PartsThatDiffer(range, revision)
            .Where(part => MaySee(view, part.Prefix))
            .Select(part =>
                (Name: Issuers.UntrustedJson.Quote(Encoding.UTF8.GetString(part.Prefix.Start.Span)), part.IsErased)
            )
            .Select(part =>
                part.IsErased
                    ? $" The history of {part.Name} was erased. A prefix without those keys reaches further back."
                    : $" The prefix {part.Name} has a retention, so it may reach further back."
            )
            .FirstOrDefault();
}
