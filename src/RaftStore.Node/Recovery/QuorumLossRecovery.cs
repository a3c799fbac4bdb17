using RaftStore.Storage.Snapshots;

namespace RaftStore.Node.Recovery;

/// <summary>
/// The state of one surviving node after its cluster has permanently lost quorum. The data directory is read without
/// starting a node or changing any file.
/// </summary>
public sealed record QuorumLossRecovery
{
    /// <summary>The maximum number of entries in <see cref="Skipped"/>.</summary>
    public const int MaxListed = 1000;

    /// <summary>The node that the directory belongs to.</summary>
    public required NodeIdentity Identity { get; init; }

    /// <summary>The members as of the last entry.</summary>
    public required Configuration Members { get; init; }

    /// <summary>The node's term.</summary>
    public required long Term { get; init; }

    /// <summary>The last entry in the snapshot; (0, 0) if there is none.</summary>
    public required EntryId Snapshot { get; init; }

    /// <summary>
    /// The last durable entry in this node's log, or the last before damage. The lost nodes may have had later entries.
    /// </summary>
    public required EntryId Last { get; init; }

    /// <summary>
    /// The last entry that this node knew to be committed. Nodes learn of commits with a delay, so later entries may be
    /// committed too.
    /// </summary>
    public required long CommitIndex { get; init; }

    /// <summary>The last entry that this node certainly applied before it stopped; 0 if unknown.</summary>
    public long AppliedIndex { get; init; }

    /// <summary>The store's revision at <see cref="CommitIndex"/>.</summary>
    public required long CommittedRevision { get; init; }

    /// <summary>
    /// The size in bytes of a log record that a crash left incomplete. This node never acknowledged the incomplete
    /// record.
    /// </summary>
    public required long TornBytes { get; init; }

    /// <summary>Why this node is quarantined; null unless its state is known to be wrong.</summary>
    public QuarantineInfo? Quarantine { get; init; }

    /// <inheritdoc cref="DataDirectory.IsOlderCopy"/>
    public bool IsOlderCopy { get; init; }

    /// <summary>How the replayed state differs from the recorded checkpoint; null if it matches.</summary>
    public string? Mismatch { get; init; }

    /// <summary>The entries that the operator chose to skip; at most <see cref="MaxListed"/>.</summary>
    public required IReadOnlyList<DiscardedLogEntry> Skipped { get; init; }

    /// <summary>The total number of client requests among the skipped entries.</summary>
    public required long SkippedRequests { get; init; }

    /// <summary>
    /// The state after applying every entry that was not skipped. Entries beyond the commit index are included, because
    /// they may have been acknowledged.
    /// </summary>
    public required KvStore Store { get; init; }

    /// <summary>
    /// Why a node would refuse this directory; null if it is intact. The other properties then describe the last good
    /// state.
    /// </summary>
    public DirectoryDamage? Damage { get; init; }

    /// <summary>Reads the data directory of a node whose cluster has finished bootstrapping.</summary>
    /// <param name="beforeIndex">
    /// The first entry to skip; all later ones are skipped too. Entries in the snapshot cannot be skipped.
    /// </param>
    /// <exception cref="DataDirectoryException">
    /// No state precedes the damage in the directory, this version cannot read it, or its cluster was never formed.
    /// </exception>
    /// <exception cref="ApplyException">An entry cannot be applied.</exception>
    public static QuorumLossRecovery Read(IFileSystem files, DataDirectory directory, long beforeIndex = long.MaxValue)
    {
        if (directory.Identity is not { State: BootstrapPhase.Formed } identity)
        {
            throw new DataDirectoryException(
                directory.Path,
                offsetBytes: -1,
                "this directory never belonged to a formed cluster, so there is nothing to recover"
            );
        }

        DataDirectoryException damage;
        try
        {
            return new Reader(files, directory, identity, beforeIndex).ReadIntact();
        }
        catch (DataDirectoryException refusal) when (refusal.IsDamage)
        {
            damage = refusal;
        }

        return new Reader(files, directory, identity, beforeIndex).ReadDamaged(damage);
    }

    /// <summary>
    /// Creates a one-member cluster in the same directory, and archives the old data. A crash leaves either the old
    /// data or the new cluster.
    /// </summary>
    /// <param name="directory">The directory, still locked.</param>
    /// <exception cref="StorageIoException">
    /// The disk is full or failed. After a disk failure, either the old data is intact, or the node's next start
    /// completes the switch to the new cluster.
    /// </exception>
    public void Replace(IFileSystem files, DataDirectory directory, RestoredCluster plan)
    {
        IEnumerable<string> addresses = Members.Members.Select(member => member.PeerAddress);
        RestoredCluster successor = plan with { Lineage = Identity.Lineage.Descend(Identity.Cluster, addresses) };
        directory.DiscardReplacement();
        successor.Write(files, directory.ReplacementPath, Store, Last.Term, keys: directory.Keys);
        directory.CommitReplacement();
    }

    /// <summary>One attempt to read a directory.</summary>
    private sealed class Reader(IFileSystem files, DataDirectory directory, NodeIdentity identity, long beforeIndex)
    {
        private readonly List<DiscardedLogEntry> _skipped = [];
        private long _skippedRequests;

