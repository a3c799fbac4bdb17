using RaftStore.Contracts;
using RaftStore.Server.Api.Http.Auth;
using RaftStore.Server.Api.Http.Dashboard;
using RaftStore.Server.Api.Http.Leases;
using RaftStore.Server.Api.Http.Locks;
using RaftStore.Server.Api.Http.Transactions;
using RaftStore.Server.Api.Http.Watches;
using RaftStore.Server.Middleware;

namespace RaftStore.Server.Api.Http;

/// <summary>The endpoints of the HTTP API. To add an endpoint, write a class with its handler and map it here. The default node state is
/// <see cref="RequiredNodeState.Serving"/>.</summary>
internal static class HttpEndpoints
{
    private const string Key = "key key64";
    private const string Bounds = "prefix prefix64 start start64 end end64";
    private const string Read = "encoding revision consistency min_revision max_staleness If-None-Match";
    private const string Write = "encoding prev If-Match If-None-Match";

    /// <summary>Maps all endpoints of the HTTP API.</summary>
    public static void MapHttpApi(this IEndpointRouteBuilder routes)
    {
        MapKeys(routes.Group("Keys", "range", RequiredPermission.Keys));
        MapInspection(routes.Group("Inspection", "inspection", RequiredPermission.Authenticated));
        MapDashboard(routes.Group("Dashboard", "ui", RequiredPermission.None).RequireNodeState(RequiredNodeState.None));
        MapLeases(routes.Group("Leases", "leases", RequiredPermission.Authenticated));
        MapLocks(routes.Group("Locks", "locks", RequiredPermission.Keys));
        MapMaintenance(routes.Group("Maintenance", "settings", RequiredPermission.Settings));
        MapQuotas(routes.Group("Quotas", "quotas", RequiredPermission.Settings));
        MapCluster(routes.Group("Cluster", "members", RequiredPermission.Members).RequireNodeState(RequiredNodeState.Running));
        MapAuth(routes.Group("Auth", "auth", RequiredPermission.Auth));
        MapFaults(routes.Group("Faults", "faults", RequiredPermission.Faults).RequireNodeState(RequiredNodeState.None));

        RouteGroupBuilder help = routes.Group("Help", "welcome", RequiredPermission.Authenticated).RequireNodeState(RequiredNodeState.None);
        help.MapGetAndHead("/", routes.Create<WelcomeEndpoint>().GetAsync).WithPolicy(policy => policy with { IsUnmetered = true });
        help.MapGetAndHead("/openapi.json", routes.Create<OpenApiEndpoint>().GetAsync).WithMetricName("openapi");

        routes.Create<HealthEndpoints>().Map(routes.Group("Health", "readyz", RequiredPermission.None).AsProbe());
        routes.MapGetAndHead("/metrics", routes.Create<MetricsEndpoint>().GetAsync).RequirePermission(RequiredPermission.Metrics).WithMetricName("metrics")
            .AsProbe();
    }

    private static RouteGroupBuilder Group(this IEndpointRouteBuilder routes, string tag, string metricName, RequiredPermission permission) =>
        routes.MapGroup("").WithTags(tag).WithMetricName(metricName).RequirePermission(permission);

    private static void MapKeys(IEndpointRouteBuilder routes)
    {
        KvService store = routes.ServiceProvider.GetRequiredService<KvService>();
        KvEndpoints kv = routes.Create<KvEndpoints>();
        RouteGroupBuilder key = routes.MapGroup("").WithMetricName("key").WithPolicy(policy => policy with { RunsInline = true });
        key.MapGetAndHead("/v1/kv/{**key}", kv.HandleAsync)
            .Describe<Contracts.KvItem>("Read a key: its raw value, or the item with Accept: application/json", Read, isRawByDefault: true);
        key.MapPut("/v1/kv/{**key}", kv.HandleAsync).WithBodyLimit(store.CheckValueAsync)
            .Describe<Stream, PutKeyResponse>("Write a key", $"{Write} ttl lease");
        key.MapDelete("/v1/kv/{**key}", kv.HandleAsync)
            .Describe<DeleteResponse>("Delete a key", Write);

        routes.MapGetAndHead("/v1/kv", kv.HandleAsync)
            .Describe<ListResponse>("List a range, or read the key in the query", $"{Bounds} limit cursor reverse keys_only count_only {Key} {Read}");
        routes.MapPut("/v1/kv", kv.HandleAsync).WithBodyLimit(store.CheckValueAsync)
            .Describe<Stream, PutKeyResponse>("Write the key in the query", $"{Key} {Write} ttl lease");
        routes.MapDelete("/v1/kv", kv.HandleAsync)
            .Describe<DeleteResponse>("Delete a range, or the key in the query", $"{Bounds} {Key} {Write}");

        // In base64, a body is a third longer than its content.
        routes.MapPost("/v1/txn", routes.Create<TransactionEndpoint>().HandleAsync).WithMetricName("txn")
            .WithBodyLimit(bytes => store.CheckTransactionAsync(bytes / 4 * 3))
            .Describe<Contracts.TransactionRequest, TransactionResponse>("Compare, then apply one of two lists of operations atomically", "explain");
        routes.MapGet("/v1/watch", routes.Create<WatchEndpoint>().HandleAsync).WithMetricName("watch").AsLongRunning()
            .Describe<Contracts.WatchMessage>("Watch for changes. The schema is that of an event's data",
                $"{Key} {Bounds} from_revision prev keys_only filter encoding progress Last-Event-ID", "text/event-stream");
    }

