using Microsoft.Extensions.Logging;

namespace RaftStore.Client.Hosting;

/// <summary>The log messages of leader-elected services.</summary>
internal static partial class LeaderLog
{
    [LoggerMessage(
        100,
        LogLevel.Information,
        "This instance is now the leader of '{Election}', with the fencing token {Token}. Starting the service."
    )]
    public static partial void Elected(ILogger log, string election, long token);

    [LoggerMessage(101, LogLevel.Warning, "This instance lost the leadership of '{Election}'. Stopping the service.")]
    public static partial void Lost(ILogger log, string election);

    [LoggerMessage(102, LogLevel.Information, "The service of '{Election}' has stopped, and the term has ended.")]
    public static partial void TermEnded(ILogger log, string election);

    [LoggerMessage(
        103,
        LogLevel.Error,
        "The service of '{Election}' failed. This instance resigns once the service has stopped."
    )]
    public static partial void ServiceFailed(ILogger log, string election, Exception exception);

    [LoggerMessage(
        104,
        LogLevel.Information,
        "The service of '{Election}' has finished. This instance remains the leader, so no other instance runs it."
    )]
    public static partial void ServiceFinished(ILogger log, string election);

    [LoggerMessage(
        105,
        LogLevel.Error,
        "The service of '{Election}' does not stop. If the leadership is lost, it may run beside the next leader. Make it observe its cancellation token."
    )]
    public static partial void StopOverdue(ILogger log, string election);

    [LoggerMessage(106, LogLevel.Error, "The campaign for '{Election}' failed, and will be repeated.")]
    public static partial void CampaignFailed(ILogger log, string election, Exception exception);

    [LoggerMessage(
        107,
        LogLevel.Warning,
        "The host no longer waits for the service of '{Election}'. This instance does not resign: its leadership expires after the TTL."
    )]
    public static partial void Abandoned(ILogger log, string election);
}
