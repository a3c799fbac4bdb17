using System.Diagnostics.Metrics;
using System.Net;
using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using RaftStore.Contracts;
using RaftStore.Server.Api;
using RaftStore.Server.Api.Etcd;
using RaftStore.Server.Api.Http;
using RaftStore.Server.Hosting;
using RaftStore.Server.Responses;
using RaftStore.Server.Telemetry;
using RaftStore.Services.Accounts;
using RaftStore.Services.Auth;
using RaftStore.Services.Backup;
using RaftStore.Services.Inspection;
using RaftStore.Services.Issuers;
using RaftStore.Services.Members;
using RaftStore.Simulation.Applications;
using RaftStore.Simulation.Machines;

namespace RaftStore.Simulation.Http;

/// <summary>
/// The server's own middleware and the endpoints of both APIs, around the services of each simulated process. Kestrel
/// and TLS are left out, and so are the endpoints that describe a real machine. Clients need <c>/v1/cluster</c> and
/// <c>/v1/status</c>, so these two are imitated.
/// </summary>
internal sealed class SimulatedServers(SimulatedWorld world)
{
    private readonly ConditionalWeakTable<SimulatedServices, RequestDelegate> _pipelines = [];

    /// <summary>
    /// The client address of the machine with a name such as n1. A machine that lost its disk returns at the same
    /// address.
    /// </summary>
    public static Uri AddressOf(string name) => new($"http://10.0.0.{name[1..]}:7400");

    /// <summary>The machine at an address. An operator gives the address of a removed member to another.</summary>
    public SimulatedMachine NodeAt(Uri address)
    {
        SimulatedMachine node = world.Machines.Last(machine => machine.Name == $"n{address.Host.Split('.')[^1]}");
        return node.HasLeft ? world.Present[0] : node;
    }

    /// <summary>Serves a request. Call this method inside the host's process.</summary>
    public Task ServeAsync(SimulatedServices host, HttpContext context) => _pipelines.GetValue(host, Build)(context);

    /// <summary>Serves a request that has just arrived. Call this method inside the host's process.</summary>
    /// <param name="request">The method and the target, such as <c>GET /livez</c>.</param>
    public async Task<(int Status, string Body)> AskAsync(SimulatedServices host, string request, string content = "")
    {
        string[] parts = request.Split(' ', '?');
        HttpRequestFeature head = new()
        {
            Method = parts[0],
            Protocol = HttpProtocol.Http11,
            Path = parts[1],
            RawTarget = request.Split(' ')[1],
            QueryString = parts.Length > 2 ? $"?{parts[2]}" : "",
            Body = new MemoryStream(Encoding.UTF8.GetBytes(content)),
            Headers = { ContentLength = content.Length, ContentType = "application/json" },
        };
        StringBuilder body = new();
        ServerResponse response = new((_, bytes) => body.Append(Encoding.UTF8.GetString(bytes)), abort: () => { })
        {
            CanHaveBody = content.Length > 0,
        };
        await ServeAsync(host, new DefaultHttpContext(response.CreateFeatures(head, IPAddress.Loopback)));
        await response.CompleteAsync();
        return (response.StatusCode, body.ToString());
    }

    private ServiceProvider CreateServices(SimulatedServices host, List<EndpointDataSource> sources)
    {
        IServiceCollection services = new ServiceCollection()
            .AddSingleton(host.Settings)
            .AddSingleton(host.Node)
            .AddSingleton(host.Node.Time)
            .AddSingleton(host.Node.Budget)
            .AddSingleton(host.Permissions)
            .AddSingleton(host.Passwords)
            .AddSingleton(host.Authenticator)
            .AddSingleton(host.Limits)
            .AddSingleton(host.Fairness)
            .AddSingleton(host.Traffic)
            .AddSingleton(host.Store)
            .AddSingleton(host.History)
            .AddSingleton(host.Watches)
            .AddSingleton(host.Leases)
            .AddSingleton(host.Locks)
            .AddSingleton(host.Accounts)
            .AddSingleton<IIssuerTransport>(host)
            .AddSingleton(host.IssuerKeys)
            .AddSingleton(host.Jwts)
            .AddSingleton<AccessService>()
            .AddSingleton<SignOnService>()
            .AddSingleton(host.Health)
            .AddSingleton<MemberService>()
            .AddSingleton<BackupService>()
            .AddSingleton<KeyTreeService>()
            .AddSingleton(_ => new Meter(RequestTelemetry.SourceName))
            .AddSingleton<ILoggerFactory>(new TraceLogger(world, host.Machine.Name))
            .AddSingleton<EndpointDataSource>(_ => new DefaultEndpointDataSource(
                sources.SelectMany(source => source.Endpoints)
            ))
            .AddLogging();
        services.AddStoreApi();
        return services.BuildServiceProvider();
    }

    // ASP.NET Core's routing compiles its tables on the thread pool. Without it, ExactRoutingMiddleware finds the
    // endpoint itself.
    private RequestDelegate Build(SimulatedServices host)
    {
        List<EndpointDataSource> sources = [];
        ServiceProvider services = CreateServices(host, sources);
        Routes routes = new(services, sources);
        routes.MapStoreEndpoints();
        MapCluster(routes, host, services.GetRequiredService<CommonHeaders>());

        IApplicationBuilder app = routes.CreateApplicationBuilder();
        app.UseMiddleware<GrpcMiddleware>();
        app.UseApiMiddleware();
        app.Run(context =>
        {
            context.RequestServices = services;
            return context.GetEndpoint()!.RequestDelegate!(context);
        });
        RequestDelegate pipeline = app.Build();

        // The runtime keeps every meter alive until it is disposed of. Nobody listens to this one.
        services.GetRequiredService<Meter>().Dispose();
        return pipeline;
    }

    private static void MapCluster(Routes routes, SimulatedServices host, CommonHeaders common)
    {
        RouteGroupBuilder group = routes.MapApiGroup("Cluster", "cluster", RequiredPermission.Authenticated);
        foreach (string path in new[] { "/v1/cluster", "/v1/status" })
        {
            group.MapGetAndHead(path, (context, _) => new(common.WriteJson(context.Response, Describe())));
        }

        ClusterStatus Describe() =>
            new(common.ClusterText, common.LeaderName, host.Node.StartedReplica.Status.Term)
            {
                Members =
                [
                    .. host.Node.Members!.Voters.Select(voter => new ClusterMember(
                        $"{voter.Id}",
                        voter.Name,
                        "voter",
                        Client: $"{AddressOf(voter.Name)}"
                    )),
                ],
            };
    }

    private sealed record Routes(IServiceProvider ServiceProvider, ICollection<EndpointDataSource> DataSources)
        : IEndpointRouteBuilder
    {
        public IApplicationBuilder CreateApplicationBuilder() => new ApplicationBuilder(ServiceProvider);
    }
}
