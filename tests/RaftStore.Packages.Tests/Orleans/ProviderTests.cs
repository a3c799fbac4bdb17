using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Logging.Abstractions;
using Orleans.Configuration;
using Orleans.Serialization;
using Orleans.Serialization.Serializers;
using Orleans.Storage;

namespace RaftStore.Orleans.Tests;

/// <summary>Creates providers through their public registration methods, but without the cost of a silo.</summary>
public abstract class ProviderTests : IAsyncDisposable
{
    private static readonly ServiceProvider Serialization = new ServiceCollection()
        .AddSerializer()
        .BuildServiceProvider();

    private readonly List<ServiceProvider> _hosts = [];

    protected static Serializer Serializer => Serialization.GetRequiredService<Serializer>();

    protected string ServiceId { get; } = Guid.NewGuid().ToString("N");

    public async ValueTask DisposeAsync()
    {
        foreach (ServiceProvider host in _hosts)
        {
            await host.DisposeAsync();
        }

        GC.SuppressFinalize(this);
    }

    /// <summary>Starts the default storage provider as a silo would.</summary>
    protected static async Task<IGrainStorage> StartStorageAsync(IServiceProvider services)
    {
        IGrainStorage storage = services.GetRequiredService<IGrainStorage>();
        SiloLifecycleSubject lifecycle = new(NullLogger<SiloLifecycleSubject>.Instance);
        ((ILifecycleParticipant<ISiloLifecycle>)storage).Participate(lifecycle);
        await lifecycle.OnStart();
        return storage;
    }

    protected IServiceProvider Silo(
        Action<ISiloBuilder> configure,
        string? serviceId = null,
        string clusterId = "blue"
    ) => Build(configure, serviceId ?? ServiceId, clusterId);

    protected IServiceProvider Client(Action<IClientBuilder> configure) => Build(configure, ServiceId, "blue");

    private ServiceProvider Build(Action<Builder> configure, string serviceId, string clusterId)
    {
        Builder builder = new();
        builder
            .Services.AddLogging()
            .Configure<ClusterOptions>(options => (options.ServiceId, options.ClusterId) = (serviceId, clusterId))
            .AddSingleton(Serialization.GetRequiredService<IActivatorProvider>())
            .AddSingleton<IGrainStorageSerializer>(new OrleansGrainStorageSerializer(Serializer));
        configure(builder);
        _hosts.Add(builder.Services.BuildServiceProvider());
        return _hosts[^1];
    }

    private sealed class Builder : ISiloBuilder, IClientBuilder
    {
        public IServiceCollection Services { get; } = new ServiceCollection();

        public IConfiguration Configuration { get; } = new ConfigurationBuilder().Build();
    }
}
