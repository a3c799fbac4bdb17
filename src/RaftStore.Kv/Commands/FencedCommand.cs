using RaftStore.Kv.Auth;
using RaftStore.Kv.Locks;
using RaftStore.Kv.State;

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

    private FencedCommand(ReadOnlySpan<byte> name, long token, ReadOnlySpan<byte> inner)
    {
        Name = name;
        Token = token;
        Inner = inner;
    }

    static byte ICommand<FencedCommand>.Kind => 15;

    static int ICommand<FencedCommand>.Layer => 1;

    private ReadOnlySpan<byte> Name { get; }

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
        if (!TryReadInner(bytes, out ReadOnlySpan<byte> inner) || bytes[2] != 0 || bytes[3] != 0)
        {
            return "a fence names no valid lock";
        }

        command = new FencedCommand(bytes[HeaderBytes..^inner.Length], BinaryPrimitives.ReadInt64LittleEndian(bytes[8..]), inner);
        return CommandNesting.CheckInner(bytes[0], inner) ?? (command.Token > 0 ? null : "a fence has no token");
    }

    bool ICommand<FencedCommand>.IsAllowed(AccountPermissions permissions, KvState? state) =>
        permissions.MayWrite(LockClaim.RangeOf(Name)) && (state is not null || CommandRegistry.Find(Inner)!.IsAllowed(Inner, permissions, state));

    KvResult ICommand<FencedCommand>.Apply(ApplyContext entry)
    {
        LockClaim? holder = entry.State.Locks.Holder(Name);
        if (holder?.Token != Token)
        {
            return entry.Refused(KvStatus.FenceFailed, holder);
        }

        return CommandRegistry.Find(Inner)!.Apply(Inner, entry);
    }

    private static bool TryReadInner(ReadOnlySpan<byte> bytes, out ReadOnlySpan<byte> inner)
    {
        inner = default;
        if (bytes.Length < HeaderBytes)
        {
            return false;
        }

        uint nameBytes = BinaryPrimitives.ReadUInt32LittleEndian(bytes[4..]);
        if (nameBytes > LockClaim.MaxTextBytes || nameBytes > bytes.Length - HeaderBytes)
        {
            return false;
        }

        inner = bytes[(HeaderBytes + (int)nameBytes)..];
        return true;
    }
}
