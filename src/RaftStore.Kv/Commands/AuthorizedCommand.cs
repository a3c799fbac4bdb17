using RaftStore.Kv.Auth;
using RaftStore.Kv.State;

namespace RaftStore.Kv.Commands;

/// <summary>Executes another command on behalf of an account. The account's permissions are checked when the entry is applied.</summary>
/// <remarks>
/// <code>
///  0  kind 19, format 1, flags 0, 0
///  4  i64  the number of the account; see <see cref="AuthAccount"/>
/// 12  the other command
/// </code>
/// </remarks>
public readonly ref struct AuthorizedCommand : ICommand<AuthorizedCommand>
{
    internal const int HeaderBytes = 12;

    private AuthorizedCommand(long account, ReadOnlySpan<byte> inner)
    {
        Account = account;
        Inner = inner;
    }

    static byte ICommand<AuthorizedCommand>.Kind => 19;

    static int ICommand<AuthorizedCommand>.Layer => 3;

    internal long Account { get; }

    internal ReadOnlySpan<byte> Inner { get; }

    /// <summary>Wraps an encoded command with the account of its caller.</summary>
    public static ReadOnlyMemory<byte> Encode(long account, ReadOnlySpan<byte> command)
    {
        byte[] authorized = GC.AllocateUninitializedArray<byte>(HeaderBytes + command.Length);
        CommandLayout.WriteStart(authorized, 19);
        BinaryPrimitives.WriteInt64LittleEndian(authorized.AsSpan(4), account);
        command.CopyTo(authorized.AsSpan(HeaderBytes));
        return authorized;
    }

    static bool ICommand<AuthorizedCommand>.MayGrow(ReadOnlySpan<byte> bytes) => bytes.Length < HeaderBytes || KvCommand.MayGrow(bytes[HeaderBytes..]);

    static bool ICommand<AuthorizedCommand>.MayBeExpensive(ReadOnlySpan<byte> bytes) =>
        bytes.Length >= HeaderBytes && KvCommand.MayBeExpensive(bytes[HeaderBytes..]);

    static string? ICommand<AuthorizedCommand>.Read(ReadOnlySpan<byte> bytes, out AuthorizedCommand command)
    {
        command = default;
        if (bytes.Length < HeaderBytes || bytes[2] != 0 || bytes[3] != 0 || BinaryPrimitives.ReadInt64LittleEndian(bytes[4..]) <= 0)
        {
            return "a command names no account";
        }

        command = new AuthorizedCommand(BinaryPrimitives.ReadInt64LittleEndian(bytes[4..]), bytes[HeaderBytes..]);
        return CommandNesting.CheckInner(bytes[0], command.Inner);
    }

    bool ICommand<AuthorizedCommand>.IsAllowed(AccountPermissions permissions, KvState? state) => true;

    KvResult ICommand<AuthorizedCommand>.Apply(ApplyContext entry)
    {
        entry.SetCaller(Account);
        return CommandRegistry.Find(Inner)!.Apply(Inner, entry);
    }
}
