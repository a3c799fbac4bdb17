using System.Runtime.CompilerServices;

namespace RaftStore.Client;

/// <summary>
/// Runs the read-modify-write loops of one client. This client's updates of the same key run one at a time, so they do
/// not conflict with each other. After a conflict with another client, an update is retried at once, because a backoff
/// would let the other client win again.
/// </summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class KeyUpdater
{
    /// <summary>
    /// The longest time that an update stays queued. The time is limited because, during an outage, each update would
    /// otherwise wait for all earlier updates to fail.
    /// </summary>
    private static readonly TimeSpan MaxQueueTime = TimeSpan.FromSeconds(10);

    private static readonly ConditionalWeakTable<IRaftStoreClient, KeyUpdater> OfClient = [];

    private readonly Dictionary<ByteSequence, KeySemaphore> _turns = [];

    public static async Task<StoreEntry> UpdateAsync(
        IRaftStoreClient client,
        ByteSequence key,
        Func<StoreEntry?, ByteSequence> update,
        Fence? fence,
        CancellationToken caller
    )
    {
        ScopedClient? scoped = client as ScopedClient;
        IRaftStoreClient owner = scoped?.Parent ?? client;
        ByteSequence fullKey = scoped?.Scope.Add(key) ?? key;
        KeyUpdater updater = OfClient.GetValue(owner, static _ => new());
        KeySemaphore turns = updater.Join(fullKey);
        bool hasTurn = false;
        try
        {
            // If the wait times out, the update goes ahead anyway. That is safe, because its put is conditional.
            hasTurn = await WaitAsync(turns, caller).ConfigureAwait(false);
            while (true)
            {
                if (await TryUpdateAsync(client, key, update, fence, caller).ConfigureAwait(false) is { } written)
                {
                    return written;
                }
            }
        }
        finally
        {
            updater.Leave(fullKey, turns, hasTurn);
        }
    }

    private static async Task<bool> WaitAsync(KeySemaphore turns, CancellationToken caller)
    {
        try
        {
            return await turns.WaitAsync(MaxQueueTime, caller).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            throw new RaftStoreCanceledException(WriteOutcome.NotApplied, caller);
        }
    }

    /// <returns>Null after a conflict.</returns>
    private static async Task<StoreEntry?> TryUpdateAsync(
        IRaftStoreClient client,
        ByteSequence key,
        Func<StoreEntry?, ByteSequence> update,
        Fence? fence,
        CancellationToken caller
    )
    {
        StoreEntry? old = await client.GetAsync(key, caller).ConfigureAwait(false);
        ByteSequence value = update(old);
        PutOptions options = new()
        {
            Condition = WriteCondition.IfRevision(old?.ModRevision ?? 0),
            Lease = old?.Lease,
            Fence = fence,
        };
        PutResult put = await client.PutAsync(key, value, options, caller).ConfigureAwait(false);
        return !put.Applied
            ? null
            : new StoreEntry(key, value)
            {
                CreateRevision = old?.CreateRevision ?? put.Revision,
                ModRevision = put.Revision,
                Version = put.Version,
                Lease = old?.Lease ?? 0,
            };
    }

    private KeySemaphore Join(ByteSequence key)
    {
        lock (_turns)
        {
            if (!_turns.TryGetValue(key, out KeySemaphore? turns))
            {
                // The key is copied, because the entry may outlive this call.
                _turns.Add(key.ToArray(), turns = new());
            }

            turns.Users++;
            return turns;
        }
    }

    private void Leave(ByteSequence key, KeySemaphore turns, bool hasTurn)
    {
        if (hasTurn)
        {
            turns.Release();
        }

        lock (_turns)
        {
            if (--turns.Users == 0)
            {
                _turns.Remove(key);
            }
        }
    }

    private sealed class KeySemaphore() : SemaphoreSlim(1)
    {
        /// <summary>The number of updates of this key that are running or waiting.</summary>
        public int Users { get; set; }
    }
}