    private static void MapInspection(IEndpointRouteBuilder routes)
    {
        const string Prefix = "prefix prefix64 consistency";
        InspectionEndpoints inspection = routes.Create<InspectionEndpoints>();
        routes.MapGet("/v1/prefixes", inspection.PrefixesAsync).RequirePermission(RequiredPermission.Keys)
            .Describe<PrefixPage>("List the keys and prefixes one level below a prefix", $"{Prefix} limit cursor");
        routes.MapGet("/v1/prefixes/largest", inspection.LargestAsync).RequirePermission(RequiredPermission.Keys)
            .Describe<PrefixSizes>("Show the largest keys and prefixes below a prefix", Prefix);
        routes.MapGet("/v1/locks", inspection.LocksAsync)
            .Describe<LockList>("List the held locks with their waiters", $"{Prefix} limit");
        routes.MapGet("/v1/traffic", inspection.TrafficAsync).RequirePermission(RequiredPermission.Metrics)
            .Describe<TrafficReport>("Show this node's hottest keys and busiest clients");
        routes.MapGet("/v1/events", inspection.EventsAsync).RequireNodeState(RequiredNodeState.None)
            .Describe<ClusterEventList>("List the elections and membership changes that this node has seen");
    }

    private static void MapDashboard(IEndpointRouteBuilder routes)
    {
        DashboardFiles files = routes.Create<DashboardFiles>();
        RouteGroupBuilder open = routes.MapGroup("").WithPolicy(policy => policy with { IsUnmetered = true });
        open.MapGetAndHead("/ui", files.RedirectAsync);
        open.MapGetAndHead("/ui/{**file}", files.GetAsync);

        MemberProxy proxy = routes.ServiceProvider.GetRequiredService<MemberProxy>();
        RouteGroupBuilder members = routes.MapGroup("").RequirePermission(RequiredPermission.Authenticated);
        members.MapGet("/ui/proxy/{member}/{**path}", proxy.ForwardAsync);
        members.MapPost("/ui/proxy/{member}/{**path}", proxy.ForwardAsync);
        members.MapDelete("/ui/proxy/{member}/{**path}", proxy.ForwardAsync);
    }

    private static void MapLeases(IEndpointRouteBuilder routes)
    {
        LeaseEndpoints leases = routes.Create<LeaseEndpoints>();
        routes.MapGet("/v1/leases", leases.HandleAllAsync)
            .Describe<LeaseList>("List the leases", "limit consistency");
        routes.MapPost("/v1/leases", leases.HandleAllAsync)
            .Describe<GrantLeaseRequest, LeaseInfo>("Grant a lease");
        routes.MapGet("/v1/leases/{lease}", leases.HandleOneAsync)
            .Describe<LeaseInfo>("Read a lease", "keys limit encoding consistency");
        routes.MapDelete("/v1/leases/{lease}", leases.HandleOneAsync)
            .Describe<DeleteResponse>("Revoke a lease and delete its keys");
        routes.MapPost("/v1/leases/{lease}/keepalive", leases.KeepAliveAsync).WithMetricName("keepalive")
            .Describe<LeaseInfo>("Renew a lease");
        routes.MapPost("/v1/sessions", leases.OpenSessionAsync).WithMetricName("sessions")
            .Describe<LeaseInfo>("Open a session for idempotency keys");
    }

