using System.Runtime.CompilerServices;

namespace RaftStore.Client;

/// <summary>
/// Implements <see cref="IHistoryClient"/> over the HTTP API. Only the first request of a call may name a time. Later
/// pages and retried writes name revisions, whose meaning cannot change.
/// </summary>
internal sealed class HistoryClient(ClientContext context, RequestRunner runner, string? message = null)
    : IHistoryClient
{
    /// <summary>
    /// The extra time for a revert. If a node responds with a timeout meanwhile, the retry gets the first attempt's
    /// result.
    /// </summary>
    private static readonly TimeSpan RevertTime = TimeSpan.FromMinutes(1);

    public Task<ResolvedMoment> ResolveAsync(
        Moment? moment,
        ReadConsistency consistency,
        CancellationToken cancellationToken
    ) => ResolveAsync(KeyRange.All, moment, consistency, cancellationToken);

    public async Task<ResolvedMoment> ResolveAsync(
        KeyRange range,
        Moment? moment,
        ReadConsistency consistency,
        CancellationToken cancellationToken
    )
    {
        RequestTarget target = RequestTarget.Of("/v1/revision", range).Add("at", ToAbsolute(moment));
        ApiResponse response = await GetAsync("resolve", target, consistency, minRevision: 0, cancellationToken)
            .ConfigureAwait(false);
        MomentResponse found = response.Read(ApiJson.Default.MomentResponse);
        return new ResolvedMoment
        {
            Revision = found.Revision,
            CompactedRevision = found.CompactedRevision,
            NextChangeTime = found.NextChangeTime,
        };
    }

    public async IAsyncEnumerable<RevisionSummary> LogAsync(
        KeyRange range,
        LogOptions? options = null,
        [EnumeratorCancellation] CancellationToken cancellationToken = default
    )
    {
        options ??= new LogOptions();
        Moment? since = ToAbsolute(options.Since);
        Moment? until = ToAbsolute(options.Until);
        long? next = null;
        do
        {
            RequestTarget target = RequestTarget
                .Of("/v1/changes", range)
                .Add("since", since)
                .Add("until", until)
                .Add("limit", options.PageSize)
                .Add("changes", options.MaxChanges)
                .Add("min_deletes", options.MinDeletes)
                .AddFlag("values", options.WithValues);
            if (options.Author is not null)
            {
                target = target.Add("author", Uri.EscapeDataString(options.Author));
            }

            ApiResponse response = await GetAsync("log", target, options.Consistency, next ?? 0, cancellationToken)
                .ConfigureAwait(false);
            if (since is null && next is not null && response.Code == RaftStoreErrorCode.Compacted)
            {
                // A compaction has dropped the rest, so the history ends here.
                yield break;
            }

            ChangeLogResponse page = response.Read(ApiJson.Default.ChangeLogResponse);
            foreach (RevisionChanges revision in page.Revisions)
            {
                yield return ToSummary(revision);
            }

            // Later pages name revisions instead of times. The log runs backwards, so the next page ends at Next.
            if (since is not null)
            {
                since = Moment.FromRevision(page.Since);
            }

            until = Moment.FromRevision(page.Next ?? 0);
            next = page.Next;
        } while (next is not null);
    }

    public async IAsyncEnumerable<EntryDifference> DiffAsync(
        KeyRange range,
        Moment from,
        DiffOptions? options = null,
        [EnumeratorCancellation] CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(from);
        options ??= new DiffOptions();
        Task<ApiResponse>? reading = ReadAsync(ToAbsolute(from), ToAbsolute(options.To), cursor: null, newest: 0);
        try
        {
            while (reading is not null)
            {
                ApiResponse response = await reading.ConfigureAwait(false);

                // The node finds the next page while this one is parsed and handled.
                reading = DiffPage.FindNext(response) is var (start, end, cursor)
                    ? ReadAsync(Moment.FromRevision(start), Moment.FromRevision(end), cursor, Math.Max(start, end))
                    : null;
                foreach (DiffPage.Pair pair in response.Read(DiffJson.Default.DiffPage).Changes)
                {
                    yield return new EntryDifference
                    {
                        Key = (pair?.Before ?? pair?.After ?? throw response.Malformed("a difference has no item")).Key,
                        Before = pair.Before,
                        After = pair.After,
                    };
                }
            }
        }
        finally
        {
            // If the caller has stopped early, nobody else observes a failure of the next page.
            _ = reading is null ? null : ClientRuntime.After(reading, static ended => ended.Exception);
        }

        async Task<ApiResponse> ReadAsync(Moment? start, Moment? end, string? cursor, long newest)
        {
            RequestTarget target = RequestTarget
                .Of("/v1/diff", range)
                .Add("from", start)
                .Add("to", end)
                .Add("limit", options.PageSize)
                .AddFlag("keys_only", options.KeysOnly);
            if (cursor is not null)
            {
                target = target.Add("cursor", Uri.EscapeDataString(cursor));
            }

            return await GetAsync("diff", target, options.Consistency, newest, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Lets a node count the keys that differ between two revisions.</summary>
    public async Task<DiffCounts> CountAsync(
        KeyRange range,
        (long From, long To) revisions,
        ReadConsistency consistency,
        CancellationToken caller
    )
    {
        RequestTarget target = RequestTarget
            .Of("/v1/diff", range)
            .Add("from", revisions.From)
            .Add("to", revisions.To)
            .AddFlag("count_only", true);
        ApiResponse response = await GetAsync("diff", target, consistency, minRevision: 0, caller)
            .ConfigureAwait(false);
        return response.Read(ApiJson.Default.DiffResponse).Counts ?? throw response.Malformed("it has no counts");
    }

    public Task<RevertResult> PreviewRevertAsync(
        KeyRange range,
        Moment to,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(to);
        return PreviewAsync(RevertTarget(range).Add("to", ToAbsolute(to)), cancellationToken);
    }

    public async Task<RevertResult> RevertAsync(
        KeyRange range,
        Moment to,
        RevertOptions? options = null,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(to);
        long revision = to.Revision
            ?? (
                await ResolveAsync(range, to, ReadConsistency.Linearizable, cancellationToken).ConfigureAwait(false)
            ).Revision;
        RevertRequest body = new(revision.ToString(CultureInfo.InvariantCulture), options?.UnchangedSince);
        return await ApplyAsync(range, body, revision, options, cancellationToken).ConfigureAwait(false);
    }

    public Task<RevertResult> PreviewUndoAsync(
        long revision,
        ByteSequence prefix = default,
        CancellationToken cancellationToken = default
    ) => PreviewAsync(RevertTarget(KeyRange.Prefix(prefix)).Add("undo", revision), cancellationToken);

    public Task<RevertResult> UndoAsync(
        long revision,
        ByteSequence prefix = default,
        RevertOptions? options = null,
        CancellationToken cancellationToken = default
    ) =>
        ApplyAsync(
            KeyRange.Prefix(prefix),
            new RevertRequest(To: null, options?.UnchangedSince, revision),
            to: revision - 1,
            options,
            cancellationToken
        );

    /// <summary>The moment of a read's options, with an age turned into a time; null for none.</summary>
    /// <exception cref="ArgumentException">The options have a revision too.</exception>
    public Moment? MomentOf(Moment? at, long? revision)
    {
        if (at is not null && revision is not null)
        {
            throw new ArgumentException("Set either Revision or At, not both.");
        }

        return ToAbsolute(at);
    }

    private static RequestTarget RevertTarget(KeyRange range)
    {
        if (!range.IsOneKey && !range.IsPrefix && !range.IsEverything)
        {
            throw new ArgumentException("A revert takes one key, a prefix, or all keys.", nameof(range));
        }

        return new RequestTarget("/v1/revert").AddBytes(range.IsOneKey ? "key" : "prefix", range.Start.Span);
    }

    private static RevisionSummary ToSummary(RevisionChanges revision) =>
        new()
        {
            Revision = revision.Revision,
            Info = revision.Time is { } time
                ? new ChangeInfo(time, revision.Author, revision.AuthorKind, revision.TimeInDoubt)
                {
                    Message = revision.Message,
                    Undid = revision.Undid,
                    RevertedTo = revision.RevertedTo,
                }
                : null,
            UndoneBy = revision.UndoneBy,
            Puts = revision.Puts,
            Deletes = revision.Deletes,
            CommonPrefix = revision.CommonPrefix ?? [],
            Changes =
            [
                .. revision.Changes.Select(change => new ChangeSummary
                {
                    Kind = Watcher.KindOf(change.Type),
                    Key = change.Key,
                    Version = change.Version,
                    Entry = change.Value is null
                        ? null
                        : new(change.Key, change.Value)
                        {
                            CreateRevision = change.CreateRevision,
                            ModRevision = revision.Revision,
                            Version = change.Version,
                            Lease = change.Lease,
                        },
                }),
            ],
        };

    private static RevertResult ToResult(ApiResponse response, bool isApplied)
    {
        RevertResponse body = response.Read(ApiJson.Default.RevertResponse);
        return new RevertResult
        {
            Applied = isApplied,
            Revision = body.Revision,
            To = body.To,
            Puts = body.Puts,
            Deletes = body.Deletes,
            Leased = body.Leased,
            LeasedKeys = [.. body.LeasedKeys.Select(key => new ByteSequence(key))],
            CommonPrefix = body.CommonPrefix,
        };
    }

    private async Task<RevertResult> PreviewAsync(RequestTarget target, CancellationToken caller) =>
        ToResult(
            await GetAsync("revert-preview", target, ReadConsistency.Linearizable, minRevision: 0, caller)
                .ConfigureAwait(false),
            isApplied: false
        );

    private async Task<RevertResult> ApplyAsync(
        KeyRange range,
        RevertRequest body,
        long to,
        RevertOptions? options,
        CancellationToken caller
    )
    {
        ApiRequest request = ApiRequest.Write(HttpMethod.Post, RevertTarget(range).ToString(), "revert") with
        {
            UsesSession = true,
            IdempotencyKey = HeaderValueValidator.IdempotencyKey(options?.IdempotencyKey),
            Fence = options?.Fence ?? context.Options.Fence,
            Message = message,
            Wait = RevertTime,
        };
        ApiResponse response = await runner
            .RunAsync(request.WithJson(body, ApiJson.Default.RevertRequest), caller)
            .ConfigureAwait(false);
        return response.Code == RaftStoreErrorCode.ConditionFailed
            ? new RevertResult
            {
                Applied = false,
                Revision = response.RevisionOrZero,
                To = to,
            }
            : ToResult(response, isApplied: true);
    }

    /// <summary>
    /// Turns an age into a time by this machine's clock, because a node's clock may be the one that is wrong.
    /// </summary>
    private Moment? ToAbsolute(Moment? moment) => moment?.Fix(context.Options.TimeProvider.GetUtcNow());

    /// <param name="minRevision">
    /// The revision of earlier pages, which another node may lack in a stale read; 0 for the first page.
    /// </param>
    private ValueTask<ApiResponse> GetAsync(
        string operation,
        RequestTarget target,
        ReadConsistency consistency,
        long minRevision,
        CancellationToken caller
    )
    {
        target.Add(
            new ReadOptions
            {
                Consistency = consistency,
                MinRevision = consistency == ReadConsistency.Stale ? minRevision : 0,
            }
        );
        return runner.RunAsync(ApiRequest.Read(target.ToString(), operation, consistency), caller);
    }
}
