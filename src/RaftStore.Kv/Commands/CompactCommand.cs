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
/// <param name="Revision">The new oldest readable revision; at least 0.</param>
public readonly record struct CompactCommand(long Revision) : ICommand<CompactCommand>, IKvCommand
{
    /// <inheritdoc/>
    public static byte Kind => 4;

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Encode() => Encode(Revision);

    /// <summary>Encodes the command.</summary>
    /// <param name="revision">
    /// At least 0. The revision is compared with the store's history only when the command is applied.
    /// </param>
    /// <exception cref="ArgumentOutOfRangeException">The revision is negative.</exception>
    public static byte[] Encode(long revision)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(revision);
        return CommandLayout.EncodeKeyed(Kind, key: [], revision);
    }

    /// <inheritdoc/>
    public static bool MayGrow(ReadOnlySpan<byte> bytes) => false;

    /// <inheritdoc/>
    public static string? Read(ReadOnlySpan<byte> bytes, out CompactCommand command)
    {
        command = default;
        if (CommandLayout.ReadKeyed(bytes, count: 1) is not [])
        {
            return $"a compaction of {bytes.Length} bytes, flags {bytes[2]} and condition {bytes[3]} is not known to this version";
        }

        command = new CompactCommand(CommandLayout.NumberAt(bytes, 0));
        return command.Revision < 0 ? $"a compaction names revision {command.Revision}" : null;
    }

    bool ICommand<CompactCommand>.IsAllowed(AccountPermissions permissions, KvState? state) =>
        permissions.Admin.HasFlag(AdminPermissions.Settings);

    KvResult ICommand<CompactCommand>.Apply(ApplyContext entry)
    {
        KvState state = entry.State;
        if (Revision > state.Revision)
        {
            return entry.Unchanged(KvStatus.FutureRevision);
        }

        // A compaction at revision 0 drops nothing, but succeeds only once.
        if (
            Revision == 0
            && state.CompactedRevision == 0
            && state.Tables.Get<CompactionTable>() is { IsZeroCompacted: false } table
        )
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
