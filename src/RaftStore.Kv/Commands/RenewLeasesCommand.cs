using RaftStore.Kv.Auth;
using RaftStore.Kv.State;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Commands;

/// <summary>
/// Renews leases. The result has a part for each lease, in the same order. The leader may then renew these leases in
/// memory (<see cref="KvLease.IsRenewedInMemory"/>).
/// </summary>
/// <param name="Ids">The leases' ids, from 1 to <see cref="MaxCount"/> of them.</param>
/// <remarks>
/// <code>
///  0  kind 9, format 1, flags 0, 0
///  4  u32  how many numbers follow
///  8  i64  each id
/// </code>
/// </remarks>
public readonly record struct RenewLeasesCommand(long[] Ids) : ICommand<RenewLeasesCommand>, IKvCommand
{
    /// <summary>Maximum number of leases in one command. Renewing this many leases takes a few milliseconds.</summary>
    public const int MaxCount = 1000;

    /// <inheritdoc/>
    public static byte Kind => 9;

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Encode() => CommandLayout.EncodeNumbers(Kind, Ids);

    /// <inheritdoc/>
    public static bool MayGrow(ReadOnlySpan<byte> bytes) => false;

    /// <inheritdoc/>
    public static string? Read(ReadOnlySpan<byte> bytes, out RenewLeasesCommand command)
    {
        // The header is as long as one id.
        int count = (bytes.Length / sizeof(long)) - 1;
        command = default;
        if (count is < 1 or > MaxCount)
        {
            return $"a command of {bytes.Length} bytes renews no lease, or more than {MaxCount}";
        }

        if (CommandLayout.CheckNumbers(bytes, count) is { } error)
        {
            return error;
        }

        long[] ids = new long[count];
        for (int i = 0; i < count; i++)
        {
            ids[i] = CommandLayout.NumberAt(bytes, i);
        }

        command = new RenewLeasesCommand(ids);
        return null;
    }

    bool ICommand<RenewLeasesCommand>.IsAllowed(AccountPermissions permissions, KvState? state) =>
        permissions.IsAuthenticated && (state is null || Ids.All(id => state.MayControlLease(id, permissions)));

    KvResult ICommand<RenewLeasesCommand>.Apply(ApplyContext entry)
    {
        KvState state = entry.State;
        return entry.Unchanged(KvStatus.Done) with { Parts = Array.ConvertAll(Ids, id => Renew(state, id)) };
    }

    private static KvResult Renew(KvState state, long id)
    {
        KvResult result = new(KvStatus.LeaseNotFound, state.Revision);
        if (state.Leases.Find(id) is not { IsRenewable: true } lease)
        {
            return result;
        }

        state.Leases.Renew(lease, state.ClusterTimeMs, continuesInMemory: true);
        return result with { Status = KvStatus.Done, Lease = new LeaseGrant(lease.Id, lease.TtlMs) };
    }
}
