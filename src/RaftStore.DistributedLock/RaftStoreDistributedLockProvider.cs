using Medallion.Threading;
using RaftStore.Client;

namespace RaftStore.DistributedLock;

/// <summary>Creates locks, semaphores and reader-writer locks in a RaftStore cluster. Thread-safe.</summary>
/// <remarks>
/// Each of the three kinds has its own names. All serve their waiters in order, and none is reentrant. To fence a write
/// with any of their handles, see <see cref="RaftStoreHandleExtensions"/>.
/// </remarks>
public sealed class RaftStoreDistributedLockProvider
    : IDistributedLockProvider,
        IDistributedSemaphoreProvider,
        IDistributedUpgradeableReaderWriterLockProvider
{
    private readonly ILockClient _locks;
    private readonly string _prefix;
    private readonly LockOptions _lockOptions;
    private readonly QueueClient _queues;

    /// <summary>Creates a provider. The constructor does not contact the cluster.</summary>
    /// <param name="client">
    /// The caller keeps ownership. Disposing of the client releases the locks, and cancels their lost tokens.
    /// </param>
    /// <param name="options">Null for the defaults. Changing the options afterwards has no effect.</param>
    /// <exception cref="ArgumentException">An option is invalid.</exception>
    public RaftStoreDistributedLockProvider(IRaftStoreClient client, RaftStoreDistributedLockOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(client);
        options ??= new();
        if (options.FindError() is { } error)
        {
            throw new ArgumentException(error, nameof(options));
        }

        _locks = client.Locks;
        _prefix = options.KeyPrefix;
        _lockOptions = new LockOptions { Ttl = options.Ttl, Owner = options.Owner };
        _queues = new QueueClient(client, _lockOptions, options.TimeProvider ?? TimeProvider.System);
    }

    /// <summary>Creates a lock without acquiring it.</summary>
    /// <param name="name">
    /// Any string; case matters. A name that the store would reject is replaced with its SHA-256 hash.
    /// </param>
    public RaftStoreDistributedLock CreateLock(string name)
    {
        ArgumentNullException.ThrowIfNull(name);
        return new RaftStoreDistributedLock(name, LockNames.ToStoreName(_prefix, name), _locks, _lockOptions);
    }

    /// <summary>Creates a semaphore without acquiring it.</summary>
    /// <param name="name">Any string; case matters.</param>
    /// <param name="maxCount">
    /// How many callers may hold the semaphore at a time. Use the same number everywhere. If the numbers differ, each
    /// caller waits until fewer callers than its own number are ahead of it, so the largest number is never exceeded.
    /// </param>
    /// <exception cref="ArgumentOutOfRangeException"><paramref name="maxCount"/> is less than 1.</exception>
    public IDistributedSemaphore CreateSemaphore(string name, int maxCount)
    {
        ArgumentNullException.ThrowIfNull(name);
        ArgumentOutOfRangeException.ThrowIfLessThan(maxCount, 1);
        return new QueuedSemaphore(name, maxCount, LockNames.ToQueue(_prefix + "semaphores/", name), _queues);
    }

    /// <summary>
    /// Creates a reader-writer lock without acquiring it. A waiting writer blocks the readers that come after it.
    /// </summary>
    /// <param name="name">Any string; case matters.</param>
    public IDistributedReaderWriterLock CreateReaderWriterLock(string name) => CreateUpgradeableReaderWriterLock(name);

    /// <summary>
    /// Creates the same lock as <see cref="CreateReaderWriterLock"/>, with upgradeable read locks. An upgrade goes
    /// before all waiting writers. If the read lock is lost, its upgrade throws <see cref="RaftStoreException"/> with
    /// <see cref="RaftStoreErrorCode.FenceFailed"/>.
    /// </summary>
    /// <param name="name">Any string; case matters.</param>
    public IDistributedUpgradeableReaderWriterLock CreateUpgradeableReaderWriterLock(string name)
    {
        ArgumentNullException.ThrowIfNull(name);
        return new QueuedReaderWriterLock(name, LockNames.ToQueue(_prefix + "rwlocks/", name), _queues);
    }

    IDistributedLock IDistributedLockProvider.CreateLock(string name) => CreateLock(name);
}
