namespace RaftStore.Raft.Log;

/// <summary>
/// Tracks which part of the log is on disk. The disk reports which request it has finished. Entries may be truncated
/// and replaced while a request is in progress. If entries are replaced while they are being written, the finished
/// write must not mark their replacements as durable (an ABA problem).
/// </summary>
/// <remarks>
/// Invariants: <see cref="DurableIndex"/> decreases only in <see cref="Truncated"/>. After a truncation, earlier write
/// requests can no longer mark the truncated indexes as durable.
/// </remarks>
internal sealed class DurabilityTracker(long durableIndex)
{
    private readonly List<PendingWrite> _outstanding = [];

    // The tokens of the last request made, and of the last one completed.
    private long _lastToken;
    private long _lastCompletedToken;

    private long _lastCompletedMs;

    /// <summary>The last entry that is durable here and has not been replaced since.</summary>
    public long DurableIndex { get; private set; } = durableIndex;

    /// <summary>The token of the request that carries the newest term and vote.</summary>
    public PersistToken HardStateToken { get; private set; }

    /// <summary>The next request's token.</summary>
    public PersistToken NextToken => new(_lastToken + 1);

    /// <summary>True if the most recently written term and vote are durable.</summary>
    public bool IsHardStateDurable => _lastCompletedToken >= HardStateToken.Value;

    /// <summary>
    /// When the current wait for the disk began, in monotonic milliseconds; -1 if no request is outstanding.
    /// </summary>
    public long StalledSinceMs =>
        _outstanding.Count == 0 ? -1 : Math.Max(_outstanding[0].RequestedMs, _lastCompletedMs);

    /// <summary>
    /// The shorter of the last two waits for the disk, in milliseconds, with the precision of a tick. Taking the
    /// shorter one keeps a single slow sync from marking the disk as slow.
    /// </summary>
    public long SyncMs { get; private set; }

    /// <summary>The last wait for the disk, in milliseconds.</summary>
    public long LastSyncMs { get; private set; }

    /// <summary>
    /// Records that a request went to the disk. Once the request is done, the log on disk ends at
    /// <paramref name="lastIndex"/>.
    /// </summary>
    public PersistToken Requested(long lastIndex, bool withHardState, long nowMs)
    {
        PersistToken token = NextToken;
        _lastToken = token.Value;
        _outstanding.Add(new PendingWrite(_lastToken, lastIndex, nowMs));
        if (withHardState)
        {
            HardStateToken = token;
        }

        return token;
    }

    /// <summary>
    /// Records that a request and all earlier requests are durable. Reporting the same token twice has no effect.
    /// </summary>
    /// <exception cref="RaftInvariantException">The token does not belong to any request.</exception>
    public void Persisted(PersistToken token, long nowMs)
    {
        Invariant.Check(
            token.Value <= _lastToken,
            $"the disk completed request {token.Value}, but the last one made is {_lastToken}"
        );
        int done = 0;
        while (done < _outstanding.Count && _outstanding[done].Token <= token.Value)
        {
            DurableIndex = Math.Max(DurableIndex, _outstanding[done].LastIndex);
            done++;
        }

        if (done > 0)
        {
            long syncMs = nowMs - StalledSinceMs;
            SyncMs = Math.Min(LastSyncMs, syncMs);
            LastSyncMs = syncMs;
            _lastCompletedMs = nowMs;
        }

        _outstanding.RemoveRange(0, done);
        _lastCompletedToken = Math.Max(_lastCompletedToken, token.Value);
    }

    /// <summary>
    /// Records that entries from <paramref name="index"/> onwards were truncated. Pending writes of the truncated
    /// entries no longer advance the durable index.
    /// </summary>
    public void Truncated(long index)
    {
        DurableIndex = Math.Min(DurableIndex, index - 1);
        for (int i = 0; i < _outstanding.Count; i++)
        {
            PendingWrite request = _outstanding[i];
            _outstanding[i] = request with { LastIndex = Math.Min(request.LastIndex, index - 1) };
        }
    }

    /// <summary>Records that a durable snapshot holds everything up to <paramref name="index"/>.</summary>
    public void Covered(long index) => DurableIndex = Math.Max(DurableIndex, index);

    private readonly record struct PendingWrite(long Token, long LastIndex, long RequestedMs);
}
