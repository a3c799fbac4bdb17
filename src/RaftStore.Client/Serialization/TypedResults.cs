using System.Collections;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;

namespace RaftStore.Client;

/// <summary>A whole listing, with typed values.</summary>
/// <param name="Revision">
/// The revision of the listing. To see every later change, start a watch at the next revision.
/// </param>
/// <param name="Entries">The entries, in the requested order.</param>
public sealed record ListResult<T>(long Revision, IReadOnlyList<Entry<T>> Entries);

/// <summary>All changes of one revision that a watch reports, with typed values.</summary>
/// <param name="Revision">The revision that made these changes.</param>
/// <param name="Changes">The revision's changes, in the order of their operations.</param>
public sealed record WatchUpdate<T>(long Revision, IReadOnlyList<KeyChange<T>> Changes);

/// <summary>
/// One change of one key. Reading <see cref="Entry"/> or <see cref="Previous"/> throws the serializer's exception if
/// the value is bad.
/// </summary>
public sealed class KeyChange<T>
{
    private readonly KeyChange _change;
    private readonly EntryReader<T> _reader;

    internal KeyChange(KeyChange change, EntryReader<T> reader)
    {
        _change = change;
        _reader = reader;
    }

    /// <summary>What happened.</summary>
    public KeyChangeKind Kind => _change.Kind;

    /// <summary>The key. <c>ToString()</c> gives its text.</summary>
    public ByteSequence Key => _change.Entry.Key;

    /// <summary>The new entry; null if the key was deleted or has expired.</summary>
    public Entry<T>? Entry => Kind == KeyChangeKind.Put ? _reader.ReadOnce(_change.Entry) : null;

    /// <inheritdoc cref="KeyChange.Previous"/>
    public Entry<T>? Previous => _change.Previous is { } previous ? _reader.ReadOnce(previous) : null;
}

/// <summary>
/// A <see cref="StoreView"/> with typed values. Reading an entry throws the serializer's exception if its value is bad.
/// Consecutive views share the objects of unchanged keys, so do not modify them.
/// </summary>
[SuppressMessage(
    "Naming",
    "CA1710:Identifiers should have correct suffix",
    Justification = "It is a view of the store first, and a dictionary second."
)]
public sealed class StoreView<T> : IReadOnlyDictionary<ByteSequence, Entry<T>>
{
    private readonly StoreView _view;
    private readonly EntryReader<T> _reader;

    internal StoreView(StoreView view, EntryReader<T> reader)
    {
        _view = view;
        _reader = reader;
        Changes = reader.Wrap(view.Changes);
    }

    /// <inheritdoc cref="StoreView.Revision"/>
    public long Revision => _view.Revision;

    /// <inheritdoc cref="StoreView.Changes"/>
    public IReadOnlyList<KeyChange<T>> Changes { get; }

    /// <inheritdoc/>
    public int Count => _view.Count;

    /// <inheritdoc/>
    public IEnumerable<ByteSequence> Keys => _view.Keys;

    /// <inheritdoc/>
    public IEnumerable<Entry<T>> Values => _view.Values.Select(_reader.ReadOnce);

    /// <inheritdoc/>
    public Entry<T> this[ByteSequence key] => _reader.ReadOnce(_view[key]);

    /// <inheritdoc/>
    public bool ContainsKey(ByteSequence key) => _view.ContainsKey(key);

    /// <inheritdoc/>
    public bool TryGetValue(ByteSequence key, [MaybeNullWhen(false)] out Entry<T> value)
    {
        value = _view.TryGetValue(key, out StoreEntry? entry) ? _reader.ReadOnce(entry) : null;
        return value is not null;
    }

    /// <inheritdoc/>
    public IEnumerator<KeyValuePair<ByteSequence, Entry<T>>> GetEnumerator() =>
        Values.Select(entry => KeyValuePair.Create(entry.Key, entry)).GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();
}

/// <summary>Converts the entries of one typed call. Thread-safe.</summary>
internal sealed class EntryReader<T>(IRaftStoreClient client)
{
    private readonly RaftStoreSerializer _serializer = RaftStoreSerializer.Of(client);
    private readonly ConditionalWeakTable<StoreEntry, Entry<T>> _converted = [];

    public Entry<T> Read(StoreEntry entry) => entry.As<T>(_serializer);

    /// <summary>Returns the same result for as long as the entry is in use.</summary>
    public Entry<T> ReadOnce(StoreEntry entry) => _converted.GetValue(entry, Read);

    public KeyChange<T>[] Wrap(IReadOnlyList<KeyChange> changes) =>
        [.. changes.Select(change => new KeyChange<T>(change, this))];
}
