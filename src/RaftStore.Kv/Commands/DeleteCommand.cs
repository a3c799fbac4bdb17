using RaftStore.Kv.Auth;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.State;

namespace RaftStore.Kv.Commands;

/// <summary>Deletes one key.</summary>
/// <remarks>
/// <code>
///  0  kind 2, format 1, flags (bit 0: the previous item is wanted in the result), condition
///  4  u32  bytes of the key, at least 1
///  8  i64  the condition's revision; 0 unless the condition is "mod revision is"
/// 16  the key
/// </code>
/// </remarks>
public readonly ref struct DeleteCommand : ICommand<DeleteCommand>, IKvCommand
{
    private const int HeaderBytes = 16;

    /// <summary>Creates a delete.</summary>
    /// <param name="key">The key.</param>
    /// <param name="condition">The condition for the delete.</param>
    /// <param name="wantsPrevious">True if the result should contain the previous item.</param>
    public DeleteCommand(ReadOnlySpan<byte> key, KvCondition condition = default, bool wantsPrevious = false)
    {
        Key = key;
        Condition = condition;
        WantsPrevious = wantsPrevious;
    }

    /// <inheritdoc/>
    public static byte Kind => 2;

    /// <inheritdoc/>
    public static bool IsOperation => true;

    /// <inheritdoc/>
    public bool HasValidKeys => KvCommand.IsKeyLength(Key.Length);

    /// <inheritdoc/>
    public int ValueBytes => 0;

    internal ReadOnlySpan<byte> Key { get; }

    internal KvCondition Condition { get; }

    /// <summary>True if the result should contain the previous item.</summary>
    internal bool WantsPrevious { get; }

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Encode() => Encode(Key, Condition, WantsPrevious);

    /// <summary>Encodes the command.</summary>
    /// <exception cref="ArgumentException">The key or the condition is invalid.</exception>
    public static byte[] Encode(ReadOnlySpan<byte> key, KvCondition condition = default, bool wantsPrevious = false)
    {
        CommandLayout.CheckKey(key);
        byte[] command = new byte[HeaderBytes + key.Length];
        CommandLayout.WriteKeyWrite(
            command,
            Kind,
            key.Length,
            condition,
            wantsPrevious ? CommandLayout.WantsPreviousFlag : (byte)0
        );
        key.CopyTo(command.AsSpan(HeaderBytes));
        return command;
    }

    /// <inheritdoc/>
    public static bool MayGrow(ReadOnlySpan<byte> bytes) => false;

    /// <inheritdoc/>
    public static string? Read(ReadOnlySpan<byte> bytes, out DeleteCommand command)
    {
        command = default;
        string? error = CommandLayout.ReadKeyWrite(
            bytes,
            HeaderBytes,
            CommandLayout.WantsPreviousFlag,
            out long keyBytes,
            out KvCondition condition
        );
        if (error is not null)
        {
            return error;
        }

        ReadOnlySpan<byte> rest = bytes[HeaderBytes..];
        if (keyBytes == 0 || keyBytes != rest.Length)
        {
            return $"a delete claims a key of {keyBytes} bytes, but {rest.Length} bytes follow";
        }

        command = new DeleteCommand(rest, condition, wantsPrevious: bytes[2] != 0);
        return null;
    }

    /// <inheritdoc/>
    public static bool MayBeExpensive(ReadOnlySpan<byte> bytes) => (bytes[2] & CommandLayout.WantsPreviousFlag) != 0;

    bool ICommand<DeleteCommand>.IsAllowed(AccountPermissions permissions, KvState? state)
    {
        bool reveals = WantsPrevious || Condition.Kind != KvConditionKind.None;
        return permissions.MayWrite(Key) && (!reveals || permissions.MayRead(Key));
    }

    KvResult ICommand<DeleteCommand>.Apply(ApplyContext entry)
    {
        KeyLookupResult was = entry.State.Versions.Find(Key);
        if (!Condition.Holds(was.Live))
        {
            return entry.Unchanged(KvStatus.ConditionFailed, was.Live);
        }

        if (!was.IsLive)
        {
            return entry.Unchanged(KvStatus.Done);
        }

        entry.State.Delete(was);
        return new KvResult(
            KvStatus.Done,
            entry.State.Revision,
            Deleted: 1,
            Previous: WantsPrevious ? was.Newest?.ToItem() : null
        );
    }
}
