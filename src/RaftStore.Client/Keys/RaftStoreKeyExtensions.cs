using System.Runtime.CompilerServices;

namespace RaftStore.Client;

/// <summary>The TTL and the history of one key.</summary>
public static class RaftStoreKeyExtensions
{
    /// <summary>Reads how long a key or its lease has left, overestimated by up to a second.</summary>
    /// <returns>Null if the key is permanent or does not exist.</returns>
    public static async Task<TimeSpan?> GetTtlAsync(
        this IRaftStoreClient client,
        ByteSequence key,
        CancellationToken cancellationToken = default
    )
    {
        // If the lease has ended between the two reads, the key may have got another one.
        long ended = 0;
        while (
            await client.GetAsync(key, cancellationToken).ConfigureAwait(false) is { Lease: not 0 and var id }
            && id != ended
        )
        {
            if (await client.Leases.GetAsync(id, withKeys: false, cancellationToken).ConfigureAwait(false) is { } lease)
            {
                return lease.Remaining;
            }

            ended = id;
        }

        return null;
    }

    /// <summary>
    /// Gives a key a new TTL, and detaches it from its lease. The key is written again with its current value, so
    /// watchers see a put. A concurrent write is never undone.
    /// </summary>
    /// <param name="client">The client.</param>
    /// <param name="key">The key.</param>
    /// <param name="ttl">How long the key lives from now, at least a second; null makes it permanent.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>False if the key does not exist.</returns>
    public static async Task<bool> SetTtlAsync(
        this IRaftStoreClient client,
        ByteSequence key,
        TimeSpan? ttl,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(ttl ?? TimeSpan.MaxValue, TimeSpan.FromSeconds(1), nameof(ttl));
        while (await client.GetAsync(key, cancellationToken).ConfigureAwait(false) is { } entry)
        {
            PutOptions options = new() { Condition = WriteCondition.IfRevision(entry.ModRevision), Ttl = ttl };
            if (
                (ttl is null && entry.Lease == 0)
                || (await client.PutAsync(key, entry.Value, options, cancellationToken).ConfigureAwait(false)).Applied
            )
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>
    /// Lists a key's versions and deletions, newest first, as far back as the store keeps them. Each entry has its
    /// <see cref="StoreEntry.LastChange"/>. Each version costs one read when you reach it.
    /// </summary>
    public static async IAsyncEnumerable<KeyChange> GetHistoryAsync(
        this IRaftStoreClient client,
        ByteSequence key,
        [EnumeratorCancellation] CancellationToken cancellationToken = default
    )
    {
        async Task<StoreEntry?> ReadAsync(long at)
        {
            try
            {
                return await client
                    .GetAsync(key, new ReadOptions { Revision = at, WithLastChange = true }, cancellationToken)
                    .ConfigureAwait(false);
            }
            catch (RaftStoreException e) when (e.Code == RaftStoreErrorCode.Compacted)
            {
                return null;
            }
        }

        KeyRange range = KeyRange.Only(key);
        long revision = await client.GetRevisionAsync(cancellationToken).ConfigureAwait(false);
        LogOptions options = new() { Until = Moment.FromRevision(revision) };
        await foreach (
            RevisionSummary summary in client.History.LogAsync(range, options, cancellationToken).ConfigureAwait(false)
        )
        {
            KeyChangeKind kind = summary.Changes[^1].Kind;
            StoreEntry? entry =
                kind == KeyChangeKind.Put
                    ? await ReadAsync(summary.Revision).ConfigureAwait(false)
                    : new(key, default) { ModRevision = summary.Revision, LastChange = summary.Info };
            if (entry is null)
            {
                yield break;
            }

            yield return new KeyChange { Kind = kind, Entry = entry };
            revision = summary.Revision - 1;
        }

        // The log ends at the last compaction, but the store still has the version that was current then.
        if (await ReadAsync(revision).ConfigureAwait(false) is { } oldest)
        {
            yield return new KeyChange { Kind = KeyChangeKind.Put, Entry = oldest };
        }
    }
}
