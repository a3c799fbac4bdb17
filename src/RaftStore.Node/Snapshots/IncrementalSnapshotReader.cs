using RaftStore.Kv.Snapshots;
using RaftStore.Storage.Snapshots;

namespace RaftStore.Node.Snapshots;

/// <summary>Reads a whole snapshot file into a loader, piece by piece. Snapshot thread only.</summary>
/// <param name="reader">The file; this object owns it.</param>
/// <param name="mode">What the loader does with the content.</param>
/// <param name="pieceBytes">Bytes to read in one step, and to load on one thread.</param>
internal sealed class IncrementalSnapshotReader(SnapshotFileReader reader, SnapshotLoadMode mode, int pieceBytes)
{
    /// <summary>Bytes of content read so far.</summary>
    public long DoneBytes { get; private set; }

    public KvSnapshotLoader Loader { get; } = new(mode) { Offload = Offload.RunAsync, PartBytes = pieceBytes };

    /// <summary>Reads the next piece.</summary>
    /// <returns>True at the end, after every checksum in the file has matched.</returns>
    /// <exception cref="DataDirectoryException">The file is damaged.</exception>
    /// <exception cref="FormatException">
    /// The file's content is in a format that this version of RaftStore cannot read.
    /// </exception>
    public bool ReadNext()
    {
        for (int read = 0; read < pieceBytes; )
        {
            ReadOnlyMemory<byte> block = reader.ReadBlock();
            if (block.IsEmpty)
            {
                return true;
            }

            Loader.Add(block.Span);
            read += block.Length;
            DoneBytes += block.Length;
        }

        return false;
    }

    /// <summary>Closes the file, and frees the loaded state unless a store has taken it.</summary>
    public void Close()
    {
        reader.Dispose();
        Loader.Abandon();
    }
}
