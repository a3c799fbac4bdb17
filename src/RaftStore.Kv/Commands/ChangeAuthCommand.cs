using RaftStore.Kv.Auth;
using RaftStore.Kv.State;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Commands;

/// <summary>
/// Changes users, roles and tokens atomically. The command is a compare-and-swap on the revision of
/// <see cref="Tables.AuthView"/>. If the auth table is no longer at the expected revision, the command fails and the
/// proposer must retry.
/// </summary>
/// <param name="Revision">The expected revision.</param>
/// <param name="IsEnabled">Whether authentication is on after the change.</param>
/// <remarks>
/// <code>
///  0  kind 17, format 1, flags 0, 0
///  4  i64  the revision
///     i64  1 if permissions are checked afterwards, else 0
///     i64  how many records follow; each: i64 length, and the record, see <see cref="AuthRecord"/>
///     i64  how many are removed; each: i64 its kind, i64 length of its name, and the name
/// </code>
/// </remarks>
public sealed record AuthChange(long Revision, bool IsEnabled) : IKvCommand
{
    /// <summary>Records to add. Each new record replaces any existing record with the same kind and name.</summary>
    public IReadOnlyList<AuthRecord> Puts { get; init; } = [];

    /// <summary>Records to remove.</summary>
    public IReadOnlyList<AuthRecord> Removals { get; init; } = [];

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Encode()
    {
        ArrayBufferWriter<byte> command = new(256);
        CommandLayout.WriteStart(command.GetSpan(CommandLayout.StartBytes), ChangeAuthCommand.Kind);
        command.Advance(CommandLayout.StartBytes);
        command.WriteFields(Revision, IsEnabled ? 1 : 0, Puts.Count);
        foreach (AuthRecord record in Puts)
        {
            AuthCodec.Write(command, record.ToRecord());
        }

        command.WriteFields(Removals.Count);
        foreach (AuthRecord record in Removals)
        {
            command.WriteFields((long)record.Kind);
            AuthCodec.Write(command, record.Name);
        }

        return command.WrittenMemory;
    }
}

/// <summary>Executes an <see cref="AuthChange"/>.</summary>
internal readonly record struct ChangeAuthCommand(
    long Revision,
    bool IsEnabled,
    AuthRecord[] Puts,
    AuthRecordId[] Removals
) : ICommand<ChangeAuthCommand>
{
    public static byte Kind => 17;

    /// <remarks>
    /// Returns false, so that an operator can revoke permissions while disks are full. This command can add only a
    /// little data, because the number of users, roles and tokens is limited.
    /// </remarks>
    public static bool MayGrow(ReadOnlySpan<byte> bytes) => false;

    public static string? Read(ReadOnlySpan<byte> bytes, out ChangeAuthCommand command)
    {
        command = default;
        AuthCodec source = new(bytes[CommandLayout.StartBytes..]);
        long revision = source.ReadNumber();
        long isEnabled = source.ReadNumber();
        AuthRecord?[] puts = new AuthRecord?[source.ReadCount()];
        for (int i = 0; i < puts.Length; i++)
        {
            puts[i] = AuthRecord.Read(source.ReadBytes());
        }

        AuthRecordId[] removals = new AuthRecordId[source.ReadCount()];
        for (int i = 0; i < removals.Length; i++)
        {
            removals[i] = new AuthRecordId((AuthRecordKind)source.ReadNumber(), source.ReadText());
        }

        if (
            !source.IsAtEnd
            || bytes[2] != 0
            || bytes[3] != 0
            || revision < 0
            || isEnabled is not (0 or 1)
            || Array.IndexOf(puts, null) >= 0
        )
        {
            return "a change of users and roles is malformed";
        }

        command = new ChangeAuthCommand(revision, isEnabled == 1, puts!, removals);
        return null;
    }

    bool ICommand<ChangeAuthCommand>.IsAllowed(AccountPermissions permissions, KvState? state) =>
        permissions.Admin.HasFlag(AdminPermissions.Auth);

    KvResult ICommand<ChangeAuthCommand>.Apply(ApplyContext entry)
    {
        if (entry.State.Auth.Current.Revision != Revision)
        {
            return entry.Unchanged(KvStatus.ConditionFailed);
        }

        if (entry.State.Auth.Current.IsEnabled && !IsEnabled)
        {
            // As in etcd, turning authentication off ends all logins, because anyone can modify any account while
            // authentication is off.
            entry.State.Tables.Get<LoginTable>().Clear();
        }

        // Apply the change, and then record each account that it has removed, or replaced with a new one of the same
        // name.
        AuthView before = entry.State.Auth.Current;
        entry.State.Auth.Change(IsEnabled, Puts, Removals);
        foreach (AuthRecordId id in Removals.Concat(Puts.Select(record => record.Id)))
        {
            if (
                before.Content.GetValueOrDefault(id) is AuthAccount former
                && (entry.State.Auth.Current.Content.GetValueOrDefault(id) as AuthAccount)?.Number != former.Number
            )
            {
                entry.State.Tables.Get<FormerAccountTable>().Add(former);
            }
        }

        return entry.Unchanged(KvStatus.Done);
    }
}
