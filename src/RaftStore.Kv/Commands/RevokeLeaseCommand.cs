using System.Collections;
using RaftStore.Kv.Auth;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.State;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Commands;

/// <summary>Ends a lease now, and deletes its keys in one revision.</summary>
/// <param name="Id">The lease's id.</param>
/// <remarks>
/// <code>
///  0  kind 10, format 1, flags 0, 0
///  4  u32  how many numbers follow
///  8  i64  the id
/// </code>
/// </remarks>
public readonly record struct RevokeLeaseCommand(long Id) : ICommand<RevokeLeaseCommand>, IKvCommand
{
    /// <inheritdoc/>
    public static byte Kind => 10;

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Encode() => CommandLayout.EncodeNumbers(Kind, Id);

    /// <inheritdoc/>
    public static bool MayGrow(ReadOnlySpan<byte> bytes) => false;

    /// <inheritdoc/>
    public static bool MayBeExpensive(ReadOnlySpan<byte> bytes) => true;

    /// <inheritdoc/>
    public static string? Read(ReadOnlySpan<byte> bytes, out RevokeLeaseCommand command)
    {
        command = default;
        if (CommandLayout.CheckNumbers(bytes, count: 1) is { } error)
        {
            return error;
        }

        command = new RevokeLeaseCommand(CommandLayout.NumberAt(bytes, 0));
        return null;
    }

    bool ICommand<RevokeLeaseCommand>.IsAllowed(AccountPermissions permissions, KvState? state) =>
        permissions.IsAuthenticated && (state is null || state.MayControlLease(Id, permissions));

    KvResult ICommand<RevokeLeaseCommand>.Apply(ApplyContext entry)
    {
        KvState state = entry.State;
        if (state.Leases.Find(Id) is not { } lease)
        {
            return entry.Unchanged(KvStatus.LeaseNotFound);
        }

        entry.ContinueWith(End(entry, lease, hasExpired: false));
        return new KvResult(KvStatus.Done, state.Revision, Deleted: lease.KeySet.Count);
    }

    /// <summary>Removes a lease, and deletes its keys in byte order. Yields after each key.</summary>
    /// <param name="hasExpired">True if the lease expired, so that watch events report its keys as expired.</param>
    internal static IEnumerator End(ApplyContext entry, KvLease lease, bool hasExpired)
    {
        KvState state = entry.State;
        state.Leases.Remove(lease);

        // A lease must always be able to end, so its keys are charged but never refused. LeaseTable.HasRoom bounds
        // them.
        entry.Meter.Charge(lease.CostToEnd());
        IndexNode? likelyLeaf = null;
        foreach (byte[] key in lease.KeySet)
        {
            KeyLookupResult held = state.Versions.Find(key, likelyLeaf);
            likelyLeaf = held.After.Leaf;
            KvInvariant.Check(held.Live?.Stamp.Lease == lease.Id, "a lease held a key that does not belong to it");
            state.Delete(held, hasExpired ? lease.Id : 0);
            yield return null;
        }

        entry.Result = entry.Result with { Revision = state.Revision };
    }
}
