using System.Text;
using RaftStore.Cluster.Overload;
using RaftStore.Contracts;
using RaftStore.Kv;
using RaftStore.Kv.History;
using RaftStore.Kv.State;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;
using RaftStore.Services.Keys;
using RaftStore.Services.Overload;

namespace RaftStore.Services.History;

/// <summary>A request for one page of the change log, which lists revisions and the keys that they changed.</summary>
/// <param name="Since">Only later revisions are listed; null for the whole history.</param>
/// <param name="Until">The newest revision to list; null for now.</param>
/// <param name="MaxRevisions">The most revisions on the page.</param>
/// <param name="MaxChanges">The most changes to list for each revision.</param>
/// <param name="MinDeletes">Only revisions that deleted at least this many keys are listed.</param>
/// <param name="Author">Only the revisions of the author with this name are listed; null for all.</param>
internal sealed record ChangeLogQuery(
    KvRange Range,
    Moment? Since,
    Moment? Until,
    int MaxRevisions,
    int MaxChanges,
    long MinDeletes,
    string? Author = null,
    bool HasValues = false
);

/// <summary>A request for one page of a diff.</summary>
/// <param name="To">Null for now.</param>
/// <param name="Cursor">Where the page begins; null for the first page.</param>
internal sealed record DiffQuery(
    KvRange Range,
    Moment From,
    Moment? To,
    int MaxKeys,
    bool KeysOnly,
    DiffCursor? Cursor,
    bool CountsOnly = false
);

/// <summary>A request to revert keys, or for the preview of that.</summary>
/// <param name="Moment">
/// The moment to return to. With <see cref="RevertScope.Revision"/>, it is the revision to undo, at least 1.
/// </param>
internal sealed record RevertQuery(ReadOnlyMemory<byte> Prefix, Moment Moment, RevertScope Scope = RevertScope.Prefix)
{
    /// <summary>The moment whose values come back.</summary>
    public Moment To => Scope == RevertScope.Revision ? Moment.FromRevision(Moment.Revision!.Value - 1) : Moment;

    /// <param name="to">The revision of <see cref="To"/>.</param>
    /// <param name="unchangedSince">
    /// See <see cref="RevertCommand.UnchangedSince"/>; null for no condition. An undo has its own.
    /// </param>
    public RevertCommand ToCommand(long to, long? unchangedSince) =>
        Scope == RevertScope.Revision
            ? RevertCommand.Undo(Prefix, to + 1)
            : new RevertCommand(Prefix, to, unchangedSince ?? long.MaxValue, Scope);
}

/// <summary>
/// Lists changes, compares two moments, and reverts prefixes. Long scans take turns with other work. Thread-safe.
/// </summary>
/// <remarks>
/// The methods throw <see cref="AccessDeniedException"/> if the caller may read none of the keys, and
/// <see cref="RevisionCompactedException"/> if the history is compacted during a scan. A reader must come from
/// <see cref="KvService.ScanAsync"/>.
/// </remarks>
internal sealed class HistoryService(KvService store, FairQueuing fairness, LocalNode host)
{
    /// <summary>A step takes about 100 microseconds.</summary>
    private const int StepsPerTimeSlice = 8;

    /// <summary>Describes the revision of a moment, for the keys of a range. That of a time may be erased.</summary>
    public (MomentResponse? Response, Problem? Problem) Find(in ReadOutcome read, KvRange range, Moment? moment)
    {
        range = MomentResolver.VisibleRange(read.View!, range);
        Problem? problem = moment is { Revision: null }
            ? MomentResolver.Find(read.Reader!, range, moment, host.Time.GetUtcNow(), out long revision)
            : Resolve(read, range, moment, out revision);
        return problem is not null
            ? (null, problem)
            : (new(revision, read.View!.Past.Oldest(range), TimeOf(read.Reader!.TimeAfter(revision, range))), null);
    }

    /// <summary>Describes a retention, and how far back it reaches.</summary>
    public static RetentionInfo Describe(KvReader reader, Retention retention) =>
        new(
            Encoding.UTF8.GetString(retention.Range.Start.Span),
            retention.AgeMs,
            retention.MaxBytes,
            retention.UsedBytes,
            Math.Max(1, reader.View.Past.OldestLogged(retention.Range)),
            retention.IsShortened,
            TimeOf(reader.StartTimeOf(retention))
        );

