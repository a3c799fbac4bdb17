using Microsoft.Extensions.Logging.Console;
using RaftStore.Daemon.CommandLine;

namespace RaftStore.Daemon;

/// <summary>Configures logging to standard output, and defines the program's own log messages.</summary>
internal static partial class ConsoleLog
{
    /// <summary>Creates the loggers. Disposing of the factory flushes them.</summary>
    /// <param name="configurationFile">The path of <c>appsettings.json</c>, for log levels; the file may be missing.</param>
    public static ILoggerFactory Create(string configurationFile) => LoggerFactory.Create(logging =>
    {
        logging.AddSimpleConsole(console =>
        {
            console.SingleLine = true;
            console.UseUtcTimestamp = true;
            console.TimestampFormat = "yyyy-MM-ddTHH:mm:ss.fffZ ";
            console.ColorBehavior = LoggerColorBehavior.Disabled;
        });

        // Logging must never block on a full output queue, because the logging thread may be one that every request depends on.
        logging.Services.Configure<ConsoleLoggerOptions>(console => console.QueueFullMode = ConsoleLoggerQueueFullMode.DropWrite);
        logging.AddFilter("Microsoft", LogLevel.Warning);

        // Suppress the host's stack trace on a failed startup. The last output line gives the cause and the fix; ServerLog keeps the trace for debugging.
        logging.AddFilter("Microsoft.Extensions.Hosting", LogLevel.None);

        // Kestrel's errors concern single connections, and it would log a page of text for every dropped client.
        logging.AddFilter("Microsoft.AspNetCore.Server.Kestrel", LogLevel.Critical);
        logging.AddFilter("Microsoft.AspNetCore.Server.Kestrel.Http2", LogLevel.None);

        // The gRPC library would log each refused call.
        logging.AddFilter("Grpc", LogLevel.Critical);

        // If this category logs anything, the framework creates an Activity and a scope for every request. The API logs failed requests itself.
        logging.AddFilter("Microsoft.AspNetCore.Hosting.Diagnostics", LogLevel.None);
        IConfiguration file = new ConfigurationBuilder().AddJsonFile(configurationFile, optional: true).Build();
        logging.AddConfiguration(file.GetSection(SettingSources.LoggingSection));

        // Scopes are never printed, but Kestrel would allocate one for each connection.
        logging.Services.Configure<LoggerFilterOptions>(filter => filter.CaptureScopes = false);
    });

    [LoggerMessage(1006, LogLevel.Information, "SIGHUP: reading the certificates again")]
    public static partial void Reloading(ILogger logger);

    [LoggerMessage(1007, LogLevel.Warning, "Cannot notify the service manager at NOTIFY_SOCKET={Socket}: {Why}")]
    public static partial void NotifyFailed(ILogger logger, string socket, string why);

    [LoggerMessage(1009, LogLevel.Information, "{Signal}: stopping; a second signal ends the process at once")]
    public static partial void Signalled(ILogger logger, System.Runtime.InteropServices.PosixSignal signal);
}
