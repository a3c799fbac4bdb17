using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace RaftStore.Configuration;

/// <summary>
/// Makes a host bind its options within a <see cref="ConfigurationReadScope"/>, so that all values of an options object
/// come from one revision. Also connects each RaftStore source to the host's logger and validation.
/// </summary>
/// <remarks>
/// An extension method on a configuration builder has no access to the host's service collection. Like
/// <c>WebApplicationFactory</c>, this class registers its services when the host raises the HostBuilding diagnostic
/// event. Hosts without a RaftStore source are left unchanged.
/// </remarks>
internal sealed class ConfigurationHostSetup : IObserver<DiagnosticListener>, IObserver<KeyValuePair<string, object?>>
{
    private static readonly Lazy<IDisposable> Subscription = new(() =>
        DiagnosticListener.AllListeners.Subscribe(new ConfigurationHostSetup())
    );

    /// <summary>Subscribes to the events of all hosts, once per process.</summary>
    public static void ListenForHosts() => _ = Subscription.Value;

    public static void AddTo(IServiceCollection services, bool mayValidate)
    {
        services.AddOptions().AddHostedService<LoggerAttachmentService>();
        if (mayValidate)
        {
            OptionsValidator.AddTo(services);
        }

        services
            .AddOptions<HealthCheckServiceOptions>()
            .Configure<IServiceProvider>(
                (health, provider) =>
                {
                    if (
                        ValidatingIn(provider) is [_, ..] providers
                        && !health.Registrations.Any(check => check.Name == ConfigurationHealthCheck.Name)
                    )
                    {
                        health.Registrations.Add(
                            new(
                                ConfigurationHealthCheck.Name,
                                new ConfigurationHealthCheck(providers),
                                failureStatus: null,
                                tags: null
                            )
                        );
                    }
                }
            );
        ServiceDescriptor? factory = services.LastOrDefault(service =>
            service.ServiceType == typeof(IOptionsFactory<>) && !service.IsKeyedService
        );
        // Replace the default factory, but keep a custom one.
        if (factory?.ImplementationType == typeof(OptionsFactory<>))
        {
            services.AddTransient(typeof(IOptionsFactory<>), typeof(SingleRevisionOptionsFactory<>));
        }
    }

    public void OnNext(DiagnosticListener value)
    {
        if (value.Name == "Microsoft.Extensions.Hosting")
        {
            // The subscription needs no disposal, because the host disposes of its DiagnosticListener once the host is
            // built.
            _ = value.Subscribe(this);
        }
    }

    public void OnNext(KeyValuePair<string, object?> value)
    {
        if (value is { Key: "HostBuilding", Value: IHostBuilder host })
        {
            host.ConfigureServices(
                (context, services) =>
                {
                    // WebApplicationBuilder and HostApplicationBuilder have a ConfigurationManager. With other
                    // builders, the application calls AddRaftStoreConfiguration.
                    if (context.Configuration is ConfigurationManager && ProvidersOf(context.Configuration).Any())
                    {
                        AddTo(services, ProvidersOf(context.Configuration).Any(provider => provider.Validates));
                    }
                }
            );
        }
        else if (value is { Key: "HostBuilt", Value: IHost built } && ValidatingIn(built.Services) is [_, ..] providers)
        {
            OptionsValidator validator = built.Services.GetService<OptionsValidator>()
                ?? throw new InvalidOperationException(
                    "With this builder, ValidateOptions needs services.AddRaftStoreConfiguration()."
                );

            // One source's fault fails the others' trials too, so all may fall back before any gives up.
            Array.ForEach(providers, provider => provider.FallBackIfInvalid(validator));
            Array.ForEach(providers, provider =>
                provider.BeginValidation(validator, built.Services.GetRequiredService<IConfiguration>())
            );
        }
    }

    public void OnCompleted() { }

    public void OnError(Exception error) { }

    private static IEnumerable<RaftStoreConfigurationProvider> ProvidersOf(IConfiguration? configuration) =>
        (configuration as IConfigurationRoot)?.Providers.OfType<RaftStoreConfigurationProvider>() ?? [];

    private static RaftStoreConfigurationProvider[] ValidatingIn(IServiceProvider services) =>
        [.. ProvidersOf(services.GetService<IConfiguration>()).Where(provider => provider.Validates)];

    /// <summary>
    /// <see cref="IOptions{T}"/>, <see cref="IOptionsSnapshot{T}"/> and <see cref="IOptionsMonitor{T}"/> all create
    /// their options objects through this factory.
    /// </summary>
    private sealed class SingleRevisionOptionsFactory<
        [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicParameterlessConstructor)] T
    >(
        IEnumerable<IConfigureOptions<T>> setups,
        IEnumerable<IPostConfigureOptions<T>> postConfigures,
        IEnumerable<IValidateOptions<T>> validations
    ) : OptionsFactory<T>(setups, postConfigures, validations), IOptionsFactory<T>
        where T : class
    {
        T IOptionsFactory<T>.Create(string name)
        {
            using (ConfigurationReadScope.Begin())
            {
                return Create(name);
            }
        }
    }

    private sealed class LoggerAttachmentService(IConfiguration configuration, ILoggerFactory loggers) : IHostedService
    {
        public Task StartAsync(CancellationToken cancellationToken)
        {
            foreach (RaftStoreConfigurationProvider provider in ProvidersOf(configuration))
            {
                provider.HostLog.Connect(loggers);
            }

            return Task.CompletedTask;
        }

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
