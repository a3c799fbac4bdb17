namespace RaftStore.Node.Snapshots;

/// <summary>Write this state to a snapshot file.</summary>
/// <param name="Reader">The state, captured in constant time. The snapshot thread disposes of the reader.</param>
/// <param name="Metadata">The snapshot's metadata, without the file's length, which is not known yet.</param>
/// <param name="Space">Estimates the disk space that the snapshot needs, and the space that it will free.</param>
internal sealed record SaveSnapshotJob(KvReader Reader, SnapshotMetadata Metadata, SnapshotSpaceEstimator Space);

/// <summary>Send the newest snapshot to a follower.</summary>
/// <param name="Term">The term in which this node leads.</param>
/// <param name="MinIndex">
/// The snapshot must cover the log at least up to this index to be useful to the follower.
/// </param>
/// <param name="IsForReadReplica">
/// True if the peer is a read replica. Snapshots for read replicas are sent with the lowest priority.
/// </param>
internal sealed record SendSnapshotJob(NodeId Peer, long Term, long MinIndex, bool IsForReadReplica = false);

/// <summary>A follower has acknowledged an offset in the snapshot file.</summary>
/// <param name="AreWritesWaiting">True if this leader has entries that are not committed yet.</param>
internal sealed record ChunkAckJob(InstallSnapshotResponse Response, bool AreWritesWaiting);

/// <summary>The snapshot connection to a follower was reopened, so all chunks in flight are lost.</summary>
internal sealed record ResendChunksJob(NodeId Peer);

/// <summary>Stop sending snapshots, because this node no longer leads.</summary>
internal sealed record CancelSendsJob;

/// <summary>Stop sending all but the newest snapshot, to free disk space.</summary>
internal sealed record CancelOldSendsJob;

/// <summary>Store a received chunk, which the Raft core has accepted.</summary>
/// <param name="IsNewMember">
/// True if this node has applied nothing yet. It then has the memory to load the snapshot while it checks the file.
/// </param>
internal sealed record StoreChunkJob(InstallSnapshot Chunk, bool IsNewMember = false);

/// <summary>Mark this node as quarantined.</summary>
internal sealed record MarkQuarantineJob(QuarantineInfo Note);

/// <summary>The quarantine mark could not be written because the disk is full.</summary>
internal sealed record QuarantineMarkFailedEvent;

/// <summary>A snapshot is written and durable.</summary>
internal sealed record SnapshotSavedEvent(SnapshotMetadata Metadata);

/// <summary>A snapshot could not be written because the disk is full.</summary>
internal sealed record SnapshotSaveFailedEvent(SnapshotMetadata Metadata);

internal sealed record ChunkReadyEvent(NodeId Peer, long Term, PeerFrame Frame, SnapshotTransfer Progress);

/// <summary>A snapshot transfer to a follower has ended.</summary>
/// <param name="IsInstalled">
/// True if the follower has installed the snapshot; false if the transfer was abandoned.
/// </param>
internal sealed record SendEndedEvent(NodeId Peer, long Term, bool IsInstalled);

/// <summary>
/// How much of a snapshot has been received. The event loop reports the progress to the node that is sending the
/// snapshot.
/// </summary>
/// <param name="IsChecking">True if the whole snapshot has arrived and is being verified.</param>
internal sealed record ReceiveProgressEvent(
    NodeId Sender,
    long Term,
    EntryId LastIncluded,
    long NextOffsetBytes,
    bool IsChecking
);

/// <summary>The disk has no space for an incoming snapshot.</summary>
/// <param name="NeededBytes">The disk space that the snapshot needs.</param>
internal sealed record SnapshotNoSpaceEvent(long NeededBytes);

/// <summary>
/// A received snapshot is complete, checked, and durable under its final name. The event loop must respond with
/// <see cref="LoadSnapshotJob"/> or <see cref="SkipSnapshotLoadJob"/> before the worker reports another snapshot.
/// </summary>
internal sealed record SnapshotReceivedEvent(SnapshotMetadata Metadata);

/// <summary>Load the state from the newest snapshot.</summary>
/// <param name="Dropped">The old state, which is freed before the snapshot is loaded; null if there is none.</param>
internal sealed record LoadSnapshotJob(SnapshotMetadata Metadata, KvStore? Dropped = null);

/// <summary>
/// Skip loading the snapshot that was just received, because this node's log already has the entries that it covers.
/// </summary>
internal sealed record SkipSnapshotLoadJob;

/// <summary>How much of a snapshot is loaded.</summary>
internal sealed record LoadProgressEvent(long DoneBytes);

internal sealed record SnapshotLoadedEvent(SnapshotMetadata Metadata, KvStore Store);
