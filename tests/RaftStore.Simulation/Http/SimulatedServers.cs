using System.Diagnostics.Metrics;
using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using RaftStore.Cluster.Hosting;
using RaftStore.Contracts;
using RaftStore.Server.Api.Etcd;
using RaftStore.Server.Api.Http;
using RaftStore.Server.Api.Http.Auth;
using RaftStore.Server.Api.Http.Leases;
using RaftStore.Server.Api.Http.Locks;
using RaftStore.Server.Api.Http.Transactions;
using RaftStore.Server.Api.Http.Watches;
using RaftStore.Server.Hosting;
using RaftStore.Server.Middleware;
using RaftStore.Services.Auth;
using RaftStore.Services.Status;
using RaftStore.Simulation.Applications;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Http;

/// <summary>The server's own middleware and endpoints, around the services of each simulated process. Kestrel and TLS are left out. <c>/v1/cluster</c> and
/// <c>/v1/status</c> are imitations, because they describe a real machine.</summary>
internal sealed class SimulatedServers(SimulatedWorld world)
{
    private readonly ConditionalWeakTable<SimulatedHost, RequestDelegate> _pipelines = [];

    public static Uri AddressOf(SimulatedMachine node) => new(string.Create(CultureInfo.InvariantCulture, $"http://10.0.0.{node.Number}:7400"));

    public SimulatedMachine NodeAt(Uri address) => world.Machines[int.Parse(address.Host.Split('.')[^1], CultureInfo.InvariantCulture) - 1];

    /// <summary>Serves a request. Call this method inside the host's process.</summary>
    public Task ServeAsync(SimulatedHost host, HttpContext context) => _pipelines.GetValue(host, Build)(context);

    // ASP.NET Core's routing compiles its tables on the thread pool. Without it, ExactRoutingMiddleware finds the endpoint itself.
    private RequestDelegate Build(SimulatedHost host)
    {
        List<EndpointDataSource> sources = [];
        ServiceProvider services = new ServiceCollection()
            .AddSingleton(host.Settings with { Name = host.Machine.Name }).AddSingleton<ReplicaHost>(host).AddSingleton(host.Budget)
            .AddSingleton(host.Permissions).AddSingleton(host.Authenticator).AddSingleton(host.Limits).AddSingleton(host.Fairness).AddSingleton(host.Store)
            .AddSingleton(host.Watches).AddSingleton(host.Leases).AddSingleton(host.Locks).AddSingleton(host.Accounts).AddSingleton<NodeService>()
            .AddSingleton<BodyReader>().AddSingleton<CommonHeaders>().AddSingleton<RequestAuthenticator>().AddSingleton<UnauthenticatedStreamLimiter>()
            .AddSingleton<InternalErrorReporter>().AddSingleton<RequestTelemetry>().AddSingleton<IErrorFormat, EtcdErrorFormat>()
            .AddSingleton(_ => new Meter(RequestTelemetry.SourceName)).AddSingleton<ILoggerFactory>(new TraceLogger(world, host.Machine.Name))
            .AddSingleton<EndpointDataSource>(_ => new DefaultEndpointDataSource(sources.SelectMany(source => source.Endpoints)))
            .BuildServiceProvider();
        Routes routes = new(services, sources);
        routes.Create<KvEndpoints>().Map(routes);
        routes.Create<TransactionEndpoint>().Map(routes);
        routes.Create<WatchEndpoint>().Map(routes);
        routes.Create<LeaseEndpoints>().Map(routes);
        routes.Create<LockEndpoints>().Map(routes);
        routes.Create<AuthEndpoints>().Map(routes);
        routes.Create<HealthEndpoints>().Map(routes);
        MapCluster(routes, host, services.GetRequiredService<CommonHeaders>());

        IApplicationBuilder app = routes.CreateApplicationBuilder();
        app.UseApiMiddleware();
        app.Run(context => context.GetEndpoint()!.RequestDelegate!(context));
        RequestDelegate pipeline = app.Build();

        // The runtime keeps every meter alive until it is disposed of. Nobody listens to this one.
        services.GetRequiredService<Meter>().Dispose();
        return pipeline;
    }

    private void MapCluster(Routes routes, SimulatedHost host, CommonHeaders common)
    {
        ClusterMember[] members = [.. world.Machines.Select(node => new ClusterMember(node.Id.ToString(), node.Name, "voter", Client: $"{AddressOf(node)}"))];
        RouteGroupBuilder group = routes.MapApiGroup("Cluster", "cluster", RequiredPermission.Authenticated);
        foreach (string path in new[] { "/v1/cluster", "/v1/status" })
        {
            group.MapGetAndHead(path, (context, _) => new(common.WriteJson(
                context.Response, new ClusterStatus(common.ClusterText, common.LeaderName, host.StartedReplica.Status.Term) { Members = members })));
        }
    }

    private sealed record Routes(IServiceProvider ServiceProvider, ICollection<EndpointDataSource> DataSources) : IEndpointRouteBuilder
    {
        public IApplicationBuilder CreateApplicationBuilder() => new ApplicationBuilder(ServiceProvider);
    }
}
