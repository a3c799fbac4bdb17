using System.Buffers.Binary;
using RaftStore.Client;

namespace RaftStore.Caching;

/// <summary>Reads and writes entries in the store, and enforces their expiration by the reader's clock. Thread-safe.</summary>
/// <remarks>An entry with a sliding expiration keeps its deadline in a second key. A read can thus extend the deadline without rewriting the value or
/// triggering a watch. The value and the deadline are both stored with a TTL. The store implements a TTL as a lease, and removes the lease when the key is
/// overwritten or deleted.</remarks>
internal sealed class CacheEntryStore(IRaftStoreClient client, CacheKeys keys, TimeProvider clock)
{
    public long NowTicks => clock.GetUtcNow().UtcTicks;

    /// <summary>Reads a value, and restarts its sliding expiration.</summary>
    /// <returns>Null if the entry is missing or expired.</returns>
    public async Task<CacheEntry?> ReadAsync(string entryKey, CancellationToken cancellationToken)
    {
        StoreEntry? stored = await client.GetAsync(entryKey, cancellationToken).ConfigureAwait(false);
        if (Decode(stored) is { Expiration: { IsSliding: true } expiration })
        {
            stored = await SlideAsync(entryKey, stored!, expiration, cancellationToken).ConfigureAwait(false);
        }

        return Decode(stored);
    }

    /// <param name="nowTicks">The current time, from which the entry's lifetime is measured.</param>
    public Task WriteAsync(string entryKey, byte[] entry, CacheEntryExpiration expiration, long nowTicks)
    {
        TimeSpan? ttl = expiration.Ttl(nowTicks);
        TxnBuilder txn = client.Txn().Put(entryKey, entry, ttl);
        string deadlineKey = keys.Deadline(entryKey);
        txn = expiration.IsSliding ? txn.Put(deadlineKey, Sortable(nowTicks + expiration.SlidingTicks), ttl) : txn.Delete(deadlineKey);
        return txn.CommitAsync();
    }

    /// <param name="mustNotify">Whether to notify watches even if the entry does not exist. Deleting a missing key triggers no watch, so this method then
    /// writes an empty value, which readers ignore.</param>
    public async Task DeleteAsync(string entryKey, bool mustNotify)
    {
        TxnResult result = await client.Txn().Delete(entryKey).Delete(keys.Deadline(entryKey)).CommitAsync().ConfigureAwait(false);
        if (mustNotify && result.Operations[0].Deleted == 0)
        {
            await client.Txn().IfAbsent(entryKey).Put(entryKey, "", TimeSpan.FromSeconds(1)).CommitAsync().ConfigureAwait(false);
        }
    }

    /// <summary>Encodes a time as big-endian bytes, so that the store can compare times byte by byte.</summary>
    private static ByteSequence Sortable(long ticks)
    {
        byte[] bytes = new byte[sizeof(long)];
        BinaryPrimitives.WriteInt64BigEndian(bytes, ticks);
        return bytes;
    }

    private CacheEntry? Decode(StoreEntry? stored) =>
        stored is not null && CacheEntry.Decode(stored.Value) is { } entry && NowTicks < entry.Expiration.AbsoluteTicks ? entry : null;

    /// <summary>Extends a sliding entry's deadline, unless the entry has already expired.</summary>
    /// <returns>The entry to return to the reader; null for a miss.</returns>
    private async Task<StoreEntry?> SlideAsync(string entryKey, StoreEntry stored, CacheEntryExpiration expiration, CancellationToken cancellationToken)
    {
        long nowTicks = NowTicks;
        string deadlineKey = keys.Deadline(entryKey);
        ByteSequence now = Sortable(nowTicks);
        ByteSequence deadline = Sortable(nowTicks + expiration.SlidingTicks);
        TxnResult result;
        try
        {
            result = await client.Txn()
                .IfRevision(entryKey, stored.ModRevision).IfValue(deadlineKey, now, TxnOperator.Greater).IfValue(deadlineKey, deadline, TxnOperator.Less)
                .Put(deadlineKey, deadline, expiration.Ttl(nowTicks))
                .Else().Get(entryKey).Get(deadlineKey)
                .CommitAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (RaftStoreException e) when (e.Status == 507)
        {
            // A full or read-only store cannot extend the deadline, but the entry is good until then.
            StoreEntry? oldDeadline = await client.GetAsync(deadlineKey, cancellationToken).ConfigureAwait(false);
            return oldDeadline?.Value > now ? stored : null;
        }

        if (result.Succeeded)
        {
            await client.Leases.KeepAliveAsync(stored.Lease, cancellationToken).ConfigureAwait(false);
            return stored;
        }

        // The read is still a cache hit if the entry was replaced meanwhile, or if another reader has already extended the deadline.
        StoreEntry? current = result.Operations[0].Entry;
        return current?.ModRevision != stored.ModRevision || result.Operations[1].Entry?.Value > now ? current : null;
    }
}
