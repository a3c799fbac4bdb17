using RaftStore.Kv.Auth;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.Reads;
using RaftStore.Kv.State;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.History;

/// <summary>What made a change.</summary>
public enum AuthorKind
{
    /// <summary>The change was made before authors were recorded.</summary>
    Unknown,

    /// <summary>A caller, while authentication was off.</summary>
    Anonymous,

    /// <summary>A user.</summary>
    User,

    /// <summary>A machine token.</summary>
    Token,

    /// <summary>A lease expired.</summary>
    LeaseExpiry,

    /// <summary>A node, which cleaned up after a request.</summary>
    Cluster,
}

/// <summary>The author of a change.</summary>
/// <param name="Name">The name of the user or token; otherwise the kind in words.</param>
public readonly record struct Author(AuthorKind Kind, string Name);

/// <summary>Finds the times and authors of revisions, and the revision of a time.</summary>
public static class Timeline
{
    /// <inheritdoc cref="ClockHistory.ToleranceMs"/>
    public const long ToleranceMs = ClockHistory.ToleranceMs;

    /// <summary>Names the author of a change, even if the account has been deleted.</summary>
    public static Author AuthorOf(this KvView view, Attribution change) =>
        change.IsKnown ? view.AuthorOf(change.Account) : new(AuthorKind.Unknown, "unknown");

    /// <summary>Names an account, as in <see cref="Attribution.Account"/>.</summary>
    public static Author AuthorOf(this KvView view, long account) =>
        account switch
        {
            Attribution.LeaseExpiry => new(AuthorKind.LeaseExpiry, "lease expiry"),
            0 => new(AuthorKind.Anonymous, "anonymous"),
            AuthAccount.ClusterNumber => new(AuthorKind.Cluster, "cluster"),
            _ => FindAccount(view, account) is { } found
                ? new(found.IsToken ? AuthorKind.Token : AuthorKind.User, found.Name)
                : new(AuthorKind.Unknown, FormattableString.Invariant($"deleted account {account}")),
        };

    /// <summary>True if the clock that dated a revision disagrees with a later clock by more than a second.</summary>
    public static bool IsTimeInDoubt(this KvView view, long revision) =>
        view.Table<ClockView>().History.IsInDoubt(revision);

    /// <summary>
    /// The first revision that can be found by its time; null until a leader has given the time of day.
    /// </summary>
    public static long? FirstDatedRevision(this KvView view) =>
        view.Table<ClockView>().History.Periods is [var first, ..] ? first.FirstRevision : null;

    /// <summary>Why a revision was made; null if that is not recorded. Checks no permission.</summary>
    public static ChangeNote? NoteOf(this KvView view, long revision) =>
        view.Table<NotesView>().Notes.GetValueOrDefault(revision);

    /// <summary>The revision that undid a whole revision; 0 if none did, or if it was undone itself.</summary>
    public static long UndoOf(this KvView view, long revision) =>
        view.Table<NotesView>().Undos is var undos
        && undos.TryGetValue(revision, out long undo)
        && !undos.ContainsKey(undo)
            ? undo
            : 0;

    /// <summary>The time from which a retention can be read, in milliseconds since 1970; 0 if unknown.</summary>
    public static long StartTimeOf(this KvReader reader, Retention retention)
    {
        HistoryBounds past = reader.View.Past;
        if (past.OldestLogged(retention.Range) is var oldest && oldest > retention.DroppedRevision)
        {
            return reader.TimeAfter(oldest - 1, retention.Range);
        }

        ClockPeriod period = reader
            .View.Table<ClockView>()
            .History.Periods.LastOrDefault(one => one.ClusterTimeMs <= retention.DroppedMs);
        return period == default || oldest <= 1 ? 0 : retention.DroppedMs + period.OffsetMs;
    }

