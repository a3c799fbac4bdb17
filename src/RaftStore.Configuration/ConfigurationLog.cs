using Microsoft.Extensions.Logging;

namespace RaftStore.Configuration;

/// <summary>The log messages of the configuration source. The messages contain keys, but never values.</summary>
internal static partial class ConfigurationLog
{
    [LoggerMessage(200, LogLevel.Debug, "Loaded revision {Revision} of the configuration '{Prefix}'.")]
    public static partial void Loaded(ILogger log, string prefix, long revision);

    [LoggerMessage(
        201,
        LogLevel.Warning,
        "The configuration '{Prefix}' cannot be loaded, and starts with the last good copy, of revision {Revision}."
    )]
    public static partial void StartedFromCopy(ILogger log, string prefix, long revision, Exception exception);

    [LoggerMessage(202, LogLevel.Warning, "The optional configuration '{Prefix}' starts without values.")]
    public static partial void StartedEmpty(ILogger log, string prefix, Exception exception);

    [LoggerMessage(
        203,
        LogLevel.Error,
        "The configuration '{Prefix}' cannot be read. It keeps its values, and keeps trying."
    )]
    public static partial void FollowFailed(ILogger log, string prefix, Exception exception);

    [LoggerMessage(
        204,
        LogLevel.Error,
        "A callback failed on revision {Revision} of the configuration '{Prefix}'. A value may be invalid for its option."
    )]
    public static partial void CallbackFailed(ILogger log, string prefix, long revision, Exception exception);

    [LoggerMessage(
        205,
        LogLevel.Warning,
        "The key '{Key}' is left out of the configuration, because its name or value is not UTF-8 text."
    )]
    public static partial void NotText(ILogger log, string key);

    [LoggerMessage(
        206,
        LogLevel.Warning,
        "The key '{Key}' is left out of the configuration, because the newer key '{Winner}' has the same path. Delete one."
    )]
    public static partial void Shadowed(ILogger log, string key, string winner);

    [LoggerMessage(207, LogLevel.Error, "The last good copy could not be written, and is out of date.")]
    public static partial void SaveFailed(ILogger log, Exception exception);

    [LoggerMessage(
        208,
        LogLevel.Error,
        "The key '{Key}' is not a valid JSON object. It keeps its last valid values, if any. {Reason}"
    )]
    public static partial void InvalidJson(ILogger log, string key, string reason);

    [LoggerMessage(209, LogLevel.Error, "{Rejection} The last valid values stay.")]
    public static partial void Rejected(ILogger log, string rejection);
}
