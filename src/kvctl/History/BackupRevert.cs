using RaftStore.Backup;
using RaftStore.Client;
using RaftStore.Contracts;
using RaftStore.Kv;
using RaftStore.Kvctl.Backups;
using RaftStore.Kvctl.Migration;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;
using RaftStore.Raft;

namespace RaftStore.Kvctl.History;

/// <summary>
/// <c>kvctl revert --from-backup</c>: restores the backup in this process, and imports the keys of the prefix that
/// differ from it.
/// </summary>
internal sealed class BackupRevert(Session session, KeyRange range) : IRevert
{
    // These are set by PrepareAsync: the prefix's keys in the backup, how the cluster differed, and what to write.
    private readonly List<ImportChange> _backup = [];
    private readonly HashSet<ByteSequence> _leasedInBackup = [];
    private Comparison _previewed = new();
    private ImportPlan _plan = null!;

    /// <inheritdoc/>
    public RevertResult Preview { get; private set; } = null!;

    /// <inheritdoc/>
    public string ShowsAllLeased => "--dry-run";

    /// <summary>True once a write may have been sent.</summary>
    public bool HasBegun { get; private set; }

    /// <inheritdoc/>
    public bool IsAtomic => _plan.IsAtomic;

    /// <summary>
    /// Reads the backup, compares it with the cluster, and sets <see cref="Preview"/>. Writes nothing.
    /// </summary>
    /// <param name="to">A revision or a time.</param>
    /// <param name="namesAllLeased">
    /// True to list every key with a lease in the preview; false for only the first few.
    /// </param>
    /// <exception cref="BackupException">The target cannot give the exact keys of that moment.</exception>
    public async Task PrepareAsync(
        ArchiveOptions options,
        string target,
        Moment to,
        bool namesAllLeased,
        CancellationToken cancellationToken
    )
    {
        using BackupArchive archive = options.Open(session, target, cancellationToken);

        // The cluster whose backups the user chose with --source-cluster; null for this cluster.
        ClusterId? source = options.SourceCluster(session);

        // Fail now if the cluster is down or the prefix is forbidden, and not after the download.
        await session.Client.CountAsync(range, cancellationToken: cancellationToken);
        string? ownClusterId = (
            await session.Client.Maintenance.ClusterAsync(cancellationToken: cancellationToken)
        ).ClusterId;
        bool isOwn = source is null || source.ToString() == ownClusterId;
        if (isOwn)
        {
            to = await ResolveIfRecentAsync(to, cancellationToken);
        }

        BackupCatalog catalog = await Task.Run(
            () => source is null ? OwnCatalog(archive, ownClusterId) : ArchiveOptions.Catalogs(archive, source)[0],
            cancellationToken
        );
        long revision = await Task.Run(() => Load(archive, catalog, to, cancellationToken), cancellationToken);
        _previewed = await Comparison.ReadAsync(
            session.Client,
            new(range, _backup, Prunes: true),
            withOldValues: true,
            cancellationToken
        );
        if (isOwn && to.Time is { } time && revision == catalog.LastRevision && revision < _previewed.Revision)
        {
            // The backups end before the requested time, and the cluster has changed since. Nothing tells whether those
            // changes came before or after that time.
            throw new BackupException(
                BackupError.InDoubt,
                $"the backups end at revision {revision}, so at {Moment.Format(time)}, the store was at one of "
                    + $"the revisions {revision} to {_previewed.Revision}. To return to the last archived one, use --to {revision}"
            );
        }

        // A key is left alone if it has a lease in the cluster or in the backup.
        ILookup<bool, ImportChange> hasLease = _previewed.Changes.ToLookup(change =>
            change.Before?.Lease is not (null or 0) || _leasedInBackup.Contains(change.Key)
        );
        _previewed.Leased.AddRange(hasLease[true].Select(change => change.Key));
        _plan = ImportPlan.Of(hasLease[false], unchanged: null, mustBeUnchanged: true);
        await BatchWriter.CheckSizesAsync(session, _plan, cancellationToken);
        Preview = new RevertResult
        {
            Applied = false,
            Revision = _previewed.Revision,
            To = revision,
            Puts = _plan.Puts,
            Deletes = _plan.Deletes,
            Leased = _previewed.Leased.Count,
            LeasedKeys =
            [
                .. _previewed
                    .Leased.Order()
                    .Take(namesAllLeased ? int.MaxValue : Kv.History.RevertPreview.MaxLeasedKeys),
            ],
        };
        if (!IsAtomic)
        {
            session.Note($"this revert is not atomic, so readers will see it in parts: {ImportPlan.Limits}");
        }
    }

