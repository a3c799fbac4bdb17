namespace RaftStore.Orleans;

/// <summary>
/// Brings the membership table up to date after a restore of the store (ADR 46). A backup has an old version, lacks the
/// silos that joined later, and shows dead silos as active. Orleans ignores a table with an old version, and stops a
/// silo that is missing from a newer one.
/// </summary>
/// <remarks>
/// Thread-safe. Each silo watches the table, and merges the last one that it saw into the restored one. A silo's status
/// only ever advances, so the merges can run in any order.
/// </remarks>
internal sealed class MembershipRepair(IRaftStoreClient client, Keyspace keys, Keyspace silos, ByteSequence versionKey)
    : IDisposable
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(1);

    private readonly object _gate = new();
    private readonly CancellationTokenSource _disposed = new();

    // The newest table that this silo has seen. A restore gives the store a new cluster id, which is how it is
    // detected.
    private volatile SeenTable? _seen;

    public void Start() => _ = Task.Run(WatchAsync);

    public void Dispose() => _disposed.Cancel();

    /// <summary>Lists the table. After a restore, this repairs the table first.</summary>
    public async Task<Dictionary<ByteSequence, StoreEntry>> ListAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            SeenTable? seen = _seen;
            ListResult listing = await client.ListAsync(keys.All, cancellationToken).ConfigureAwait(false);
            Dictionary<ByteSequence, StoreEntry> table = listing.Entries.ToDictionary(entry => entry.Key);
            string? cluster = client.Cluster?.ClusterId;
            if (seen is null || seen.Cluster == cluster)
            {
                Remember(new SeenTable(cluster, listing.Revision, table));
                return table;
            }

            // The store was restored. Merge, and then list the table again, whether or not the merge succeeded.
            if (await TryMergeAsync(seen, table, cancellationToken).ConfigureAwait(false) is { } revision)
            {
                lock (_gate)
                {
                    _seen = _seen! with { Cluster = cluster, Revision = Math.Max(revision, _seen.Revision) };
                }
            }
        }
    }

    /// <summary>
    /// Remembers this silo's own write at once, because the store may fail before the watch reports it.
    /// </summary>
    public void Wrote(long revision, params StoreEntry[] entries)
    {
        if (_seen is { } seen)
        {
            Remember(
                new SeenTable(
                    client.Cluster?.ClusterId,
                    revision,
                    entries.UnionBy(seen.Entries.Values, entry => entry.Key).ToDictionary(one => one.Key)
                )
            );
        }
    }

    private static SiloRow? RowOf(StoreEntry? entry) => entry?.As(RowJson.Default.SiloRow).Value;

    /// <returns>False if the table comes from a restored cluster that this silo has not repaired yet.</returns>
    private bool Remember(SeenTable table)
    {
        lock (_gate)
        {
            if (_seen is null || (_seen.Cluster == table.Cluster && _seen.Revision <= table.Revision))
            {
                _seen = table;
            }

            return _seen.Cluster == table.Cluster;
        }
    }

    private async Task WatchAsync()
    {
        // The heartbeats sort before the rows and the version, so this range leaves them out.
        KeyRange range = KeyRange.Between(silos.Prefix, keys.All.End);
        while (!_disposed.IsCancellationRequested)
        {
            try
            {
                await foreach (StoreView view in client.FollowAsync(range, _disposed.Token).ConfigureAwait(false))
                {
                    if (!Remember(new SeenTable(client.Cluster?.ClusterId, view.Revision, view)))
                    {
                        await ListAsync(_disposed.Token).ConfigureAwait(false);
                    }
                }
            }
            catch (ObjectDisposedException)
            {
                return;
            }
            catch (Exception)
            {
                // Orleans' own reads of the table fail for the same reason, and Orleans logs that.
                await Task.Delay(RetryDelay, _disposed.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    /// <summary>Writes the rows first and the version last, so that no new version shows an incomplete table.</summary>
    /// <returns>The revision of the new version; null if another silo changed the table meanwhile.</returns>
    private async Task<long?> TryMergeAsync(
        SeenTable seen,
        Dictionary<ByteSequence, StoreEntry> restored,
        CancellationToken cancellationToken
    )
    {
        foreach (ByteSequence key in seen.Entries.Keys.Union(restored.Keys).Where(silos.Contains))
        {
            StoreEntry? stored = restored.GetValueOrDefault(key);

            // An old row that this silo no longer has was cleaned up, and only dead silos are cleaned up.
            SiloRow? latest = RowOf(seen.Entries.GetValueOrDefault(key));
            if (latest is null && stored!.ModRevision <= seen.Revision)
            {
                latest = RowOf(stored)! with { Status = SiloStatus.Dead };
            }

            SiloStatus storedStatus = RowOf(stored)?.Status ?? SiloStatus.None;
            if (latest is null || latest.Status <= storedStatus)
            {
                continue;
            }

            TxnResult written = await IfUnchanged(key)
                .Put(key, latest, RowJson.Default.SiloRow)
                .CommitAsync(cancellationToken)
                .ConfigureAwait(false);
            if (!written.Succeeded)
            {
                return null;
            }
        }

        TxnResult result = await IfUnchanged(versionKey)
            .Put(versionKey, Math.Max(VersionOf(seen.Entries), VersionOf(restored)) + 1, RowJson.Default.Int32)
            .CommitAsync(cancellationToken)
            .ConfigureAwait(false);
        return result.Succeeded ? result.Revision : null;

        TxnBuilder IfUnchanged(ByteSequence key) =>
            client.Txn().IfRevision(key, restored.GetValueOrDefault(key)?.ModRevision ?? 0);
    }

    private int VersionOf(IReadOnlyDictionary<ByteSequence, StoreEntry> table) =>
        table.GetValueOrDefault(versionKey)?.As(RowJson.Default.Int32).Value ?? 0;

    /// <summary>The table as of one revision of one cluster of the store.</summary>
    private sealed record SeenTable(
        string? Cluster,
        long Revision,
        IReadOnlyDictionary<ByteSequence, StoreEntry> Entries
    );
}
