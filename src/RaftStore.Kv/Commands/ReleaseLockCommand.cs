using RaftStore.Kv.Auth;
using RaftStore.Kv.State;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Commands;

/// <summary>Releases a lock and deletes the keys of the holder's lease. The next claim in the queue gets the lock.</summary>
/// <param name="Name">The lock's name.</param>
/// <param name="Token">The holder's token.</param>
/// <remarks>
/// <code>
///  0  kind 14, format 1, flags 0, 0
///  4  u32  bytes of the name
///  8  i64  the token
/// 16  the name, as UTF-8
/// </code>
/// </remarks>
public readonly record struct ReleaseLockCommand(string Name, long Token) : ICommand<ReleaseLockCommand>, IKvCommand
{
    private const int HeaderBytes = 16;

    static byte ICommand<ReleaseLockCommand>.Kind => 14;

    /// <inheritdoc/>
    public bool HasValidKeys => true;

    /// <inheritdoc/>
    public int ValueBytes => 0;

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Encode()
    {
        byte[] name = Encoding.UTF8.GetBytes(Name);
        byte[] command = [.. new byte[HeaderBytes], .. name];
        CommandLayout.WriteStart(command, 14);
        BinaryPrimitives.WriteInt32LittleEndian(command.AsSpan(4), name.Length);
        BinaryPrimitives.WriteInt64LittleEndian(command.AsSpan(8), Token);
        return command;
    }

    static bool ICommand<ReleaseLockCommand>.MayGrow(ReadOnlySpan<byte> bytes) => false;

    static bool ICommand<ReleaseLockCommand>.MayBeExpensive(ReadOnlySpan<byte> bytes) => true;

    static string? ICommand<ReleaseLockCommand>.Read(ReadOnlySpan<byte> bytes, out ReleaseLockCommand command)
    {
        command = default;
        if (!LockName.TryRead(bytes, HeaderBytes, out string name, out ReadOnlySpan<byte> rest) || bytes[2] != 0 || !rest.IsEmpty)
        {
            return "a release names no valid lock";
        }

        command = new ReleaseLockCommand(name, BinaryPrimitives.ReadInt64LittleEndian(bytes[8..]));
        return command.Token > 0 ? null : "a release has no token";
    }

    bool ICommand<ReleaseLockCommand>.IsAllowed(AccountPermissions permissions, KvState? state) => LockClaim.IsAllowed(Name, permissions)
        && (state is null || state.Locks.Find(Name)?.Holder is not { } holder || holder.Token != Token
            || state.MayControlLease(holder.Lease, permissions));

    KvResult ICommand<ReleaseLockCommand>.Apply(ApplyContext entry)
    {
        KvState state = entry.State;
        LockClaim? holder = state.Locks.Find(Name)?.Holder;
        if (holder?.Token != Token)
        {
            return entry.Unchanged(KvStatus.FenceFailed) with { Previous = holder is null ? null : LockName.Describe(holder) };
        }

        entry.ContinueWith(RevokeLeaseCommand.End(entry, state.Leases.Find(holder.Lease)!, hasExpired: false));
        return entry.Unchanged(KvStatus.Done);
    }
}
