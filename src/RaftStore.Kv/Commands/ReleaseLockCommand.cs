using RaftStore.Kv.Auth;
using RaftStore.Kv.Locks;
using RaftStore.Kv.State;

namespace RaftStore.Kv.Commands;

/// <summary>
/// Deletes the key of a lock's holder. A lease that was granted for the lock is revoked, with all its keys. Any other
/// lease stays, because etcd's clients use one lease for many locks.
/// </summary>
/// <param name="Name">The lock's name.</param>
/// <param name="Token">The holder's token.</param>
/// <remarks>A plain delete would not do, because the request does not name the key, and a retry must be the same
/// command even when the key is gone.
/// <code>
///  0  kind 14, format 1, flags 0, 0
///  4  u32  bytes of the name
///  8  i64  the token
/// 16  the name
/// </code>
/// </remarks>
public readonly record struct ReleaseLockCommand(byte[] Name, long Token) : ICommand<ReleaseLockCommand>, IKvCommand
{
    /// <inheritdoc/>
    public static byte Kind => 14;

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Encode() => CommandLayout.EncodeKeyed(Kind, Name, Token);

    /// <inheritdoc/>
    public static bool MayGrow(ReadOnlySpan<byte> bytes) => false;

    /// <inheritdoc/>
    public static bool MayBeExpensive(ReadOnlySpan<byte> bytes) => true;

    /// <inheritdoc/>
    public static string? Read(ReadOnlySpan<byte> bytes, out ReleaseLockCommand command)
    {
        command = default;
        if (CommandLayout.ReadKeyed(bytes, count: 1) is not { } name)
        {
            return "a release names no valid lock";
        }

        command = new ReleaseLockCommand(name, CommandLayout.NumberAt(bytes, 0));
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

        return new KvResult(KvStatus.Done, state.Revision);
    }
}
