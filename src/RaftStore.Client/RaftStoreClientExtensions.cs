using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace RaftStore.Client;

/// <summary>
/// Conveniences for <see cref="IRaftStoreClient"/>. These methods use only the interface, so they also work with a fake
/// client.
/// </summary>
public static class RaftStoreClientExtensions
{
    /// <summary>Reads one key; null if it does not exist.</summary>
    public static Task<StoreEntry?> GetAsync(
        this IRaftStoreClient client,
        ByteSequence key,
        CancellationToken cancellationToken
    ) => client.GetAsync(key, options: null, cancellationToken);

    /// <summary>Reads one key's value as UTF-8 text; null if the key does not exist.</summary>
    public static async Task<string?> GetStringAsync(
        this IRaftStoreClient client,
        ByteSequence key,
        CancellationToken cancellationToken = default
    ) => (await client.GetAsync(key, options: null, cancellationToken).ConfigureAwait(false))?.Value.ToString();

    /// <summary>Reads one key with a JSON value; null if it does not exist.</summary>
    /// <exception cref="JsonException">The value is not JSON of that type.</exception>
    public static Task<Entry<T>?> GetAsync<T>(
        this IRaftStoreClient client,
        ByteSequence key,
        JsonTypeInfo<T> type,
        CancellationToken cancellationToken = default
    ) => client.GetAsync(key, type, options: null, cancellationToken);

    /// <summary>Reads one key with a JSON value; null if it does not exist.</summary>
    /// <exception cref="JsonException">The value is not JSON of that type.</exception>
    public static async Task<Entry<T>?> GetAsync<T>(
        this IRaftStoreClient client,
        ByteSequence key,
        JsonTypeInfo<T> type,
        ReadOptions? options,
        CancellationToken cancellationToken = default
    ) => (await client.GetAsync(key, options, cancellationToken).ConfigureAwait(false))?.As(type);

    /// <summary>Writes one key without a lease or TTL.</summary>
    public static Task<PutResult> PutAsync(
        this IRaftStoreClient client,
        ByteSequence key,
        ByteSequence value,
        CancellationToken cancellationToken
    ) => client.PutAsync(key, value, options: null, cancellationToken);

    /// <summary>Writes one key that is deleted after <paramref name="ttl"/>, at least a second.</summary>
    public static Task<PutResult> PutAsync(
        this IRaftStoreClient client,
        ByteSequence key,
        ByteSequence value,
        TimeSpan ttl,
        CancellationToken cancellationToken = default
    ) => client.PutAsync(key, value, new PutOptions { Ttl = ttl }, cancellationToken);

    /// <summary>Writes one key with a JSON value. The key becomes permanent.</summary>
    public static Task<PutResult> PutAsync<T>(
        this IRaftStoreClient client,
        ByteSequence key,
        T value,
        JsonTypeInfo<T> type,
        CancellationToken cancellationToken = default
    ) => client.PutAsync(key, value, type, options: null, cancellationToken);

    /// <summary>Writes one key with a JSON value.</summary>
    public static Task<PutResult> PutAsync<T>(
        this IRaftStoreClient client,
        ByteSequence key,
        T value,
        JsonTypeInfo<T> type,
        PutOptions? options,
        CancellationToken cancellationToken = default
    ) => client.PutAsync(key, JsonSerializer.SerializeToUtf8Bytes(value, type), options, cancellationToken);

    /// <summary>Deletes one key. Deleting a missing key succeeds, with 0 deleted.</summary>
    public static Task<DeleteResult> DeleteAsync(
        this IRaftStoreClient client,
        ByteSequence key,
        CancellationToken cancellationToken
    ) => client.DeleteAsync(key, options: null, cancellationToken);

    /// <summary>Deletes every key of a range in one revision.</summary>
    public static Task<DeleteResult> DeleteRangeAsync(
        this IRaftStoreClient client,
        KeyRange range,
        CancellationToken cancellationToken
    ) => client.DeleteRangeAsync(range, options: null, cancellationToken);

