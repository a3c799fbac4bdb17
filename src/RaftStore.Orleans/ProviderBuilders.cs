using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Providers;
using Orleans.Storage;
using RaftStore.Orleans;

// Registers the providers for "ProviderType": "RaftStore" in the configuration. Aspire derives the provider type
// "RaftStore" from the class name RaftStoreResource.
[assembly: RegisterProvider("RaftStore", "Clustering", "Silo", typeof(ClusteringProviderBuilder))]
[assembly: RegisterProvider("RaftStore", "Clustering", "Client", typeof(ClusteringProviderBuilder))]
[assembly: RegisterProvider("RaftStore", "Reminders", "Silo", typeof(ReminderProviderBuilder))]
[assembly: RegisterProvider("RaftStore", "GrainStorage", "Silo", typeof(GrainStorageProviderBuilder))]

namespace RaftStore.Orleans;

internal sealed class ClusteringProviderBuilder : IProviderBuilder<ISiloBuilder>, IProviderBuilder<IClientBuilder>
{
    public void Configure(ISiloBuilder builder, string? name, IConfigurationSection configurationSection) =>
        builder.UseRaftStoreClustering(ProviderConfigSection.Read(configurationSection));

    public void Configure(IClientBuilder builder, string? name, IConfigurationSection configurationSection) =>
        builder.UseRaftStoreClustering(ProviderConfigSection.Read(configurationSection));
}

internal sealed class ReminderProviderBuilder : IProviderBuilder<ISiloBuilder>
{
    public void Configure(ISiloBuilder builder, string? name, IConfigurationSection configurationSection) =>
        builder.UseRaftStoreReminderService(ProviderConfigSection.Read(configurationSection));
}

internal sealed class GrainStorageProviderBuilder : IProviderBuilder<ISiloBuilder>
{
    private const string SerializerKey = "SerializerKey";

    public void Configure(ISiloBuilder builder, string? name, IConfigurationSection configurationSection)
    {
        builder.AddRaftStoreGrainStorage(name!, ProviderConfigSection.Read(configurationSection, SerializerKey));
        if (configurationSection[SerializerKey] is { Length: > 0 } key)
        {
            builder
                .Services.AddOptions<RaftStoreGrainStorageOptions>(name)
                .Configure<IServiceProvider>(
                    (options, services) =>
                        options.GrainStorageSerializer = services.GetKeyedService<IGrainStorageSerializer>(key)
                            ?? throw new OrleansConfigurationException(
                                $"{configurationSection.Path}:{SerializerKey} is '{key}', but no {nameof(IGrainStorageSerializer)} has that key."
                            )
                );
        }
    }
}

/// <summary>A provider's section of the configuration.</summary>
internal static class ProviderConfigSection
{
    /// <summary>
    /// The name of the setting that holds the client's service key; all Orleans providers use the same name. Aspire
    /// sets the service key automatically.
    /// </summary>
    private const string ServiceKey = "ServiceKey";

    /// <exception cref="OrleansConfigurationException">The section has an unknown setting.</exception>
    public static Action<RaftStoreProviderOptions> Read(IConfigurationSection section, params string[] otherSettings)
    {
        string[] known = ["ProviderType", nameof(RaftStoreProviderOptions.KeyPrefix), ServiceKey, .. otherSettings];
        IConfigurationSection? unknown = section
            .GetChildren()
            .FirstOrDefault(setting => !known.Contains(setting.Key, StringComparer.OrdinalIgnoreCase));
        if (unknown is not null)
        {
            throw new OrleansConfigurationException(
                $"{unknown.Path} is not a setting of RaftStore's provider. Its settings are {string.Join(", ", known)}."
            );
        }

        return options =>
        {
            options.KeyPrefix = section[nameof(options.KeyPrefix)] ?? options.KeyPrefix;
            if (section[ServiceKey] is { Length: > 0 } key)
            {
                options.ClientKey = key;
            }
        };
    }
}
