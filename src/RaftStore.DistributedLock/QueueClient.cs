using System.Globalization;
using System.Security.Cryptography;
using Medallion.Threading;
using RaftStore.Client;

namespace RaftStore.DistributedLock;

/// <summary>Joins the queues of semaphores and reader-writer locks (ADR 47). Thread-safe.</summary>
/// <remarks>
/// A caller takes a lock with a unique name below the queue's prefix. That lock's key is the caller's key in the queue,
/// so one write joins the queue, and gives the caller a lease that the client renews, and a fence. That lock is called
/// the caller's claim. The caller is admitted, and so holds the semaphore or reader-writer lock, once few enough
/// conflicting keys are ahead of its own; see <see cref="QueueRule"/>.
/// </remarks>
/// <param name="scheduler">Resumes the waiters. The simulator passes its own.</param>
/// <param name="newId">Returns a name that no other caller has. The simulator passes its own.</param>
internal sealed class QueueClient(
    IRaftStoreClient client,
    LockOptions options,
    TimeProvider clock,
    TaskScheduler scheduler,
    Func<string> newId
)
{
    /// <summary>
    /// How long a caller that gives up waits for its key to be deleted. A slower deletion continues in the background.
    /// </summary>
    private static readonly TimeSpan LeaveTimeout = TimeSpan.FromMilliseconds(500);

    private readonly QueueWatcher _watcher = new(client, clock, scheduler);

    public QueueClient(IRaftStoreClient client, LockOptions options, TimeProvider clock)
        : this(client, options, clock, TaskScheduler.Default, () =>
            RandomNumberGenerator.GetHexString(16, lowercase: true)
        ) { }

    /// <summary>The four ways to acquire a semaphore or a lock by one rule.</summary>
    /// <param name="subject">What is acquired, as the start of a sentence.</param>
    /// <param name="rule">Whom the caller waits for.</param>
    public Acquirer<IDistributedSynchronizationHandle> CreateAcquirer(string subject, QueueRule rule) =>
        new(subject, async (timeout, caller) =>
            RaftStoreDistributedLockHandle.Of(await TryAcquireAsync(rule, timeout, caller).ConfigureAwait(false))
        );

    /// <summary>
    /// Waits until the caller is admitted. A waiter whose claim is lost joins the queue again, at the end.
    /// </summary>
    /// <param name="timeout">
    /// Limits only the wait for other callers or for the cluster, so even the shortest timeout acquires what is free.
    /// </param>
    /// <returns>Null if the timeout passed.</returns>
    public async Task<QueueTicket?> TryAcquireAsync(QueueRule rule, TimeSpan timeout, CancellationToken caller)
    {
        using CancellationTokenSource expiry = new(timeout, clock);
        bool waits = timeout != TimeSpan.Zero;
        while (true)
        {
            caller.ThrowIfCancellationRequested();
            try
            {
                // A caller that does not wait is refused only by this read. If it loses a race for the last slot, its
                // own key may make another caller give up. So it reads again after leaving, and takes a slot that has
                // become free.
                if (!waits && await client.CountAsync(rule.Conflicts, caller).ConfigureAwait(false) >= rule.Limit)
                {
                    return null;
                }

                if (await JoinAsync(rule, expiry.Token, caller).ConfigureAwait(false) is { } ticket)
                {
                    return ticket;
                }
            }
            catch (RaftStoreException e)
                when (e.Code == RaftStoreErrorCode.Compacted || (e.IsTransient && !expiry.IsCancellationRequested))
            {
                // A compaction or an outage made a request fail. The caller has left the queue, and joins it again.
            }

            caller.ThrowIfCancellationRequested();
            if (waits && expiry.IsCancellationRequested)
            {
                return null;
            }

            await Task.Delay(waits ? QueueWatcher.RetryDelay : TimeSpan.Zero, clock, CancellationToken.None)
                .ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Adds a writer's key to the claim of an upgradeable read lock, and waits for the readers ahead of it.
    /// </summary>
    /// <remarks>
    /// Waiting writers are behind the upgradeable reader, and so are the readers that wait for them. Waiting for those
    /// readers would deadlock, so the upgrade takes the position of the first waiting writer. No reader behind that
    /// position has been admitted.
    /// </remarks>
    /// <returns>False if the timeout passed. The read lock is still held.</returns>
    /// <exception cref="RaftStoreException">
    /// <see cref="RaftStoreErrorCode.FenceFailed"/>: the read lock is lost.
    /// </exception>
    public async Task<bool> TryUpgradeAsync(string queue, ILockHandle claim, TimeSpan timeout, CancellationToken caller)
    {
        using CancellationTokenSource expiry = new(timeout, clock);
        while (true)
        {
            try
            {
                return await JoinAsWriterAsync(queue, claim, expiry.Token, caller).ConfigureAwait(false);
            }
            catch (RaftStoreException e) when (e.Code == RaftStoreErrorCode.Compacted)
            {
                // A compaction made a read fail. This attempt has withdrawn its key, so try again with a new one.
            }
        }
    }

    /// <summary>
    /// One attempt of an upgrade: reads the queue, puts the writer's key, and waits for the readers ahead. If the queue
    /// has changed between the read and the put, it reads again. Unless it succeeds, it withdraws the key.
    /// </summary>
    private async Task<bool> JoinAsWriterAsync(
        string queue,
        ILockHandle claim,
        CancellationToken expiry,
        CancellationToken caller
    )
    {
        QueueRule rule = QueueRule.Upgrade(queue);
        QueueRule reader = QueueRule.Read(queue);
        string key = rule.KeyPrefix + newId();
        Task<TxnResult>? put = null;
        bool isUpgraded = false;
        try
        {
            while (true)
            {
                ListResult listed = await client.ListAsync(queue, caller).ConfigureAwait(false);
                IReadOnlyList<StoreEntry> entries = listed.Entries;

                // The keys that conflict with a reader are the writers'. Without one, the upgrade goes to the end.
                StoreEntry? writer = entries.Where(reader.ConflictsWith).MinBy(QueueRule.PositionOf);
                long position = writer is null ? long.MaxValue : QueueRule.PositionOf(writer);
                bool isFree = !entries.Any(entry => rule.IsAhead(entry, position));
                if (!isFree && expiry.IsCancellationRequested)
                {
                    return false;
                }

                // The put must fail if what was read is outdated: if the first writer has left, or one has appeared.
                // At the end of the queue, a new reader would be ahead too, so a free queue must still have none.
                TxnBuilder txn = writer is null
                    ? client.Txn().IfAbsent(reader.Conflicts)
                    : client.Txn().IfExists(writer.Key);
                if (writer is null && isFree)
                {
                    txn = txn.IfAbsent(rule.Conflicts);
                }

                // The key's value overrides its position; see QueueRule.PositionOf.
                ByteSequence value = writer is null ? "" : position.ToString(CultureInfo.InvariantCulture);

                // The put is never cancelled, or it could arrive after the deletion that undoes it.
                put = txn.Fenced(claim).Put(key, value, lease: claim.Lease).CommitAsync(CancellationToken.None);
                if (await put.WaitAsync(caller).ConfigureAwait(false) is { Succeeded: true } joined)
                {
                    bool isAdmitted =
                        isFree
                        || await WaitAsync(rule, key, joined.Revision, claim, expiry, caller).ConfigureAwait(false);
                    isUpgraded = isAdmitted && !claim.Lost.IsCancellationRequested;

                    // Apart from a timeout, the wait fails only if the claim or the key is lost.
                    bool hasTimedOut = expiry.IsCancellationRequested && !claim.Lost.IsCancellationRequested;
                    if (!isUpgraded && !hasTimedOut)
                    {
                        throw ReadLockLost();
                    }

                    return isUpgraded;
                }
            }
        }
        finally
        {
            if (put is not null && !isUpgraded)
            {
                await LeaveAsync(WithdrawAsync(key, put, claim.Lost)).ConfigureAwait(false);
            }
        }
    }

    private static RaftStoreException ReadLockLost() =>
        new(
            RaftStoreErrorCode.FenceFailed,
            WriteOutcome.NotApplied,
            "The read lock was lost during its upgrade. Dispose of it, and acquire it again."
        );

    /// <returns>Null if the caller was not admitted, and has left the queue.</returns>
    private async Task<QueueTicket?> JoinAsync(QueueRule rule, CancellationToken expiry, CancellationToken caller)
    {
        string name = rule.KeyPrefix + newId();
        ILockHandle? claim = await client
            .Locks.TryAcquireAsync(name, TimeSpan.Zero, options, caller)
            .ConfigureAwait(false);
        if (claim is null)
        {
            return null;
        }

        QueueTicket? ticket = null;
        try
        {
            // The lock's token is the revision that created its key. All keys that existed just before are ahead of it.
            long position = claim.Fence.Token;

            // The server names a lock's key after the lock and the lease.
            string key = string.Create(CultureInfo.InvariantCulture, $"{name}/{claim.Lease:x}");
            bool isFree = await IsFreeAsync(rule, key, position, caller).ConfigureAwait(false);
            bool isAdmitted =
                isFree || await WaitAsync(rule, key, position, claim, expiry, caller).ConfigureAwait(false);
            if (isAdmitted && !claim.Lost.IsCancellationRequested)
            {
                ticket = new QueueTicket(claim, position);
            }

            return ticket;
        }
        finally
        {
            if (ticket is null)
            {
                await LeaveAsync(claim.DisposeAsync().AsTask()).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Whether few enough keys were ahead of the caller when it joined, so that it need not wait.</summary>
    private async Task<bool> IsFreeAsync(QueueRule rule, string key, long position, CancellationToken caller)
    {
        try
        {
            long ahead = await client
                .CountAsync(rule.Conflicts, new ListOptions { Revision = position - 1 }, caller)
                .ConfigureAwait(false);
            return ahead < rule.Limit;
        }
        catch (RaftStoreException e) when (e.Code == RaftStoreErrorCode.Compacted)
        {
            // That revision is compacted, so count the current keys instead. The count is valid only if the caller's
            // own key still exists, which it may not after a restore.
            ListResult queue = await client.ListAsync(rule.Queue, caller).ConfigureAwait(false);
            return queue.Entries.Any(entry => entry.Key == key)
                && queue.Entries.Count(entry => rule.IsAhead(entry, position)) < rule.Limit;
        }
    }

    /// <returns>False if the timeout passed, or the claim or the key is lost.</returns>
    private async Task<bool> WaitAsync(
        QueueRule rule,
        string key,
        long revision,
        ILockHandle claim,
        CancellationToken expiry,
        CancellationToken caller
    )
    {
        using CancellationTokenSource any = CancellationTokenSource.CreateLinkedTokenSource(caller, expiry, claim.Lost);
        bool isAdmitted = await _watcher.WaitAsync(rule, key, revision, any.Token).ConfigureAwait(false);
        caller.ThrowIfCancellationRequested();
        return isAdmitted;
    }

    /// <summary>
    /// Deletes the key of a failed upgrade. The key blocks readers, so this retries until it succeeds or the key's
    /// lease ends.
    /// </summary>
    private async Task WithdrawAsync(string key, Task put, CancellationToken lost)
    {
        await put.WaitAsync(lost).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        while (!lost.IsCancellationRequested)
        {
            try
            {
                await client.DeleteAsync(key, lost).ConfigureAwait(false);
                return;
            }
            catch (Exception e) when (e is IRaftStoreFailure)
            {
                await Task.Delay(QueueWatcher.RetryDelay, clock, CancellationToken.None).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Waits briefly for the deletion of the caller's key, and ignores its failure.</summary>
    private async Task LeaveAsync(Task cleanup) =>
        await cleanup.WaitAsync(LeaveTimeout, clock).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
}

/// <summary>A caller that was admitted.</summary>
/// <param name="Claim">Disposing of the claim leaves the queue.</param>
/// <param name="Position">The revision at which the caller joined the queue.</param>
internal sealed record QueueTicket(ILockHandle Claim, long Position);
