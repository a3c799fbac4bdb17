using RaftStore.Cluster.Settings;
using RaftStore.Server.Api.Etcd;
using RaftStore.Server.Api.Http.Auth;
using RaftStore.Server.Api.Http.Leases;
using RaftStore.Server.Api.Http.Locks;
using RaftStore.Server.Api.Http.Transactions;
using RaftStore.Server.Api.Http.Watches;
using RaftStore.Server.Connections;
using RaftStore.Server.Metrics;
using RaftStore.Server.Middleware;
using RaftStore.Services.Accounts;
using RaftStore.Services.Auth;
using RaftStore.Services.Backup;
using RaftStore.Services.Errors;
using RaftStore.Services.Keys;
using RaftStore.Services.Leases;
using RaftStore.Services.Locks;
using RaftStore.Services.Members;
using RaftStore.Services.Memory;
using RaftStore.Services.Status;
using RaftStore.Services.Watches;

namespace RaftStore.Server.Api.Http;

/// <summary>The table of routes, and what their handlers share. Requests run in parallel, so any thread may use the types in this folder, unless they say
/// otherwise.</summary>
internal sealed class HttpApi
{
    private const string Reading = "GET, HEAD";

    private readonly CommonHeaders _common;
    private readonly RequestGate _gate;
    private readonly LeaderRedirect _redirect;
    private readonly EtcdApi _etcd;
    private readonly SnapshotEndpoint _snapshots;
    private readonly WatchEndpoint _watches;
    private readonly HttpMetrics _metrics;
    private readonly MetricsEndpoint _metricsEndpoint;
    private readonly AccessControl _access;
    private readonly RouteTable _routes;
    private readonly RouteTable? _metricsRoutes;
    private readonly FailedRequests _failures;

