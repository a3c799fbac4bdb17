using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace RaftStore.Client;

/// <summary>
/// Builds a transaction: conditions, the operations to run if all of them hold, and optionally <see cref="Else"/> with
/// the operations to run otherwise. The store applies the chosen branch's operations atomically, in one revision. All
/// conditions see the state before the transaction.
/// </summary>
/// <remarks>
/// Not thread-safe. A transaction has at most 16,384 conditions and as many operations per branch, and writes each key
/// at most once.
/// </remarks>
/// <example><c>await store.Txn().IfValue("stock", "1").Put("stock", "0").Put("orders/7",
/// "sold").Else().Get("stock").CommitAsync();</c></example>
public sealed class TxnBuilder
{
    // The HTTP API's names, in the order of TxnCompareTarget and TxnOperator.
    private static readonly string[] Fields = ["version", "createRevision", "modRevision"];
    private static readonly string[] Operators = ["=", "!=", "<", ">"];

    private readonly IRaftStoreClient _client;
    private readonly TxnBuilder _outermost;
    private readonly List<TransactionCompare> _conditions = [];
    private readonly List<TransactionOperation> _success = [];
    private readonly List<TransactionOperation> _failure = [];
    private bool _isElse;

    internal TxnBuilder(IRaftStoreClient client, TxnBuilder? outermost = null)
    {
        _client = client;
        _outermost = outermost ?? this;
    }

    /// <summary>The lock that must still be held; null for none.</summary>
    public Fence? Fence { get; private set; }

    /// <summary>The key given to <see cref="WithIdempotencyKey"/>; null for none.</summary>
    public string? IdempotencyKey { get; private set; }

    internal bool Writes { get; private set; }

    /// <summary>
    /// Makes the whole transaction fail with <see cref="RaftStoreErrorCode.FenceFailed"/> unless the lock is still
    /// held.
    /// </summary>
    /// <exception cref="InvalidOperationException">The transaction already has another fence.</exception>
    public TxnBuilder Fenced(ILockHandle held)
    {
        ArgumentNullException.ThrowIfNull(held);
        return Fenced(held.Fence);
    }

    /// <inheritdoc cref="Fenced(ILockHandle)"/>
    public TxnBuilder Fenced(Fence fence)
    {
        ArgumentNullException.ThrowIfNull(fence);
        if (_outermost.Fence is not null && _outermost.Fence != fence)
        {
            throw new InvalidOperationException("A transaction can have only one fence.");
        }

        _outermost.Fence = fence;
        return this;
    }

    /// <inheritdoc cref="PutOptions.IdempotencyKey" path="/summary"/>
    /// <exception cref="InvalidOperationException">The transaction already has a different idempotency key.</exception>
    public TxnBuilder WithIdempotencyKey(string key)
    {
        ArgumentNullException.ThrowIfNull(key);
        if (_outermost.IdempotencyKey is not null && _outermost.IdempotencyKey != key)
        {
            throw new InvalidOperationException("A transaction can have only one idempotency key.");
        }

        _outermost.IdempotencyKey = key;
        return this;
    }

    /// <summary>Requires that the key does not exist.</summary>
    public TxnBuilder IfAbsent(ByteSequence key) => IfAbsent(KeyRange.Only(key));

    /// <summary>Requires that the range has no keys.</summary>
    public TxnBuilder IfAbsent(KeyRange range) =>
        If(range, "exists", TxnOperator.Equal, false, ApiJson.Default.Boolean);

    /// <summary>Requires that the key exists.</summary>
    public TxnBuilder IfExists(ByteSequence key) =>
        If(KeyRange.Only(key), "exists", TxnOperator.Equal, true, ApiJson.Default.Boolean);

    /// <summary>
    /// Requires that the key's mod revision is <paramref name="modRevision"/>; pass 0 to require that the key does not
    /// exist.
    /// </summary>
    public TxnBuilder IfRevision(ByteSequence key, long modRevision) =>
        If(KeyRange.Only(key), TxnCompareTarget.ModRevision, TxnOperator.Equal, modRevision);

