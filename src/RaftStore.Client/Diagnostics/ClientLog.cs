using Microsoft.Extensions.Logging;

namespace RaftStore.Client;

/// <summary>The client's log messages.</summary>
internal static partial class ClientLog
{
    [LoggerMessage(
        1,
        LogLevel.Warning,
        "RaftStore node {Endpoint} {Reason}. Requests avoid it until it responds to a probe."
    )]
    public static partial void NodeDown(ILogger log, string endpoint, string reason);

    [LoggerMessage(2, LogLevel.Information, "RaftStore node {Endpoint} responds again.")]
    public static partial void NodeUp(ILogger log, string endpoint);

    [LoggerMessage(EventId = 3, Message = "The connection to RaftStore is now {State}.")]
    public static partial void StateChanged(ILogger log, LogLevel level, RaftStoreConnectionState state);

    [LoggerMessage(4, LogLevel.Debug, "Attempt {Attempt} of '{Operation}' failed: {Endpoint} {Reason}.")]
    public static partial void AttemptFailed(
        ILogger log,
        int attempt,
        string operation,
        string endpoint,
        string reason
    );

    [LoggerMessage(5, LogLevel.Warning, "RaftStore lease {Lease} is lost, with its lock and keys: {Reason}.")]
    public static partial void LeaseLost(ILogger log, long lease, string reason);

    [LoggerMessage(
        6,
        LogLevel.Warning,
        "RaftStore lease {Lease} could not be revoked. It expires, with its lock and keys, after its TTL."
    )]
    public static partial void RevokeFailed(ILogger log, long lease, Exception exception);

    [LoggerMessage(7, LogLevel.Error, "A callback of {Source} threw an exception.")]
    public static partial void CallbackFailed(ILogger log, string source, Exception exception);

    [LoggerMessage(
        8,
        LogLevel.Warning,
        "A RaftStore watch has had no connection for {Seconds:0} s, and keeps trying: {Reason}"
    )]
    public static partial void WatchInterrupted(ILogger log, double seconds, string reason);

    [LoggerMessage(
        9,
        LogLevel.Warning,
        "RaftStore refused to open a session, so writes use random idempotency keys for now: {Reason}"
    )]
    public static partial void NoSession(ILogger log, string? reason);

    [LoggerMessage(10, LogLevel.Debug, "A background request ('{Operation}') failed, and will be repeated.")]
    public static partial void BackgroundFailed(ILogger log, string operation, Exception exception);

    [LoggerMessage(
        11,
        LogLevel.Warning,
        "No member of RaftStore is in zone {Zone}, so reads go to other zones. Compare the option Zone with kvctl status."
    )]
    public static partial void UnknownZone(ILogger log, string zone);

    [LoggerMessage(
        12,
        LogLevel.Warning,
        "RaftStore cluster {Previous} was restored as {Cluster}, which this client now uses. Recent writes may be lost."
    )]
    public static partial void Restored(ILogger log, string? previous, string? cluster);

    [LoggerMessage(20, LogLevel.Information, "The RaftStore client has reloaded {Source}.")]
    public static partial void Reloaded(ILogger log, string source);

    [LoggerMessage(
        21,
        LogLevel.Warning,
        "The RaftStore client cannot reload {Source}, and keeps the last good version: {Reason}"
    )]
    public static partial void ReloadFailed(ILogger log, string source, string reason);

    [LoggerMessage(
        22,
        LogLevel.Warning,
        "RaftStore no longer accepts the credentials. Renew them; watches and lock waits continue then. {Reason}"
    )]
    public static partial void CredentialsRefused(ILogger log, string? reason);
}
