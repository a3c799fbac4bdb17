using Medallion.Threading;
using RaftStore.Client;

namespace RaftStore.DistributedLock;

/// <summary>
/// Gives the fence of any handle from a <see cref="RaftStoreDistributedLockProvider"/>: of a lock, a semaphore or a
/// reader-writer lock.
/// </summary>
public static class RaftStoreHandleExtensions
{
    /// <inheritdoc cref="RaftStoreDistributedLockHandle.Fence"/>
    /// <exception cref="ArgumentException">The handle is from another provider.</exception>
    public static Fence GetFence(this IDistributedSynchronizationHandle handle) => Unwrap(handle).Fence;

    /// <inheritdoc cref="RaftStoreDistributedLockHandle.FencingToken"/>
    /// <exception cref="ArgumentException">The handle is from another provider.</exception>
    public static long GetFencingToken(this IDistributedSynchronizationHandle handle) => Unwrap(handle).FencingToken;

    private static RaftStoreDistributedLockHandle Unwrap(IDistributedSynchronizationHandle handle) =>
        handle switch
        {
            RaftStoreDistributedLockHandle held => held,
            UpgradeableHandle upgradeable => upgradeable.Held,
            null => throw new ArgumentNullException(nameof(handle)),
            _ => throw new ArgumentException(
                $"A {handle.GetType().Name} has no fence. Use a handle from RaftStore's provider.",
                nameof(handle)
            ),
        };
}