    /// <summary>Finds the revision that was the newest at a time. Checks no permission. O(log n).</summary>
    /// <param name="timeMs">Milliseconds since 1970.</param>
    /// <param name="range">
    /// The keys that matter. Before the shared history, the result is right only for the keys of their retention.
    /// </param>
    /// <returns>
    /// The first and the last candidate. They differ if a clock was wrong, or if revisions have no time. Of several
    /// revisions with the same keys and values, the newest is given. A candidate may be compacted.
    /// </returns>
    public static (long First, long Last) RevisionsAt(this KvReader reader, long timeMs, KvRange range = default)
    {
        KvView view = reader.View;
        ClockView clock = view.Table<ClockView>();
        ClockBounds bounds = clock.History.Locate(timeMs, view.ClusterTimeMs);
        long dropped = view.Past.Dropped;
        long droppedMs = clock.DroppedMs;
        if (view.Past.RetentionOf(range) is { } kept && kept.DroppedRevision < dropped)
        {
            dropped = kept.DroppedRevision;
            droppedMs = kept.DroppedMs;
        }

        long RevisionBefore(Func<VersionMetadata, bool> isLater) =>
            FindChange(reader, range, isLater)?.ModRevision - 1 ?? view.Revision;

        long Find(long clusterMs)
        {
            // The state before the newest dropped revision is gone, so such a time gets the lowest possible revision.
            long revision = Math.Clamp(
                clusterMs < droppedMs ? 0 : RevisionBefore(change => change.ClusterTimeMs > clusterMs),
                bounds.MinRevision,
                bounds.MaxRevision
            );

            // A bound may name a revision that later ones equal. Go on to the last before the next change.
            return revision < dropped ? revision : RevisionBefore(change => change.ModRevision > revision);
        }

        return (Find(bounds.MinClusterMs), Find(bounds.MaxClusterMs));
    }

    /// <summary>
    /// The time of the first change after a readable revision, in milliseconds since 1970; 0 if there is none, or if
    /// its time is unknown.
    /// </summary>
    /// <param name="range">Before the shared history, only the changes of these keys' retention count.</param>
    public static long TimeAfter(this KvReader reader, long revision, KvRange range = default) =>
        FindChange(reader, range, change => change.ModRevision > revision)?.Attribution.TimeMs ?? 0;

    /// <summary>The parts of a range that a view's account may read, in order.</summary>
    /// <exception cref="AccessDeniedException">The account may read nothing in the range.</exception>
    internal static KvRange[] ReadableParts(this KvView view, KvRange range)
    {
        KvRange[] parts = view.MayRead(range) ? [range] : [.. view.Permissions.Readable.Within(range)];
        view.Demand(parts.Length > 0);
        return parts;
    }

    /// <summary>Finds the first later change in a range's retention, or else in the shared history.</summary>
    /// <param name="isLater">If it holds for a change, it must hold for all that follow.</param>
    private static VersionMetadata? FindChange(KvReader reader, KvRange range, Func<VersionMetadata, bool> isLater)
    {
        VersionStore store = reader.Store;
        HistoryBounds past = reader.View.Past;
        return (past.RetentionOf(range) is { } kept ? Search(kept.Events, kept.DroppedRevision, past.Dropped) : null)
            ?? Search(store.Events, past.Dropped, past.Revision);

        VersionMetadata? Search(EventLog log, long after, long until)
        {
            using StoreLock.LockScope scope = store.EnterRead(ChangeId.EndOf(after), log);
            VersionMetadata? first = null;
            for (long low = log.Start, high = log.End; low < high; )
            {
                long middle = (low + high) >> 1;
                VersionMetadata change = store[log[middle]].Stamp;
                if (change.ModRevision > after && isLater(change))
                {
                    first = change;
                    high = middle;
                }
                else
                {
                    low = middle + 1;
                }
            }

            return first?.ModRevision <= until ? first : null;
        }
    }

    private static AuthAccount? FindAccount(KvView view, long account) =>
        view.Table<AuthView>().Find(account) ?? view.Table<FormerAccountsView>().Accounts.GetValueOrDefault(account);
}
