namespace RaftStore.Client;

/// <summary>Adds a prefix to the keys of requests, and removes it from the keys of results.</summary>
/// <remarks>The key that equals the prefix is outside the scope, because its name would be empty.</remarks>
internal sealed class KeyScope(string prefix)
{
    private readonly KeyRange _all = KeyRange.Prefix(prefix);

    public string Prefix => prefix;

    public string AddToName(string name)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        return prefix + name;
    }

    public ByteSequence AddToPrefix(ByteSequence inner) => (byte[])[.. _all.Start.Span, .. inner.Span];

    public ByteSequence Add(ByteSequence key) =>
        key.IsEmpty ? throw new ArgumentException("A key has at least one byte.", nameof(key)) : AddToPrefix(key);

    /// <summary>An open end of the range becomes that end of the scope.</summary>
    public KeyRange Add(KeyRange range)
    {
        if (range.IsOneKey)
        {
            return KeyRange.Only(Add(range.Start));
        }

        if (range.IsPrefix)
        {
            return KeyRange.Prefix(Add(range.Start));
        }

        // A single zero byte is the lowest key.
        return KeyRange.Between(
            Add(range.Start.IsEmpty ? "\0" : range.Start),
            range.End.IsEmpty ? _all.End : Add(range.End)
        );
    }

    public TransactionRequest Add(TransactionRequest request) =>
        new(
            request.Compare?.Select(AddToSelector).ToArray(),
            request.Success?.Select(Add).ToArray(),
            request.Failure?.Select(Add).ToArray()
        );

    public bool Contains(ByteSequence key) => key.Length > _all.Start.Length && key.Span.StartsWith(_all.Start.Span);

    /// <summary>Removes the prefix from a key of the scope. An empty sequence stays empty.</summary>
    public ByteSequence Remove(ByteSequence key) => key.Memory[Math.Min(_all.Start.Length, key.Length)..];

    public StoreEntry Remove(StoreEntry entry) => entry with { Key = Remove(entry.Key) };

    public StoreEntry? RemoveOrNull(StoreEntry? entry) => entry is null ? null : Remove(entry);

    public TxnResult Remove(TxnResult result) =>
        new()
        {
            Succeeded = result.Succeeded,
            Revision = result.Revision,
            Operations = [.. result.Operations.Select(Remove)],
        };

    public WatchUpdate Remove(WatchUpdate update) =>
        new() { Revision = update.Revision, Changes = [.. update.Changes.Select(Remove)] };

    private KeyChange Remove(KeyChange change) =>
        new()
        {
            Kind = change.Kind,
            Entry = Remove(change.Entry),
            Previous = RemoveOrNull(change.Previous),
        };

    private TxnOperationResult Remove(TxnOperationResult result) =>
        new()
        {
            Version = result.Version,
            Deleted = result.Deleted,
            Entries = [.. result.Entries.Select(Remove)],
            HasMore = result.HasMore,
            Nested = result.Nested is { } nested ? Remove(nested) : null,
        };

    private TransactionOperation Add(TransactionOperation operation) =>
        new(
            operation.Put is { } put ? put with { Key = Add(new ByteSequence(put.Key)).Memory } : null,
            operation.Delete is { } delete ? AddToSelector(delete) : null,
            operation.Get is { } get ? AddToSelector(get) : null,
            operation.Txn is { } nested ? Add(nested) : null
        );

    private T AddToSelector<T>(T selector)
        where T : KeySelector => Add(RangeOf(selector)).ApplyTo(selector);

    private static KeyRange RangeOf(KeySelector selector)
    {
        if (selector.Key is { } key)
        {
            return KeyRange.Only(key);
        }

        if (selector.Prefix is { } inner)
        {
            return KeyRange.Prefix(inner);
        }

        return KeyRange.Between(selector.Start.GetValueOrDefault(), selector.End.GetValueOrDefault());
    }
}
