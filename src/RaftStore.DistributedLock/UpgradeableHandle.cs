using System.Diagnostics.CodeAnalysis;
using Medallion.Threading;

namespace RaftStore.DistributedLock;

/// <summary>
/// An upgradeable read lock that this process holds. Disposing of it also releases the write lock. Thread-safe.
/// </summary>
internal sealed class UpgradeableHandle : IDistributedLockUpgradeableHandle
{
    private readonly Acquirer<UpgradeableHandle> _upgrade;

    // 1 during an upgrade, and after one that succeeded.
    private int _hasUpgrade;
    private volatile bool _isDisposed;

    public UpgradeableHandle(string name, string queue, QueueClient queues, QueueTicket ticket)
    {
        Held = new RaftStoreDistributedLockHandle(ticket.Claim, ticket.Position);
        _upgrade = new($"The write lock '{name}'", (timeout, caller) =>
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            if (Interlocked.Exchange(ref _hasUpgrade, 1) != 0)
            {
                throw new InvalidOperationException("This lock is already upgraded, or is being upgraded.");
            }

            return UpgradeAsync(timeout, caller);
        });

        async Task<UpgradeableHandle?> UpgradeAsync(TimeSpan timeout, CancellationToken caller)
        {
            bool isUpgraded = false;
            try
            {
                isUpgraded = await queues.TryUpgradeAsync(queue, ticket.Claim, timeout, caller).ConfigureAwait(false);
                return isUpgraded ? this : null;
            }
            finally
            {
                Volatile.Write(ref _hasUpgrade, isUpgraded ? 1 : 0);
            }
        }
    }

    public RaftStoreDistributedLockHandle Held { get; }

    public CancellationToken HandleLostToken => Held.HandleLostToken;

    public bool TryUpgradeToWriteLock(TimeSpan timeout, CancellationToken cancellationToken) =>
        _upgrade.TryAcquire(timeout, cancellationToken) is not null;

    public void UpgradeToWriteLock(TimeSpan? timeout, CancellationToken cancellationToken) =>
        _upgrade.Acquire(timeout, cancellationToken);

    public ValueTask<bool> TryUpgradeToWriteLockAsync(TimeSpan timeout, CancellationToken cancellationToken) =>
        HasSucceededAsync(_upgrade.TryAcquireAsync(timeout, cancellationToken));

    public ValueTask UpgradeToWriteLockAsync(TimeSpan? timeout, CancellationToken cancellationToken) =>
        new(_upgrade.AcquireAsync(timeout, cancellationToken).AsTask());

    public ValueTask DisposeAsync()
    {
        _isDisposed = true;
        return Held.DisposeAsync();
    }

    public void Dispose()
    {
        _isDisposed = true;
        Held.Dispose();
    }

    [SuppressMessage("Usage", "VSTHRD003", Justification = "The task captures no synchronization context.")]
    private static async ValueTask<bool> HasSucceededAsync(ValueTask<UpgradeableHandle?> upgrade) =>
        await upgrade.ConfigureAwait(false) is not null;
}
