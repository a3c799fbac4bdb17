using RaftStore.Kv.Auth;
using RaftStore.Kv.State;

namespace RaftStore.Kv.Commands;

/// <summary>
/// Changes one or more of the cluster's settings atomically. The change creates no revision and takes effect with the
/// next entry. If history exceeds the new limits, the excess is dropped gradually, as usual.
/// </summary>
/// <remarks>
/// <code>
///  0  kind 5, format 1, flags 0, condition 0
///  4  u32  changes, at least 1
///  8  each, in the order of their ids, none twice:
///        0  u32  the setting's id
///        4  i64  its new value
/// </code>
/// </remarks>
public readonly ref struct SettingsCommand : ICommand<SettingsCommand>, IKvCommand
{
    private const int CountAt = 4;

    private const int HeaderBytes = 8;

    private const int ChangeBytes = 12;

    private readonly ReadOnlySpan<byte> _encoded;

    /// <summary>Creates a command from these changes, which may be in any order.</summary>
    /// <exception cref="ArgumentException">
    /// There is no change, a setting occurs twice, or a value is out of range.
    /// </exception>
    public SettingsCommand(IReadOnlyCollection<KvSettingChange> changes)
        : this(Encode(changes).AsSpan()) { }

    private SettingsCommand(ReadOnlySpan<byte> encoded) => _encoded = encoded;

    /// <inheritdoc/>
    public static byte Kind => 5;

    /// <inheritdoc/>
    public bool HasValidKeys => true;

    /// <inheritdoc/>
    public int ValueBytes => 0;

    /// <summary>The encoded ids and values, in the layout that this type's remarks show.</summary>
    internal ReadOnlySpan<byte> Changes => _encoded[HeaderBytes..];

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Encode() => _encoded.ToArray();

    /// <summary>Encodes the command.</summary>
    /// <param name="changes">In any order.</param>
    /// <exception cref="ArgumentException">
    /// There is no change, a setting occurs twice, or a value is out of range.
    /// </exception>
    public static byte[] Encode(IReadOnlyCollection<KvSettingChange> changes)
    {
        byte[] command = new byte[HeaderBytes + (ChangeBytes * changes.Count)];
        CommandLayout.WriteStart(command, Kind);
        BinaryPrimitives.WriteInt32LittleEndian(command.AsSpan(CountAt), changes.Count);
        int at = HeaderBytes;
        foreach (KvSettingChange change in changes.OrderBy(change => change.Setting.Id))
        {
            BinaryPrimitives.WriteInt32LittleEndian(command.AsSpan(at), change.Setting.Id);
            BinaryPrimitives.WriteInt64LittleEndian(command.AsSpan(at + sizeof(int)), change.Value);
            at += ChangeBytes;
        }

        if (Read(command, out _) is { } error)
        {
            throw new ArgumentException(error, nameof(changes));
        }

        return command;
    }

    /// <inheritdoc/>
    public static bool MayGrow(ReadOnlySpan<byte> bytes) => false;

    /// <remarks>
    /// Changing a leader-maintained setting needs no permission, because no client API can write such a setting.
    /// </remarks>
    bool ICommand<SettingsCommand>.IsAllowed(AccountPermissions permissions, KvState? state) =>
        permissions.Admin.HasFlag(AdminPermissions.Settings)
        || (Changes.Length == ChangeBytes && KvSetting.Find(ReadChange(Changes).Id)!.IsAutomatic);

    KvResult ICommand<SettingsCommand>.Apply(ApplyContext entry)
    {
        entry.State.Limits = ApplyTo(entry.State.Limits);
        return entry.Unchanged(KvStatus.Done);
    }

    /// <summary>Returns the given limits with the changes applied.</summary>
    internal KvLimits ApplyTo(KvLimits limits)
    {
        for (ReadOnlySpan<byte> rest = Changes; !rest.IsEmpty; rest = rest[ChangeBytes..])
        {
            (int id, long value) = ReadChange(rest);
            KvSetting? setting = KvSetting.Find(id);
            KvInvariant.Check(setting is not null, "an unknown setting passed the check");
            limits = setting.Change(limits, value);
        }

        return limits;
    }

    /// <summary>Validates strictly, so that every node derives the same limits from the command.</summary>
    public static string? Read(ReadOnlySpan<byte> bytes, out SettingsCommand command)
    {
        command = default;
        if (bytes.Length < HeaderBytes || bytes[2] != 0 || bytes[3] != 0)
        {
            return $"a settings command of {bytes.Length} bytes has flags or a condition";
        }

        long count = BinaryPrimitives.ReadUInt32LittleEndian(bytes[CountAt..]);
        if (count == 0 || count * ChangeBytes != bytes.Length - HeaderBytes)
        {
            return $"a settings command claims {count} changes in {bytes.Length} bytes";
        }

        int lastId = 0;
        for (ReadOnlySpan<byte> rest = bytes[HeaderBytes..]; !rest.IsEmpty; rest = rest[ChangeBytes..])
        {
            (int id, long value) = ReadChange(rest);
            if (id <= lastId || KvSetting.Find(id) is not { } setting || !setting.Allows(value))
            {
                return $"setting {id} with value {value}, after setting {lastId}, is not known to this version";
            }

            lastId = id;
        }

        command = new SettingsCommand(bytes);
        return null;
    }

    private static (int Id, long Value) ReadChange(ReadOnlySpan<byte> change) =>
        (BinaryPrimitives.ReadInt32LittleEndian(change), BinaryPrimitives.ReadInt64LittleEndian(change[sizeof(int)..]));
}
