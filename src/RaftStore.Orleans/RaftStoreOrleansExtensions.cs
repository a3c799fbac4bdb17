using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Newtonsoft.Json;
using Orleans.Configuration;
using Orleans.Messaging;
using Orleans.Providers;
using Orleans.Runtime.Hosting;
using Orleans.Serialization;
using Orleans.Serialization.Serializers;
using Orleans.Storage;
using RaftStore.Orleans;

namespace Orleans.Hosting;

/// <summary>
/// Adds RaftStore's providers to Orleans. The providers use the <see cref="IRaftStoreClient"/> that is registered in
/// the host's services.
/// </summary>
/// <remarks>
/// The host fails to start with <see cref="OrleansConfigurationException"/> if an option is invalid, the client is not
/// registered, or the client lacks permission to read the provider's keys. Later failures throw
/// <see cref="RaftStoreProviderException"/>.
/// </remarks>
public static class RaftStoreOrleansExtensions
{
    /// <summary>
    /// Keeps the cluster's membership table in RaftStore, below <c>orleans/clusters/SERVICE-ID/CLUSTER-ID/</c> by
    /// default.
    /// </summary>
    public static ISiloBuilder UseRaftStoreClustering(
        this ISiloBuilder builder,
        Action<RaftStoreClusteringOptions>? configure = null
    )
    {
        ArgumentNullException.ThrowIfNull(builder);
        builder.Services.Configure(configure ?? KeepDefaults).AddSingleton<IMembershipTable>(CreateMembershipTable);
        return builder;
    }

    /// <summary>
    /// Finds the silos' gateways in the membership table. The client needs only permission to read the membership
    /// table.
    /// </summary>
    public static IClientBuilder UseRaftStoreClustering(
        this IClientBuilder builder,
        Action<RaftStoreClusteringOptions>? configure = null
    )
    {
        ArgumentNullException.ThrowIfNull(builder);
        builder
            .Services.Configure(configure ?? KeepDefaults)
            .AddSingleton<IGatewayListProvider>(services => new RaftStoreGatewayListProvider(
                CreateMembershipTable(services),
                services.GetRequiredService<IOptions<GatewayOptions>>().Value
            ));
        return builder;
    }

    /// <summary>
    /// Enables reminders, and keeps them in RaftStore, below <c>orleans/reminders/SERVICE-ID/</c> by default.
    /// </summary>
    public static ISiloBuilder UseRaftStoreReminderService(
        this ISiloBuilder builder,
        Action<RaftStoreReminderOptions>? configure = null
    )
    {
        ArgumentNullException.ThrowIfNull(builder);
        builder
            .AddReminders()
            .Services.Configure(configure ?? KeepDefaults)
            .AddSingleton<IReminderTable>(services =>
            {
                RaftStoreReminderOptions options = services
                    .GetRequiredService<IOptions<RaftStoreReminderOptions>>()
                    .Value;
                (IRaftStoreClient client, Keyspace keys) = options.Resolve(services, "RaftStore's reminder service");
                return new RaftStoreReminderTable(client, keys, ClusterOf(services));
            });
        return builder;
    }

    /// <summary>
    /// Adds RaftStore as the default grain storage provider. See <see cref="AddRaftStoreGrainStorage"/>.
    /// </summary>
    public static ISiloBuilder AddRaftStoreGrainStorageAsDefault(
        this ISiloBuilder builder,
        Action<RaftStoreGrainStorageOptions>? configure = null
    ) => builder.AddRaftStoreGrainStorage(ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME, configure);

    /// <summary>
    /// Adds a named grain storage provider, which keeps state below <c>orleans/state/SERVICE-ID/</c> by default.
    /// Clearing a state deletes its key. A serialized state must fit into one value of the store, whose default limit
    /// is 1.5 MiB.
    /// </summary>
    /// <exception cref="ArgumentException">The name is empty.</exception>
    public static ISiloBuilder AddRaftStoreGrainStorage(
        this ISiloBuilder builder,
        string name,
        Action<RaftStoreGrainStorageOptions>? configure = null
    )
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrWhiteSpace(name);
        builder
            .Services.AddOptions<RaftStoreGrainStorageOptions>(name)
            .PostConfigure<IServiceProvider>(
                (options, services) => options.GrainStorageSerializer ??= DefaultSerializer(services, name)
            );
        builder.Services.Configure(name, configure ?? KeepDefaults).AddGrainStorage(name, CreateGrainStorage);
        return builder;
    }

    private static void KeepDefaults(RaftStoreProviderOptions defaults) { }

    private static IGrainStorageSerializer DefaultSerializer(IServiceProvider services, string name)
    {
        if (services.GetKeyedService<IGrainStorageSerializer>(name) is { } named)
        {
            return named;
        }

        IGrainStorageSerializer shared = services.GetRequiredService<IGrainStorageSerializer>();
        return shared is JsonGrainStorageSerializer ? CreateJsonSerializer(services) : shared;
    }

    /// <summary>
    /// Orleans' JSON serializer, with a copy of the silo's settings, because other providers use them too.
    /// </summary>
    private static JsonGrainStorageSerializer CreateJsonSerializer(IServiceProvider services)
    {
        JsonSerializerSettings settings = new(
            services.GetRequiredService<IOptions<OrleansJsonSerializerOptions>>().Value.JsonSerializerSettings
        )
        {
            // Orleans leaves out a zero, false or null, which then reads back as the member's initializer.
            DefaultValueHandling = DefaultValueHandling.Include,
            NullValueHandling = NullValueHandling.Include,
        };

        // Orleans writes the name of every type, but refuses to read that of a type without [GenerateSerializer].
        if (settings.TypeNameHandling == TypeNameHandling.All)
        {
            settings.TypeNameHandling = TypeNameHandling.Auto;
        }

        RoundTripResolver resolver = new(settings.SerializationBinder!);
        settings.SerializationBinder = resolver;
        settings.ContractResolver ??= resolver;
        OrleansJsonSerializerOptions options = new() { JsonSerializerSettings = settings };
        return new JsonGrainStorageSerializer(new OrleansJsonSerializer(Options.Create(options)));
    }

    private static ClusterOptions ClusterOf(IServiceProvider services) =>
        services.GetRequiredService<IOptions<ClusterOptions>>().Value;

    private static RaftStoreMembershipTable CreateMembershipTable(IServiceProvider services)
    {
        RaftStoreClusteringOptions options = services.GetRequiredService<IOptions<RaftStoreClusteringOptions>>().Value;
        (IRaftStoreClient client, Keyspace keys) = options.Resolve(services, "RaftStore's clustering");
        return new RaftStoreMembershipTable(client, keys, ClusterOf(services));
    }

    private static RaftStoreGrainStorage CreateGrainStorage(IServiceProvider services, string name)
    {
        RaftStoreGrainStorageOptions options = services
            .GetRequiredService<IOptionsMonitor<RaftStoreGrainStorageOptions>>()
            .Get(name);
        (IRaftStoreClient client, Keyspace keys) = options.Resolve(services, $"RaftStore's grain storage '{name}'");
        return new RaftStoreGrainStorage(
            client,
            keys,
            ClusterOf(services),
            options.GrainStorageSerializer,
            services.GetRequiredService<IActivatorProvider>()
        );
    }
}