    /// <summary>Reads one page of the change log.</summary>
    public async ValueTask<(ChangeLogResponse? Response, Problem? Problem)> ListAsync(
        ServiceCallContext call,
        ReadOutcome read,
        ChangeLogQuery query
    )
    {
        KvView view = read.View!;
        long since = view.Past.OldestLogged(query.Range);
        Problem? problem = ResolveForLog(read, query.Range, query.Until, out long until);
        if (problem is null && query.Since is not null)
        {
            problem = ResolveForLog(read, query.Range, query.Since, out since);
        }

        if (problem is not null)
        {
            return (null, problem);
        }

        call.Audit?.Since = since;
        call.Audit?.Revision = until;
        ChangeLogPage page = new(read.Reader!, query.Range, since, until, query.MaxRevisions, query.MaxChanges)
        {
            MinDeletes = query.MinDeletes,
            Author = query.Author,
            HasValues = query.HasValues,
        };
        await RunAsync(call, page.Step);
        return (
            new ChangeLogResponse(since, [.. page.Revisions.Select(revision => Describe(revision, view))], page.Next),
            null
        );
    }

    /// <summary>Finds one page of a diff. The caller reads the page's values from the same reader.</summary>
    public async ValueTask<(DiffPage? Page, long From, long To, Problem? Problem)> DiffAsync(
        ServiceCallContext call,
        ReadOutcome read,
        DiffQuery query
    )
    {
        long to = 0;
        if (
            (Resolve(read, query.Range, query.From, out long from) ?? Resolve(read, query.Range, query.To, out to)) is
            { } problem
        )
        {
            return (null, 0, 0, problem);
        }

        if (query.Cursor?.BelongsTo(query.Range) == false)
        {
            return (
                null,
                0,
                0,
                new Problem(
                    ProblemType.InvalidCursor,
                    "The cursor belongs to another diff. Keep the range, pass the first page's revisions as 'from' and 'to', or start again without it."
                )
            );
        }

        call.Audit?.Since = from;
        call.Audit?.Revision = to;
        DiffPage page = new(read.Reader!, query.Range, (from, to), query.MaxKeys, query.KeysOnly, query.Cursor)
        {
            CountsOnly = query.CountsOnly,
        };
        await RunAsync(call, page.Step);
        return (page, from, to, null);
    }

    /// <summary>Says whether the deletion of a range could be undone.</summary>
    public async ValueTask<DeletionResponse> PreviewDeletionAsync(
        ServiceCallContext call,
        KvReader reader,
        KvRange range
    )
    {
        DeletionPreview preview = new(reader, range);
        await RunAsync(call, preview.Step);
        string? obstacle = null;
        if (!preview.HasRoomForUndo)
        {
            obstacle = "The store has no room for so much history. Raise the setting historyPercent or the quota first";
        }
        else if (preview.UndoCost > reader.View.Limits.MaxRequestCost)
        {
            obstacle = $"The undo would need the setting requestCostMax to be at least {preview.UndoCost}";
        }

        return new DeletionResponse(reader.View.Revision, preview.Leased, obstacle);
    }

    /// <summary>Says what a revert would do now.</summary>
    public async ValueTask<(RevertResponse? Response, Problem? Problem)> PreviewAsync(
        ServiceCallContext call,
        RevertQuery query
    )
    {
        (RevertPreview? preview, Problem? problem) = await ScanAsync(call, query, KeyAccess.Read);
        if (preview?.Conflict is var (key, revision))
        {
            string name = Issuers.UntrustedJson.Quote(Encoding.UTF8.GetString(key));
            string detail =
                $"Revision {query.Moment} cannot be undone, because revision {revision} has changed the key {name} since.";
            return (null, new Problem(ProblemType.ConditionFailed, detail) { StoreRevision = preview.Revision });
        }

        return (preview is null ? null : Describe(preview), problem);
    }

