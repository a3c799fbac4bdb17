using System.Text;

namespace RaftStore.Client;

/// <summary>One step of a <see cref="Transaction"/>.</summary>
public sealed class Operation
{
    private Operation(TransactionOperation request, bool onlyReads = false)
    {
        Request = request;
        OnlyReads = onlyReads;
    }

    internal TransactionOperation Request { get; }

    internal bool OnlyReads { get; }

    /// <summary>Writes a key.</summary>
    public static Operation Put(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, bool withPrevious = false) =>
        new(new(Put: new PutOperation(key, value, withPrevious)));

    /// <summary>Writes a key.</summary>
    public static Operation Put(string key, string value, bool withPrevious = false) =>
        Put(Encoding.UTF8.GetBytes(key), Encoding.UTF8.GetBytes(value), withPrevious);

    /// <summary>Deletes a key.</summary>
    public static Operation Delete(ReadOnlyMemory<byte> key, bool withPrevious = false) => new(new(Delete: new DeleteOperation(withPrevious) { Key = key }));

    /// <summary>Deletes a key.</summary>
    public static Operation Delete(string key, bool withPrevious = false) => Delete(Encoding.UTF8.GetBytes(key), withPrevious);

    /// <summary>Deletes every key of a range.</summary>
    /// <exception cref="ArgumentException">The range is <see cref="KeyRange.All"/>.</exception>
    public static Operation Delete(KeyRange range, bool withPrevious = false) => range.IsEverything
        ? throw new ArgumentException("A range deletion needs a prefix, a start or an end.", nameof(range))
        : new(new(Delete: range.ApplyTo(new DeleteOperation(withPrevious))));

    /// <summary>Reads a key. The read sees the writes of earlier operations in the transaction.</summary>
    public static Operation Get(ReadOnlyMemory<byte> key) => new(new(Get: new GetOperation { Key = key }), onlyReads: true);

    /// <summary>Reads a key. The read sees the writes of earlier operations in the transaction.</summary>
    public static Operation Get(string key) => Get(Encoding.UTF8.GetBytes(key));

    /// <summary>Reads a range. The read sees the writes of earlier operations in the transaction.</summary>
    /// <param name="range">The keys to read.</param>
    /// <param name="limit">The maximum number of items to return; null for all. The cluster's setting <c>rangeKeysMax</c> still applies.</param>
    public static Operation Get(KeyRange range, int? limit = null) => new(new(Get: range.ApplyTo(new GetOperation(limit))), onlyReads: true);

    /// <summary>Runs a nested transaction. Nested comparisons are evaluated against the state before the outermost transaction.</summary>
    public static Operation Transact(Transaction nested)
    {
        ArgumentNullException.ThrowIfNull(nested);
        return new(new(Txn: nested.ToRequest()), nested.OnlyReads);
    }
}