    /// <inheritdoc/>
    public IAsyncEnumerable<EntryDifference> ListAsync(int count, CancellationToken cancellationToken) =>
        _plan.Differences.ToAsyncEnumerable();

    /// <inheritdoc/>
    public async Task<RevertResult> ApplyAsync(CancellationToken cancellationToken)
    {
        // The conditions of a transaction cover only its own keys. This covers the whole prefix, for as long as the
        // user took to answer.
        Comparison now = await Comparison.ReadAsync(
            session.Client,
            new(range, _backup, Prunes: true),
            withOldValues: false,
            cancellationToken
        );
        long? revision = null;
        if (now.Permanent == _previewed.Permanent)
        {
            HasBegun = true;
            revision = (await BatchWriter.WriteAsync(session, _plan, range.Start, cancellationToken)).Revision;
        }

        return new RevertResult
        {
            Applied = revision is not null,
            Revision = revision ?? Preview.Revision,
            To = Preview.To,
            Puts = Preview.Puts,
            Deletes = Preview.Deletes,
            Leased = Preview.Leased,
            LeasedKeys = Preview.LeasedKeys,
        };
    }

    /// <summary>
    /// Finds the running cluster's own backups. Another cluster's are never used by default, because its revisions mean
    /// other moments.
    /// </summary>
    private static BackupCatalog OwnCatalog(BackupArchive archive, string? own)
    {
        if (
            BackupArchive.ParseCluster(own ?? "") is { } cluster
            && archive.List(cluster) is { LastRevision: > 0 } catalog
        )
        {
            return catalog;
        }

        throw new UsageException(
            $"{archive.Location} holds no backups of this cluster, {own}. To use those of another one, choose it with "
                + $"--source-cluster: {string.Join(", ", ArchiveOptions.Catalogs(archive, chosen: null).Select(other => other.Cluster))}"
        );
    }

    /// <summary>
    /// Turns a time into a revision if the history still can. The backups lag behind, so a recent time could otherwise
    /// mean an older state.
    /// </summary>
    private async Task<Moment> ResolveIfRecentAsync(Moment moment, CancellationToken cancellationToken)
    {
        try
        {
            return Moment.FromRevision(await MomentOption.ResolveAsync(session, range, moment, cancellationToken));
        }
        catch (RaftStoreException old) when (old.Code is RaftStoreErrorCode.Compacted or RaftStoreErrorCode.TimeInDoubt)
        {
            return moment;
        }
    }

    /// <summary>Keeps the prefix's keys, and frees the rest of the restored store. Blocks.</summary>
    /// <returns>The restored revision.</returns>
    private long Load(BackupArchive archive, BackupCatalog catalog, Moment to, CancellationToken cancellationToken)
    {
        RestorePoint point = new(to.Revision ?? long.MaxValue, to.Time?.UtcDateTime)
        {
            KeysOnly = true,
            Now = DateTime.UtcNow,
        };
        RestoredStore restored = ArchiveOptions.Restore(session, archive, catalog, point, cancellationToken);
        using Kv.Store.KvStore store = restored.Store;
        using Kv.Reads.KvReader reader = store.OpenReader()!;
        KvRange keys = range.IsOneKey ? KvRange.Only(range.Start.Memory) : KvRange.Prefix(range.Start.Memory);
        foreach (StoredItem item in reader.Read(new Kv.RangeQuery(keys)).Items())
        {
            _backup.Add(new(item.Key, item.Value.ToArray()));
            if (item.Lease != 0)
            {
                _leasedInBackup.Add(item.Key);
            }
        }

        if (!session.IsJson)
        {
            session.Note(
                $"revision {reader.View.Revision} of cluster {catalog.Cluster} has {TextFormat.Count(_backup.Count, "key")} to compare"
            );
        }

        return reader.View.Revision;
    }
}