    /// <summary>
    /// Compares the key's value, in byte order. If the key does not exist, a value comparison is always false.
    /// </summary>
    public TxnBuilder IfValue(ByteSequence key, ByteSequence value, TxnOperator how = TxnOperator.Equal) =>
        If(KeyRange.Only(key), "value", how, value.Memory, ApiJson.Default.ReadOnlyMemoryByte);

    /// <summary>
    /// Requires that the key holds exactly the bytes that the client's serializer writes for this value.
    /// </summary>
    public TxnBuilder IfValue<T>(ByteSequence key, T value) =>
        IfValue(key, RaftStoreSerializer.Of(_client).Serialize(value), TxnOperator.Equal);

    /// <summary>
    /// Requires that no key of the range was added, changed or deleted after a revision. This is false if the history
    /// no longer has that revision.
    /// </summary>
    public TxnBuilder IfUnchangedSince(KeyRange range, long revision) =>
        If(range, "unchangedSince", TxnOperator.Equal, revision, ApiJson.Default.Int64);

    /// <summary>Requires that the key has this lease; 0 means that it has none.</summary>
    public TxnBuilder IfLease(ByteSequence key, long lease) =>
        If(
            KeyRange.Only(key),
            "lease",
            TxnOperator.Equal,
            lease.ToString(CultureInfo.InvariantCulture),
            ApiJson.Default.String
        );

    /// <summary>
    /// Compares a numeric field of the key, such as its version. If the key does not exist, the comparison uses 0 as
    /// the field's value.
    /// </summary>
    public TxnBuilder If(ByteSequence key, TxnCompareTarget field, TxnOperator how, long number) =>
        If(KeyRange.Only(key), field, how, number);

    /// <summary>
    /// Compares a numeric field of every key in a range. If the range has no keys, the comparison uses 0 as the field's
    /// value.
    /// </summary>
    public TxnBuilder If(KeyRange range, TxnCompareTarget field, TxnOperator how, long number) =>
        If(range, Fields[(int)field], how, number, ApiJson.Default.Int64);

    /// <summary>Begins the branch that runs if a condition does not hold.</summary>
    /// <exception cref="InvalidOperationException">The transaction already has an <c>Else</c> branch.</exception>
    public TxnBuilder Else()
    {
        if (_isElse)
        {
            throw new InvalidOperationException("A transaction can have only one Else.");
        }

        _isElse = true;
        return this;
    }

    /// <summary>Writes a key. Without a TTL or a lease, the key becomes permanent.</summary>
    /// <param name="key">The key.</param>
    /// <param name="value">The value.</param>
    /// <param name="ttl">How long the key lives, at least a second. A put cannot have both a TTL and a lease.</param>
    /// <param name="lease">The id of the key's lease; null or 0 for none.</param>
    /// <param name="withPrevious">Whether to return the replaced entry.</param>
    public TxnBuilder Put(
        ByteSequence key,
        ByteSequence value,
        TimeSpan? ttl = null,
        long? lease = null,
        bool withPrevious = false
    ) =>
        Add(
            new(
                Put: new(
                    key.Memory,
                    value.Memory,
                    withPrevious,
                    ttl is { } time ? ApiDuration.Format(time) : null,
                    lease is { } id and not 0 ? id.ToString(CultureInfo.InvariantCulture) : null
                )
            ),
            writes: true
        );

    /// <summary>Writes a key with a value that the client's serializer converts; see the other overload.</summary>
    public TxnBuilder Put<T>(
        ByteSequence key,
        T value,
        TimeSpan? ttl = null,
        long? lease = null,
        bool withPrevious = false
    ) => Put(key, RaftStoreSerializer.Of(_client).Serialize(value), ttl, lease, withPrevious);

    /// <summary>Writes a key with a JSON value; see the other overload.</summary>
    public TxnBuilder Put<T>(
        ByteSequence key,
        T value,
        JsonTypeInfo<T> type,
        TimeSpan? ttl = null,
        long? lease = null
    ) => Put(key, JsonSerializer.SerializeToUtf8Bytes(value, type), ttl, lease);

    /// <summary>Deletes a key, and optionally returns the deleted entry.</summary>
    public TxnBuilder Delete(ByteSequence key, bool withPrevious = false) => Delete(KeyRange.Only(key), withPrevious);

