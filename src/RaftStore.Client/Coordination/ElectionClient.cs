using System.Runtime.CompilerServices;

namespace RaftStore.Client;

/// <summary>
/// Elections, built on a lock. A candidate's value is in its key in the lock's queue, and the leader also writes it to
/// the key NAME.
/// </summary>
internal sealed class ElectionClient(IRaftStoreClient client) : IElectionClient
{
    public async Task<ILeadership> CampaignAsync(
        string name,
        ByteSequence value,
        LockOptions? options = null,
        CancellationToken cancellationToken = default
    )
    {
        options ??= new LockOptions();
        LockOptions candidate = new()
        {
            Ttl = options.Ttl,
            Owner = options.Owner,
            Value = value,
        };
        while (true)
        {
            ILockHandle held = await client
                .Locks.AcquireAsync(name, candidate, cancellationToken)
                .ConfigureAwait(false);
            Leadership won = new(client, held);
            bool isLeader = false;
            try
            {
                await PublishAsync(client, held, value, cancellationToken).ConfigureAwait(false);
                isLeader = !won.Lost.IsCancellationRequested;
            }
            catch (RaftStoreException e) when (e.IsTransient || e.Code == RaftStoreErrorCode.FenceFailed)
            {
                // This candidate may already have lost the lock. Release the lock, and campaign again.
            }
            finally
            {
                if (!isLeader)
                {
                    await won.DisposeAsync().ConfigureAwait(false);
                }
            }

            if (isLeader)
            {
                return won;
            }
        }
    }

    public async Task<StoreEntry?> GetLeaderAsync(string name, CancellationToken cancellationToken = default) =>
        AsLeader(await client.GetAsync(name, cancellationToken).ConfigureAwait(false));

    public async IAsyncEnumerable<StoreEntry?> ObserveAsync(
        string name,
        [EnumeratorCancellation] CancellationToken cancellationToken = default
    )
    {
        await foreach (
            StoreView view in client.FollowAsync(KeyRange.Only(name), cancellationToken).ConfigureAwait(false)
        )
        {
            yield return AsLeader(view.GetValueOrDefault(name));
        }
    }

    /// <summary>Writes the winner's value to the key NAME, under the lock's lease.</summary>
    /// <exception cref="RaftStoreException">
    /// The key holds other data, which would end with the lease, or the candidate may not read it.
    /// </exception>
    public static async Task PublishAsync(
        IRaftStoreClient client,
        ILockHandle held,
        ByteSequence value,
        CancellationToken caller
    )
    {
        string name = held.Fence.Lock;
        StoreEntry? old = await client.GetAsync(name, caller).ConfigureAwait(false);

        // A former leader's key has ended with its lease, so only this leader's own key may be replaced.
        WriteCondition condition =
            old?.Lease == held.Lease ? WriteCondition.IfRevision(old.ModRevision) : WriteCondition.IfAbsent;
        PutOptions options = new()
        {
            Lease = held.Lease,
            Fence = held.Fence,
            Condition = condition,
        };
        PutResult put = await client.PutAsync(name, value, options, caller).ConfigureAwait(false);
        if (!put.Applied)
        {
            string detail =
                $"The key '{name}' holds other data, or the value of a leader that was removed by hand. Choose another name, or delete the key.";
            throw new RaftStoreException(RaftStoreErrorCode.ConditionFailed, WriteOutcome.NotApplied, detail)
            {
                Status = 412,
                Detail = detail,
            };
        }
    }

    /// <summary>A key without a lease is no leader's.</summary>
    private static StoreEntry? AsLeader(StoreEntry? entry) => entry is { Lease: not 0 } ? entry : null;

    private sealed class Leadership(IRaftStoreClient client, ILockHandle held) : ILeadership, ILeaseBackedHandle
    {
        public Fence Fence => held.Fence;

        public long Lease => held.Lease;

        public CancellationToken Lost => held.Lost;

        public Task ProclaimAsync(ByteSequence value, CancellationToken cancellationToken = default)
        {
            // The value is in two keys: the leader's key in the lock's queue, and the key NAME.
            string claimKey = string.Create(CultureInfo.InvariantCulture, $"{Fence.Lock}/{Lease:x}");
            return client
                .Txn()
                .Fenced(Fence)
                .Put(claimKey, value, lease: Lease)
                .Put(Fence.Lock, value, lease: Lease)
                .CommitAsync(cancellationToken);
        }

        public Task ResignAsync() => DisposeAsync().AsTask();

        public void Abandon() => (held as ILeaseBackedHandle)?.Abandon();

        public ValueTask DisposeAsync() => held.DisposeAsync();
    }
}
