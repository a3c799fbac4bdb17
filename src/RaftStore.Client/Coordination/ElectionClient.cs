using System.Runtime.CompilerServices;

namespace RaftStore.Client;

/// <summary>Elections, built on a lock and a key under the lock's lease.</summary>
internal sealed class ElectionClient(IRaftStoreClient client) : IElectionClient
{
    public async Task<ILeadership> CampaignAsync(string name, ByteSequence value, LockOptions? options = null, CancellationToken cancellationToken = default)
    {
        while (true)
        {
            Leadership won = new(client, await client.Locks.AcquireAsync(name, options, cancellationToken).ConfigureAwait(false));
            bool isLeader = false;
            try
            {
                await won.ProclaimAsync(value, cancellationToken).ConfigureAwait(false);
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

    public Task<StoreEntry?> GetLeaderAsync(string name, CancellationToken cancellationToken = default) => client.GetAsync(name, cancellationToken);

    public async IAsyncEnumerable<StoreEntry?> ObserveAsync(string name, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        await foreach (StoreView view in client.FollowAsync(KeyRange.Only(name), cancellationToken).ConfigureAwait(false))
        {
            yield return view.GetValueOrDefault(name);
        }
    }

    private sealed class Leadership(IRaftStoreClient client, ILockHandle held) : ILeadership, ILeaseBackedHandle
    {
        public Fence Fence => held.Fence;

        public long Lease => held.Lease;

        public CancellationToken Lost => held.Lost;

        public Task ProclaimAsync(ByteSequence value, CancellationToken cancellationToken = default) =>
            client.PutAsync(Fence.Lock, value, new PutOptions { Lease = Lease, Fence = Fence }, cancellationToken);

        public Task ResignAsync() => DisposeAsync().AsTask();

        public void Abandon() => (held as ILeaseBackedHandle)?.Abandon();

        public ValueTask DisposeAsync() => held.DisposeAsync();
    }
}