    private static void MapLocks(IEndpointRouteBuilder routes)
    {
        LockEndpoints locks = routes.Create<LockEndpoints>();
        routes.MapGet("/v1/locks/{**name}", locks.HandleAsync).AsLongRunning()
            .Describe<LockInfo>("Show who holds a lock, or wait until a detached claim holds it", "consistency lease wait");
        routes.MapPost("/v1/locks/{**name}", locks.HandleAsync).AsLongRunning()
            .Describe<AcquireLockRequest, LockInfo>("Acquire a lock");
        routes.MapDelete("/v1/locks/{**name}", locks.HandleAsync)
            .Describe<NameResponse>("Release a lock", "token");
    }

    private static void MapMaintenance(IEndpointRouteBuilder routes)
    {
        SettingsEndpoint settings = routes.Create<SettingsEndpoint>();
        routes.MapGetAndHead("/v1/cluster/settings", settings.HandleAsync)
            .Describe<Dictionary<string, JsonElement>>("Read the replicated settings", "consistency");
        routes.MapPatch("/v1/cluster/settings", settings.HandleAsync)
            .Describe<Dictionary<string, JsonElement>, Dictionary<string, JsonElement>>("Change replicated settings atomically");
        routes.MapPost("/v1/compact", routes.Create<CompactEndpoint>().HandleAsync).WithMetricName("compact")
            .Describe<CompactRequest, CompactResponse>("Drop the history before a revision");
        routes.MapPost("/v1/revision/bump", routes.Create<RevisionBumpEndpoint>().HandleAsync).WithMetricName("bump")
            .Describe<BumpRevisionRequest, CompactResponse>("Continue above a revision");
        routes.MapGetAndHead("/v1/snapshot", routes.Create<SnapshotEndpoint>().GetAsync).RequirePermission(RequiredPermission.Snapshot)
            .WithMetricName("snapshot")
            .Describe<Stream>("Download a backup", "consistency");
        routes.MapGetAndHead("/v1/backups", routes.Create<BackupsEndpoint>().GetAsync).RequirePermission(RequiredPermission.Metrics)
            .RequireNodeState(RequiredNodeState.Bootstrapped).WithMetricName("backups")
            .Describe<BackupStatus>("Show the automatic backups");
    }

    private static void MapQuotas(IEndpointRouteBuilder routes)
    {
        QuotaEndpoints quotas = routes.Create<QuotaEndpoints>();
        routes.MapGet("/v1/quotas", quotas.ListAsync).RequirePermission(RequiredPermission.Authenticated)
            .Describe<PrefixQuotaList>("List the quotas of prefixes with their usage", "consistency");
        routes.MapPut("/v1/quotas", quotas.SetAsync)
            .Describe<SetQuotaRequest, PrefixQuotaInfo>("Set the quota of a prefix", "prefix prefix64");
        routes.MapDelete("/v1/quotas", quotas.DeleteAsync)
            .Describe<PrefixQuotaInfo>("Delete the quota of a prefix", "prefix prefix64");
    }

    private static void MapCluster(IEndpointRouteBuilder routes)
    {
        MembersEndpoint members = routes.Create<MembersEndpoint>();
        routes.MapPost("/v1/cluster/members", members.AddAsync)
            .Describe<AddMemberRequest, MemberChangeResponse>("Add a member as a learner", "force");
        routes.MapPatch("/v1/cluster/members/{member}", members.ChangeAsync)
            .Describe<UpdateMemberRequest, MemberChangeResponse>("Change a member's addresses", "force");
        routes.MapDelete("/v1/cluster/members/{member}", members.ChangeAsync)
            .Describe<MemberChangeResponse>("Remove a member", "force");
        routes.MapPost("/v1/cluster/members/{member}/promote", members.PromoteAsync)
            .Describe<MemberChangeResponse>("Promote a learner to a voter");
        routes.MapPost("/v1/cluster/members/{member}/replace", members.ReplaceAsync)
            .Describe<AddMemberRequest, MemberChangeResponse>("Replace a member in one joint change", "force");
        routes.MapPost("/v1/cluster/members/{member}/repair", members.RepairAsync)
            .Describe<Contracts.RepairProgress>("Repair a quarantined member", "trust");
        routes.MapPost("/v1/cluster/transfer", members.TransferAsync).WithMetricName("transfer")
            .Describe<TransferLeadershipRequest, TransferLeadershipResponse>("Transfer leadership");
        routes.MapPost("/v1/cluster/finalize", routes.Create<UpgradeEndpoint>().FinalizeAsync).RequireNodeState(RequiredNodeState.Serving)
            .Describe<FinalizeUpgradeRequest, FinalizeUpgradeResponse>("Finalize a rolling upgrade");

        // Callers with the Members permission can read the status without a rate limit, because changing the members requires listing them first.
        ClusterEndpoints cluster = routes.Create<ClusterEndpoints>();
        RouteGroupBuilder status = routes.MapGroup("").RequirePermission(RequiredPermission.Authenticated)
            .WithPolicy(policy => policy with { RateLimitExemption = RequiredPermission.Members });
        status.MapGetAndHead("/v1/cluster", cluster.ClusterAsync).RequireNodeState(RequiredNodeState.Bootstrapped).WithMetricName("cluster")
            .Describe<ClusterStatus>("Show the members and the leader");
        status.MapGetAndHead("/v1/status", cluster.StatusAsync).RequireNodeState(RequiredNodeState.None).WithMetricName("status")
            .Describe<Contracts.NodeStatus>("Show this node's status", "at");
    }

