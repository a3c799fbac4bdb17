using System.Buffers.Text;
using RaftStore.Contracts;
using RaftStore.Kv.History;
using RaftStore.Node;
using RaftStore.Server.Overload;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;
using RaftStore.Services.History;
using RaftStore.Services.Inspection;
using RaftStore.Services.Leases;
using RaftStore.Services.Overload;

namespace RaftStore.Server.Api.Http;

/// <summary>Overviews for operators and the dashboard: prefixes, locks, traffic, events and the log.</summary>
internal sealed class InspectionEndpoints(
    KvService store,
    LeaseService leases,
    LocalNode node,
    ServerSettings settings,
    KeyTreeService prefixes,
    TrafficSampler traffic,
    CommonHeaders common
)
{
    private const int DefaultLimit = 100;

    /// <summary>How many keys, and how many clients, the traffic report lists.</summary>
    private const int MaxRanked = 20;

    /// <summary>How many entries of the log are shown: as many as fit into a line.</summary>
    private const int LogEntries = 12;

    /// <summary>Completes the error message "'limit' does not apply to …".</summary>
    private const string Purpose = "this request";

    // The query parameters that each endpoint accepts.
    private static readonly KeyQuery ForLargest = new(Purpose, [Parameters.Prefix, Parameters.Consistency]);
    private static readonly KeyQuery ForLocks = new(
        Purpose,
        [Parameters.Prefix, Parameters.Consistency, Parameters.Limit, Parameters.Cursor, Parameters.Search]
    );
    private static readonly KeyQuery ForPrefixes = new(
        Purpose,
        [
            Parameters.Prefix,
            Parameters.Consistency,
            Parameters.Limit,
            Parameters.Cursor,
            Parameters.AtMoment,
            Parameters.Colons,
        ]
    );

    public void Map(IEndpointRouteBuilder app)
    {
        RouteGroupBuilder routes = app.MapApiGroup("Inspection", "inspection", RequiredPermission.Authenticated);
        routes
            .MapGet("/v1/prefixes", PrefixesAsync)
            .RequirePermission(RequiredPermission.Keys)
            .WithOwnQueryCheck()
            .Describe<PrefixPage>("List the keys and prefixes one level below a prefix", ForPrefixes.Rows);
        routes
            .MapGet("/v1/prefixes/largest", LargestAsync)
            .RequirePermission(RequiredPermission.Keys)
            .WithOwnQueryCheck()
            .Describe<PrefixSizes>("Show the largest keys and prefixes below a prefix", ForLargest.Rows);
        routes
            .MapGet("/v1/locks", LocksAsync)
            .WithOwnQueryCheck()
            .Describe<LockList>("List the held locks with their waiters", ForLocks.Rows);
        routes
            .MapGet("/v1/traffic", TrafficAsync)
            .RequirePermission(RequiredPermission.Metrics)
            .Describe<TrafficReport>("Show this node's hottest keys and busiest clients");
        routes
            .MapGet("/v1/events", EventsAsync)
            .RequirePermission(RequiredPermission.Metrics)
            .Needs(kind: null)
            .Describe<ClusterEventList>("List the elections, outages and membership changes that this node has seen");
        routes
            .MapGet("/v1/log", LogAsync)
            .RequirePermission(RequiredPermission.Metrics)
            .Needs(RequestKind.ClusterStatus)
            .Describe<LogTail>("Show the end of this node's Raft log", [Parameters.Through]);
    }

    /// <summary>The body of <c>GET /v1/traffic</c>.</summary>
    public TrafficReport DescribeTraffic(ServiceCallContext call)
    {
        // The samples cover all callers, so the report leaves out the keys that this caller may not read. The empty
        // prefix reveals none.
        TrafficEstimate sampled = traffic.Read();
        ILookup<bool, HotKey> keys = sampled.Keys.ToLookup(
            key => key.Item.Latin1.Length == 0 || store.MayStillRead(call, key.Item.ToRange()),
            key => new HotKey(key.Item.ToBytes(), key.Item.IsPrefix, key.Reads, key.Writes)
        );
        IEnumerable<BusyClient> clients = sampled.Clients.Select(one => new BusyClient(
            one.Reads,
            one.Writes,
            one.Item.Name,
            one.Item.Address?.ToString()
        ));
        return new TrafficReport(sampled.DurationMs, [.. keys[true].Take(MaxRanked)], [.. clients.Take(MaxRanked)])
        {
            Hidden = keys[false].Sum(key => key.Reads + key.Writes),
        };
    }

    /// <summary>The body of <c>GET /v1/events</c>.</summary>
    public ClusterEventList DescribeEvents() =>
        new([
            .. (node.Running?.Timeline.Events ?? []).Select(one => new ClusterEvent(
                one.Time,
                Environment.TickCount64 - one.TickMs,
                one.Kind,
                one.Term,
                one.Member.ToString(),
                one.Name,
                one.Reason
            )),
        ]);

    /// <summary>Handles <c>GET /v1/prefixes</c>.</summary>
    private ValueTask<Problem?> PrefixesAsync(HttpContext context, ApiRequest request) =>
        store.InspectAsync(context, request, ForPrefixes.Check(request.Target), async read =>
        {
            if (CheckCursor(request, out byte[] from) is { } damaged)
            {
                return damaged;
            }

            KvReader reader = read.Reader!;

            // The caller may ask for revision 0, the empty store. To a RangeQuery, 0 means the latest revision. So read
            // revision 1, at which the store is also empty.
            long revision = Math.Max(read.Revision, 1);
            (List<PrefixNode> entries, byte[]? next) = await KeyTreeService.ListAsync(
                reader,
                revision,
                PrefixOf(request),
                from,
                LimitOf(request),
                Parameters.Colons.IsSet(request.Target),
                context.NextTimeSlice
            );
            long keys =
                from.Length == 0 && next is null
                    ? entries.Sum(entry => entry.Keys)
                    : await reader
                        .Read(new Kv.RangeQuery(KeyQuery.RangeOf(request.Target)) { Revision = revision })
                        .CountAsync(context.NextTimeSlice);
            PrefixPage page = new(
                read.Revision,
                keys,
                [.. entries.Select(Describe)],
                next is null ? null : Base64Url.EncodeToString(next)
            );

            // The page names the revision that was listed, which may be in the past. The header names the latest.
            return common.WriteJson(context.Response, page, reader.View.Revision);
        });

    /// <summary>Handles <c>GET /v1/prefixes/largest</c>.</summary>
    private ValueTask<Problem?> LargestAsync(HttpContext context, ApiRequest request) =>
        store.InspectAsync(context, request, ForLargest.Check(request.Target), async read =>
        {
            PrefixUsage usage = await prefixes.MeasureAsync(read.Reader!, PrefixOf(request), context.RequestAborted);
            return common.WriteJson(
                context.Response,
                new PrefixSizes(usage.Revision, usage.Keys, usage.Bytes, [.. usage.Largest.Select(Describe)])
            );
        });

    /// <summary>Handles <c>GET /v1/locks</c>.</summary>
    private ValueTask<Problem?> LocksAsync(HttpContext context, ApiRequest request) =>
        store.InspectAsync(context, request, ForLocks.Check(request.Target), async read =>
        {
            if (CheckCursor(request, out byte[] from) is { } damaged)
            {
                return damaged;
            }

            KvView view = read.Reader!.View;
            string? search = Parameters.Search.Of(request.Target) is { } text ? Encoding.UTF8.GetString(text) : null;
            LockPage page = HeldLocks.List(read.Reader, PrefixOf(request), from, LimitOf(request), search);
            LockQueueInfo[] queues = await Task.WhenAll(
                page.Locks.Select(held => DescribeLockAsync(request.Call, held, view))
            );
            string? cursor = page.Next is { } next ? Base64Url.EncodeToString(next.Span) : null;
            return common.WriteJson(
                context.Response,
                new LockList(queues, More: cursor is not null, cursor, page.Matches),
                view.Revision
            );
        });

    /// <summary>Handles <c>GET /v1/traffic</c>.</summary>
    private ValueTask<Problem?> TrafficAsync(HttpContext context, ApiRequest request) =>
        new(common.WriteJson(context.Response, DescribeTraffic(request.Call)));

    /// <summary>Handles <c>GET /v1/events</c>.</summary>
    private ValueTask<Problem?> EventsAsync(HttpContext context, ApiRequest request) =>
        new(common.WriteJson(context.Response, DescribeEvents()));

    /// <summary>Handles <c>GET /v1/log</c>.</summary>
    private async ValueTask<Problem?> LogAsync(HttpContext context, ApiRequest request)
    {
        if (
            await node.StartedReplica.ReadLogEndAsync(LogEntries, Parameters.Through.Of(request.Target) ?? 0)
            is not { } end
        )
        {
            return OutcomeMapper.OfRead(RefusalReason.Overloaded);
        }

        LogEntryInfo[] entries =
        [
            .. end.Entries.Select(entry => new LogEntryInfo(entry.Index, entry.Term, entry.Index <= end.CommitIndex)),
        ];
        string role = ClusterEndpoints.RoleName(node.StartedReplica.Status with { Role = end.Role });
        return common.WriteJson(context.Response, new LogTail(settings.Name, role, end.Term, end.Last.Index, entries));
    }

    /// <summary>
    /// The cursor is the first name of a page, in base64url. A missing one decodes to the empty name.
    /// </summary>
    private static Problem? CheckCursor(ApiRequest request, out byte[] from)
    {
        string? cursor = Parameters.Cursor.Of(request.Target);
        bool isValid = Base64Url.IsValid(cursor);
        from = isValid ? Base64Url.DecodeFromChars(cursor) : [];
        return isValid
            ? null
            : new Problem(ProblemType.InvalidCursor, "The cursor is damaged. Start again without it.");
    }

    private static byte[] PrefixOf(ApiRequest request) => Parameters.Prefix.Of(request.Target) ?? [];

    private static int LimitOf(ApiRequest request) => (int?)Parameters.Limit.Of(request.Target) ?? DefaultLimit;

    private static PrefixEntry Describe(PrefixNode entry) => new(entry.Key, entry.IsPrefix, entry.Keys, entry.Bytes);

    private async Task<LockQueueInfo> DescribeLockAsync(ServiceCallContext call, HeldLock held, KvView view)
    {
        // The first claimant holds the lock, and the others wait for it. Only the leader may know how long a claim's
        // lease has left, so all claims are described concurrently.
        LockClaimInfo[] claims = await Task.WhenAll(
            held.Claimants.Select(claimant => DescribeClaimAsync(call, claimant, view))
        );
        return new LockQueueInfo(
            held.Name,
            held.Claimants[0].Claim.Token,
            claims[0],
            held.Waiting,
            claims[1..],
            held.IsPlaceInQueue ? true : null
        );
    }

    private async Task<LockClaimInfo> DescribeClaimAsync(ServiceCallContext call, LockClaimant claimant, KvView view)
    {
        KvLease lease = view.Table<LeasesView>().Find(claimant.Claim.Lease)!;
        long remainingMs = await leases.RemainingMsAsync(call, view, lease);
        Author account = view.AuthorOf(lease.Owner);
        DateTimeOffset? since = HistoryService.TimeOf(claimant.SinceMs);
        return new LockClaimInfo(
            claimant.Owner,
            lease.Id,
            ApiDuration.Format(remainingMs),
            account.Name,
            HistoryService.NameOf(account.Kind),
            since
        );
    }
}
