using RaftStore.Kv.Auth;
using RaftStore.Kv.State;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Commands;

/// <summary>
/// Records when leases were last renewed in memory, so that they can expire. Their next renewal must go through the
/// log. Only the leader proposes this command.
/// </summary>
/// <param name="Leases">
/// From 1 to <see cref="MaxCount"/> leases. Those that are not <see cref="KvLease.IsRenewedInMemory"/> are ignored. The
/// age is in milliseconds before this entry's cluster time. It is negative if the response to a renewal may still be on
/// its way.
/// </param>
/// <remarks>
/// <code>
///  0  kind 25, format 1, flags 0, 0
///  4  u32  how many numbers follow
///  8  for each lease: i64 its id, i64 the age of its last renewal
/// </code>
/// </remarks>
public readonly record struct CheckpointLeasesCommand(IReadOnlyList<(long Id, long AgeMs)> Leases)
    : ICommand<CheckpointLeasesCommand>,
        IKvCommand
{
    /// <summary>Maximum number of leases in one command.</summary>
    public const int MaxCount = RenewLeasesCommand.MaxCount;

    /// <inheritdoc/>
    public static byte Kind => 25;

    /// <inheritdoc/>
    public static bool IsRequest => false;

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Encode() =>
        CommandLayout.EncodeNumbers(Kind, [.. Leases.SelectMany(lease => new[] { lease.Id, lease.AgeMs })]);

    /// <inheritdoc/>
    public static bool MayGrow(ReadOnlySpan<byte> bytes) => false;

    /// <inheritdoc/>
    public static string? Read(ReadOnlySpan<byte> bytes, out CheckpointLeasesCommand command)
    {
        string? error = Check(bytes);
        var leases = new (long Id, long AgeMs)[error is null ? CountOf(bytes) : 0];
        for (int i = 0; i < leases.Length; i++)
        {
            leases[i] = (CommandLayout.NumberAt(bytes, 2 * i), CommandLayout.NumberAt(bytes, (2 * i) + 1));
        }

        command = new CheckpointLeasesCommand(leases);
        return error;
    }

    bool ICommand<CheckpointLeasesCommand>.IsAllowed(AccountPermissions permissions, KvState? state) => true;

    KvResult ICommand<CheckpointLeasesCommand>.Apply(ApplyContext entry)
    {
        KvState state = entry.State;
        foreach ((long id, long ageMs) in Leases)
        {
            if (state.Leases.Find(id) is { IsRenewedInMemory: true } lease)
            {
                // The age is capped at the TTL, so that no lease ends before this entry's time. The leader can then
                // expire leases that end earlier while this entry is pending.
                state.Leases.Checkpoint(lease, state.ClusterTimeMs - Math.Min(ageMs, lease.TtlMs));
            }
        }

        return entry.Unchanged(KvStatus.Done);
    }

    /// <summary>The number of leases. The header is as long as one number, and each lease takes two.</summary>
    private static int CountOf(ReadOnlySpan<byte> bytes) => ((bytes.Length / sizeof(long)) - 1) / 2;

    /// <inheritdoc/>
    public static string? Check(ReadOnlySpan<byte> bytes)
    {
        int count = CountOf(bytes);
        string? error = count is >= 1 and <= MaxCount
            ? CommandLayout.CheckNumbers(bytes, 2 * count)
            : $"a checkpoint of {bytes.Length} bytes has no lease, or more than {MaxCount}";
        for (int i = 0; i < count && error is null; i++)
        {
            error = CommandLayout.NumberAt(bytes, (2 * i) + 1) is < -KvLease.MinTtlMs or > KvLease.MaxTtlMs
                ? "a renewal has an impossible age"
                : null;
        }

        return error;
    }
}
