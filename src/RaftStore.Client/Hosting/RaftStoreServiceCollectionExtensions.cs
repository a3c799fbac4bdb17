using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using RaftStore.Client;
using RaftStore.Client.Hosting;

namespace Microsoft.Extensions.DependencyInjection;

/// <summary>Adds a RaftStore client, and services that run on one instance at a time.</summary>
public static class RaftStoreServiceCollectionExtensions
{
    /// <summary>
    /// Registers a singleton <see cref="IRaftStoreClient"/> with logging, a health check, traces and metrics. An
    /// invalid connection string or option stops the host's start.
    /// </summary>
    /// <param name="services">The services.</param>
    /// <param name="connectionString">See <see cref="RaftStoreClientOptions.Parse"/>.</param>
    /// <param name="configureOptions">Changes the client's options.</param>
    /// <param name="configureSettings">Turns off the health check, traces or metrics.</param>
    /// <exception cref="InvalidOperationException">The client is already registered.</exception>
    public static IServiceCollection AddRaftStoreClient(
        this IServiceCollection services,
        string connectionString,
        Action<RaftStoreClientOptions>? configureOptions = null,
        Action<RaftStoreClientSettings>? configureSettings = null
    )
    {
        ArgumentNullException.ThrowIfNull(connectionString);
        return services.AddRaftStoreClient(
            (options => options.ApplyConnectionString(connectionString)) + configureOptions,
            configureSettings
        );
    }

    /// <summary>
    /// Registers a singleton <see cref="IRaftStoreClient"/> with logging, a health check, traces and metrics. An
    /// invalid option stops the host's start.
    /// </summary>
    /// <param name="services">The services.</param>
    /// <param name="configureOptions">Sets the client's options; at least the endpoints.</param>
    /// <param name="configureSettings">Turns off the health check, traces or metrics.</param>
    /// <exception cref="InvalidOperationException">The client is already registered.</exception>
    public static IServiceCollection AddRaftStoreClient(
        this IServiceCollection services,
        Action<RaftStoreClientOptions> configureOptions,
        Action<RaftStoreClientSettings>? configureSettings = null
    )
    {
        ArgumentNullException.ThrowIfNull(services);
        ArgumentNullException.ThrowIfNull(configureOptions);
        RaftStoreClientSettings settings = new();
        configureSettings?.Invoke(settings);
        new ClientRegistration(Key: null, ConnectionName: null).AddTo(services, () => settings, configureOptions);
        return services;
    }

    /// <summary>Finds a registered client. This method does not contact the cluster.</summary>
    /// <param name="services">The services.</param>
    /// <param name="key">The service key; null for the default client.</param>
    /// <exception cref="InvalidOperationException">
    /// There is no such client. The message says how to register the client.
    /// </exception>
    public static IRaftStoreClient GetRaftStoreClient(this IServiceProvider services, object? key) =>
        (key is null ? services.GetService<IRaftStoreClient>() : services.GetKeyedService<IRaftStoreClient>(key))
        ?? throw new InvalidOperationException(
            key is null
                ? "No RaftStore client is registered. Call AddRaftStoreClient."
                : $"No RaftStore client has the key '{key}'. Correct ClientKey, or call AddKeyedRaftStoreClient."
        );

    /// <summary>
    /// Runs a hosted service on one instance of the application at a time: the one that wins the election. The host
    /// starts at once, even while the store is down.
    /// </summary>
    /// <remarks>
    /// <para>
    /// Each time this instance is elected, it creates the service in a new dependency injection scope. Inject the
    /// <see cref="LeaderTerm"/> into the service, and send the term's fence with every write.
    /// </para>
    /// <para>
    /// If leadership is lost, this instance tells the service to stop, and then campaigns again. The service is told to
    /// stop when 5% of the lease's TTL remains, before another instance can win the election. At shutdown, the service
    /// is stopped and disposed of before this instance resigns.
    /// </para>
    /// <para>
    /// If the service throws, this instance stops it, resigns, and campaigns again after a delay; the host keeps
    /// running. If the service finishes without an error, this instance remains the leader. If the service ignores a
    /// request to stop, this instance logs errors, and neither resigns nor campaigns.
    /// </para>
    /// </remarks>
    /// <typeparam name="TService">
    /// The service. Do not also register the service with <c>AddHostedService</c>.
    /// </typeparam>
    /// <param name="services">The services.</param>
    /// <param name="name">
    /// The election's name. The client's account must read and write the key of that name, and write the keys below it.
    /// </param>
    /// <param name="configure">Configures the election's TTL, the retry delay, or which client to use.</param>
    /// <exception cref="ArgumentException">
    /// The name or an option is invalid, or the name is already used in this application.
    /// </exception>
    public static IServiceCollection AddLeaderElectedHostedService<
        [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] TService
    >(this IServiceCollection services, string name, Action<LeaderElectionOptions>? configure = null)
        where TService : class, IHostedService
    {
        ArgumentNullException.ThrowIfNull(services);
        ArgumentException.ThrowIfNullOrEmpty(name);
        LeaderElectionOptions options = new();
        configure?.Invoke(options);
        options.Validate(name);
        ElectionKey key = new(name, options.ClientKey);
        if (services.Any(service => key.Equals(service.ServiceKey)))
        {
            throw new ArgumentException(
                $"Two services use the election '{name}', so one of them might never run. Give each its own name.",
                nameof(name)
            );
        }

        services.TryAddScoped(_ => new LeaderTerm());
        services.AddKeyedScoped<TService>(key);
        return services.AddSingleton<IHostedService>(provider => new LeaderElectedService(
            name,
            options,
            provider,
            scope => scope.GetRequiredKeyedService<TService>(key)
        ));
    }

    private sealed record ElectionKey(string Name, object? ClientKey);
}
