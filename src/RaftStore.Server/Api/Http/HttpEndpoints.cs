using RaftStore.Server.Api.Http.Auth;
using RaftStore.Server.Api.Http.Leases;
using RaftStore.Server.Api.Http.Locks;
using RaftStore.Server.Api.Http.Transactions;
using RaftStore.Server.Api.Http.Watches;
using RaftStore.Server.Middleware;
using RaftStore.Services.Auth;
using RaftStore.Services.Keys;

namespace RaftStore.Server.Api.Http;

/// <summary>The endpoints of the HTTP API. To add one, write a class with its handler and map it here. The default node state is
/// <see cref="RequiredNodeState.Serving"/>.</summary>
internal static class HttpEndpoints
{
    /// <summary>Maps all of them.</summary>
    public static void MapHttpApi(this IEndpointRouteBuilder routes)
    {
        MapKeys(routes.Group("Keys", "range", RequiredPermission.Keys));
        MapLeases(routes.Group("Leases", "leases", RequiredPermission.Authenticated));
        MapLocks(routes.Group("Locks", "locks", RequiredPermission.Keys));
        MapMaintenance(routes.Group("Maintenance", "settings", RequiredPermission.Settings));
        MapCluster(routes.Group("Cluster", "members", RequiredPermission.Members).RequireNodeState(RequiredNodeState.Running));
        MapAuth(routes.Group("Auth", "auth", RequiredPermission.Auth));
        MapFaults(routes.Group("Faults", "faults", RequiredPermission.Faults).RequireNodeState(RequiredNodeState.None));

        RouteGroupBuilder help = routes.Group("Help", "welcome", RequiredPermission.Authenticated).RequireNodeState(RequiredNodeState.None);
        help.MapGetAndHead("/", routes.Create<WelcomeEndpoint>().GetAsync).WithPolicy(policy => policy with { IsUnmetered = true });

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
        key.MapGetAndHead("/v1/kv/{**key}", kv.HandleAsync);
        key.MapPut("/v1/kv/{**key}", kv.HandleAsync).WithBodyLimit(store.CheckValueAsync);
        key.MapDelete("/v1/kv/{**key}", kv.HandleAsync);

        routes.MapGetAndHead("/v1/kv", kv.HandleAsync);
        routes.MapPut("/v1/kv", kv.HandleAsync).WithBodyLimit(store.CheckValueAsync);
        routes.MapDelete("/v1/kv", kv.HandleAsync);

        // In base64, a body is a third longer than its content.
        routes.MapPost("/v1/txn", routes.Create<TransactionEndpoint>().HandleAsync).WithMetricName("txn")
            .WithBodyLimit(bytes => store.CheckTransactionAsync(bytes / 4 * 3));
        routes.MapGet("/v1/watch", routes.Create<WatchEndpoint>().HandleAsync).WithMetricName("watch").AsLongRunning();
    }

    private static void MapLeases(IEndpointRouteBuilder routes)
    {
        LeaseEndpoints leases = routes.Create<LeaseEndpoints>();
        routes.MapGet("/v1/leases", leases.HandleAllAsync);
        routes.MapPost("/v1/leases", leases.HandleAllAsync);
        routes.MapGet("/v1/leases/{lease}", leases.HandleOneAsync);
        routes.MapDelete("/v1/leases/{lease}", leases.HandleOneAsync);
        routes.MapPost("/v1/leases/{lease}/keepalive", leases.KeepAliveAsync).WithMetricName("keepalive");
        routes.MapPost("/v1/sessions", leases.OpenSessionAsync).WithMetricName("sessions");
    }

    private static void MapLocks(IEndpointRouteBuilder routes)
    {
        LockEndpoints locks = routes.Create<LockEndpoints>();
        routes.MapGet("/v1/locks/{**name}", locks.HandleAsync).AsLongRunning();
        routes.MapPost("/v1/locks/{**name}", locks.HandleAsync).AsLongRunning();
        routes.MapDelete("/v1/locks/{**name}", locks.HandleAsync);
    }

