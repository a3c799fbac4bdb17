namespace RaftStore.Client;

/// <summary>
/// Calls with typed values, which <see cref="IRaftStoreClient.Serializer"/> converts. Each behaves like the untyped
/// call of the same name. If a value cannot be converted, the serializer's exception is thrown.
/// </summary>
public static class RaftStoreTypedExtensions
{
    /// <summary>Reads one key; null if it does not exist.</summary>
    public static Task<Entry<T>?> GetAsync<T>(
        this IRaftStoreClient client,
        ByteSequence key,
        CancellationToken cancellationToken = default
    ) => client.GetAsync<T>(key, options: null, cancellationToken);

    /// <summary>Reads one key; null if it does not exist.</summary>
    public static async Task<Entry<T>?> GetAsync<T>(
        this IRaftStoreClient client,
        ByteSequence key,
        ReadOptions? options,
        CancellationToken cancellationToken = default
    ) =>
        (await client.GetAsync(key, options, cancellationToken).ConfigureAwait(false))?.As<T>(
            RaftStoreSerializer.Of(client)
        );

    /// <summary>Writes one key. The key becomes permanent.</summary>
    public static Task<PutResult> PutAsync<T>(
        this IRaftStoreClient client,
        ByteSequence key,
        T value,
        CancellationToken cancellationToken = default
    ) => client.PutAsync(key, RaftStoreSerializer.Of(client).Serialize(value), options: null, cancellationToken);

    /// <summary>Writes one key that is deleted after <paramref name="ttl"/>, at least a second.</summary>
    public static Task<PutResult> PutAsync<T>(
        this IRaftStoreClient client,
        ByteSequence key,
        T value,
        TimeSpan ttl,
        CancellationToken cancellationToken = default
    ) =>
        client.PutAsync(
            key,
            RaftStoreSerializer.Of(client).Serialize(value),
            new PutOptions { Ttl = ttl },
            cancellationToken
        );

    /// <summary>Writes one key.</summary>
    public static Task<PutResult> PutAsync<T>(
        this IRaftStoreClient client,
        ByteSequence key,
        T value,
        PutOptions? options,
        CancellationToken cancellationToken = default
    ) => client.PutAsync(key, RaftStoreSerializer.Of(client).Serialize(value), options, cancellationToken);

    /// <summary>
    /// Changes a value atomically, and keeps the key's lease or remaining TTL. Retries after a conflict until it
    /// succeeds or is cancelled.
    /// </summary>
    /// <param name="client">The client.</param>
    /// <param name="key">The key.</param>
    /// <param name="update">
    /// Computes the new value from the current one, which is <c>default</c> for a missing key. May run several times.
    /// </param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>The entry that was written.</returns>
    public static Task<Entry<T>> UpdateAsync<T>(
        this IRaftStoreClient client,
        ByteSequence key,
        Func<T?, T> update,
        CancellationToken cancellationToken = default
    ) => client.UpdateAsync(key, update, fence: null, cancellationToken);

    /// <summary>
    /// Changes a value atomically, like the other overload, and only while the lock of <paramref name="fence"/> is
    /// held.
    /// </summary>
    public static async Task<Entry<T>> UpdateAsync<T>(
        this IRaftStoreClient client,
        ByteSequence key,
        Func<T?, T> update,
        Fence? fence,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(update);
        RaftStoreSerializer serializer = RaftStoreSerializer.Of(client);
        T value = default!;
        StoreEntry written = await KeyUpdater
            .UpdateAsync(client, key, Update, fence, cancellationToken)
            .ConfigureAwait(false);
        return written.With(value);

        ByteSequence Update(StoreEntry? old)
        {
            value = update(old is null ? default : old.As<T>(serializer).Value);
            return serializer.Serialize(value);
        }
    }

    /// <summary>Reads all keys with a prefix into memory, as of one revision.</summary>
    public static Task<ListResult<T>> ListAsync<T>(
        this IRaftStoreClient client,
        ByteSequence prefix,
        CancellationToken cancellationToken = default
    ) => client.ListAsync<T>(KeyRange.Prefix(prefix), options: null, cancellationToken);

