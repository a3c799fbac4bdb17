using Microsoft.Extensions.DependencyInjection;
using Orleans.Storage;

namespace RaftStore.Orleans;

/// <summary>The options that all RaftStore providers for Orleans have.</summary>
public abstract class RaftStoreProviderOptions
{
    private protected RaftStoreProviderOptions() { }

    /// <summary>
    /// The prefix of every key, which must not be empty. The default is <c>orleans/</c>. Providers may share a prefix.
    /// </summary>
    public string KeyPrefix { get; set; } = "orleans/";

    /// <summary>
    /// The key under which the <see cref="IRaftStoreClient"/> is registered. The default is null, which selects the
    /// client that is registered without a service key. In Orleans' configuration, this option is called
    /// <c>ServiceKey</c>.
    /// </summary>
    public object? ClientKey { get; set; }

    /// <summary>Validates the options, and resolves the RaftStore client from the services.</summary>
    /// <param name="provider">The provider's name, for use in error messages.</param>
    /// <exception cref="OrleansConfigurationException">
    /// The prefix is empty, or the client is not registered.
    /// </exception>
    internal (IRaftStoreClient Client, Keyspace Keys) Resolve(IServiceProvider services, string provider)
    {
        if (string.IsNullOrEmpty(KeyPrefix))
        {
            throw new OrleansConfigurationException(
                $"{nameof(KeyPrefix)} of {provider} is empty. Use a prefix such as 'orleans/'."
            );
        }

        IRaftStoreClient? client = ClientKey is null
            ? services.GetService<IRaftStoreClient>()
            : services.GetKeyedService<IRaftStoreClient>(ClientKey);
        if (client is null)
        {
            throw new OrleansConfigurationException(
                ClientKey is null
                    ? $"{provider} needs an {nameof(IRaftStoreClient)}. Call AddRaftStoreClient, or set {nameof(ClientKey)}."
                    : $"{provider} needs an {nameof(IRaftStoreClient)} with the key '{ClientKey}'. Call AddKeyedRaftStoreClient."
            );
        }

        return (client, new Keyspace(KeyPrefix));
    }
}

/// <summary>The options of clustering. The silos and clients of one Orleans cluster must use the same prefix.</summary>
public sealed class RaftStoreClusteringOptions : RaftStoreProviderOptions;

/// <summary>The options of the reminder table.</summary>
public sealed class RaftStoreReminderOptions : RaftStoreProviderOptions;

/// <summary>
/// The options of one grain storage provider. The provider's name is not part of the keys, so providers with the same
/// prefix share their data.
/// </summary>
public sealed class RaftStoreGrainStorageOptions : RaftStoreProviderOptions, IStorageProviderSerializerOptions
{
    /// <summary>
    /// Converts state to bytes. The default is the serializer that is registered under the provider's name, or else the
    /// silo's. If the silo's is Orleans' JSON serializer, it runs with a copy of the silo's settings that also writes
    /// zeros and nulls, reads members without a public setter, and refuses to write what it could not read back.
    /// </summary>
    public IGrainStorageSerializer GrainStorageSerializer { get; set; } = null!;
}