    /// <summary>Reverts keys, in one revision.</summary>
    /// <param name="unchangedSince">See <see cref="RevertCommand.UnchangedSince"/>; null for no condition.</param>
    public async ValueTask<(RevertResponse? Response, Problem? Problem)> RevertAsync(
        ServiceCallContext call,
        RevertQuery query,
        long? unchangedSince
    )
    {
        Moment to = query.To;
        if (call.Guard?.OnceKey is not null && to.Revision is null)
        {
            return (
                null,
                new Problem(
                    ProblemType.InvalidRequest,
                    "With an Idempotency-Key, 'to' must be a revision, because a retry may find another one for a time. Take it from the preview."
                )
            );
        }

        // The size is known only after the preview. So a client's reverts take turns even for that, or the previews of
        // those that must wait would take the processor from the one that every write waits for.
        AdmissionTicket turn = fairness.AdmitLongWrite(call, FairQueuing.LargeWriteSeats);
        if (turn.Queued is not null && !await turn.Queued)
        {
            return (null, fairness.Explain(turn.Queued));
        }

        using ConcurrencyPermit seats = turn.Seats;
        (RevertPreview? preview, Problem? problem) = await ScanAsync(call, query, KeyAccess.Write);

        // The request may be a retry of a revert that was applied before its target was compacted. Only the state
        // machine knows.
        bool mayBeRetry = problem?.Type == ProblemType.Compacted && call.Guard?.OnceKey is not null;
        long? target = preview?.To ?? (mayBeRetry ? to.Revision : null);
        if (target is not { } revision)
        {
            return (null, problem);
        }

        if (unchangedSince < revision)
        {
            return (
                null,
                new Problem(
                    ProblemType.InvalidRequest,
                    $"'unchangedSince' must be at least the revision to return to, which is {revision}."
                )
            );
        }

        RevertCommand command = query.ToCommand(revision, unchangedSince);
        ChangeOutcome outcome = await store.RevertAsync(
            call,
            command,
            seats: 1 + RequestCost.SeatsOf(preview?.Cost ?? 0),
            putBytes: preview?.PutBytes ?? 0
        );
        KvResult result = outcome.Result;
        if (outcome.Problem is null)
        {
            // The result of a revert counts its puts in the Version field.
            RevertResponse response = new(
                result.Revision,
                To: revision,
                Puts: result.Version,
                Deletes: result.Deleted,
                preview?.Leased ?? 0,
                preview?.LeasedKeys ?? []
            );
            return (response, null);
        }

        return (
            null,
            result.Status switch
            {
                // It was no retry after all. The scan's error says more about the compaction.
                KvStatus.AlreadyCompacted => problem ?? outcome.Problem,
                KvStatus.RangeTooLarge => new Problem(
                    ProblemType.RangeTooLarge,
                    "The revert does not fit, so nothing was changed. The history must keep the values that it "
                        + "replaces, and the rest of a revision that it takes back in part. The store must hold "
                        + "the restored values beside their old versions. Raise the setting historyPercent or "
                        + "the quota, or revert a prefix that covers the whole revision. Deleting keys may push "
                        + "the old values out of the history."
                ),
                _ => outcome.Problem,
            }
        );
    }

    /// <summary>The name of an author's kind in the API.</summary>
    public static string NameOf(AuthorKind kind) =>
        kind switch
        {
            AuthorKind.Unknown => "unknown",
            AuthorKind.Anonymous => "anonymous",
            AuthorKind.User => "user",
            AuthorKind.Token => "token",
            AuthorKind.LeaseExpiry => "lease-expiry",
            AuthorKind.Cluster => "cluster",
            _ => throw new ArgumentOutOfRangeException(nameof(kind), kind, "Unknown kind of author."),
        };

    /// <summary>Converts milliseconds since 1970; null for 0, which means unknown.</summary>
    public static DateTimeOffset? TimeOf(long timeMs) =>
        timeMs == 0 ? null : DateTimeOffset.FromUnixTimeMilliseconds(timeMs);

    private static RevertResponse Describe(RevertPreview preview) =>
        new(preview.Revision, preview.To, preview.Puts, preview.Deletes, preview.Leased, preview.LeasedKeys)
        {
            CommonPrefix = preview.CommonPrefix,
        };