    /// <summary>Deletes every key of a range, and optionally returns the deleted entries.</summary>
    /// <exception cref="ArgumentException">The range is <see cref="KeyRange.All"/>.</exception>
    public TxnBuilder Delete(KeyRange range, bool withPrevious = false) =>
        Add(new(Delete: range.ForDeletion(nameof(range)).ApplyTo(new DeleteOperation(withPrevious))), writes: true);

    /// <summary>Reads a key. The read sees the writes of earlier operations.</summary>
    public TxnBuilder Get(ByteSequence key) => Get(KeyRange.Only(key));

    /// <summary>
    /// Reads a range, or its first <paramref name="limit"/> keys. The read sees the writes of earlier operations.
    /// </summary>
    public TxnBuilder Get(KeyRange range, int? limit = null) =>
        Add(new(Get: range.ApplyTo(new GetOperation(limit))), writes: false);

    /// <summary>
    /// Runs a nested transaction. A fence or an idempotency key set on the nested transaction applies to the outermost
    /// transaction.
    /// </summary>
    public TxnBuilder Nested(Action<TxnBuilder> build)
    {
        ArgumentNullException.ThrowIfNull(build);
        TxnBuilder nested = new(_client, _outermost);
        build(nested);

        // The nested builder has already reported its writes to the outermost one.
        return Add(new(Txn: nested.ToRequest()), writes: false);
    }

    /// <summary>
    /// Runs the transaction. When the call completes, the transaction's writes are on disk on a majority of the nodes.
    /// </summary>
    /// <returns>
    /// The result. If a condition did not hold, <see cref="TxnResult.Succeeded"/> is false; this does not throw.
    /// </returns>
    /// <exception cref="InvalidOperationException">
    /// This transaction is nested; only the outermost transaction can be committed.
    /// </exception>
    public Task<TxnResult> CommitAsync(CancellationToken cancellationToken = default) =>
        _outermost == this
            ? _client.CommitAsync(this, cancellationToken)
            : throw new InvalidOperationException("Commit the outermost transaction, not a nested one.");

    /// <summary>
    /// The conditions and operations in the form of the HTTP API. In tests, a fake client can call this method to
    /// inspect the transaction.
    /// </summary>
    public TransactionRequest ToRequest() => new(_conditions, _success, _failure);

    /// <summary>Copies this transaction for another client, with other keys.</summary>
    internal TxnBuilder With(IRaftStoreClient client, TransactionRequest request)
    {
        TxnBuilder copy = new(client)
        {
            Fence = Fence,
            IdempotencyKey = IdempotencyKey,
            Writes = Writes,
        };
        copy._conditions.AddRange(request.Compare ?? []);
        copy._success.AddRange(request.Success ?? []);
        copy._failure.AddRange(request.Failure ?? []);
        return copy;
    }

    private TxnBuilder If<T>(KeyRange range, string target, TxnOperator how, T value, JsonTypeInfo<T> type)
    {
        if (_isElse)
        {
            throw new InvalidOperationException(
                "Add conditions before Else. For conditions within a branch, use Nested."
            );
        }

        _conditions.Add(
            range.ApplyTo(
                new TransactionCompare(target, Operators[(int)how], JsonSerializer.SerializeToElement(value, type))
            )
        );
        return this;
    }

    private TxnBuilder Add(TransactionOperation operation, bool writes)
    {
        (_isElse ? _failure : _success).Add(operation);
        _outermost.Writes |= writes;
        return this;
    }
}

/// <summary>A numeric field of a key, for use in a condition.</summary>
public enum TxnCompareTarget
{
    /// <summary>How many times the key was written since it was created.</summary>
    Version,

    /// <summary>The revision that created the key.</summary>
    CreateRevision,

    /// <summary>The revision that last changed the key.</summary>
    ModRevision,
}

/// <summary>How a condition compares the stored value with the given one.</summary>
public enum TxnOperator
{
    /// <summary>The stored value equals the given one.</summary>
    Equal,

    /// <summary>The stored value differs from the given one.</summary>
    NotEqual,

    /// <summary>The stored value is less than the given one.</summary>
    Less,

    /// <summary>The stored value is greater than the given one.</summary>
    Greater,
}
