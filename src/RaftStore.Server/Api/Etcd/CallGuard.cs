using RaftStore.Cluster.Settings;
using RaftStore.Etcd;
using RaftStore.Kv;
using RaftStore.Kv.Auth;
using RaftStore.Services.Status;

namespace RaftStore.Server.Api.Etcd;

/// <summary>Ends calls that must not go on: of clients that want to be told if there is no leader, and streams when the node shuts down.</summary>
internal sealed class CallGuard(NodeService host, ServerSettings settings)
{
    /// <summary>Clients set this metadata to <c>true</c> if they want to know that there is no leader.</summary>
    private const string LeaderHeader = "hasleader";

    /// <summary>A stream ends after this many election timeouts without a leader.</summary>
    private const int MaxTimeouts = 3;

    private readonly Lock _gate = new();
    private Task _leaderLost = Task.CompletedTask;

    /// <summary>Cancelled when the node shuts down.</summary>
    public CancellationToken Stopping => host.Stopping;

    /// <summary>The memory that all calls share.</summary>
    public CallMemory Memory { get; } = new(host.Budget);

    /// <summary>Checks a call when it begins. As in etcd, a member that is to stay a learner sends its clients elsewhere.</summary>
    public void Check(HttpContext context, object request)
    {
        if (request is not (EmptyRequest or RangeRequest { Serializable: true }) && host.Members is { } members && members.IsLearner(host.Id)
            && members.Find(host.Id) is { AutoPromote: false })
        {
            throw EtcdErrors.IsLearner();
        }

        CheckLeader(context);
    }

    /// <summary>Runs a stream.</summary>
    /// <param name="call">The call.</param>
    /// <param name="answer">Serves it, until it is cancelled.</param>
    public async Task RunAsync(HttpContext context, EtcdCall call, Func<EtcdCall, Task> answer)
    {
        CheckLeader(context);
        using CancellationTokenSource end = CancellationTokenSource.CreateLinkedTokenSource(call.Cancelled, host.Stopping);
        Task answering = answer(call with { Cancelled = end.Token });
        Task lost = WantsLeader(context) ? WhenLeaderIsLostAsync().WaitAsync(end.Token) : Task.Delay(Timeout.Infinite, end.Token);
        Task first = await Task.WhenAny(answering, lost);
        await end.CancelAsync();
        if (first == answering && !host.Stopping.IsCancellationRequested)
        {
            try
            {
                await answering;
            }
            catch (AccessDeniedException denied)
            {
                throw EtcdErrors.Of(denied);
            }
            catch (RevisionCompactedException)
            {
                throw EtcdErrors.Compacted();
            }

            return;
        }

        await answering.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        throw host.Stopping.IsCancellationRequested ? EtcdErrors.Stopped()
            : call.Cancelled.IsCancellationRequested ? new OperationCanceledException() : EtcdErrors.NoLeader();
    }

    private static bool WantsLeader(HttpContext context) => context.Request.Headers.TryGetValue(LeaderHeader, out var wanted) && wanted == "true";

    private void CheckLeader(HttpContext context)
    {
        if (WantsLeader(context) && host.Status.Leader.IsNone)
        {
            throw EtcdErrors.NoLeader();
        }
    }

    /// <summary>All streams share one timer: Kubernetes alone opens about a hundred.</summary>
    private Task WhenLeaderIsLostAsync()
    {
        lock (_gate)
        {
            return _leaderLost = _leaderLost.IsCompleted ? WatchLeaderAsync(host.Stopping) : _leaderLost;
        }
    }

    private async Task WatchLeaderAsync(CancellationToken end)
    {
        int intervalMs = settings.MinElectionTimeoutMs / 2;
        for (int without = 0; without < 2 * MaxTimeouts && !end.IsCancellationRequested;)
        {
            await Task.Delay(intervalMs, end).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            without = host.Status.Leader.IsNone ? without + 1 : 0;
        }
    }
}
