using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftStore.Client;
using RaftStore.Configuration;

namespace Microsoft.Extensions.Configuration;

/// <summary>Adds the keys of a RaftStore prefix to the configuration.</summary>
public static class RaftStoreConfigurationExtensions
{
    /// <summary>
    /// Adds the keys below a prefix, and reloads the newest revision whenever they change. With the prefix
    /// <c>config/web/</c>, the key <c>config/web/Limits/Max</c> is the path <c>Limits:Max</c>. Values are UTF-8 text.
    /// </summary>
    /// <remarks>
    /// Loading blocks until the store responds or the client times out. Loading throws
    /// <see cref="InvalidOperationException"/> if the store cannot be read and there is no fallback; see
    /// <see cref="RaftStoreConfigurationOptions"/>. Disposing of the configuration ends the watch.
    /// </remarks>
    /// <param name="builder">
    /// The builder. The builder's other sources must define <c>ConnectionStrings:NAME</c>, and may set options in
    /// <c>RaftStore:Client</c>.
    /// </param>
    /// <param name="connectionName">The name of the connection string in the <c>ConnectionStrings</c> section.</param>
    /// <param name="prefix">
    /// The key prefix, which must end with <c>/</c> or <c>:</c>. The account needs permission to read the prefix.
    /// </param>
    /// <param name="configure">Sets options, such as the path of the cache file.</param>
    /// <exception cref="ArgumentException">The prefix or an option is invalid.</exception>
    public static IConfigurationBuilder AddRaftStore(
        this IConfigurationBuilder builder,
        string connectionName,
        string prefix,
        Action<RaftStoreConfigurationOptions>? configure = null
    )
    {
        ArgumentException.ThrowIfNullOrEmpty(connectionName);

        RaftStoreClientOptions Read(IConfigurationBuilder others, Action<RaftStoreClientOptions>? configureClient)
        {
            // A ConfigurationManager can be read while it is built. Any other builder needs a temporary copy.
            using ConfigurationRoot? temporary = others is IConfiguration ? null : BuildOtherSources(others);
            return (temporary ?? (IConfiguration)others).GetRaftStoreClientOptions(connectionName, client =>
            {
                // The temporary configuration never reloads, so new credentials need a new one.
                client.ReloadOptions = temporary is null ? null : () => Read(others, configureClient);
                configureClient?.Invoke(client);
            });
        }

        return Add(builder, prefix, configure, Read);
    }

    /// <summary>
    /// Adds the keys under a prefix as live configuration, like the other overload, but without a connection string.
    /// </summary>
    /// <param name="builder">The builder.</param>
    /// <param name="clientOptions">How to reach the cluster; see <see cref="RaftStoreClientOptions.Parse"/>.</param>
    /// <param name="prefix">
    /// The key prefix, which must end with <c>/</c> or <c>:</c>. The account needs permission to read the prefix.
    /// </param>
    /// <param name="configure">Sets options, such as the path of the cache file.</param>
    /// <exception cref="ArgumentException">The prefix or an option is invalid.</exception>
    public static IConfigurationBuilder AddRaftStore(
        this IConfigurationBuilder builder,
        RaftStoreClientOptions clientOptions,
        string prefix,
        Action<RaftStoreConfigurationOptions>? configure = null
    )
    {
        ArgumentNullException.ThrowIfNull(clientOptions);
        return Add(builder, prefix, configure, (_, configureClient) =>
        {
            RaftStoreClientOptions options = clientOptions.Clone();
            configureClient?.Invoke(options);
            options.Validate();
            return options;
        });
    }

    /// <summary>
    /// Runs a function that reads the configuration. All values that the function reads from a RaftStore source come
    /// from one revision, even during a reload. Use this method to read several keys, or to call <c>Get&lt;T&gt;()</c>
    /// or <c>Bind</c>. This method takes no lock.
    /// </summary>
    /// <param name="configuration">A configuration or a section.</param>
    /// <param name="read">
    /// The function, which runs on the calling thread. The function must be synchronous, and must not return a lazy
    /// sequence.
    /// </param>
    public static T ReadConsistently<T>(this IConfiguration configuration, Func<IConfiguration, T> read)
    {
        ArgumentNullException.ThrowIfNull(read);
        using (ConfigurationReadScope.IsInTrial ? null : ConfigurationReadScope.Begin())
        {
            return read(configuration);
        }
    }

    /// <summary>
    /// Ensures that an options object never mixes values from two revisions. Also sends the logs of the RaftStore
    /// sources to the host's logger.
    /// </summary>
    /// <remarks>
    /// <c>WebApplicationBuilder</c> and <c>HostApplicationBuilder</c> register these services automatically. Call this
    /// method if you use <c>HostBuilder</c>, or build the services yourself. This method replaces the default
    /// <c>IOptionsFactory&lt;T&gt;</c>, but keeps a custom factory.
    /// </remarks>
    public static IServiceCollection AddRaftStoreConfiguration(this IServiceCollection services)
    {
        ArgumentNullException.ThrowIfNull(services);
        ConfigurationHostSetup.AddTo(services, mayValidate: true);
        return services;
    }

    private static IConfigurationBuilder Add(
        IConfigurationBuilder builder,
        string prefix,
        Action<RaftStoreConfigurationOptions>? configure,
        Func<IConfigurationBuilder, Action<RaftStoreClientOptions>?, RaftStoreClientOptions> readClientOptions
    )
    {
        ArgumentNullException.ThrowIfNull(builder);
        if (prefix is not [.., '/' or ':'])
        {
            throw new ArgumentException(
                $"The prefix '{prefix}' must end with '/' or ':', so that it does not match longer names.",
                nameof(prefix)
            );
        }

        RaftStoreConfigurationOptions options = new();
        configure?.Invoke(options);
        if (options.LastGoodCopyPath is { } path && Path.GetFileName(path).Length == 0)
        {
            throw new ArgumentException($"LastGoodCopyPath '{path}' must name a file.", nameof(configure));
        }

        if (builder is ConfigurationManager || options.ValidateOptions)
        {
            ConfigurationHostSetup.ListenForHosts();
        }

        return builder.Add(
            new RaftStoreConfigurationSource(prefix, options, others =>
                readClientOptions(others, options.ConfigureClient)
            )
        );
    }

    /// <summary>
    /// Builds a temporary configuration from the builder's non-RaftStore sources. Skips stream sources, because a
    /// stream can be read only once.
    /// </summary>
    private static ConfigurationRoot BuildOtherSources(IConfigurationBuilder builder) =>
        new([
            .. builder
                .Sources.Where(source => source is not (RaftStoreConfigurationSource or StreamConfigurationSource))
                .Select(source =>
                    // A copy lacks ShouldDisposeConfiguration, so the temporary root leaves the chained one open.
                    source is ChainedConfigurationSource { Configuration: { } borrowed }
                        ? new ChainedConfigurationSource { Configuration = borrowed }
                        : source
                )
                .Select(source => source.Build(builder)),
        ]);
}
