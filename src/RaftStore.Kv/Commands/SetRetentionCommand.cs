using RaftStore.Kv.Auth;
using RaftStore.Kv.State;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Commands;

/// <summary>
/// Sets or deletes the <see cref="Retention"/> of a prefix. A new one also keeps the changes that the shared history
/// still has. The command needs <see cref="RulesVersion.V20"/>, and creates no revision.
/// </summary>
/// <param name="Prefix">At most <see cref="PrefixQuota.MaxPrefixBytes"/>.</param>
/// <param name="AgeMs">From 1 to <see cref="Retention.MaxAgeMs"/>; 0 to delete the retention.</param>
/// <param name="MaxBytes">Above 0; 0 to delete the retention.</param>
/// <remarks>
/// <code>
///  0  kind 27, format 1, flags 0, 0
///  4  u32  bytes of the prefix
///  8  i64  the age
/// 16  i64  the size
/// 24  the prefix
/// </code>
/// </remarks>
public readonly record struct SetRetentionCommand(ReadOnlyMemory<byte> Prefix, long AgeMs = 0, long MaxBytes = 0)
    : ICommand<SetRetentionCommand>,
        IKvCommand
{
    /// <inheritdoc/>
    public static byte Kind => 27;

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Encode() => CommandLayout.EncodeKeyed(Kind, Prefix.Span, AgeMs, MaxBytes);

    /// <inheritdoc/>
    public static bool MayGrow(ReadOnlySpan<byte> bytes) => false;

    /// <inheritdoc/>
    public static string? Read(ReadOnlySpan<byte> bytes, out SetRetentionCommand command)
    {
        command = CommandLayout.ReadKeyed(bytes, count: 2) is { Length: <= PrefixQuota.MaxPrefixBytes } prefix
            ? new(prefix, CommandLayout.NumberAt(bytes, 0), CommandLayout.NumberAt(bytes, 1))
            : new(default, AgeMs: -1);
        return command is { AgeMs: 0, MaxBytes: 0 } or { AgeMs: > 0 and <= Retention.MaxAgeMs, MaxBytes: > 0 }
            ? null
            : "a retention is malformed";
    }

    bool ICommand<SetRetentionCommand>.IsAllowed(AccountPermissions permissions, KvState? state) =>
        permissions.Admin.HasFlag(AdminPermissions.Settings);

    KvResult ICommand<SetRetentionCommand>.Apply(ApplyContext entry) =>
        entry.Unchanged(entry.State.Retained.Set(Prefix, AgeMs, MaxBytes));
}
