using RaftStore.Storage.Files;

namespace RaftStore.Storage.Wal;

/// <summary>
/// The state hash that a node computed at an entry. A replay of the log must produce the same hash. The default value
/// means no checkpoint.
/// </summary>
/// <param name="Entry">A committed entry, the last one of its batch.</param>
/// <param name="StateHash">The state hash after <paramref name="Entry"/> was applied.</param>
public readonly record struct Checkpoint(EntryId Entry, UInt128 StateHash);

/// <summary>
/// Holds the newest <see cref="Checkpoint"/>. The file is not synced. A power failure may leave an older checkpoint,
/// which is still valid.
/// </summary>
/// <remarks>
/// This is a <see cref="DoubleBufferedFile"/>, which keeps two copies (slots) of the value. The payload of a slot:
/// <code>
///  0  i64   index
///  8  i64   term
/// 16  u128  state hash; with encryption, see DataKeys.Conceal
/// </code>
/// </remarks>
public sealed class CheckpointFile : IDisposable
{
    private const string Name = "checkpoint";
    private const uint Magic = 0x50435352; // "RSCP"

    private readonly DoubleBufferedFile _slots;

    private CheckpointFile(DoubleBufferedFile slots) => _slots = slots;

    /// <summary>The file's path in a log's directory.</summary>
    public static string PathIn(string directory) => DurableFiles.Combine(directory, Name);

    /// <summary>Reads the checkpoint of a log, without changing the file.</summary>
    /// <returns>The checkpoint, or the default value if the file is missing.</returns>
    /// <exception cref="DataDirectoryException">
    /// Both slots are damaged, or the file belongs to another cluster.
    /// </exception>
    public static Checkpoint Read(IFileSystem files, string directory, ClusterId cluster)
    {
        if (!files.FileExists(PathIn(directory)))
        {
            return default;
        }

        Span<byte> payload = stackalloc byte[DoubleBufferedFile.PayloadBytes];
        try
        {
            DoubleBufferedFile.Open(files, PathIn(directory), Magic, cluster, payload).Dispose();
        }
        catch (DataDirectoryException damage)
        {
            throw new DataDirectoryException(
                damage.Path,
                damage.OffsetBytes,
                damage.Finding,
                "This file holds no data. Delete it to start without checking the replay of the log"
            );
        }

        EntryId entry = new(
            BinaryPrimitives.ReadInt64LittleEndian(payload),
            BinaryPrimitives.ReadInt64LittleEndian(payload[8..])
        );
        return new Checkpoint(entry, BinaryPrimitives.ReadUInt128LittleEndian(payload[16..]));
    }

    /// <summary>Opens the file for writing, and repairs a corrupt slot. A missing file is created.</summary>
    internal static CheckpointFile Open(IFileSystem files, string directory, ClusterId cluster)
    {
        if (!files.FileExists(PathIn(directory)))
        {
            DoubleBufferedFile.Create(
                files,
                directory,
                Name,
                Magic,
                cluster,
                new byte[DoubleBufferedFile.PayloadBytes]
            );
        }

        Span<byte> payload = stackalloc byte[DoubleBufferedFile.PayloadBytes];
        DoubleBufferedFile slots = DoubleBufferedFile.Open(files, PathIn(directory), Magic, cluster, payload);
        try
        {
            slots.WriteBothDurably(payload);
            return new CheckpointFile(slots);
        }
        catch
        {
            slots.Dispose();
            throw;
        }
    }

    /// <summary>Erases both slots durably.</summary>
    internal void Clear() => _slots.WriteBothDurably(new byte[DoubleBufferedFile.PayloadBytes]);

    internal void Write(Checkpoint checkpoint)
    {
        Span<byte> payload = stackalloc byte[DoubleBufferedFile.PayloadBytes];
        BinaryPrimitives.WriteInt64LittleEndian(payload, checkpoint.Entry.Index);
        BinaryPrimitives.WriteInt64LittleEndian(payload[8..], checkpoint.Entry.Term);
        BinaryPrimitives.WriteUInt128LittleEndian(payload[16..], checkpoint.StateHash);
        _slots.WriteAlternating(payload);
    }

    /// <inheritdoc/>
    public void Dispose() => _slots.Dispose();
}
