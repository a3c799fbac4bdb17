namespace RaftStore.Simulation.Clients;

/// <summary>
/// A response that has not arrived yet. The response is polled and never awaited, because a continuation would run at a
/// time chosen by another thread.
/// </summary>
internal sealed class PendingResponse<T>(ValueTask<T> task)
{
    /// <summary>True if the response has arrived. Do not call this method again after it returns true.</summary>
    public bool TryTake(out T response)
    {
        if (task is { IsCompleted: true, Result: var result })
        {
            response = result;
            return true;
        }

        response = default!;
        return false;
    }
}