    /// <summary>Serves the node that <paramref name="host"/> runs.</summary>
    /// <param name="etcd">The other API, with routes of its own.</param>
    /// <param name="bodies">Reads the bodies of all requests.</param>
    public HttpApi(NodeService host, KvService store, MemberService membership, AuthService auth, BackupService backups, AccessControl access, EtcdApi etcd,
        WatchService watches, LeaseService renewals, LockService locking, MemoryService usage,
        BodyReader bodies, ClientConnections connections, ServerSettings settings, ILoggerFactory loggers)
    {
        _access = access;
        _common = new CommonHeaders(host, settings.Name);
        _failures = new FailedRequests(host, _common, loggers.CreateLogger("RaftStore.Http"));
        _gate = new RequestGate(host, settings, _common, host.Stopping);
        _redirect = new LeaderRedirect(host, _common);
        _etcd = etcd;
        KvEndpoints keys = new(store, bodies, _common);
        _snapshots = new SnapshotEndpoint(host, backups, _common);
        _watches = new WatchEndpoint(host, watches, bodies, _common);
        SettingsEndpoint changes = new(store, bodies, _common);
        MembersEndpoint members = new(host, membership, bodies, _common);
        Func<MemoryUsage> memory = () => usage.Measure(bodies.ArrivingBytes);
        ClusterEndpoints cluster = new(host, settings, _common, memory);
        LeaseEndpoints leases = new(store, renewals, bodies, _common);
        LockEndpoints locks = new(locking, bodies, _common);
        FaultsEndpoint faults = new(host, bodies, _common);
        ApiRoute[] rows =
        [
            new ApiRoute("key", "/v1/kv/{**key}", "GET, HEAD, PUT, DELETE", Needs.State, RequiredPermission.Keys, keys.HandleAsync)
            {
                IsShort = true,
                BodyLimit = store.CheckValueAsync,
            },
            new ApiRoute("range", "/v1/kv", "GET, HEAD, PUT, DELETE", Needs.State, RequiredPermission.Keys, keys.HandleAsync) { BodyLimit = store.CheckValueAsync },
            new ApiRoute("txn", "/v1/txn", "POST", Needs.State, RequiredPermission.Keys, new TransactionEndpoint(store, bodies, _common).HandleAsync)
            {
                // In base64, a body is a third longer than what it holds.
                BodyLimit = bytes => store.CheckTransactionAsync(bytes / 4 * 3),
            },
            new ApiRoute("watch", "/v1/watch", "GET", Needs.State, RequiredPermission.Keys, _watches.HandleAsync) { IsLongRunning = true },
            new ApiRoute("leases", "/v1/leases", "GET, POST", Needs.State, RequiredPermission.Authenticated, leases.HandleAllAsync),
            new ApiRoute("leases", "/v1/leases/{lease}", "GET, DELETE", Needs.State, RequiredPermission.Authenticated, leases.HandleOneAsync),
            new ApiRoute("keepalive", "/v1/leases/{lease}/keepalive", "POST", Needs.State, RequiredPermission.Authenticated, leases.KeepAliveAsync),
            new ApiRoute("sessions", "/v1/sessions", "POST", Needs.State, RequiredPermission.Authenticated, leases.OpenSessionAsync),
            new ApiRoute("locks", "/v1/locks/{**name}", "GET, POST, DELETE", Needs.State, RequiredPermission.Keys, locks.HandleAsync) { IsLongRunning = true },
            new ApiRoute("compact", "/v1/compact", "POST", Needs.State, RequiredPermission.Settings, new CompactEndpoint(store, bodies, _common).HandleAsync),
            new ApiRoute("bump", "/v1/revision/bump", "POST", Needs.State, RequiredPermission.Settings, new BumpEndpoint(store, bodies, _common).HandleAsync),
            new ApiRoute("snapshot", "/v1/snapshot", Reading, Needs.State, RequiredPermission.Snapshot, _snapshots.GetAsync),
            new ApiRoute("settings", "/v1/cluster/settings", "GET, HEAD, PATCH", Needs.State, RequiredPermission.Settings, changes.HandleAsync),
            new ApiRoute("members", "/v1/cluster/members", "POST", Needs.Running, RequiredPermission.Members, members.AddAsync),
            new ApiRoute("members", "/v1/cluster/members/{member}", "PATCH, DELETE", Needs.Running, RequiredPermission.Members, members.ChangeAsync),
            new ApiRoute("members", "/v1/cluster/members/{member}/promote", "POST", Needs.Running, RequiredPermission.Members, members.PromoteAsync),
            new ApiRoute("members", "/v1/cluster/members/{member}/replace", "POST", Needs.Running, RequiredPermission.Members, members.ReplaceAsync),
            new ApiRoute("members", "/v1/cluster/members/{member}/repair", "POST", Needs.Running, RequiredPermission.Members, members.RepairAsync),
            new ApiRoute("transfer", "/v1/cluster/transfer", "POST", Needs.Running, RequiredPermission.Members, members.TransferAsync),
            new ApiRoute("cluster", "/v1/cluster", Reading, Needs.Cluster, RequiredPermission.Authenticated, cluster.ClusterAsync),
            new ApiRoute("status", "/v1/status", Reading, Needs.Nothing, RequiredPermission.Authenticated, cluster.StatusAsync),
            .. new AuthEndpoints(auth, bodies, _common).Routes,
            new ApiRoute("faults", "/v1/faults", "GET, HEAD, POST, DELETE", Needs.Nothing, RequiredPermission.Faults, faults.HandleAsync),
            new ApiRoute("welcome", "/", Reading, Needs.Nothing, RequiredPermission.Authenticated, new WelcomeEndpoint(_common, settings.Name).GetAsync) { IsUnlimited = true },
            .. new HealthEndpoints(host, _gate, _common).Routes(settings.ServesEtcd),
            new ApiRoute("metrics", "/metrics", Reading, Needs.Nothing, RequiredPermission.Metrics, WriteMetrics) { IsProbe = true },
            .. etcd.Routes,
        ];
        _routes = new RouteTable(rows, new ApiRoute("other", "", "", Needs.Nothing, RequiredPermission.None, RefuseUnknown) { IsUnlimited = true });
        _metricsRoutes = settings.MetricsListen.IsEmpty ? null : _routes.ForMetrics();
        _metrics = new HttpMetrics([.. _routes.All]);
        _metricsEndpoint = new MetricsEndpoint(host, _metrics, access, connections.Limiter, _common, settings, memory);
    }

    /// <summary>All routes. To add one, add a row here and a file that answers it.</summary>
    public IReadOnlyList<ApiRoute> Routes => _routes.Rows;

    /// <summary>Makes the middleware that all requests pass.</summary>
    /// <param name="next">Answers those whose route has no handler here.</param>
    public RequestDelegate Before(RequestDelegate next) => new RequestPipeline(
        async (context, request) =>
        {
            _etcd.Begin(context, request);
            await next(context);
            return null;
        },
        _routes,
        _gate,
        _access,
        _redirect,
        _metrics,
        _failures)
    { MetricsRoutes = _metricsRoutes }.InvokeAsync;

    private static ValueTask<Problem?> RefuseUnknown(HttpContext context, ApiRequest request) =>
        ValueTask.FromResult<Problem?>(new Problem(ProblemType.NotFound, "There is nothing at this path. The API begins with /v1/; GET / is an overview."));

    private ValueTask<Problem?> WriteMetrics(HttpContext context, ApiRequest request)
    {
        _metricsEndpoint.Write(context);
        return ValueTask.FromResult<Problem?>(null);
    }
}
