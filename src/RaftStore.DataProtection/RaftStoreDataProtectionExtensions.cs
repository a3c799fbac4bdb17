using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.Extensions.DependencyInjection;
using RaftStore.Client;
using RaftStore.DataProtection;

namespace Microsoft.AspNetCore.DataProtection;

/// <summary>Keeps the Data Protection key ring in RaftStore.</summary>
public static class RaftStoreDataProtectionExtensions
{
    /// <summary>
    /// Stores each Data Protection key and each revocation as a separate RaftStore key. Instances that start together
    /// share one initial key.
    /// </summary>
    /// <remarks>
    /// The keys are stored unencrypted, unless you also call a <c>ProtectKeysWith…</c> method. Keys can be
    /// deleted through <c>XmlKeyManager.DeleteKeys</c>.
    /// </remarks>
    /// <param name="builder">The result of <c>AddDataProtection</c>.</param>
    /// <param name="prefix">
    /// The key prefix, which must end with <c>/</c>. The account needs read and write access to the prefix. Only keys
    /// directly below the prefix are read: a key is ignored if the rest of its name contains a <c>/</c>.
    /// </param>
    /// <param name="clientKey">
    /// The service key of the <see cref="IRaftStoreClient"/>; null for the default client.
    /// </param>
    /// <exception cref="ArgumentException">The prefix does not end with a slash.</exception>
    public static IDataProtectionBuilder PersistKeysToRaftStore(
        this IDataProtectionBuilder builder,
        string prefix = "data-protection/",
        object? clientKey = null
    )
    {
        ArgumentNullException.ThrowIfNull(builder);
        if (prefix is not [.., '/'])
        {
            throw new ArgumentException(
                $"The prefix '{prefix}' must end with '/', so that it does not match longer names.",
                nameof(prefix)
            );
        }

        builder.Services.AddHostedService<KeyRingInitializer>();
        builder
            .Services.AddOptions<KeyManagementOptions>()
            .Configure<IServiceProvider>(
                (options, services) =>
                    options.XmlRepository = new RaftStoreXmlRepository(services.GetRaftStoreClient(clientKey), prefix)
            );
        return builder;
    }
}
