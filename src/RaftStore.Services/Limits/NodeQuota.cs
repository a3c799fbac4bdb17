using RaftStore.Kv;
using RaftStore.Node;
using RaftStore.Node.Runtime;

namespace RaftStore.Services.Limits;

/// <summary>
/// This node's own limit for the size of the store, <c>--quota</c> (ADR 24). A node cannot refuse a committed write, so
/// it enforces its quota by making the whole cluster read-only. The cluster stays read-only until an operator allows
/// writes again.
/// </summary>
internal sealed class NodeQuota(LocalNode host, ServerSettings settings, ILogger<NodeQuota> log)
{
    /// <summary>
    /// The pause after an attempt to make the store read-only, in milliseconds. Without a leader, an attempt fails at
    /// once.
    /// </summary>
    private const int RetryMs = 100;

    /// <summary>
    /// True if the store's size on this node plus <c>moreBytes</c> exceeds the quota. A read replica always returns
    /// false, because its quota must not make the cluster read-only.
    /// </summary>
    public bool IsExceeded(long moreBytes) =>
        settings.QuotaBytes > 0
        && host.Replica?.View is { } view
        && view.UsedBytes + moreBytes > settings.QuotaBytes
        && !host.IsReadReplica;

    /// <summary>
    /// Rechecks <see cref="IsExceeded"/> on the newest state, in case keys were just deleted. If the store is full,
    /// makes it read-only.
    /// </summary>
    /// <returns>
    /// True if this node must reject the write. False if the write should be proposed, because it may fit in the quota
    /// or because the store is already read-only. A proposed write is accepted or rejected by the state machine, which
    /// alone can recognize a retry or evaluate a transaction.
    /// </returns>
    public async Task<bool> EnforceAsync(int moreBytes)
    {
        Replica replica = host.StartedReplica;
        if (
            await replica.ConfirmReadAsync(host.DefaultDeadlineMs) != RefusalReason.None
            || !IsExceeded(moreBytes)
            || replica.View is not { Limits.IsReadOnly: false } view
        )
        {
            return false;
        }

        // A single oversized value must not make the whole cluster read-only.
        if (!new QuotaUsage(view.UsedBytes, settings.QuotaBytes, IsReadOnly: false).IsNearlyFull)
        {
            return true;
        }

        NodeLog.OwnQuotaReached(log, view.UsedBytes, settings.QuotaBytes, view.AppliedIndex);
        ReadOnlyMemory<byte> change = new SettingsCommand([
            new KvSettingChange(KvSetting.Find("readOnly")!, 1),
        ]).Encode();
        return (
                await replica.WriteAsync(GuardedCommand.Encode(Credential.Cluster, change), host.DefaultDeadlineMs)
            ).Certainty != WriteCertainty.Applied;
    }

    /// <summary>
    /// Enforces the quota against writes that arrive through other nodes. They can push the store over the quota before
    /// this node notices. Runs until cancelled.
    /// </summary>
    public async Task RunAsync(CancellationToken stoppingToken)
    {
        Replica replica = host.StartedReplica;
        while (
            settings.QuotaBytes > 0
            && await replica.WaitUntilAsync(MustEnforce, isBackground: true, cancellationToken: stoppingToken)
        )
        {
            await EnforceAsync(moreBytes: 0);
            await host.DelayAsync(RetryMs, stoppingToken);
        }

        bool MustEnforce() => IsExceeded(moreBytes: 0) && replica.View is { Limits.IsReadOnly: false };
    }
}