    private static RevisionChanges Describe(LoggedRevision logged, KvView view)
    {
        Author author = view.AuthorOf(logged.Attribution);
        ChangeNote? note = view.NoteOf(logged.Revision);
        IEnumerable<ChangedKey> changes = logged.Changes.Select(change => new ChangedKey(
            KindOf(change),
            change.Key,
            change.Version,
            change.ValueBytes,
            change.Lease
        )
        {
            Value = change.Put?.Value,
            CreateRevision = change.Put?.CreateRevision ?? 0,
        });
        return new RevisionChanges(
            logged.Revision,
            author.Name,
            NameOf(author.Kind),
            logged.Puts,
            logged.Deletes,
            [.. changes],
            TimeOf(logged.Attribution.TimeMs),
            view.IsTimeInDoubt(logged.Revision),
            logged.CommonPrefix
        )
        {
            Message = note?.Message,
            Undid = note?.Undid ?? 0,
            RevertedTo = note?.RevertedTo ?? 0,
            UndoneBy = view.UndoOf(logged.Revision),
        };
    }

    private static string KindOf(LoggedChange change)
    {
        // Version 0 marks a deletion. A deletion names a lease only if that lease's expiry caused it.
        if (change.Version > 0)
        {
            return "put";
        }

        return change.Lease == 0 ? "delete" : "expire";
    }

    /// <summary>Computes the preview of a revert. Stops early once the revert would cost too much.</summary>
    /// <param name="access">What the audit log says about the keys of an undo, which the request does not name.</param>
    private async ValueTask<(RevertPreview? Preview, Problem? Problem)> ScanAsync(
        ServiceCallContext call,
        RevertQuery query,
        KeyAccess access
    )
    {
        using ReadOutcome read = await store.ScanAsync(call, default);
        if (read.Problem is not null)
        {
            return (null, read.Problem);
        }

        // For an undo, the two moments differ: the revision to undo and the one before it must both be readable. The
        // keys of a whole revision are not known yet, so the preview checks their history.
        RevertCommand scope = query.ToCommand(to: 0, unchangedSince: null);
        long revision = query.To.Revision ?? 0;
        bool isCheckedByPreview = scope.IsWholeRevision && revision < read.View!.Revision;
        Problem? unreadable = Resolve(read, scope.Range, query.To, out revision)
            ?? Resolve(read, scope.Range, query.Moment, out _);
        if (unreadable is not null && !isCheckedByPreview)
        {
            return (null, unreadable);
        }

        call.Audit?.Since = revision;
        int maxCost = read.View!.Limits.MaxRequestCost;
        RevertPreview preview;
        try
        {
            preview = new(read.Reader!, query.ToCommand(revision, unchangedSince: null));
            await RunAsync(call, () => preview.Step() && preview.Cost <= maxCost);
        }
        catch (RevisionCompactedException) when (unreadable is not null)
        {
            return (null, unreadable);
        }

        foreach (KvRange keys in preview.RevisionKeys)
        {
            call.Audit?.Note(keys, access);
        }

        return preview.Cost <= maxCost
            ? (preview, null)
            : (null, OutcomeMapper.TooCostly(maxCost) with { IsOfThisNode = true });
    }

    /// <param name="moment">Null for now.</param>
    private Problem? Resolve(in ReadOutcome read, KvRange range, Moment? moment, out long revision)
    {
        revision = read.View!.Revision;
        return moment is null
            ? null
            : MomentResolver.Resolve(
                read.Reader!,
                range,
                moment,
                host.Time.GetUtcNow(),
                isStale: read.StalenessMs >= 0,
                out revision
            );
    }

    /// <summary>Also accepts a moment at which only a part of the range is erased.</summary>
    private Problem? ResolveForLog(in ReadOutcome read, KvRange range, Moment? moment, out long revision)
    {
        HistoryBounds past = read.View!.Past;
        revision = past.Revision;
        Problem? problem = moment is null
            ? null
            : MomentResolver.Find(read.Reader!, range, moment, host.Time.GetUtcNow(), out revision);
        bool isPartlyErased = revision >= past.OldestLogged(range) && revision < past.ErasedBefore(range);
        return problem is not null || isPartlyErased
            ? problem
            : Resolve(read, range, Moment.FromRevision(revision), out _);
    }

    /// <summary>Calls a step until it returns false, and takes turns with other work in between.</summary>
    private async ValueTask RunAsync(ServiceCallContext call, Func<bool> step)
    {
        for (int steps = 1; step(); steps++)
        {
            if (steps % StepsPerTimeSlice == 0)
            {
                await fairness.NextTimeSlice(call);
            }
        }
    }
}
