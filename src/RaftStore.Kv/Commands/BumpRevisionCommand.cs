using RaftStore.Kv.Auth;
using RaftStore.Kv.State;

namespace RaftStore.Kv.Commands;

/// <summary>
/// Raises the store's revision and compacts all history, so that revisions from another store cannot be mistaken for
/// this store's own.
/// </summary>
/// <param name="Revision">
/// From 1 to <see cref="MaxRevision"/>. If the store's revision is already higher, the command keeps that revision and
/// only compacts history.
/// </param>
/// <remarks>
/// <code>
///  0  kind 21, format 1, flags 0, 0
///  4  u32  how many numbers follow
///  8  i64  the revision
/// </code>
/// </remarks>
public readonly record struct BumpRevisionCommand(long Revision) : ICommand<BumpRevisionCommand>, IKvCommand
{
    /// <summary>
    /// The highest target revision. Many JSON parsers keep only 53 bits of a number; this limit leaves half of that
    /// range for later writes.
    /// </summary>
    public const long MaxRevision = 1L << 52;

    /// <inheritdoc/>
    public static byte Kind => 21;

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Encode() => CommandLayout.EncodeNumbers(Kind, Revision);

    /// <inheritdoc/>
    public static bool MayGrow(ReadOnlySpan<byte> bytes) => false;

    /// <inheritdoc/>
    public static string? Read(ReadOnlySpan<byte> bytes, out BumpRevisionCommand command)
    {
        command = default;
        if (CommandLayout.CheckNumbers(bytes, 1) is { } error)
        {
            return error;
        }

        command = new BumpRevisionCommand(CommandLayout.NumberAt(bytes, 0));
        return command.Revision is > 0 and <= MaxRevision ? null : $"a bump names revision {command.Revision}";
    }

    bool ICommand<BumpRevisionCommand>.IsAllowed(AccountPermissions permissions, KvState? state) =>
        permissions.Admin.HasFlag(AdminPermissions.Settings);

    KvResult ICommand<BumpRevisionCommand>.Apply(ApplyContext entry)
    {
        entry.State.BumpRevision(Revision);
        return entry.Unchanged(KvStatus.Done);
    }
}
