using RaftStore.Kv.Auth;
using RaftStore.Kv.State;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Commands;

/// <summary>Cancels a request's claim on a lock, unless a later request has taken over the claim.</summary>
/// <param name="Lease">The claim's lease.</param>
/// <param name="Ticket">The id of the request to cancel; see <see cref="AcquireLockCommand"/>.</param>
/// <param name="Releases">True to end the claim even if it now holds the lock. Releasing the lock is appropriate when its fencing token never reached a
/// client.</param>
/// <remarks>If the claim holds the lock and is not released, the result reuses <see cref="KvResult.Version"/> for the fencing token.
/// <code>
///  0  kind 13, format 1, flags 0, 0
///  4  u32  how many numbers follow
///  8  i64  the lease
/// 16  i64  the ticket
/// 24  i64  1 to release the lock, else 0
/// </code>
/// </remarks>
public readonly record struct LeaveLockCommand(long Lease, long Ticket, bool Releases) : ICommand<LeaveLockCommand>, IKvCommand
{
    static byte ICommand<LeaveLockCommand>.Kind => 13;

    /// <inheritdoc/>
    public bool HasValidKeys => true;

    /// <inheritdoc/>
    public int ValueBytes => 0;

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Encode() => CommandLayout.EncodeNumbers(13, Lease, Ticket, Releases ? 1 : 0);

    static bool ICommand<LeaveLockCommand>.MayGrow(ReadOnlySpan<byte> bytes) => false;

    static bool ICommand<LeaveLockCommand>.MayBeExpensive(ReadOnlySpan<byte> bytes) => true;

    static string? ICommand<LeaveLockCommand>.Read(ReadOnlySpan<byte> bytes, out LeaveLockCommand command)
    {
        command = default;
        if (CommandLayout.CheckNumbers(bytes, 3) is { } error)
        {
            return error;
        }

        command = new LeaveLockCommand(CommandLayout.NumberAt(bytes, 0), CommandLayout.NumberAt(bytes, 1), CommandLayout.NumberAt(bytes, 2) == 1);
        return CommandLayout.NumberAt(bytes, 2) is 0 or 1 ? null : "a request leaves a lock in an unknown way";
    }

    bool ICommand<LeaveLockCommand>.IsAllowed(AccountPermissions permissions, KvState? state) =>
        permissions.IsAuthenticated && (state?.Locks.Find(Lease) is not { } claim || LockClaim.IsAllowed(claim.Name, permissions));

    KvResult ICommand<LeaveLockCommand>.Apply(ApplyContext entry)
    {
        KvState state = entry.State;
        if (state.Locks.Find(Lease) is not { } claim || claim.Ticket == 0 || Math.Abs(claim.Ticket) != Ticket)
        {
            return entry.Unchanged(KvStatus.Done);
        }

        if (claim.Token > 0 && !Releases)
        {
            return entry.Unchanged(KvStatus.Done) with { Version = claim.Token };
        }

        // This command bypasses the client's permissions, so it must not delete keys. If keys are attached to the claim's lease, end the claim but do not
        // revoke the lease.
        KvLease lease = state.Leases.Find(Lease)!;
        if (lease.KeySet.Count > 0)
        {
            state.EndLockClaim(Lease);
        }
        else
        {
            entry.ContinueWith(RevokeLeaseCommand.End(entry, lease, hasExpired: false));
        }

        return entry.Unchanged(KvStatus.Done);
    }
}
