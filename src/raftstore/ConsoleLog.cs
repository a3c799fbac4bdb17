using System.Globalization;
using System.Runtime.InteropServices;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using Microsoft.Extensions.Logging.Console;
using RaftStore.Daemon.CommandLine;

namespace RaftStore.Daemon;

/// <summary>Configures logging to standard output, and defines the program's own log messages.</summary>
internal static partial class ConsoleLog
{
    private const string TimestampFormat = "yyyy-MM-ddTHH:mm:ss.fffZ";

    /// <summary>
    /// Leaves HTML-sensitive characters such as angle brackets unescaped, so that the logs stay readable.
    /// </summary>
    private static readonly JavaScriptEncoder JsonEscaping = JavaScriptEncoder.UnsafeRelaxedJsonEscaping;

    /// <summary>Creates the loggers. Disposing of the factory flushes the loggers.</summary>
    /// <param name="configurationFile">
    /// The path of <c>appsettings.json</c>, for log levels; the file may be missing.
    /// </param>
    /// <param name="isJson">True for one JSON object per line.</param>
    public static ILoggerFactory Create(string configurationFile, bool isJson) =>
        LoggerFactory.Create(logging =>
        {
            if (isJson)
            {
                logging.AddJsonConsole(console =>
                {
                    console.UseUtcTimestamp = true;
                    console.TimestampFormat = TimestampFormat;
                    console.JsonWriterOptions = new JsonWriterOptions { Encoder = JsonEscaping };
                });
            }
            else
            {
                logging.AddSimpleConsole(console =>
                {
                    console.SingleLine = true;
                    console.UseUtcTimestamp = true;
                    console.TimestampFormat = TimestampFormat + " ";
                    console.ColorBehavior = LoggerColorBehavior.Disabled;
                });
            }

            // Logging must never block on a full output queue, because every request may depend on the thread that
            // logs.
            logging.Services.Configure<ConsoleLoggerOptions>(console =>
                console.QueueFullMode = ConsoleLoggerQueueFullMode.DropWrite
            );
            logging.AddFilter("Microsoft", LogLevel.Warning);

            // Suppress the host's stack trace on a failed startup. The process's last line of output explains the
            // failure and how to fix it, and ServerLog keeps the stack trace for debugging.
            logging.AddFilter("Microsoft.Extensions.Hosting", LogLevel.None);

            // The errors that Kestrel logs affect only individual connections. Filter out Kestrel's errors, or every
            // dropped connection would log a page of text.
            logging.AddFilter("Microsoft.AspNetCore.Server.Kestrel", LogLevel.Critical);
            logging.AddFilter("Microsoft.AspNetCore.Server.Kestrel.Http2", LogLevel.None);

            // If any logging is enabled for the hosting diagnostics, ASP.NET Core creates an Activity and a scope for
            // every request. The API logs failed requests itself.
            logging.AddFilter("Microsoft.AspNetCore.Hosting.Diagnostics", LogLevel.None);
            IConfiguration file = new ConfigurationBuilder().AddJsonFile(configurationFile, optional: true).Build();
            logging.AddConfiguration(file.GetSection(SettingSources.LoggingSection));

            // Disable logging scopes: they are never printed, and Kestrel would allocate one for each connection.
            logging.Services.Configure<LoggerFilterOptions>(filter => filter.CaptureScopes = false);
        });

    /// <summary>
    /// Formats a fatal error like a line of the JSON log. A fatal error bypasses the loggers, whose queue may be full
    /// or never flushed.
    /// </summary>
    public static string FatalAsJson(string message) =>
        new JsonObject
        {
            ["Timestamp"] = DateTime.UtcNow.ToString(TimestampFormat, CultureInfo.InvariantCulture),
            ["EventId"] = 0,
            ["LogLevel"] = nameof(LogLevel.Critical),
            ["Category"] = "RaftStore.Host",
            ["Message"] = message,
        }.ToJsonString(new JsonSerializerOptions { Encoder = JsonEscaping });

    [LoggerMessage(1006, LogLevel.Information, "SIGHUP: reading the certificates again")]
    public static partial void Reloading(ILogger logger);

    [LoggerMessage(1007, LogLevel.Warning, "Cannot notify the service manager at NOTIFY_SOCKET={Socket}: {Why}")]
    public static partial void NotifyFailed(ILogger logger, string socket, string why);

    [LoggerMessage(
        1024,
        LogLevel.Warning,
        "Waiting for {Missing}. The node starts as soon as it is there; if the setting is wrong, stop the node"
    )]
    public static partial void Waiting(ILogger logger, string missing);

    [LoggerMessage(1009, LogLevel.Information, "{Signal}: stopping; a second signal ends the process at once")]
    public static partial void Signalled(ILogger logger, PosixSignal signal);

    [LoggerMessage(1020, LogLevel.Information, "Sending traces to {Collector} with the protocol {Protocol}")]
    public static partial void Tracing(ILogger logger, string collector, string protocol);

    [LoggerMessage(1022, LogLevel.Warning, "Tracing is off: {Error}")]
    public static partial void TracingIgnored(ILogger logger, string error);

    [LoggerMessage(
        1023,
        LogLevel.Warning,
        "etcd's environment variables are ignored: {Variables}. docs/reference/etcd.md says what replaces them"
    )]
    public static partial void EtcdVariablesIgnored(ILogger logger, string[] variables);

    [LoggerMessage(
        1021,
        LogLevel.Warning,
        "Spans were dropped, because {Collector} did not accept them with the protocol {Protocol}. Check that the collector runs, and its URL and protocol"
    )]
    public static partial void ExportFailed(ILogger logger, string collector, string protocol);
}
