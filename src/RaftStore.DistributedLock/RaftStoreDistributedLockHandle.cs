using System.Diagnostics.CodeAnalysis;
using Medallion.Threading;
using RaftStore.Client;

namespace RaftStore.DistributedLock;

/// <summary>
/// A lock, or a slot of a semaphore, that this process holds. It is renewed until the handle or the client is disposed
/// of. Thread-safe.
/// </summary>
public sealed class RaftStoreDistributedLockHandle : IDistributedSynchronizationHandle
{
    private readonly ILockHandle _held;

    // Releasing the lock cancels _held.Lost, but must not cancel HandleLostToken. This CancellationTokenSource has no
    // timer, so it needs no disposal.
    private readonly CancellationTokenSource _lost = new();
    private readonly CancellationTokenRegistration _forwarding;
    private volatile bool _isDisposed;

    internal RaftStoreDistributedLockHandle(ILockHandle held, long fencingToken)
    {
        _held = held;
        FencingToken = fencingToken;

        // The client reports a loss on a dedicated thread. The callbacks of HandleLostToken run there too, so a starved
        // thread pool cannot delay them.
        _forwarding = held.Lost.UnsafeRegister(_ => _lost.Cancel(), null);
    }

    /// <summary>
    /// The fence that makes a write conditional on holding this lock. Pass the fence to <c>Txn().Fenced</c>, or assign
    /// it to <see cref="PutOptions.Fence"/>. The store refuses the write if the lock has been lost or released. The
    /// fence works even if this process was paused and has not yet noticed that it lost the lock.
    /// </summary>
    public Fence Fence => _held.Fence;

    /// <summary>
    /// A number that increases with each new holder of the lock. Another system can remember the highest token, and
    /// refuse lower tokens. Readers and the holders of a semaphore overlap, so their tokens only show the order in
    /// which they joined the queue.
    /// </summary>
    public long FencingToken { get; }

    /// <summary>
    /// Cancelled if the lock cannot be renewed or the client is disposed of. Unless the lock is revoked, this token is
    /// cancelled before anybody else can get the lock. If an operator revokes the lock, the client notices only when it
    /// next tries to renew the lock. Disposing of this handle does not cancel <see cref="HandleLostToken"/>.
    /// </summary>
    /// <exception cref="ObjectDisposedException">The handle was disposed of.</exception>
    public CancellationToken HandleLostToken
    {
        get
        {
            // The Lost property checks the clock, so after a pause it knows of an expiry before the callbacks have run.
            CancellationToken lost = _held.Lost;
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            return lost.IsCancellationRequested ? lost : _lost.Token;
        }
    }

    /// <summary>
    /// Releases the lock. This method is idempotent and never throws. If the cluster cannot be reached, the lock
    /// expires instead.
    /// </summary>
    public ValueTask DisposeAsync()
    {
        _isDisposed = true;
        if (!_held.Lost.IsCancellationRequested)
        {
            _forwarding.Unregister();
        }

        return _held.DisposeAsync();
    }

    /// <inheritdoc cref="DisposeAsync"/>
    [SuppressMessage("Usage", "VSTHRD002", Justification = "No await below this captures a synchronization context.")]
    public void Dispose() => DisposeAsync().AsTask().GetAwaiter().GetResult();

    internal static RaftStoreDistributedLockHandle? Of(QueueTicket? ticket) =>
        ticket is null ? null : new(ticket.Claim, ticket.Position);
}
