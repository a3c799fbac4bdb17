namespace RaftStore.Client;

/// <summary>A range of keys in byte order.</summary>
public readonly record struct KeyRange
{
    private readonly RangeKind _kind;

    private KeyRange(RangeKind kind, ByteSequence start, ByteSequence end)
    {
        _kind = kind;
        Start = start;
        End = end;
    }

    private enum RangeKind
    {
        Bounds,
        Prefix,
        Key,
    }

    /// <summary>The range of all keys. To prevent accidents, this range cannot be deleted.</summary>
    public static KeyRange All => default;

    /// <summary>The lowest key of the range; empty for no limit.</summary>
    public ByteSequence Start { get; }

    /// <summary>The first key after the range; empty for no limit.</summary>
    public ByteSequence End { get; }

    /// <summary>Whether the range holds every key.</summary>
    public bool IsEverything => Start.IsEmpty && End.IsEmpty;

    internal bool IsOneKey => _kind == RangeKind.Key;

    internal bool IsPrefix => _kind == RangeKind.Prefix;

    /// <summary>The keys that begin with <paramref name="prefix"/>; an empty prefix is every key.</summary>
    public static KeyRange Prefix(ByteSequence prefix)
    {
        // To get the end of the range, increment the last byte of the prefix. Trailing 0xFF bytes cannot be
        // incremented, so they are removed first.
        ReadOnlySpan<byte> stem = prefix.Span.TrimEnd(byte.MaxValue);
        return prefix.IsEmpty
            ? All
            : new(RangeKind.Prefix, prefix, stem.IsEmpty ? [] : (byte[])[.. stem[..^1], (byte)(stem[^1] + 1)]);
    }

    /// <summary>
    /// The keys from <paramref name="start"/> up to but excluding <paramref name="end"/>. An empty bound means no
    /// limit.
    /// </summary>
    public static KeyRange Between(ByteSequence start, ByteSequence end) => new(RangeKind.Bounds, start, end);

    /// <summary>One key.</summary>
    /// <exception cref="ArgumentException">The key is empty.</exception>
    public static KeyRange Only(ByteSequence key) =>
        key.IsEmpty
            ? throw new ArgumentException("A key has at least one byte.", nameof(key))
            : new(RangeKind.Key, key, Successor(key));

    /// <summary>The part of the range that follows the given key, in the direction of the listing.</summary>
    internal KeyRange After(ByteSequence key, bool reverse) =>
        reverse ? Between(Start, key) : Between(Successor(key), End);

    /// <summary>Returns this range, or throws if it covers all keys.</summary>
    internal KeyRange ForDeletion(string parameter) =>
        IsEverything
            ? throw new ArgumentException("A range deletion needs a prefix, a start or an end.", parameter)
            : this;

    /// <summary>Returns a copy of a transaction's comparison or operation that selects this range.</summary>
    internal T ApplyTo<T>(T operation)
        where T : KeySelector =>
        _kind switch
        {
            RangeKind.Key => operation with { Key = Start.Memory },
            RangeKind.Prefix => operation with { Prefix = Start.Memory },
            _ when End.IsEmpty => operation with { Start = Start.Memory },
            _ => operation with { Start = Start.Memory, End = End.Memory },
        };

    private static byte[] Successor(ByteSequence key) => [.. key.Span, 0];
}