        public QuorumLossRecovery ReadIntact()
        {
            StateReplay replay = Load(
                SnapshotStore.OpenReadOnly(files, directory.SnapshotPath, identity.Cluster, directory.Keys)
            );
            WalOptions options = new() { Keys = directory.Keys };
            RecoveredLog log = WriteAheadLog.Read(
                files,
                directory.WalPath,
                identity.Cluster,
                options,
                replay.Snapshot,
                replay.Intake
            );
            return Finish(replay, log);
        }

        public QuorumLossRecovery ReadDamaged(DataDirectoryException damage)
        {
            StateReplay replay = LoadNewestIntact();
            List<DiscardedLogEntry> lost = [];
            SalvagedLog salvaged = LogSalvage.Read(
                files,
                directory.WalPath,
                identity.Cluster,
                replay.Snapshot,
                replay.Apply,
                batch =>
                {
                    foreach (Entry entry in batch)
                    {
                        AddToListing(lost, entry);
                    }
                },
                directory.Keys
            );
            QuorumLossRecovery state = Finish(replay, salvaged.Log);

            // A store has no rules version until its first command is applied.
            if (state.Store.Current.Rules == RulesVersion.None)
            {
                throw new DataDirectoryException(
                    damage.Path,
                    damage.OffsetBytes,
                    damage.Finding,
                    "No intact state precedes this damage. Recover another member's directory, or restore a backup"
                );
            }

            return state with
            {
                Damage = new DirectoryDamage(damage.Diagnosis, salvaged.LastLostIndex, salvaged.IsEndKnown, lost),
            };
        }

        private static void AddToListing(List<DiscardedLogEntry> list, Entry entry)
        {
            if (list.Count < MaxListed)
            {
                list.Add(
                    new DiscardedLogEntry(
                        entry.Id,
                        entry.Kind == EntryKind.Command ? KvCommand.Describe(entry.Payload) : entry.Kind.ToString()
                    )
                );
            }
        }

        // The replay keeps no batches, so its base configuration is always that of the last batch.
        private StateReplay Load(SnapshotStore snapshots) =>
            new(snapshots, identity.InitialMembers, maxKeptBytes: 0)
            {
                Checkpoint = NodeRecovery.ReadCheckpoint(files, directory, identity),
                Keys = directory.Keys,
                Stop = (beforeIndex, Skip),
            };

        private StateReplay LoadNewestIntact()
        {
            SnapshotStore snapshots = SnapshotStore.OpenReadOnly(
                files,
                directory.SnapshotPath,
                identity.Cluster,
                directory.Keys,
                skipsDamaged: true
            );
            while (true)
            {
                try
                {
                    return Load(snapshots);
                }
                catch (DataDirectoryException refusal) when (refusal.IsDamage && snapshots.Latest is { } damaged)
                {
                    snapshots.MarkDamaged(damaged);
                }
            }
        }

        /// <summary>Applies the entries that are not known to be committed, and describes the result.</summary>
        private QuorumLossRecovery Finish(StateReplay replay, RecoveredLog log)
        {
            long committedRevision = replay.Store.Current.Revision;
            foreach (EntryBatch batch in log.Batches)
            {
                replay.Apply(batch);
            }

            return new QuorumLossRecovery
            {
                Identity = identity,
                Members = replay.BaseConfiguration,
                Term = Math.Max(log.HardState.Term, replay.Applied.Term),
                Snapshot = replay.Snapshot,
                Last = replay.Applied,
                CommitIndex = log.CommitIndex,
                AppliedIndex = replay.Checkpoint.Entry.Index,
                CommittedRevision = committedRevision,
                TornBytes = log.TornBytes,
                Quarantine = directory.Quarantine.Read(),
                IsOlderCopy = directory.IsOlderCopy,
                Mismatch = replay.Mismatch,
                Skipped = _skipped,
                SkippedRequests = _skippedRequests,
                Store = replay.Store,
            };
        }

        private void Skip(Entry entry)
        {
            bool isClientRequest = entry.Kind == EntryKind.Command && KvCommand.CheckRequest(entry.Payload) is null;
            if (isClientRequest)
            {
                _skippedRequests++;
            }

            AddToListing(_skipped, entry);
        }
    }
}

/// <summary>The damage in a data directory, and its cost.</summary>
/// <param name="Diagnosis">The file, the offset and the finding of the first damage.</param>
/// <param name="LastLostIndex">
/// The entries after <see cref="QuorumLossRecovery.Last"/> are lost, at least up to this index; null if none is.
/// </param>
/// <param name="IsEndKnown">False if the directory no longer tells how long its log was.</param>
/// <param name="Readable">
/// The lost entries that can still be read; at most <see cref="QuorumLossRecovery.MaxListed"/>.
/// </param>
public sealed record DirectoryDamage(
    string Diagnosis,
    long? LastLostIndex,
    bool IsEndKnown,
    IReadOnlyList<DiscardedLogEntry> Readable
)
{
    /// <summary>False if the recovered state certainly has every entry that the node had.</summary>
    public bool MayLoseEntries => LastLostIndex is not null || !IsEndKnown;
}

/// <summary>An entry that a recovery discards.</summary>
/// <param name="Id">The entry's index and term.</param>
/// <param name="Description">The command and its keys, without values.</param>
public readonly record struct DiscardedLogEntry(EntryId Id, string Description);
