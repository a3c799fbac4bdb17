using RaftStore.Kv.Snapshots;
using RaftStore.Node.Loop;
using RaftStore.Storage.Snapshots;

namespace RaftStore.Node.Snapshots;

/// <summary>Assembles a snapshot from a leader and verifies it, including the state hash, with one version in memory at a time. Only then does the file get its
/// final name, so that one damaged on the way, or by the sender's memory, can never prevent a start. Snapshot thread only.</summary>
internal sealed class SnapshotReceiver(SnapshotStore store, int pieceBytes, InputQueue inputs)
{
    private InstallSnapshot? _checked;
    private SnapshotScan? _scan;
    private bool _replaces;
    private bool _isUndecided;

    /// <summary>True if there is a received snapshot to check. While the event loop decides about the previous one, the next has to wait: it would replace that
    /// one on disk, and the event loop may already have dropped the node's state for it.</summary>
    public bool CanCheck => _checked is not null && !_isUndecided;

    /// <summary>Handles a chunk, and reports how much of the file is complete.</summary>
    public void Handle(ReceiveJob job)
    {
        InstallSnapshot chunk = job.Chunk;
        if (_checked is InstallSnapshot whole)
        {
            if (whole.Snapshot.LastIncluded == chunk.Snapshot.LastIncluded)
            {
                Report(chunk, chunk.Snapshot.LengthBytes, isChecking: true);
            }

            return;
        }

        if (!job.Replaces && chunk.Snapshot.LastIncluded.Index <= store.Latest?.Metadata.LastIncluded.Index)
        {
            // A duplicate of a snapshot that is already complete. The sender is acknowledged once it is installed.
            return;
        }

        if (store.MissingBytes(chunk.Snapshot) > 0)
        {
            // No response: the sender repeats the chunk, and eventually gives up. A part of the file would only take space from the log.
            inputs.AddEvent(new SnapshotNeedsSpace(chunk.Snapshot.LengthBytes));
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

            BeginChecking(chunk, job.Replaces);
        }
        catch (StorageIoException failure) when (failure.IsDiskFull)
        {
            // Something else took the space in the meantime. When the next chunk comes, the space is checked again.
        }
    }

    /// <summary>Checks the next piece. After the last one, makes the file durable under its final name and tells the event loop.</summary>
    public void CheckNext()
    {
        InstallSnapshot whole = _checked!;
        try
        {
            if (_scan!.ReadNext())
            {
                _scan.Loader.Check();
                EndChecking();
                store.CompleteReceived(whole.Snapshot, _replaces);
                _isUndecided = true;
                inputs.AddEvent(new SnapshotReceived(whole.From, whole.Term, whole.Snapshot));
            }
        }
        catch (Exception damage) when (damage is DataDirectoryException or FormatException)
        {
            Refuse(whole, damage);
        }
        catch (StorageIoException failure) when (failure.IsDiskFull)
        {
            // The file is dropped. The sender learns that from the response to its next probe.
        }
    }

    /// <summary>The event loop has decided about the last snapshot. The next may be checked once that one is loaded.</summary>
    public void Decided() => _isUndecided = false;

    private void BeginChecking(InstallSnapshot last, bool replaces)
    {
        try
        {
            _scan = new SnapshotScan(store.OpenReceived(last.Snapshot), new KvSnapshotLoader(checksOnly: true), pieceBytes);
        }
        catch (DataDirectoryException damage)
        {
            Refuse(last, damage);
            return;
        }

        _checked = last;
        _replaces = replaces;
    }

    private void EndChecking()
    {
        _scan?.Close();
        _scan = null;
        _checked = null;
    }

    /// <summary>Drops a snapshot that was damaged on the way, on this disk or in the sender's memory. It is requested again.</summary>
    private void Refuse(InstallSnapshot chunk, Exception damage)
    {
        EndChecking();
        store.DropReceived();
        inputs.AddEvent(new RefusedSnapshot(chunk.From, chunk.Snapshot.LastIncluded, (damage as DataDirectoryException)?.Diagnosis ?? damage.Message));
        Report(chunk, 0);
    }

    private void Report(InstallSnapshot chunk, long nextOffset, bool isChecking = false)
        => inputs.AddEvent(new ReceiveProgress(chunk.From, chunk.Term, chunk.Snapshot.LastIncluded, nextOffset, isChecking));
}
