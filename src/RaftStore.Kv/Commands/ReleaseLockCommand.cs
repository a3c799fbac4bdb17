using RaftStore.Kv.Auth;
using RaftStore.Kv.Locks;
using RaftStore.Kv.State;

namespace RaftStore.Kv.Commands;

/// <summary>Deletes the key of a lock's holder. A lease that was granted for the lock is revoked, with all its keys. Any other lease stays, because etcd's
/// clients use one lease for many locks.</summary>
/// <param name="Name">The lock's name.</param>
/// <param name="Token">The holder's token.</param>
/// <remarks>A plain delete would not do, because the request does not name the key, and a retry must be the same command even when the key is gone.
/// <code>
///  0  kind 14, format 1, flags 0, 0
///  4  u32  bytes of the name
///  8  i64  the token
/// 16  the name
/// </code>
/// </remarks>
public readonly record struct ReleaseLockCommand(byte[] Name, long Token) : ICommand<ReleaseLockCommand>, IKvCommand
{
    private const byte Kind = 14;
    private const int HeaderBytes = 16;

    static byte ICommand<ReleaseLockCommand>.Kind => Kind;

    /// <inheritdoc/>
    public bool HasValidKeys => true;

    /// <inheritdoc/>
    public int ValueBytes => 0;

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Encode()
    {
        byte[] command = [.. new byte[HeaderBytes], .. Name];
        CommandLayout.WriteStart(command, Kind);
        BinaryPrimitives.WriteInt32LittleEndian(command.AsSpan(4), Name.Length);
        BinaryPrimitives.WriteInt64LittleEndian(command.AsSpan(8), Token);
        return command;
    }

    static bool ICommand<ReleaseLockCommand>.MayGrow(ReadOnlySpan<byte> bytes) => false;

    static bool ICommand<ReleaseLockCommand>.MayBeExpensive(ReadOnlySpan<byte> bytes) => true;

    static string? ICommand<ReleaseLockCommand>.Read(ReadOnlySpan<byte> bytes, out ReleaseLockCommand command)
    {
        command = default;
        if (bytes.Length < HeaderBytes || bytes[2] != 0 || bytes[3] != 0 || BinaryPrimitives.ReadUInt32LittleEndian(bytes[4..]) != bytes.Length - HeaderBytes)
        {
            return "a release names no valid lock";
        }

        command = new ReleaseLockCommand(bytes[HeaderBytes..].ToArray(), BinaryPrimitives.ReadInt64LittleEndian(bytes[8..]));
        return command.Token > 0 ? null : "a release has no token";
    }

    bool ICommand<ReleaseLockCommand>.IsAllowed(AccountPermissions permissions, KvState? state)
    {
        if (!permissions.MayWrite(LockClaim.RangeOf(Name)))
        {
            return false;
        }

        if (state?.Locks.Holder(Name) is { Owner: not null } holder && holder.Token == Token)
        {
            return state.MayControlLease(holder.Lease, permissions);
        }

        return true;
    }

    KvResult ICommand<ReleaseLockCommand>.Apply(ApplyContext entry)
    {
        KvState state = entry.State;
        LockClaim? holder = state.Locks.Holder(Name);
        if (holder?.Token != Token)
        {
            return entry.Refused(KvStatus.FenceFailed, holder);
        }

        if (holder.Owner is null)
        {
            state.Delete(state.Versions.Find(holder.Key.Span));
        }
        else
        {
            entry.ContinueWith(RevokeLeaseCommand.End(entry, state.Leases.Find(holder.Lease)!, hasExpired: false));
        }

        return new KvResult(KvStatus.Done, state.Revision, 0, 0, null);
    }
}
