using System.Collections;
using RaftStore.Kv.Auth;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.State;

namespace RaftStore.Kv.Commands;

/// <summary>
/// Sets or removes the quota of a prefix. The command creates no revision and deletes no key, even if the prefix
/// already uses more than the quota allows.
/// </summary>
/// <param name="Prefix">At most <see cref="PrefixQuota.MaxPrefixBytes"/>.</param>
/// <param name="MaxBytes">From 0 to <see cref="KvLimits.None"/>.</param>
/// <param name="MaxKeys">
/// From 0 to <see cref="KvLimits.None"/>. If both limits are <c>None</c>, the quota is removed.
/// </param>
/// <remarks><see cref="KvResult.Quota"/> is the new quota, or the one that was removed; null if there was none to
/// remove.
/// <code>
///  0  kind 22, format 1, flags 0, 0
///  4  u32  bytes of the prefix
///  8  i64  the limit on bytes
/// 16  i64  the limit on keys
/// 24  the prefix
/// </code>
/// </remarks>
public readonly record struct SetQuotaCommand(
    ReadOnlyMemory<byte> Prefix,
    long MaxBytes = KvLimits.None,
    long MaxKeys = KvLimits.None
) : ICommand<SetQuotaCommand>, IKvCommand
{
    /// <inheritdoc/>
    public static byte Kind => 22;

    /// <inheritdoc/>
    public bool HasValidKeys => Prefix.Length <= PrefixQuota.MaxPrefixBytes;

    private PrefixQuota Limits => new(Prefix, MaxBytes, MaxKeys);

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Encode()
    {
        if (!Limits.IsValid)
        {
            throw new ArgumentException("The quota's prefix is too long, or a limit is out of range.");
        }

        return CommandLayout.EncodeKeyed(Kind, Prefix.Span, MaxBytes, MaxKeys);
    }

    /// <summary>
    /// Sets or removes the quota lazily, one step per yield. A new quota's initial usage is computed by scanning the
    /// prefix, a few keys per step.
    /// </summary>
    internal IEnumerable Execute(KvState state)
    {
        PrefixQuota? existing = state.Quotas.Find(Prefix.Span);
        long bytes = existing?.UsedBytes ?? 0;
        long keys = existing?.UsedKeys ?? 0;
        ItemVisitor add = (in KvItemSpan item) =>
        {
            bytes += item.Length;
            keys++;
            return true;
        };
        RangeScan scan = new(state.Versions, KvRange.Prefix(Prefix), ChangeId.Latest);
        while (existing is null && Limits.HasLimit && !scan.IsOver)
        {
            scan.VisitBatch(add, RangeScan.KeysPerStep);
            state.Steps++;
            yield return null;
        }

        state.Quotas.Set(
            (existing ?? Limits) with
            {
                MaxBytes = MaxBytes,
                MaxKeys = MaxKeys,
                UsedBytes = bytes,
                UsedKeys = keys,
            }
        );
    }

    /// <remarks>
    /// Returns false, so that an administrator can set quotas while the store is full. This command can add only a
    /// little data, because the number of quotas is limited.
    /// </remarks>
    public static bool MayGrow(ReadOnlySpan<byte> bytes) => false;

    /// <inheritdoc/>
    public static bool MayBeExpensive(ReadOnlySpan<byte> bytes) => true;

    /// <inheritdoc/>
    public static string? Read(ReadOnlySpan<byte> bytes, out SetQuotaCommand command)
    {
        command = default;
        if (CommandLayout.ReadKeyed(bytes, count: 2) is not { } prefix)
        {
            return $"{bytes.Length} bytes with flags {bytes[2]} and condition {bytes[3]} do not set a quota";
        }

        command = new SetQuotaCommand(prefix, CommandLayout.NumberAt(bytes, 0), CommandLayout.NumberAt(bytes, 1));
        return command.Limits.IsValid ? null : "a quota's prefix is too long, or its limit is out of range";
    }

    bool ICommand<SetQuotaCommand>.IsAllowed(AccountPermissions permissions, KvState? state) =>
        permissions.Admin.HasFlag(AdminPermissions.Settings);

    KvResult ICommand<SetQuotaCommand>.Apply(ApplyContext entry)
    {
        KvState state = entry.State;
        PrefixQuota? existing = state.Quotas.Find(Prefix.Span);
        if (existing is null && Limits.HasLimit && state.Quotas.Count >= PrefixQuota.MaxCount)
        {
            return entry.Unchanged(KvStatus.TooManyQuotas);
        }

        // ExecuteAndReport runs later, and replaces the result that is returned here.
        entry.ContinueWith(ExecuteAndReport(entry, existing));
        return entry.Result;
    }

    private IEnumerator ExecuteAndReport(ApplyContext entry, PrefixQuota? existing)
    {
        foreach (object? pause in Execute(entry.State))
        {
            yield return pause;
        }

        entry.Result = entry.Unchanged(KvStatus.Done) with { Quota = entry.State.Quotas.Find(Prefix.Span) ?? existing };
    }
}