    private static void MapAuth(IEndpointRouteBuilder routes)
    {
        AuthEndpoints auth = routes.Create<AuthEndpoints>();
        routes.MapGetAndHead("/v1/auth", auth.StatusAsync).RequirePermission(RequiredPermission.None)
            .Describe<AuthStatus>("Show whether authentication is enabled");
        routes.MapPost("/v1/auth/enable", (context, request) => auth.SwitchAsync(context, request, isOn: true))
            .Describe<AuthStatus>("Enable authentication");
        routes.MapPost("/v1/auth/disable", (context, request) => auth.SwitchAsync(context, request, isOn: false))
            .Describe<AuthStatus>("Disable authentication");
        routes.MapPost("/v1/auth/login", auth.LogInAsync).RequirePermission(RequiredPermission.None).WithMetricName("login")
            .Describe<LoginRequest, NewTokenResponse>("Exchange a password for a token");

        routes.MapGetAndHead("/v1/auth/users", auth.ListUsersAsync)
            .Describe<UserList>("List the users");
        RouteGroupBuilder user = routes.MapGroup("").RequirePermission(RequiredPermission.Auth | RequiredPermission.OrSelf);
        user.MapGetAndHead("/v1/auth/users/{name}", auth.HandleUserAsync)
            .Describe<UserInfo>("Read a user");
        user.MapPut("/v1/auth/users/{name}", auth.HandleUserAsync)
            .Describe<PutUserRequest, NameResponse>("Create or change a user", "If-Match If-None-Match");
        user.MapDelete("/v1/auth/users/{name}", auth.HandleUserAsync)
            .Describe<NameResponse>("Delete a user");

        routes.MapGetAndHead("/v1/auth/roles", auth.ListRolesAsync)
            .Describe<RoleList>("List the roles");
        routes.MapGetAndHead("/v1/auth/roles/{name}", auth.HandleRoleAsync)
            .Describe<RoleInfo>("Read a role");
        routes.MapPut("/v1/auth/roles/{name}", auth.HandleRoleAsync)
            .Describe<PutRoleRequest, NameResponse>("Create or change a role");
        routes.MapDelete("/v1/auth/roles/{name}", auth.HandleRoleAsync)
            .Describe<NameResponse>("Delete a role");

        routes.MapGetAndHead("/v1/auth/tokens", auth.HandleTokensAsync)
            .Describe<TokenList>("List the tokens");
        routes.MapPost("/v1/auth/tokens", auth.HandleTokensAsync)
            .Describe<CreateTokenRequest, NewTokenResponse>("Create a token for a machine");
        routes.MapDelete("/v1/auth/tokens/{name}", auth.DeleteTokenAsync)
            .Describe<NameResponse>("Delete a token");
    }

    private static void MapFaults(IEndpointRouteBuilder routes)
    {
        FaultsEndpoint faults = routes.Create<FaultsEndpoint>();
        routes.MapGetAndHead("/v1/faults", faults.HandleAsync)
            .Describe<NodeFaults>("Show the faults injected on this node");
        routes.MapPost("/v1/faults", faults.HandleAsync)
            .Describe<FaultsRequest, NodeFaults>("Inject faults on this node");
        routes.MapDelete("/v1/faults", faults.HandleAsync)
            .Describe<NodeFaults>("Clear the faults on this node");
    }
}