    /// <summary>
    /// Changes a JSON value atomically: reads the key, and writes the result of <paramref name="update"/> unless the
    /// key has changed meanwhile. Retries after a conflict until it succeeds or is cancelled. An update preserves the
    /// key's lease or remaining TTL.
    /// </summary>
    /// <param name="client">The client.</param>
    /// <param name="key">The key.</param>
    /// <param name="type">The value's type.</param>
    /// <param name="update">
    /// Computes the new value from the current value. If the key does not exist, the function receives <c>default</c>.
    /// The function may run several times, so it must have no side effects.
    /// </param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>The entry that was written.</returns>
    public static Task<Entry<T>> UpdateAsync<T>(
        this IRaftStoreClient client,
        ByteSequence key,
        JsonTypeInfo<T> type,
        Func<T?, T> update,
        CancellationToken cancellationToken = default
    ) => client.UpdateAsync(key, type, update, fence: null, cancellationToken);

    /// <summary>
    /// Changes a JSON value atomically, like the other overload, and only while the lock of <paramref name="fence"/> is
    /// held.
    /// </summary>
    public static async Task<Entry<T>> UpdateAsync<T>(
        this IRaftStoreClient client,
        ByteSequence key,
        JsonTypeInfo<T> type,
        Func<T?, T> update,
        Fence? fence,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(update);
        T value = default!;
        StoreEntry written = await KeyUpdater
            .UpdateAsync(client, key, Update, fence, cancellationToken)
            .ConfigureAwait(false);
        return written.With(value);

        ByteSequence Update(StoreEntry? old)
        {
            value = update(old is null ? default : old.As(type).Value);
            return JsonSerializer.SerializeToUtf8Bytes(value, type);
        }
    }

    /// <summary>
    /// Changes a text or binary value atomically, like the JSON overload. The <paramref name="update"/> function
    /// receives null if the key does not exist.
    /// </summary>
    public static Task<StoreEntry> UpdateAsync(
        this IRaftStoreClient client,
        ByteSequence key,
        Func<StoreEntry?, ByteSequence> update,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(update);
        return KeyUpdater.UpdateAsync(client, key, update, fence: null, cancellationToken);
    }

    /// <summary>Adds 1 to a number; see <see cref="IRaftStoreClient.IncrementAsync"/>.</summary>
    public static Task<long> IncrementAsync(
        this IRaftStoreClient client,
        ByteSequence key,
        CancellationToken cancellationToken
    ) => client.IncrementAsync(key, 1, options: null, cancellationToken);

    /// <summary>Adds to a number; see <see cref="IRaftStoreClient.IncrementAsync"/>.</summary>
    public static Task<long> IncrementAsync(
        this IRaftStoreClient client,
        ByteSequence key,
        long amount,
        CancellationToken cancellationToken
    ) => client.IncrementAsync(key, amount, options: null, cancellationToken);

    /// <summary>
    /// Returns a client that adds a prefix to every key, lock name and election name, and removes it from results. No
    /// key or range reaches beyond the prefix. The result is cheap, and shares this client's connections. Disposing of
    /// it does nothing.
    /// </summary>
    /// <remarks>
    /// Leases, revisions and idempotency keys belong to the whole cluster, and a <see cref="Fence"/> has its lock's
    /// full name. A prefix does not replace permissions.
    /// </remarks>
    /// <param name="client">The client, which may have a prefix already.</param>
    /// <param name="prefix">
    /// The prefix. End it with a separator, because <c>shop1</c> also covers the keys of <c>shop10</c>.
    /// </param>
    /// <exception cref="ArgumentException">The prefix is empty.</exception>
    public static IRaftStoreClient WithPrefix(this IRaftStoreClient client, string prefix)
    {
        ArgumentNullException.ThrowIfNull(client);
        ArgumentException.ThrowIfNullOrEmpty(prefix);
        return client is ScopedClient outer
            ? new ScopedClient(outer.Parent, new(outer.Scope.Prefix + prefix))
            : new ScopedClient(client, new(prefix));
    }

