using RaftStore.Kv.Snapshots;
using RaftStore.Node.Loop;
using RaftStore.Storage.Snapshots;

namespace RaftStore.Node.Snapshots;

/// <summary>
/// Assembles a snapshot from the leader's chunks, and verifies its checksums and state hash. The file gets its final
/// name only after verification, so a corrupt snapshot from the sender can never prevent a restart. Snapshot thread
/// only.
/// </summary>
/// <remarks>
/// Verification holds only a few megabytes in memory, because the node still has its old state. A new member has none,
/// so it keeps what it verifies, and need not read the file again.
/// </remarks>
internal sealed class SnapshotReceiver(SnapshotStore store, int pieceBytes, InputQueue inputs)
{
    // The last chunk of a snapshot that is complete but not verified yet; null if there is no such snapshot.
    private InstallSnapshot? _lastChunk;
    private IncrementalSnapshotReader? _reader;
    private bool _awaitsLoadDecision;

    // A new member's verified state, until the event loop has decided whether to use it.
    private KvStore? _loaded;

    /// <summary>
    /// True if a received snapshot can be checked now. A new snapshot is not checked until the event loop has decided
    /// whether to load the previous snapshot. Without this wait, the new snapshot could replace a file that the node is
    /// about to load.
    /// </summary>
    public bool CanCheck => _lastChunk is not null && !_awaitsLoadDecision;

    /// <summary>Handles a chunk, and reports how much of the file is complete.</summary>
    public void Handle(StoreChunkJob job)
    {
        InstallSnapshot chunk = job.Chunk;

        // While a complete snapshot is being checked, nothing is stored. Its sender learns that the check is under way.
        if (_lastChunk is InstallSnapshot whole)
        {
            if (whole.Snapshot.LastIncluded == chunk.Snapshot.LastIncluded)
            {
                Report(chunk, chunk.Snapshot.LengthBytes, isChecking: true);
            }

            return;
        }

        if (store.Latest is { } latest && chunk.Snapshot.LastIncluded.Index <= latest.Metadata.LastIncluded.Index)
        {
            // The chunk belongs to a snapshot that is already complete. The sender gets its acknowledgement once the
            // snapshot is installed.
            return;
        }

        if (store.MissingBytes(chunk.Snapshot) > 0)
        {
            // The snapshot does not fit on the disk, so ignore the chunk: the sender retries and eventually gives up.
            // Storing part of the snapshot would waste disk space that the log needs.
            inputs.AddEvent(new SnapshotNoSpaceEvent(chunk.Snapshot.LengthBytes));
            return;
        }

        try
        {
            long held = store.Receive(chunk.Snapshot, chunk.OffsetBytes, chunk.Data.Span);
            if (held < chunk.Snapshot.LengthBytes)
            {
                Report(chunk, held);
                return;
            }

            // If the previous snapshot is about to be loaded, this node will have a state by the time of the check.
            bool hasNoState = job.IsNewMember && store.Latest is null;
            BeginChecking(chunk, hasNoState ? SnapshotLoadMode.Load : SnapshotLoadMode.Check);
        }
        catch (StorageIoException failure) when (failure.IsDiskFull)
        {
            // The disk filled up after the check above. The free space is checked again when the next chunk arrives.
        }
    }

    /// <summary>
    /// Checks the next piece of the snapshot. After the last piece, makes the file durable under its final name and
    /// tells the event loop.
    /// </summary>
    public void CheckNext()
    {
        InstallSnapshot whole = _lastChunk!;
        try
        {
            bool wasLastPiece = _reader!.ReadNext();
            if (wasLastPiece)
            {
                if (_reader.Loader.Mode == SnapshotLoadMode.Load)
                {
                    _loaded = KvStore.FromSnapshot(_reader.Loader);
                }
                else
                {
                    _reader.Loader.Check();
                }

                EndChecking();
                store.CompleteReceived(whole.Snapshot);
                _awaitsLoadDecision = true;
                inputs.AddEvent(new SnapshotReceivedEvent(whole.Snapshot));
            }
        }
        catch (Exception damage) when (damage is DataDirectoryException or FormatException)
        {
            Refuse(whole, damage);
        }
        catch (StorageIoException failure) when (failure.IsDiskFull)
        {
            // The file is dropped. The response to the next probe tells the sender that the received data was
            // discarded.
            TakeLoaded()?.Dispose();
        }
    }

    /// <summary>
    /// Records that the event loop has decided whether to load the last snapshot. The next snapshot is not checked
    /// while the last snapshot is still being loaded.
    /// </summary>
    /// <returns>The snapshot's state, which the caller now owns; null if the snapshot was only verified.</returns>
    public KvStore? EndWaitForLoadDecision()
    {
        _awaitsLoadDecision = false;
        return TakeLoaded();
    }

    private KvStore? TakeLoaded()
    {
        KvStore? loaded = _loaded;
        _loaded = null;
        return loaded;
    }

    private void BeginChecking(InstallSnapshot last, SnapshotLoadMode mode)
    {
        try
        {
            _reader = new IncrementalSnapshotReader(store.OpenReceived(last.Snapshot), mode, pieceBytes);
        }
        catch (DataDirectoryException damage)
        {
            Refuse(last, damage);
            return;
        }

        _lastChunk = last;
    }

    private void EndChecking()
    {
        _reader?.Close();
        _reader = null;
        _lastChunk = null;
    }

    /// <summary>
    /// Discards a snapshot that was corrupted in transit, on this disk or in the sender's memory, and asks the sender
    /// to start over.
    /// </summary>
    private void Refuse(InstallSnapshot chunk, Exception damage)
    {
        EndChecking();
        TakeLoaded()?.Dispose();
        store.DropReceived();
        inputs.AddEvent(
            new RefusedSnapshot(
                chunk.From,
                chunk.Snapshot.LastIncluded,
                (damage as DataDirectoryException)?.Diagnosis ?? damage.Message
            )
        );
        Report(chunk, nextOffset: 0);
    }

    private void Report(InstallSnapshot chunk, long nextOffset, bool isChecking = false) =>
        inputs.AddEvent(
            new ReceiveProgressEvent(chunk.From, chunk.Term, chunk.Snapshot.LastIncluded, nextOffset, isChecking)
        );
}
