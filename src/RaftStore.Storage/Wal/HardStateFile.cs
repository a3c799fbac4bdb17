using RaftStore.Storage.Files;

namespace RaftStore.Storage.Wal;

/// <summary>
/// Term and vote on disk. The file never grows, so a vote can be written even on a full disk. The two copies are
/// written one after the other, so a torn write leaves the last acknowledged value in the other copy. A corrupt copy is
/// repaired from the intact copy. <c>FORMAT.md</c> explains why every step is safe.
/// </summary>
/// <remarks>
/// The payload of a slot:
/// <code>
///  0  i64  term
///  8  u32  id of the member that got the vote, or 0
/// 12  zero
/// </code>
/// </remarks>
internal sealed class HardStateFile : IDisposable
{
    /// <summary>The file's name in the log's directory.</summary>
    internal const string Name = "hardstate";

    private const uint Magic = 0x53485352; // "RSHS"

    private readonly DoubleBufferedFile _slots;

    private HardStateFile(DoubleBufferedFile slots, HardState value)
    {
        _slots = slots;
        Value = value;
    }

    /// <summary>The durable term and vote.</summary>
    internal HardState Value { get; private set; }

    /// <summary>Creates the file with term 0 and no vote.</summary>
    internal static void Create(IFileSystem files, string directory, ClusterId cluster) =>
        DoubleBufferedFile.Create(files, directory, Name, Magic, cluster, new byte[DoubleBufferedFile.PayloadBytes]);

    /// <summary>
    /// Opens the file without changing it. Call <see cref="Repair"/> before acting on the stored term and vote.
    /// </summary>
    /// <exception cref="DataDirectoryException">Both copies are damaged.</exception>
    internal static HardStateFile Open(IFileSystem files, string directory, ClusterId cluster)
    {
        Span<byte> payload = stackalloc byte[DoubleBufferedFile.PayloadBytes];
        string path = DurableFiles.Combine(directory, Name);
        DoubleBufferedFile slots = DoubleBufferedFile.Open(files, path, Magic, cluster, payload);
        long term = BinaryPrimitives.ReadInt64LittleEndian(payload);
        if (term is < 0 or > DoubleBufferedFile.MaxCount)
        {
            slots.Dispose();
            throw new DataDirectoryException(
                path,
                0,
                $"its checksum is correct, but it claims term {term}: another program wrote it"
            );
        }

        return new HardStateFile(
            slots,
            new HardState(term, new NodeId(BinaryPrimitives.ReadUInt32LittleEndian(payload[8..])))
        );
    }

    /// <summary>
    /// Rewrites and syncs both copies, even if they already match. The previous process may have died before syncing a
    /// copy, or the sync may have failed. A copy of the term and vote can look intact even though it exists only in the
    /// page cache.
    /// </summary>
    internal void Repair() => Write(Value);

    /// <summary>Makes a value durable.</summary>
    /// <exception cref="StorageIoException">
    /// The write failed, and the disk may hold either the old or the new value.
    /// </exception>
    internal void Write(HardState value)
    {
        Span<byte> payload = stackalloc byte[DoubleBufferedFile.PayloadBytes];
        payload.Clear();
        BinaryPrimitives.WriteInt64LittleEndian(payload, value.Term);
        BinaryPrimitives.WriteUInt32LittleEndian(payload[8..], value.VotedFor.Value);
        _slots.WriteBothDurably(payload);
        Value = value;
    }

    /// <inheritdoc/>
    public void Dispose() => _slots.Dispose();
}