    /// <summary>Reads a range into memory, as of one revision.</summary>
    public static Task<ListResult<T>> ListAsync<T>(
        this IRaftStoreClient client,
        KeyRange range,
        CancellationToken cancellationToken = default
    ) => client.ListAsync<T>(range, options: null, cancellationToken);

    /// <summary>Reads a range into memory, as of one revision.</summary>
    /// <exception cref="ArgumentException">The options ask for keys only.</exception>
    public static async Task<ListResult<T>> ListAsync<T>(
        this IRaftStoreClient client,
        KeyRange range,
        ListOptions? options,
        CancellationToken cancellationToken = default
    )
    {
        RequireValues(options?.KeysOnly, nameof(options));
        ListResult listing = await client.ListAsync(range, options, cancellationToken).ConfigureAwait(false);
        return new ListResult<T>(listing.Revision, [.. listing.Entries.Select(new EntryReader<T>(client).Read)]);
    }

    /// <summary>
    /// Watches one key; see <see cref="IRaftStoreClient.WatchAsync"/>. For a prefix, pass
    /// <see cref="KeyRange.Prefix"/>.
    /// </summary>
    public static IAsyncEnumerable<WatchUpdate<T>> WatchAsync<T>(
        this IRaftStoreClient client,
        ByteSequence key,
        CancellationToken cancellationToken = default
    ) => client.WatchAsync<T>(KeyRange.Only(key), options: null, cancellationToken);

    /// <summary>Watches a range; see <see cref="IRaftStoreClient.WatchAsync"/>.</summary>
    public static IAsyncEnumerable<WatchUpdate<T>> WatchAsync<T>(
        this IRaftStoreClient client,
        KeyRange range,
        CancellationToken cancellationToken = default
    ) => client.WatchAsync<T>(range, options: null, cancellationToken);

    /// <summary>
    /// Watches a range; see <see cref="IRaftStoreClient.WatchAsync"/>. A value is converted when you read it, so a bad
    /// value does not end the watch.
    /// </summary>
    /// <exception cref="ArgumentException">The options ask for keys only.</exception>
    public static IAsyncEnumerable<WatchUpdate<T>> WatchAsync<T>(
        this IRaftStoreClient client,
        KeyRange range,
        WatchOptions? options,
        CancellationToken cancellationToken = default
    )
    {
        RequireValues(options?.KeysOnly, nameof(options));
        EntryReader<T> reader = new(client);
        return client
            .WatchAsync(range, options, cancellationToken)
            .MapAsync(
                update => new WatchUpdate<T>(update.Revision, reader.Wrap(update.Changes)),
                CancellationToken.None
            );
    }

    /// <summary>
    /// Returns the keys with a prefix as they are now, and again after each revision that changes them.
    /// </summary>
    public static IAsyncEnumerable<StoreView<T>> FollowAsync<T>(
        this IRaftStoreClient client,
        ByteSequence prefix,
        CancellationToken cancellationToken = default
    ) => client.FollowAsync<T>(KeyRange.Prefix(prefix), cancellationToken);

    /// <summary>
    /// Returns the keys of a range as they are now, and again after each revision that changes them. A value is
    /// converted when you first read it, so a bad value does not end the enumeration.
    /// </summary>
    public static IAsyncEnumerable<StoreView<T>> FollowAsync<T>(
        this IRaftStoreClient client,
        KeyRange range,
        CancellationToken cancellationToken = default
    )
    {
        EntryReader<T> reader = new(client);
        return client
            .FollowAsync(range, cancellationToken)
            .MapAsync(view => new StoreView<T>(view, reader), CancellationToken.None);
    }

    private static void RequireValues(bool? keysOnly, string parameter)
    {
        if (keysOnly is true)
        {
            throw new ArgumentException("KeysOnly leaves out the values. Use the call without a type.", parameter);
        }
    }
}