    private static void MapMaintenance(IEndpointRouteBuilder routes)
    {
        SettingsEndpoint settings = routes.Create<SettingsEndpoint>();
        routes.MapGetAndHead("/v1/cluster/settings", settings.HandleAsync);
        routes.MapPatch("/v1/cluster/settings", settings.HandleAsync);
        routes.MapPost("/v1/compact", routes.Create<CompactEndpoint>().HandleAsync).WithMetricName("compact");
        routes.MapPost("/v1/revision/bump", routes.Create<BumpEndpoint>().HandleAsync).WithMetricName("bump");
        routes.MapGetAndHead("/v1/snapshot", routes.Create<SnapshotEndpoint>().GetAsync).RequirePermission(RequiredPermission.Snapshot)
            .WithMetricName("snapshot");
    }

    private static void MapCluster(IEndpointRouteBuilder routes)
    {
        MembersEndpoint members = routes.Create<MembersEndpoint>();
        routes.MapPost("/v1/cluster/members", members.AddAsync);
        routes.MapPatch("/v1/cluster/members/{member}", members.ChangeAsync);
        routes.MapDelete("/v1/cluster/members/{member}", members.ChangeAsync);
        routes.MapPost("/v1/cluster/members/{member}/promote", members.PromoteAsync);
        routes.MapPost("/v1/cluster/members/{member}/replace", members.ReplaceAsync);
        routes.MapPost("/v1/cluster/members/{member}/repair", members.RepairAsync);
        routes.MapPost("/v1/cluster/transfer", members.TransferAsync).WithMetricName("transfer");

        // An operator who changes members must also be able to see them.
        ClusterEndpoints cluster = routes.Create<ClusterEndpoints>();
        RouteGroupBuilder status = routes.MapGroup("").RequirePermission(RequiredPermission.Authenticated)
            .WithPolicy(policy => policy with { RateLimitExemption = RequiredPermission.Members });
        status.MapGetAndHead("/v1/cluster", cluster.ClusterAsync).RequireNodeState(RequiredNodeState.Bootstrapped).WithMetricName("cluster");
        status.MapGetAndHead("/v1/status", cluster.StatusAsync).RequireNodeState(RequiredNodeState.None).WithMetricName("status");
    }

    private static void MapAuth(IEndpointRouteBuilder routes)
    {
        AuthEndpoints auth = routes.Create<AuthEndpoints>();
        routes.MapGetAndHead("/v1/auth", auth.StatusAsync).RequirePermission(RequiredPermission.None);
        routes.MapPost("/v1/auth/enable", (context, request) => auth.SwitchAsync(context, request, isOn: true));
        routes.MapPost("/v1/auth/disable", (context, request) => auth.SwitchAsync(context, request, isOn: false));
        routes.MapPost("/v1/auth/login", auth.LogInAsync).RequirePermission(RequiredPermission.None).WithMetricName("login");

        routes.MapGetAndHead("/v1/auth/users", auth.ListUsersAsync);
        RouteGroupBuilder user = routes.MapGroup("").RequirePermission(RequiredPermission.Auth | RequiredPermission.OrSelf);
        user.MapGetAndHead("/v1/auth/users/{name}", auth.HandleUserAsync);
        user.MapPut("/v1/auth/users/{name}", auth.HandleUserAsync);
        user.MapDelete("/v1/auth/users/{name}", auth.HandleUserAsync);

        routes.MapGetAndHead("/v1/auth/roles", auth.ListRolesAsync);
        routes.MapGetAndHead("/v1/auth/roles/{name}", auth.HandleRoleAsync);
        routes.MapPut("/v1/auth/roles/{name}", auth.HandleRoleAsync);
        routes.MapDelete("/v1/auth/roles/{name}", auth.HandleRoleAsync);

        routes.MapGetAndHead("/v1/auth/tokens", auth.HandleTokensAsync);
        routes.MapPost("/v1/auth/tokens", auth.HandleTokensAsync);
        routes.MapDelete("/v1/auth/tokens/{name}", auth.DeleteTokenAsync);
    }

    private static void MapFaults(IEndpointRouteBuilder routes)
    {
        FaultsEndpoint faults = routes.Create<FaultsEndpoint>();
        routes.MapGetAndHead("/v1/faults", faults.HandleAsync);
        routes.MapPost("/v1/faults", faults.HandleAsync);
        routes.MapDelete("/v1/faults", faults.HandleAsync);
    }
}
