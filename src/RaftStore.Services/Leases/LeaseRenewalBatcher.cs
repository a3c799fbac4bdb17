using RaftStore.Kv;
using RaftStore.Services.Errors;
using RaftStore.Services.Keys;

namespace RaftStore.Services.Leases;

/// <summary>Batches lease renewals. Renewals that arrive while one batch is in flight share the next log entry. If the waiting renewals do not fit into one
/// entry, the connections take turns. Taking turns ensures that a flood of renewals on one connection cannot make other clients' leases expire.</summary>
/// <param name="time">The timers.</param>
/// <param name="renewAsync">Renews a batch of at most <see cref="RenewLeasesCommand.MaxCount"/> leases. The result has one part for each lease.</param>
internal sealed class LeaseRenewalBatcher(TimeProvider time, Func<long[], Task<ChangeOutcome>> renewAsync)
{
    /// <summary>How long the next batch waits for the previous batch's result. Without this timeout, one lost batch would block all renewals until that batch's
    /// deadline.</summary>
    private static readonly TimeSpan LongestWait = TimeSpan.FromMilliseconds(50);

    private readonly Lock _gate = new();
    private readonly Dictionary<int, Queue<(long Id, TaskCompletionSource<ChangeOutcome> Caller)>> _waiting = [];

    /// <summary>The connections that have waiting renewals, in round-robin order.</summary>
    private readonly Queue<int> _turns = new();
    private bool _isSending;

    /// <summary>Renews a lease.</summary>
    /// <param name="connection">A hash of the caller's connection.</param>
    /// <returns>The renewed lease in <see cref="KvResult.Lease"/>, or the error.</returns>
    public Task<ChangeOutcome> RenewAsync(long id, int connection)
    {
        TaskCompletionSource<ChangeOutcome> caller = new(TaskCreationOptions.RunContinuationsAsynchronously);
        lock (_gate)
        {
            if (!_waiting.TryGetValue(connection, out var renewals))
            {
                _waiting[connection] = renewals = new();
                _turns.Enqueue(connection);
            }

            renewals.Enqueue((id, caller));
            if (_isSending)
            {
                return caller.Task;
            }

            _isSending = true;
        }

        _ = SendAsync();
        return caller.Task;
    }

    private async Task SendAsync()
    {
        while (Take() is { Count: > 0 } batch)
        {
            await Task.WhenAny(SendAsync(batch), Task.Delay(LongestWait, time));
        }
    }

    private List<(long Id, TaskCompletionSource<ChangeOutcome> Caller)> Take()
    {
        lock (_gate)
        {
            List<(long Id, TaskCompletionSource<ChangeOutcome> Caller)> batch = [];
            while (batch.Count < RenewLeasesCommand.MaxCount && _turns.TryDequeue(out int connection))
            {
                batch.Add(_waiting[connection].Dequeue());
                if (_waiting[connection].Count > 0)
                {
                    _turns.Enqueue(connection);
                }
                else
                {
                    _waiting.Remove(connection);
                }
            }

            _isSending = batch.Count > 0;
            return batch;
        }
    }

    private async Task SendAsync(List<(long Id, TaskCompletionSource<ChangeOutcome> Caller)> batch)
    {
        try
        {
            ChangeOutcome outcome = await renewAsync([.. batch.Select(renewal => renewal.Id)]);
            for (int i = 0; i < batch.Count; i++)
            {
                KvResult result = outcome.Problem is null ? outcome.Result.Parts[i] : default;
                batch[i].Caller.SetResult(new ChangeOutcome(result, outcome.Problem ?? OutcomeMapper.OfResult(result)));
            }
        }
        catch (Exception exception)
        {
            // Pass the exception to every caller, to be reported as an unexpected error.
            batch.ForEach(renewal => renewal.Caller.TrySetException(exception));
        }
    }
}
