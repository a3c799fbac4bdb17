using RaftStore.Kv;
using RaftStore.Node;
using RaftStore.Node.Runtime;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;
using RaftStore.Services.Status;

namespace RaftStore.Services.Backup;

/// <summary>
/// Captures the state for backups, and limits the number of concurrent backups. Both APIs use this service.
/// </summary>
internal sealed class BackupService(LocalNode host, Authorizer permissions)
{
    /// <summary>
    /// The timeout for a backup client that stops reading. The timeout is long, because the client's disk may stall and
    /// few backups run at once.
    /// </summary>
    public static readonly TimeSpan StallTimeout = TimeSpan.FromMinutes(1);

    /// <summary>
    /// The maximum number of concurrent backups. Each backup keeps old versions in memory and keeps a processor busy
    /// with checksums.
    /// </summary>
    private const int MaxStreams = 2;

    private int _streams;

    /// <summary>Captures the store's state, and passes it to the <paramref name="send"/> callback.</summary>
    /// <returns>Null on success; otherwise the error that prevented the backup from being sent.</returns>
    public async ValueTask<Problem?> SendAsync(ServiceCallContext call, bool isStale, Func<CapturedState, Task> send)
    {
        try
        {
            return Interlocked.Increment(ref _streams) > MaxStreams
                ? new Problem(
                    ProblemType.Overloaded,
                    $"This node is already sending {MaxStreams} snapshots. Ask another node, or try again later."
                )
                : await CaptureAndSendAsync(host.StartedReplica, call, isStale, send);
        }
        catch (RevisionCompactedException)
        {
            return new Problem(
                ProblemType.Overloaded,
                "The backup was cut off: the values overwritten meanwhile did not fit into --max-memory. Retry under less write load, or on a larger node."
            );
        }
        finally
        {
            Interlocked.Decrement(ref _streams);
        }
    }

    private async ValueTask<Problem?> CaptureAndSendAsync(
        Replica replica,
        ServiceCallContext call,
        bool isStale,
        Func<CapturedState, Task> send
    )
    {
        long deadlineMs = Math.Min(call.DeadlineMs, host.DefaultDeadlineMs);
        RequestKind kind = isStale ? RequestKind.StaleRead : RequestKind.Linearizable;
        Problem? refused = await host.AdmitAsync(kind, deadlineMs, call.WaitsForLeader)
            ?? (isStale ? null : OutcomeMapper.OfRead(await replica.ConfirmReadAsync(deadlineMs)));
        if (refused is not null)
        {
            return refused;
        }

        using CapturedState? captured = await replica.CaptureAsync();
        if (captured is null)
        {
            ReplicaStatus status = replica.Status;
            if (status.Divergence is not null)
            {
                return OutcomeMapper.Diverged();
            }

            return status.Loading is not null ? OutcomeMapper.Loading() : OutcomeMapper.ShuttingDown();
        }

        if (permissions.Check(call, captured.View.Table<AuthView>()) is { } forbidden)
        {
            return forbidden;
        }

        if (captured.View.AppliedIndex == 0)
        {
            return new Problem(ProblemType.NotCaughtUp, "This node has no data yet. Try again.");
        }

        call.Audit?.Revision = captured.View.Revision;
        await send(captured);
        return null;
    }
}
