using RaftStore.Storage;
using RaftStore.Storage.Encryption;

namespace RaftStore.Cluster.Hosting;

/// <summary>
/// Tells an operator whether a change of the data key is complete. It reads the disk only when it is asked, and never
/// again once the old keys are gone. Thread-safe.
/// </summary>
internal sealed class OldKeyFinder(DataDirectory directory)
{
    private readonly Lock _gate = new();
    private Task<DataKeyId[]>? _search;

    /// <summary>The key that encrypts new data.</summary>
    public DataKeyId Current => directory.Keys.Current;

    /// <summary>
    /// Runs <see cref="DataDirectory.FindOldKeys"/> on another thread, because a node must report its status even if
    /// its disk hangs.
    /// </summary>
    /// <returns>Null if the disk has failed, or has not responded in time.</returns>
    public async Task<DataKeyId[]?> FindAsync(TimeSpan timeout)
    {
        Task<DataKeyId[]> search;
        lock (_gate)
        {
            if (_search is null or { IsFaulted: true } or { IsCompletedSuccessfully: true, Result.Length: > 0 })
            {
                _search = Offload.RunBlockingAsync(directory.FindOldKeys);
            }

            search = _search;
        }

        Task waiting = search.WaitAsync(timeout);
        await waiting.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return search.IsCompletedSuccessfully ? await search.ConfigureAwait(false) : null;
    }
}
