using RaftStore.Kv.Auth;
using RaftStore.Kv.State;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Commands;

/// <summary>Compacts history, so that the given revision becomes the oldest readable revision.</summary>
/// <remarks>
/// <code>
///  0  kind 4, format 1, flags 0, 0
///  4  u32  zero
///  8  i64  the revision; at least 0
/// </code>
/// </remarks>
public readonly ref struct CompactCommand : ICommand<CompactCommand>, IKvCommand
{
    private const byte Kind = 4;

    private const int RevisionAt = 8;

    private const int CommandBytes = 16;

    /// <summary>Builds a command that compacts up to a revision, which must be at least 0.</summary>
    public CompactCommand(long revision) => Revision = revision;

    static byte ICommand<CompactCommand>.Kind => Kind;

    /// <inheritdoc/>
    public bool HasValidKeys => true;

    /// <inheritdoc/>
    public int ValueBytes => 0;

    /// <summary>The new oldest readable revision.</summary>
    internal long Revision { get; }

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Encode() => Encode(Revision);

    /// <summary>Encodes the command.</summary>
    /// <param name="revision">At least 0. The revision is compared with the store's history only when the command is applied.</param>
    /// <exception cref="ArgumentOutOfRangeException">The revision is negative.</exception>
    public static byte[] Encode(long revision)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(revision);
        byte[] command = new byte[CommandBytes];
        CommandLayout.WriteStart(command, Kind);
        BinaryPrimitives.WriteInt64LittleEndian(command.AsSpan(RevisionAt), revision);
        return command;
    }

    static bool ICommand<CompactCommand>.MayGrow(ReadOnlySpan<byte> bytes) => false;

    static string? ICommand<CompactCommand>.Read(ReadOnlySpan<byte> bytes, out CompactCommand command)
    {
        command = default;
        if (bytes.Length != CommandBytes || bytes[2..RevisionAt].ContainsAnyExcept((byte)0))
        {
            return FormattableString.Invariant($"a compaction of {bytes.Length} bytes, flags {bytes[2]} and condition {bytes[3]} is not known to this version");
        }

        command = new CompactCommand(BinaryPrimitives.ReadInt64LittleEndian(bytes[RevisionAt..]));
        return command.Revision < 0 ? FormattableString.Invariant($"a compaction names revision {command.Revision}") : null;
    }

    bool ICommand<CompactCommand>.IsAllowed(AccountPermissions permissions, KvState? state) => permissions.Admin.HasFlag(AdminPermissions.Settings);

    KvResult ICommand<CompactCommand>.Apply(ApplyContext entry)
    {
        KvState state = entry.State;
        if (Revision > state.Revision)
        {
            return entry.Unchanged(KvStatus.FutureRevision);
        }

        if (Revision == 0 && state.CompactedRevision == 0 && state.Tables.Get<CompactionTable>() is { IsZeroCompacted: false } table)
        {
            table.IsZeroCompacted = true;
            return entry.Unchanged(KvStatus.Done);
        }

        if (Revision <= state.CompactedRevision)
        {
            return entry.Unchanged(KvStatus.AlreadyCompacted);
        }

        state.Compact(Revision);
        return entry.Unchanged(KvStatus.Done);
    }
}
