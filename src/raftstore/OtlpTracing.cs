using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using OpenTelemetry;
using OpenTelemetry.Exporter;
using OpenTelemetry.Resources;
using OpenTelemetry.Trace;
using RaftStore.Cluster.Limits;
using RaftStore.Cluster.Settings;
using RaftStore.Server.Telemetry;

namespace RaftStore.Daemon;

/// <summary>
/// Sends the server's spans to an OpenTelemetry collector. Without an endpoint, the SDK is never started.
/// </summary>
internal static class OtlpTracing
{
    private const string Grpc = "grpc";
    private const string Http = "http/protobuf";
    private const int GrpcPort = 4317;

    /// <summary>
    /// Starts tracing, if it is configured. Disposing of the result sends the remaining spans, and waits 5 seconds at
    /// most.
    /// </summary>
    /// <param name="environment">Reads an environment variable.</param>
    /// <returns>Null if tracing is off.</returns>
    /// <exception cref="SettingsException">
    /// <c>--otlp-endpoint</c> was given, and the endpoint or the protocol is invalid.
    /// </exception>
    public static IDisposable? Start(ServerSettings settings, Func<string, string?> environment, ILoggerFactory loggers)
    {
        ILogger log = loggers.CreateLogger("RaftStore.Host");
        try
        {
            return FindCollector(settings, environment) is { } collector
                ? StartSdk(settings.Name, collector, environment, log)
                : null;
        }
        catch (SettingsException invalid) when (settings.OtlpEndpoint is null)
        {
            // A platform may set the OTEL_ environment variables for all programs, so an invalid value must not stop
            // the node.
            ConsoleLog.TracingIgnored(log, invalid.Message);
            return null;
        }
    }

    /// <summary>
    /// Finds the collector. The order of precedence is the flag, the trace-specific variables, and then the general
    /// OTLP variables.
    /// </summary>
    /// <returns>Null if tracing is off.</returns>
    /// <exception cref="SettingsException">The endpoint or the protocol is invalid.</exception>
    internal static CollectorEndpoint? FindCollector(ServerSettings settings, Func<string, string?> environment)
    {
        if (FindEndpoint(settings, environment) is not var (source, text))
        {
            return null;
        }

        if (!Uri.TryCreate(text, UriKind.Absolute, out Uri? url) || url.Scheme is not ("http" or "https"))
        {
            throw new SettingsException(
                $"{source} '{text}' is not a collector's URL: use http://HOST:PORT or https://HOST:PORT."
            );
        }

        string protocol = Variable("PROTOCOL", environment) switch
        {
            null => url.Port == GrpcPort ? Grpc : Http,
            (_, Grpc) => Grpc,
            (_, Http) => Http,
            var (variable, unknown) => throw new SettingsException($"{variable} '{unknown}' must be {Grpc} or {Http}."),
        };

        // As OTLP specifies, an HTTP endpoint gets /v1/traces appended unless it comes from the trace-specific
        // variable.
        bool isComplete = protocol == Grpc || source == "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT";
        return new CollectorEndpoint(
            isComplete ? url : new UriBuilder(url) { Path = url.AbsolutePath.TrimEnd('/') + "/v1/traces" }.Uri,
            protocol
        );
    }

    private static (string Source, string Text)? FindEndpoint(
        ServerSettings settings,
        Func<string, string?> environment
    )
    {
        if (settings.OtlpEndpoint is { } flag)
        {
            return (settings.Flags.SourceOf("otlp-endpoint"), flag);
        }

        bool isDisabled = environment("OTEL_TRACES_EXPORTER") == "none" || environment("OTEL_SDK_DISABLED") == "true";
        return isDisabled ? null : Variable("ENDPOINT", environment);
    }

    /// <summary>
    /// The name and value of the trace-specific OTLP variable, or else of the general one; null if neither is set.
    /// </summary>
    private static (string Source, string Text)? Variable(string suffix, Func<string, string?> environment)
    {
        foreach (string name in (string[])[$"OTEL_EXPORTER_OTLP_TRACES_{suffix}", $"OTEL_EXPORTER_OTLP_{suffix}"])
        {
            if (environment(name) is { Length: > 0 } text)
            {
                return (name, text);
            }
        }

        return null;
    }

    [SuppressMessage("Reliability", "CA1859", Justification = "The caller must not load the SDK's types.")]
    private static IDisposable StartSdk(
        string node,
        CollectorEndpoint collector,
        Func<string, string?> environment,
        ILogger log
    )
    {
        // The OpenTelemetry SDK reads the remaining OTEL_ environment variables itself.
        OtlpExporterOptions options = new()
        {
            Endpoint = collector.Url,
            Protocol = collector.Protocol == Grpc ? OtlpExportProtocol.Grpc : OtlpExportProtocol.HttpProtobuf,
            Headers = Variable("HEADERS", environment)?.Text,
        };
        BatchExportActivityProcessorOptions batch = new();
        ConsoleLog.Tracing(log, collector.Origin, collector.Protocol);
        return Sdk.CreateTracerProviderBuilder()
            .AddSource(RequestTelemetry.SourceName)
            .ConfigureResource(resource =>
                resource
                    .AddService("raftstore", serviceVersion: ServerVersion.Text, serviceInstanceId: node)
                    .AddEnvironmentVariableDetector()
            )
            .AddProcessor(
                new BatchActivityExportProcessor(
                    new LoggingExporter(options, collector, log),
                    batch.MaxQueueSize,
                    batch.ScheduledDelayMilliseconds,
                    batch.ExporterTimeoutMilliseconds,
                    batch.MaxExportBatchSize
                )
            )
            .Build();
    }

    /// <summary>The OpenTelemetry collector that receives the spans.</summary>
    /// <param name="Protocol">The export protocol: <c>grpc</c> or <c>http/protobuf</c>.</param>
    internal sealed record CollectorEndpoint(Uri Url, string Protocol)
    {
        /// <summary>The URL's scheme, host and port, without the parts that may hold a secret.</summary>
        public string Origin => $"{Url.Scheme}://{Url.Authority}";
    }

    /// <summary>
    /// Logs failed exports once a minute. The SDK reports failures only to an event source, and the native build has no
    /// event sources.
    /// </summary>
    private sealed class LoggingExporter(OtlpExporterOptions options, CollectorEndpoint collector, ILogger log)
        : OtlpTraceExporter(options)
    {
        private readonly LogThrottle _throttle = new(intervalMs: 60_000);

        public override ExportResult Export(in Batch<Activity> activityBatch)
        {
            ExportResult result = base.Export(activityBatch);
            if (result == ExportResult.Failure && _throttle.TryPass(Environment.TickCount64, out _))
            {
                ConsoleLog.ExportFailed(log, collector.Origin, collector.Protocol);
            }

            return result;
        }
    }
}
