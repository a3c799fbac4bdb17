using RaftStore.Kv.Snapshots;
using RaftStore.Node.Codec;
using RaftStore.Storage.Snapshots;

namespace RaftStore.Node.Snapshots;

/// <summary>Loads a snapshot while its file is still arriving (ADR 45). Only a node with an empty state may do this, because memory holds one state. Snapshot
/// thread only.</summary>
/// <remarks>The preloader reports no damage, but gives up. The receiver then finds the damage in the complete file. The sender checks its own file only if a
/// complete transfer is refused.</remarks>
/// <param name="isAllowed">True if this node has never applied an entry.</param>
internal sealed class SnapshotPreloader(SnapshotStore store, int pieceBytes, bool isAllowed)
{
    private IncrementalSnapshotReader? _reader;

    // The snapshot that was opened. It stays set after damage, so that the same file is not tried again.
    private SnapshotMetadata? _snapshot;
    private long _heldBytes;

    /// <summary>True while a received snapshot may be loaded before the node drops its state.</summary>
    public bool IsAllowed { get; private set; } = isAllowed;

    /// <summary>True if <see cref="ReadNext"/> has something to do.</summary>
    public bool CanRead => _reader?.CanRead(_heldBytes) == true;

    /// <summary>Call this after every stored chunk.</summary>
    /// <param name="heldBytes">How much of the file has arrived. A lower number than before means that a new file has begun.</param>
    public void Received(SnapshotMetadata snapshot, long heldBytes)
    {
        if (heldBytes < _heldBytes)
        {
            Reset();
        }

        _heldBytes = heldBytes;
        if (IsAllowed && _snapshot is null && heldBytes >= pieceBytes)
        {
            _snapshot = snapshot;
            GiveUpOnDamage(() => _reader = new IncrementalSnapshotReader(store.OpenReceiving(snapshot), new KvSnapshotLoader(), pieceBytes));
        }
    }

    /// <summary>Loads the next piece of what has arrived.</summary>
    public void ReadNext() => GiveUpOnDamage(() => _reader!.ReadNext(_heldBytes));

    /// <summary>Hands over the reader of a file that is now complete; null if that file is not being loaded.</summary>
    public IncrementalSnapshotReader? Take(SnapshotMetadata snapshot)
    {
        IncrementalSnapshotReader? taken = null;
        if (_snapshot is not null && SnapshotChunkCodec.EncodeMetadata(_snapshot).AsSpan().SequenceEqual(SnapshotChunkCodec.EncodeMetadata(snapshot)))
        {
            (taken, _reader) = (_reader, null);
        }

        Reset();
        return taken;
    }

    /// <summary>Frees what is loaded, and loads nothing more, because the node has a state now.</summary>
    public void Forbid()
    {
        IsAllowed = false;
        Reset();
    }

    /// <summary>Frees what is loaded. Call this when the file is dropped.</summary>
    public void Reset()
    {
        _reader?.Close();
        (_reader, _snapshot, _heldBytes) = (null, null, 0);
    }

    private void GiveUpOnDamage(Action read)
    {
        try
        {
            read();
        }
        catch (Exception damage) when (damage is DataDirectoryException or FormatException)
        {
            _reader?.Close();
            _reader = null;
        }
    }
}
