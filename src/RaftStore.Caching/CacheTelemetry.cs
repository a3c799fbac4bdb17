using System.Diagnostics.Metrics;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using RaftStore.Client;

namespace RaftStore.Caching;

/// <summary>Logs and counts failures, because HybridCache hides them from its callers. Keys are never logged: they may be session ids.</summary>
internal sealed partial class CacheTelemetry(ILoggerFactory? loggers = null, IMeterFactory? meters = null)
{
    private const string Name = "RaftStore.Caching";

    private static readonly Meter SharedMeter = new(Name);

    private readonly ILogger _logger = loggers?.CreateLogger(Name) ?? NullLogger.Instance;
    private readonly Counter<long> _errors = (meters?.Create(Name) ?? SharedMeter).CreateCounter<long>(
        "raftstore.cache.errors", "{error}", "Cache operations that failed.");

    public void Failed(string operation, Exception exception)
    {
        string type = exception is RaftStoreException refused ? refused.Code.ToString() : exception.GetType().Name;
        _errors.Add(1, new("db.operation.name", operation), new("error.type", type));
        LogFailed(_logger, operation, type, exception);
    }

    public void MissedChanges(long revision) => LogMissedChanges(_logger, revision);

    [LoggerMessage(1, LogLevel.Warning, "The cache operation '{Operation}' failed with {ErrorType}.")]
    private static partial void LogFailed(ILogger logger, string operation, string errorType, Exception exception);

    [LoggerMessage(2, LogLevel.Information, "The changes after revision {Revision} were compacted. Dropping the local copies that may be stale.")]
    private static partial void LogMissedChanges(ILogger logger, long revision);
}
