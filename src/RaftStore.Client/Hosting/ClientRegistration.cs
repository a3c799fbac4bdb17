using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using OpenTelemetry.Metrics;
using OpenTelemetry.Trace;

namespace RaftStore.Client.Hosting;

/// <summary>
/// The registration of one client in a service collection. Each client uses named options, with its service key as the
/// name. The registration also validates the client's options at startup.
/// </summary>
/// <param name="Key">The service key; null for the default client.</param>
/// <param name="ConnectionName">The name in the configuration; null if the options come from code.</param>
internal sealed record ClientRegistration(string? Key, string? ConnectionName)
    : IValidateOptions<RaftStoreClientOptions>
{
    private string OptionsName => Key ?? Options.DefaultName;

    /// <summary>
    /// Registers the client. The settings are read now, and again for the key prefix, which a later configuration
    /// source may set.
    /// </summary>
    public void AddTo(
        IServiceCollection services,
        Func<RaftStoreClientSettings> readSettings,
        Action<RaftStoreClientOptions> configure
    )
    {
        RaftStoreClientSettings settings = readSettings();

        // Reject a duplicate key. If two clients had the same service key, their options would be merged, and a
        // password could be sent to the wrong cluster.
        if (
            services.Any(service =>
                !service.IsKeyedService
                && service.ImplementationInstance is ClientRegistration other
                && other.Key == Key
            )
        )
        {
            throw new InvalidOperationException(
                $"The RaftStore client{(Key is null ? "" : $" '{Key}'")} is registered twice. Give each further client a key with AddKeyedRaftStoreClient."
            );
        }

        if (
            settings.HealthCheckTimeout <= TimeSpan.Zero
            || settings.HealthCheckTimeout > RaftStoreClientOptions.MaxTime
        )
        {
            throw new OptionsValidationException(
                OptionsName,
                typeof(RaftStoreClientSettings),
                ["HealthCheckTimeout must be above 0, up to 24 days."]
            );
        }

        services.AddSingleton<IValidateOptions<RaftStoreClientOptions>>(this);
        services
            .AddOptions<RaftStoreClientOptions>(OptionsName)
            .ValidateOnStart()
            .Configure<IServiceProvider>(
                (options, provider) =>
                {
                    options.LoggerFactory ??= provider.GetService<ILoggerFactory>();
                    options.TimeProvider = provider.GetService<TimeProvider>() ?? options.TimeProvider;
                    configure(options);
                }
            );
        services.TryAddKeyedSingleton(Key, (provider, _) => CreateClient(provider));
        services.TryAddKeyedSingleton<IRaftStoreClient>(Key, (provider, _) =>
            readSettings().KeyPrefix is { Length: > 0 } prefix
                ? provider.GetRequiredKeyedService<RaftStoreClient>(Key).WithPrefix(prefix)
                : provider.GetRequiredKeyedService<RaftStoreClient>(Key)
        );
        if (!settings.DisableHealthChecks)
        {
            services
                .AddHealthChecks()
                .Add(
                    new HealthCheckRegistration(
                        Key is null ? "raftstore" : $"raftstore_{Key}",
                        provider => new RaftStoreHealthCheck(
                            provider.GetRaftStoreClient(Key),
                            settings.HealthCheckTimeout,
                            OptionsOf(provider).TimeProvider
                        ),
                        failureStatus: null,
                        tags: null
                    )
                );
        }

        // Tracing and metrics take effect only if the application adds the OpenTelemetry SDK.
        if (!settings.DisableTracing)
        {
            services.ConfigureOpenTelemetryTracerProvider(tracing => tracing.AddSource(RaftStoreTelemetry.Name));
        }

        if (!settings.DisableMetrics)
        {
            services.ConfigureOpenTelemetryMeterProvider(metrics => metrics.AddMeter(RaftStoreTelemetry.Name));
        }
    }

    public ValidateOptionsResult Validate(string? name, RaftStoreClientOptions options)
    {
        if (name != OptionsName)
        {
            return ValidateOptionsResult.Skip;
        }

        ClientConfigurationReader.Validate(options, ConnectionName);
        return ValidateOptionsResult.Success;
    }

    private RaftStoreClient CreateClient(IServiceProvider provider)
    {
        // This factory reads the configuration and runs the application's callbacks again. It validates nothing, so
        // that a bad TLS file does not hold back a new password.
        OptionsFactory<RaftStoreClientOptions> factory = new(
            provider.GetServices<IConfigureOptions<RaftStoreClientOptions>>(),
            provider.GetServices<IPostConfigureOptions<RaftStoreClientOptions>>()
        );
        RaftStoreClientOptions options = OptionsOf(provider).Clone();
        options.ReloadOptions ??= () => factory.Create(OptionsName);
        IConfiguration? configuration = provider.GetService<IConfiguration>();
        options.WatchConfiguration = () => configuration?.GetReloadToken();
        return new RaftStoreClient(options);
    }

    private RaftStoreClientOptions OptionsOf(IServiceProvider provider) =>
        provider.GetRequiredService<IOptionsMonitor<RaftStoreClientOptions>>().Get(OptionsName);
}
