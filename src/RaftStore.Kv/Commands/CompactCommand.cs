using RaftStore.Kv.Auth;
using RaftStore.Kv.State;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Commands;

/// <summary>
/// Compacts the shared history, so that the given revision becomes its oldest. With a prefix, it erases only that
/// prefix's history instead, including what a retention keeps.
/// </summary>
/// <remarks>
/// <code>
///  0  kind 4, format 1, flags 0, 0
///  4  u32  bytes of the prefix
///  8  i64  the revision; at least 0
/// 16  the prefix
/// </code>
/// </remarks>
/// <param name="Revision">The new oldest readable revision; at least 0.</param>
/// <param name="Prefix">
/// At most <see cref="PrefixQuota.MaxPrefixBytes"/>; empty for none. It needs <see cref="RulesVersion.V20"/>.
/// </param>
public readonly record struct CompactCommand(long Revision, ReadOnlyMemory<byte> Prefix = default)
    : ICommand<CompactCommand>,
        IKvCommand
{
    /// <inheritdoc/>
    public static byte Kind => 4;

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Encode() => Encode(Revision, Prefix.Span);

    /// <summary>Encodes the command.</summary>
    /// <param name="revision">
    /// At least 0. The revision is compared with the store's history only when the command is applied.
    /// </param>
    /// <param name="prefix">See <see cref="Prefix"/>.</param>
    /// <exception cref="ArgumentOutOfRangeException">The revision is negative.</exception>
    public static byte[] Encode(long revision, ReadOnlySpan<byte> prefix = default)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(revision);
        return CommandLayout.EncodeKeyed(Kind, prefix, revision);
    }

    /// <inheritdoc/>
    public static bool MayGrow(ReadOnlySpan<byte> bytes) => false;

    /// <inheritdoc/>
    public static string? Read(ReadOnlySpan<byte> bytes, out CompactCommand command)
    {
        command = default;
        if (CommandLayout.ReadKeyed(bytes, count: 1) is not { Length: <= PrefixQuota.MaxPrefixBytes } prefix)
        {
            return $"a compaction of {bytes.Length} bytes, flags {bytes[2]} and condition {bytes[3]} is not known to this version";
        }

        command = new CompactCommand(CommandLayout.NumberAt(bytes, 0), prefix);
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

        if (!Prefix.IsEmpty)
        {
            HistoryGap erasure = new(KvRange.Prefix(Prefix), First: 0, Revision);
            if (state.Retained.GapsWith(erasure).Count(gap => gap.IsErasure) > Retention.MaxCount)
            {
                return entry.Unchanged(KvStatus.TooManyPrefixes);
            }

            entry.ContinueWith(state.Retained.Erase(erasure).GetEnumerator());
            return entry.Unchanged(KvStatus.Done);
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