    /// <summary>
    /// Returns a view of the client whose writes say why they were made. The history shows the message beside the
    /// author. The view is cheap, shares the client's connections, raises no events, and need not be disposed of.
    /// </summary>
    /// <remarks>It covers every write of keys, transactions, reverts and revocations, but not locks.</remarks>
    /// <param name="client">The client. A fake one is returned as it is.</param>
    /// <param name="message">At most 256 bytes in UTF-8, such as a commit id; null for none.</param>
    public static IRaftStoreClient WithMessage(this IRaftStoreClient client, string? message) =>
        client switch
        {
            RaftStoreClient plain => plain.WithMessage(message),
            ScopedClient scoped => new ScopedClient(scoped.Parent.WithMessage(message), scoped.Scope),
            _ => client,
        };

    /// <summary>Begins a transaction.</summary>
    public static TxnBuilder Txn(this IRaftStoreClient client) => new(client);

    /// <summary>Reads all keys with a prefix into memory, as of one revision.</summary>
    public static Task<ListResult> ListAsync(
        this IRaftStoreClient client,
        ByteSequence prefix,
        CancellationToken cancellationToken = default
    ) => client.ListAsync(KeyRange.Prefix(prefix), options: null, cancellationToken);

    /// <summary>Reads a range into memory, as of one revision.</summary>
    public static Task<ListResult> ListAsync(
        this IRaftStoreClient client,
        KeyRange range,
        CancellationToken cancellationToken = default
    ) => client.ListAsync(range, options: null, cancellationToken);

    /// <summary>
    /// Reads a range into memory, as of one revision. For a large range, use
    /// <see cref="IRaftStoreClient.ListPagesAsync"/>.
    /// </summary>
    public static async Task<ListResult> ListAsync(
        this IRaftStoreClient client,
        KeyRange range,
        ListOptions? options,
        CancellationToken cancellationToken = default
    )
    {
        long revision = 0;
        List<StoreEntry> entries = [];
        await foreach (ListPage page in client.ListPagesAsync(range, options, cancellationToken).ConfigureAwait(false))
        {
            revision = page.Revision;
            entries.AddRange(page.Entries);
        }

        return new ListResult(revision, entries);
    }

    /// <summary>Counts the keys of a range.</summary>
    public static Task<long> CountAsync(
        this IRaftStoreClient client,
        KeyRange range,
        CancellationToken cancellationToken
    ) => client.CountAsync(range, options: null, cancellationToken);

    /// <summary>Watches a range; see <see cref="IRaftStoreClient.WatchAsync"/>.</summary>
    public static IAsyncEnumerable<WatchUpdate> WatchAsync(
        this IRaftStoreClient client,
        KeyRange range,
        CancellationToken cancellationToken
    ) => client.WatchAsync(range, options: null, cancellationToken);

    /// <summary>
    /// Watches one key; see <see cref="IRaftStoreClient.WatchAsync"/>. For a prefix, pass
    /// <see cref="KeyRange.Prefix"/>.
    /// </summary>
    public static IAsyncEnumerable<WatchUpdate> WatchAsync(
        this IRaftStoreClient client,
        ByteSequence key,
        CancellationToken cancellationToken = default
    ) => client.WatchAsync(KeyRange.Only(key), options: null, cancellationToken);

    /// <summary>
    /// Watches one key; see <see cref="IRaftStoreClient.WatchAsync"/>. For a prefix, pass
    /// <see cref="KeyRange.Prefix"/>.
    /// </summary>
    public static IAsyncEnumerable<WatchUpdate> WatchAsync(
        this IRaftStoreClient client,
        ByteSequence key,
        WatchOptions? options,
        CancellationToken cancellationToken = default
    ) => client.WatchAsync(KeyRange.Only(key), options, cancellationToken);

