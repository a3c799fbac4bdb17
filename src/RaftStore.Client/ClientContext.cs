using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace RaftStore.Client;

/// <summary>The options, clock and logger that all parts of one client share.</summary>
internal sealed class ClientContext(RaftStoreClientOptions options)
{
    private readonly long _origin = options.TimeProvider.GetTimestamp();

    public RaftStoreClientOptions Options => options;

    public ClusterIdentity Cluster { get; } = new(options);

    public ILogger Log { get; } = options.LoggerFactory?.CreateLogger(RaftStoreTelemetry.Name) ?? NullLogger.Instance;

    /// <summary>
    /// The monotonic time since the client was created. All of the client's timestamps use this clock.
    /// </summary>
    public TimeSpan Now => options.TimeProvider.GetElapsedTime(_origin);

    public static TimeSpan Min(TimeSpan left, TimeSpan right) => left < right ? left : right;

    public static TimeSpan Max(TimeSpan left, TimeSpan right) => left > right ? left : right;

    /// <summary>
    /// Creates a stopped timer. The timer's callback does not inherit the caller's trace or log scopes.
    /// </summary>
    public ITimer CreateTimer(Action callback)
    {
        using AsyncFlowControl? flow = ExecutionContext.IsFlowSuppressed() ? null : ExecutionContext.SuppressFlow();
        return options.TimeProvider.CreateTimer(
            static state => ((Action)state!)(),
            callback,
            Timeout.InfiniteTimeSpan,
            Timeout.InfiniteTimeSpan
        );
    }

    /// <summary>Runs an application's callback, and logs any exception that it throws.</summary>
    public void RunCallback(string source, Action callback)
    {
        try
        {
            callback();
        }
        catch (Exception e)
        {
            ClientLog.CallbackFailed(Log, source, e);
        }
    }
}
