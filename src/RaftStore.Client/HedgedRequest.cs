namespace RaftStore.Client;

/// <summary>The running attempts of one call. A write has at most one running attempt. A read may have several: if a node is slow, the read is also sent to the
/// next node, and the first response wins.</summary>
/// <remarks>Not thread-safe.</remarks>
internal sealed class HedgedRequest
{
    private readonly List<(int Endpoint, Task<AttemptResult> Attempt)> _running = [];

    /// <summary>Whether no attempt is running.</summary>
    public bool IsEmpty => _running.Count == 0;

    /// <summary>Whether an attempt at that endpoint is running.</summary>
    public bool Includes(int endpoint) => _running.Exists(running => running.Endpoint == endpoint);

    public void Add(int endpoint, Task<AttemptResult> attempt) => _running.Add((endpoint, attempt));

    /// <summary>Waits for an attempt to end and removes it; null if none ends in time.</summary>
    public async Task<(int Endpoint, AttemptResult Attempt)?> FirstAsync(TimeSpan timeout, CancellationToken cancellationToken)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Task timer = Task.Delay(timeout, limit.Token);
#pragma warning disable VSTHRD003 // The caller started the attempts, and they need no synchronization context.
        Task first = await Task.WhenAny([timer, .. _running.Select(running => running.Attempt)]);
        if (first == timer)
        {
            cancellationToken.ThrowIfCancellationRequested();
            return null;
        }

        await limit.CancelAsync();
        int index = _running.FindIndex(running => running.Attempt == first);
        (int endpoint, Task<AttemptResult> attempt) = _running[index];
        _running.RemoveAt(index);
        return (endpoint, await attempt);
#pragma warning restore VSTHRD003
    }
}