    /// <summary>
    /// Returns the keys with a prefix as they are now, and again after each revision that changes them. A view never
    /// shows half a transaction. Once the first view has been returned, the enumeration survives cluster outages. If
    /// the missed changes have been compacted, the next view shows the current state.
    /// </summary>
    /// <exception cref="RaftStoreException">
    /// The initial read of the keys failed, or the client has lost permission to read them.
    /// </exception>
    public static IAsyncEnumerable<StoreView> FollowAsync(
        this IRaftStoreClient client,
        ByteSequence prefix,
        CancellationToken cancellationToken = default
    ) => client.FollowAsync(KeyRange.Prefix(prefix), cancellationToken);

    /// <summary>Returns the keys of a range as they are now, and again after each revision that changes them.</summary>
    public static IAsyncEnumerable<StoreView> FollowAsync(
        this IRaftStoreClient client,
        KeyRange range,
        CancellationToken cancellationToken = default
    ) => StoreView.FollowAsync(client, range, cancellationToken);

    /// <summary>
    /// Waits indefinitely for a lock, even if the cluster is down. The lock is held until the result is disposed of.
    /// </summary>
    public static Task<ILockHandle> AcquireAsync(
        this ILockClient locks,
        string name,
        CancellationToken cancellationToken = default
    ) => locks.AcquireAsync(name, options: null, cancellationToken);

    /// <summary>
    /// Waits indefinitely for a lock, even if the cluster is down. The lock is held until the result is disposed of.
    /// </summary>
    public static async Task<ILockHandle> AcquireAsync(
        this ILockClient locks,
        string name,
        LockOptions? options,
        CancellationToken cancellationToken = default
    ) =>
        (
            await locks
                .TryAcquireAsync(name, Timeout.InfiniteTimeSpan, options, cancellationToken)
                .ConfigureAwait(false)
        )!;

    /// <summary>Acquires a lock if it is free; otherwise returns null at once.</summary>
    public static Task<ILockHandle?> TryAcquireAsync(
        this ILockClient locks,
        string name,
        CancellationToken cancellationToken = default
    ) => locks.TryAcquireAsync(name, TimeSpan.Zero, options: null, cancellationToken);

    /// <summary>Acquires a lock if it is free; otherwise returns null at once.</summary>
    public static Task<ILockHandle?> TryAcquireAsync(
        this ILockClient locks,
        string name,
        LockOptions? options,
        CancellationToken cancellationToken = default
    ) => locks.TryAcquireAsync(name, TimeSpan.Zero, options, cancellationToken);

    /// <summary>Acquires a lock, or returns null after <paramref name="wait"/>.</summary>
    public static Task<ILockHandle?> TryAcquireAsync(
        this ILockClient locks,
        string name,
        TimeSpan wait,
        CancellationToken cancellationToken
    ) => locks.TryAcquireAsync(name, wait, options: null, cancellationToken);

    /// <summary>Creates a lease that the caller must renew.</summary>
    public static Task<LeaseStatus> GrantAsync(
        this ILeaseClient leases,
        TimeSpan ttl,
        CancellationToken cancellationToken
    ) => leases.GrantAsync(ttl, id: null, cancellationToken);

    /// <summary>Waits until this process is the leader; see <see cref="IElectionClient.CampaignAsync"/>.</summary>
    public static Task<ILeadership> CampaignAsync(
        this IElectionClient elections,
        string name,
        ByteSequence value,
        CancellationToken cancellationToken
    ) => elections.CampaignAsync(name, value, options: null, cancellationToken);

    /// <summary>
    /// Whether the write that threw this exception may have changed the store. If an exception does not implement
    /// <see cref="IRaftStoreFailure"/> (for example <see cref="ArgumentException"/>), nothing was sent.
    /// </summary>
    public static bool MayHaveBeenApplied(this Exception exception) =>
        exception is IRaftStoreFailure { Outcome: not WriteOutcome.NotApplied };
}
