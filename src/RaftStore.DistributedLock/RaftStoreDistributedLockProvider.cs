using Medallion.Threading;
using RaftStore.Client;

namespace RaftStore.DistributedLock;

/// <summary>Creates locks in a RaftStore cluster. Thread-safe.</summary>
public sealed class RaftStoreDistributedLockProvider : IDistributedLockProvider
{
    private readonly ILockClient _locks;
    private readonly string _prefix;
    private readonly LockOptions _lockOptions;

    /// <summary>Creates a provider. The constructor does not contact the cluster.</summary>
    /// <param name="client">The caller keeps ownership. Disposing of the client releases the locks, and cancels their lost tokens.</param>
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
    }

    /// <summary>Creates a lock without acquiring it.</summary>
    /// <param name="name">Any string; case matters. A name that the store would reject is replaced with its SHA-256 hash.</param>
    public RaftStoreDistributedLock CreateLock(string name)
    {
        ArgumentNullException.ThrowIfNull(name);
        return new RaftStoreDistributedLock(name, LockNames.ToStoreName(_prefix, name), _locks, _lockOptions);
    }

    IDistributedLock IDistributedLockProvider.CreateLock(string name) => CreateLock(name);
}
