using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Options;
using RaftStore.Client;
using RaftStore.Client.Hosting;

namespace Microsoft.Extensions.Hosting;

/// <summary>Adds RaftStore clients that are set up from the application's configuration.</summary>
public static class RaftStoreHostingExtensions
{
    /// <summary>
    /// Registers a singleton <see cref="IRaftStoreClient"/> with logging, a health check, traces and metrics.
    /// </summary>
    /// <remarks>
    /// Options are read from the section <c>RaftStore:Client</c>, then <c>RaftStore:Client:NAME</c>, then
    /// <c>ConnectionStrings:NAME</c>, and the callbacks run last. A missing, misspelt or invalid option stops the
    /// host's start with an <see cref="OptionsValidationException"/> that names it. The client does not connect until
    /// its first call, so the host can start even if the store is down. If a node refuses the credentials, the client
    /// reads the configuration and runs the callbacks again.
    /// </remarks>
    /// <param name="builder">The host's builder.</param>
    /// <param name="connectionName">The name under <c>ConnectionStrings</c>.</param>
    /// <param name="configureOptions">Changes the client's options.</param>
    /// <param name="configureSettings">A callback that can turn off the health check, traces or metrics.</param>
    /// <exception cref="InvalidOperationException">The client is already registered.</exception>
    public static IHostApplicationBuilder AddRaftStoreClient(
        this IHostApplicationBuilder builder,
        string connectionName,
        Action<RaftStoreClientOptions>? configureOptions = null,
        Action<RaftStoreClientSettings>? configureSettings = null
    ) => Add(builder, key: null, connectionName, configureOptions, configureSettings);

    /// <summary>Like <see cref="AddRaftStoreClient"/>, but the connection's name is also the service key.</summary>
    /// <inheritdoc cref="AddRaftStoreClient"/>
    public static IHostApplicationBuilder AddKeyedRaftStoreClient(
        this IHostApplicationBuilder builder,
        string connectionName,
        Action<RaftStoreClientOptions>? configureOptions = null,
        Action<RaftStoreClientSettings>? configureSettings = null
    ) => Add(builder, connectionName, connectionName, configureOptions, configureSettings);

    /// <summary>
    /// Reads a client's options as <see cref="AddRaftStoreClient"/> does, for code that runs before the service
    /// provider is built.
    /// </summary>
    /// <param name="configuration">The application's configuration.</param>
    /// <param name="connectionName">The name under <c>ConnectionStrings</c>.</param>
    /// <param name="configureOptions">Changes the options before they are checked.</param>
    /// <exception cref="OptionsValidationException">An option is missing, misspelt or invalid.</exception>
    public static RaftStoreClientOptions GetRaftStoreClientOptions(
        this IConfiguration configuration,
        string connectionName,
        Action<RaftStoreClientOptions>? configureOptions = null
    )
    {
        ArgumentNullException.ThrowIfNull(configuration);
        ArgumentException.ThrowIfNullOrEmpty(connectionName);
        RaftStoreClientOptions options = Read();
        ClientConfigurationReader.Validate(options, connectionName);
        options.ReloadOptions ??= Read;
        return options;

        RaftStoreClientOptions Read()
        {
            RaftStoreClientOptions read = new();
            ClientConfigurationReader.Read(configuration, connectionName, read);
            configureOptions?.Invoke(read);
            return read;
        }
    }

    private static IHostApplicationBuilder Add(
        IHostApplicationBuilder builder,
        string? key,
        string connectionName,
        Action<RaftStoreClientOptions>? configureOptions,
        Action<RaftStoreClientSettings>? configureSettings
    )
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrEmpty(connectionName);

        // The options are read when the host starts, so configuration sources that are added after this call also
        // apply.
        new ClientRegistration(key, connectionName).AddTo(builder.Services, ReadSettings, options =>
        {
            ClientConfigurationReader.Read(builder.Configuration, connectionName, options);
            configureOptions?.Invoke(options);
        });
        return builder;

        RaftStoreClientSettings ReadSettings()
        {
            RaftStoreClientSettings settings = new();
            ClientConfigurationReader.Read(builder.Configuration, connectionName, settings);
            configureSettings?.Invoke(settings);
            return settings;
        }
    }
}
