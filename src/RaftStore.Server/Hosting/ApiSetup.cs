using System.Diagnostics.Metrics;
using RaftStore.Node;
using RaftStore.Server.Api;
using RaftStore.Server.Api.Etcd;
using RaftStore.Server.Api.Http;
using RaftStore.Server.Api.Http.Auth;
using RaftStore.Server.Api.Http.Dashboard;
using RaftStore.Server.Api.Http.Leases;
using RaftStore.Server.Api.Http.Locks;
using RaftStore.Server.Api.Http.Transactions;
using RaftStore.Server.Api.Http.Watches;
using RaftStore.Server.Checks;
using RaftStore.Server.Middleware;
using RaftStore.Server.Overload;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;
using RaftStore.Server.Telemetry;
using RaftStore.Services.Overload;

namespace RaftStore.Server.Hosting;

/// <summary>Sets up the request pipeline and the endpoints of both APIs.</summary>
internal static class ApiSetup
{
    /// <summary>
    /// Registers the dependencies of the middleware and the endpoints, other than the node's services.
    /// </summary>
    public static void AddApi(this IServiceCollection services)
    {
        // Create the meter through the factory, so that several servers in one process have separate metrics.
        services
            .AddMetrics()
            .AddSingleton(provider =>
                provider.GetRequiredService<IMeterFactory>().Create(RequestTelemetry.SourceName, ServerVersion.Text)
            )
            .AddSingleton<PrometheusExporter>()
            .AddSingleton<ServerMetrics>()
            .AddSingleton<INodeObserver, NodeTelemetry>();
        services.AddSingleton<MemberClient>().AddSingleton<ClusterEndpoints>().AddSingleton<InspectionEndpoints>();
        OpenApiEndpoint.AddServices(services);
        services.AddStoreApi();
    }

    /// <summary>Registers the part of these dependencies that the simulator uses too.</summary>
    public static void AddStoreApi(this IServiceCollection services)
    {
        services
            .AddRoutingCore()
            .AddSingleton<RequestScope>()
            .AddSingleton<RequestValidator>()
            .AddSingleton<NodeStateGuard>()
            .AddSingleton<CopyLimiter>()
            .AddSingleton<AccessControl>();
        services.AddSingleton<CommonHeaders>().AddSingleton<RequestAuthenticator>();
        services.AddSingleton<RequestTelemetry>().AddSingleton<InternalErrorReporter>();
        EtcdEndpoints.AddServices(services);
    }

    /// <summary>Adds the middleware, and maps the endpoints.</summary>
    public static void UseApi(this WebApplication app)
    {
        app.UseMiddleware<GrpcMiddleware>();
        app.UseRouting();
        app.UseApiMiddleware();

        // Resolving these services declares their instruments. Do that first, because etcd's metrics are aliases of
        // them.
        app.Services.GetRequiredService<INodeObserver>();
        app.Services.GetRequiredService<RequestTelemetry>();
        app.Services.GetRequiredService<ServerMetrics>().Declare();
        app.MapStoreEndpoints();
        MapMachineEndpoints(app);
        if (app.Services.GetRequiredService<ServerSettings>().ServesEtcd)
        {
            EtcdMetrics.AddTo(
                app.Services.GetRequiredService<PrometheusExporter>(),
                app.Services.GetRequiredService<EtcdMethodMapper>().Methods
            );
        }
    }

    /// <summary>Adds the middleware that follows routing, in pipeline order.</summary>
    public static void UseApiMiddleware(this IApplicationBuilder app)
    {
        app.UseMiddleware<ExactRoutingMiddleware>();
        app.Use(next =>
        {
            RequestScope scope = app.ApplicationServices.GetRequiredService<RequestScope>();
            return context => scope.RunAsync(context, ApiRequest.Of(context), next);
        });
        app.UseMiddleware<LongRunningLimitMiddleware>();
        app.UseMiddleware<LeaderRedirectMiddleware>();
        app.UseMiddleware<WriteGuardMiddleware>();
    }

    /// <summary>
    /// Maps the endpoints that need no real machine, so that the simulator serves them too. Each class maps its own
    /// routes, with their permissions and descriptions.
    /// </summary>
    public static void MapStoreEndpoints(this IEndpointRouteBuilder app)
    {
        app.Create<KvEndpoints>().Map(app);
        app.Create<TransactionEndpoint>().Map(app);
        app.Create<WatchEndpoint>().Map(app);
        app.Create<HistoryEndpoints>().Map(app);
        app.Create<InspectionEndpoints>().Map(app);
        app.Create<LeaseEndpoints>().Map(app);
        app.Create<LockEndpoints>().Map(app);
        app.Create<SettingsEndpoint>().Map(app);
        app.Create<IncrementEndpoint>().Map(app);
        app.Create<CompactionEndpoints>().Map(app);
        app.Create<SnapshotEndpoint>().Map(app);
        app.Create<BackupsEndpoint>().Map(app);
        app.Create<QuotaEndpoints>().Map(app);
        app.Create<RetentionEndpoints>().Map(app);
        app.Create<MembersEndpoint>().Map(app);
        app.Create<AuthEndpoints>().Map(app);
        app.Create<AccessEndpoints>().Map(app);
        app.Create<HealthEndpoints>().Map(app);
        if (app.ServiceProvider.GetRequiredService<ServerSettings>().ServesEtcd)
        {
            app.Create<EtcdEndpoints>().Map(app);
        }
    }

    private static void MapMachineEndpoints(WebApplication app)
    {
        app.Create<DashboardFiles>().Map(app);
        app.Create<DashboardEndpoints>().Map(app);
        app.Create<MemberProxy>().Map(app);
        app.Create<UpgradeEndpoint>().Map(app);
        app.Services.GetRequiredService<ClusterEndpoints>().Map(app);
        app.Create<FaultsEndpoint>().Map(app);
        app.Create<WelcomeEndpoint>().Map(app);
        app.Create<OpenApiEndpoint>().Map(app);
        app.Create<MetricsEndpoint>().Map(app);
    }
}
