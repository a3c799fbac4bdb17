using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace RaftStore.Client;

/// <summary>The options, clock and logger that all parts of one client share.</summary>
internal sealed class ClientContext(RaftStoreClientOptions options)
{
    private readonly long _origin = options.TimeProvider.GetTimestamp();
    private long _quietUntilTicks;

    public RaftStoreClientOptions Options => options;

    public ClusterIdentity Cluster { get; } = new(options);

    public ILogger Log { get; } = options.LoggerFactory?.CreateLogger(RaftStoreTelemetry.Name) ?? NullLogger.Instance;

    /// <summary>Null unless the client runs on the system clock.</summary>
    public ThreadPoolMonitor? Pool { get; } = ThreadPoolMonitor.For(options.TimeProvider);

    /// <summary>The monotonic time since the client was created. All of the client's timestamps use this clock.</summary>
    public TimeSpan Now => options.TimeProvider.GetElapsedTime(_origin);

    public static TimeSpan Min(TimeSpan left, TimeSpan right) => left < right ? left : right;

    public static TimeSpan Max(TimeSpan left, TimeSpan right) => left > right ? left : right;

    /// <summary>Creates a stopped timer. The timer's callback does not inherit the caller's trace or log scopes.</summary>
    public ITimer CreateTimer(Action callback)
    {
        using AsyncFlowControl? flow = ExecutionContext.IsFlowSuppressed() ? null : ExecutionContext.SuppressFlow();
        return options.TimeProvider.CreateTimer(static state => ((Action)state!)(), callback, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Returns whether the thread pool is starved, and logs that at most every 30 seconds.</summary>
    public bool WarnIfStarved()
    {
        if (Pool is not { IsStarved: true })
        {
            return false;
        }

        if (Now.Ticks >= Volatile.Read(ref _quietUntilTicks))
        {
            Volatile.Write(ref _quietUntilTicks, (Now + TimeSpan.FromSeconds(30)).Ticks);
            ClientLog.Starved(Log, ThreadPool.ThreadCount, ThreadPool.PendingWorkItemCount);
        }

        return true;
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
