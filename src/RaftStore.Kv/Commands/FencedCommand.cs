using RaftStore.Kv.Auth;
using RaftStore.Kv.State;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Commands;

/// <summary>Executes another command, but only if a lock is still held with this fencing token. The token check rejects writes from a former holder that lost
/// the lock without noticing, for example during a pause.</summary>
/// <remarks>
/// <code>
///  0  kind 15, format 1, flags 0, 0
///  4  u32  bytes of the lock's name
///  8  i64  the token
/// 16  the name, as UTF-8
///     the other command
/// </code>
/// </remarks>
public readonly ref struct FencedCommand : ICommand<FencedCommand>
{
    private const int HeaderBytes = 16;

    private FencedCommand(string name, long token, ReadOnlySpan<byte> inner)
    {
        Name = name;
        Token = token;
        Inner = inner;
    }

    static byte ICommand<FencedCommand>.Kind => 15;

    static int ICommand<FencedCommand>.Layer => 1;

    private string Name { get; }

    internal long Token { get; }

    internal ReadOnlySpan<byte> Inner { get; }

    /// <summary>Wraps an encoded command with a fencing token.</summary>
    /// <param name="name">The lock's name; see <see cref="LockClaim.IsName"/>.</param>
    /// <param name="token">The holder's token; above 0.</param>
    public static ReadOnlyMemory<byte> Encode(string name, long token, ReadOnlySpan<byte> command)
    {
        byte[] nameBytes = Encoding.UTF8.GetBytes(name);
        byte[] fenced = [.. new byte[HeaderBytes], .. nameBytes, .. command];
        CommandLayout.WriteStart(fenced, 15);
        BinaryPrimitives.WriteInt32LittleEndian(fenced.AsSpan(4), nameBytes.Length);
        BinaryPrimitives.WriteInt64LittleEndian(fenced.AsSpan(8), token);
        return fenced;
    }

    static bool ICommand<FencedCommand>.MayGrow(ReadOnlySpan<byte> bytes) => !TryReadInner(bytes, out ReadOnlySpan<byte> inner) || KvCommand.MayGrow(inner);

    static bool ICommand<FencedCommand>.MayBeExpensive(ReadOnlySpan<byte> bytes) =>
        TryReadInner(bytes, out ReadOnlySpan<byte> inner) && KvCommand.MayBeExpensive(inner);

    static string? ICommand<FencedCommand>.Read(ReadOnlySpan<byte> bytes, out FencedCommand command)
    {
        command = default;
        if (!LockName.TryRead(bytes, HeaderBytes, out string name, out ReadOnlySpan<byte> inner) || bytes[2] != 0)
        {
            return "a fence names no valid lock";
        }

        command = new FencedCommand(name, BinaryPrimitives.ReadInt64LittleEndian(bytes[8..]), inner);
        return CommandNesting.CheckInner(bytes[0], inner) ?? (command.Token > 0 ? null : "a fence has no token");
    }

    bool ICommand<FencedCommand>.IsAllowed(AccountPermissions permissions, KvState? state) =>
        LockClaim.IsAllowed(Name, permissions) && (state is not null || CommandRegistry.Find(Inner)!.IsAllowed(Inner, permissions, state));

    KvResult ICommand<FencedCommand>.Apply(ApplyContext entry)
    {
        LockClaim? holder = entry.State.Locks.Find(Name)?.Holder;
        return holder?.Token == Token
            ? CommandRegistry.Find(Inner)!.Apply(Inner, entry)
            : entry.Unchanged(KvStatus.FenceFailed) with { Previous = holder is null ? null : LockName.Describe(holder) };
    }

    private static bool TryReadInner(ReadOnlySpan<byte> bytes, out ReadOnlySpan<byte> inner) => LockName.TryRead(bytes, HeaderBytes, out _, out inner);
}
