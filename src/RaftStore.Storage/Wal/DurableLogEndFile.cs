using RaftStore.Storage.Files;

namespace RaftStore.Storage.Wal;

/// <summary>How far the log is known to be durable.</summary>
/// <param name="Position">Everything before this position was synced.</param>
/// <param name="Chain">The checksum of the record or segment header that ends at <paramref name="Position"/>.</param>
/// <param name="LastIndex">The index of the last log entry before <paramref name="Position"/>.</param>
/// <param name="Epoch">How many times the log has been opened, including this time.</param>
internal readonly record struct DurableLogEnd(LogPosition Position, uint Chain, long LastIndex, uint Epoch);

/// <summary>
/// Records how far the log is durable. This file is updated after every log sync, before the sync is reported. Updates
/// of this file are not synced. The recorded position survives a process crash, but may be stale after a power failure.
/// A bad record before the durable end is bit rot, never a torn write.
/// </summary>
/// <remarks>
/// This is a <see cref="DoubleBufferedFile"/>, which keeps two copies (slots) of the value. The payload of a slot:
/// <code>
///  0  u64  segment
///  8  u64  offset in bytes
/// 16  i64  index of the last entry
/// 24  u32  checksum of the last record
/// 28  u32  epoch
/// </code>
/// </remarks>
internal sealed class DurableLogEndFile : IDisposable
{
    /// <summary>The file's name in the log's directory.</summary>
    internal const string Name = "durable";

    /// <summary>The durable end of a new, empty log.</summary>
    internal static readonly DurableLogEnd Beginning = new(
        new LogPosition(Segment: 1, OffsetBytes: 0),
        Chain: 0,
        LastIndex: 0,
        Epoch: 0
    );

    /// <summary>
    /// The maximum epoch (the number of times the log has been opened). A node that restarted every second for a
    /// century would not reach the maximum epoch.
    /// </summary>
    private const uint MaxEpoch = uint.MaxValue - 1;

    private const uint Magic = 0x45445352; // "RSDE"

    private readonly DoubleBufferedFile _slots;

    private DurableLogEndFile(DoubleBufferedFile slots, DurableLogEnd value)
    {
        _slots = slots;
        Value = value;
    }

    /// <summary>The last written value.</summary>
    internal DurableLogEnd Value { get; private set; }

    /// <summary>Creates the file, with the durable end of an empty log (<see cref="Beginning"/>).</summary>
    internal static void Create(IFileSystem files, string directory, ClusterId cluster)
    {
        Span<byte> payload = stackalloc byte[DoubleBufferedFile.PayloadBytes];
        Encode(payload, Beginning);
        DoubleBufferedFile.Create(files, directory, Name, Magic, cluster, payload);
    }

    /// <summary>Opens the file.</summary>
    /// <exception cref="DataDirectoryException">
    /// The file holds an invalid value, or both slots are damaged. No crash can cause that: the slots are in separate
    /// sectors, are written alternately, and were both synced before the log got its first segment.
    /// </exception>
    internal static DurableLogEndFile Open(IFileSystem files, string directory, ClusterId cluster)
    {
        Span<byte> payload = stackalloc byte[DoubleBufferedFile.PayloadBytes];
        string path = DurableFiles.Combine(directory, Name);
        DoubleBufferedFile slots = DoubleBufferedFile.Open(files, path, Magic, cluster, payload);
        DurableLogEnd end = new(
            new LogPosition(
                BinaryPrimitives.ReadInt64LittleEndian(payload),
                BinaryPrimitives.ReadInt64LittleEndian(payload[8..])
            ),
            BinaryPrimitives.ReadUInt32LittleEndian(payload[24..]),
            BinaryPrimitives.ReadInt64LittleEndian(payload[16..]),
            BinaryPrimitives.ReadUInt32LittleEndian(payload[28..])
        );
        bool isValid =
            end.Position
                is {
                    Segment: > 0 and <= DoubleBufferedFile.MaxCount,
                    OffsetBytes: >= 0 and <= DoubleBufferedFile.MaxCount
                }
            && end is { LastIndex: >= 0 and <= DoubleBufferedFile.MaxCount, Epoch: <= MaxEpoch };
        if (!isValid)
        {
            slots.Dispose();
            throw new DataDirectoryException(
                path,
                0,
                $"its checksum is correct, but it claims {end}: another program wrote it"
            );
        }

        return new DurableLogEndFile(slots, end);
    }

    /// <summary>Records how far the log is now durable, without syncing this file.</summary>
    internal void Write(DurableLogEnd end)
    {
        Span<byte> payload = stackalloc byte[DoubleBufferedFile.PayloadBytes];
        Encode(payload, end);
        _slots.WriteAlternating(payload);
        Value = end;
    }

    /// <summary>Syncs the value that was last written to this file.</summary>
    internal void DataSync() => _slots.DataSync();

    /// <summary>
    /// Writes the durable end to both slots, and syncs them. Startup always calls this method, in case one of the slots
    /// is corrupt.
    /// </summary>
    internal void WriteBothDurably(DurableLogEnd end)
    {
        Span<byte> payload = stackalloc byte[DoubleBufferedFile.PayloadBytes];
        Encode(payload, end);
        _slots.WriteBothDurably(payload);
        Value = end;
    }

    /// <inheritdoc/>
    public void Dispose() => _slots.Dispose();

    private static void Encode(Span<byte> payload, DurableLogEnd end)
    {
        BinaryPrimitives.WriteInt64LittleEndian(payload, end.Position.Segment);
        BinaryPrimitives.WriteInt64LittleEndian(payload[8..], end.Position.OffsetBytes);
        BinaryPrimitives.WriteInt64LittleEndian(payload[16..], end.LastIndex);
        BinaryPrimitives.WriteUInt32LittleEndian(payload[24..], end.Chain);
        BinaryPrimitives.WriteUInt32LittleEndian(payload[28..], end.Epoch);
    }
}
