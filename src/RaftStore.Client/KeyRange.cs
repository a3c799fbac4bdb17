using System.Text;

namespace RaftStore.Client;

/// <summary>A range of keys in byte order.</summary>
/// <remarks>The bytes are not copied: do not change them during a call.</remarks>
public readonly struct KeyRange
{
    private readonly bool _isPrefix;
    private readonly ReadOnlyMemory<byte> _start;
    private readonly ReadOnlyMemory<byte> _end;

    private KeyRange(bool isPrefix, ReadOnlyMemory<byte> start, ReadOnlyMemory<byte> end)
    {
        _isPrefix = isPrefix;
        _start = start;
        _end = end;
    }

    /// <summary>The range of all keys. Delete operations reject this range.</summary>
    public static KeyRange All => default;

    /// <summary>The keys that begin with <paramref name="prefix"/>; an empty prefix is every key.</summary>
    public static KeyRange Prefix(ReadOnlyMemory<byte> prefix) => new(isPrefix: true, prefix, default);

    /// <summary>The keys that begin with the UTF-8 form of <paramref name="prefix"/>.</summary>
    public static KeyRange Prefix(string prefix) => Prefix(Encoding.UTF8.GetBytes(prefix));

    /// <summary>The keys from <paramref name="start"/> up to but excluding <paramref name="end"/>. An empty bound means no limit.</summary>
    public static KeyRange Between(ReadOnlyMemory<byte> start, ReadOnlyMemory<byte> end) => new(isPrefix: false, start, end);

    /// <summary>Whether the range holds every key.</summary>
    public bool IsEverything => _start.IsEmpty && _end.IsEmpty;

    /// <summary>The part of the range that follows the given key, in the direction of the listing.</summary>
    internal KeyRange After(ReadOnlyMemory<byte> key, bool reverse)
    {
        if (reverse)
        {
            return Between(_start, key);
        }

        // A prefix range ends at the prefix with its last byte incremented. Trailing 0xFF bytes cannot be incremented, so they are removed first.
        ReadOnlySpan<byte> prefix = _isPrefix ? _start.Span.TrimEnd(byte.MaxValue) : [];
        return Between((byte[])[.. key.Span, 0], prefix.IsEmpty ? _end : (byte[])[.. prefix[..^1], (byte)(prefix[^1] + 1)]);
    }

    /// <summary>Sets this range on a transaction's operation.</summary>
    internal T ApplyTo<T>(T operation)
        where T : KeySelector
    {
        T bounded = _isPrefix && !_start.IsEmpty ? operation with { Prefix = _start } : operation with { Start = _start };
        return _end.IsEmpty ? bounded : bounded with { End = _end };
    }

    internal void AppendTo(RequestTarget target)
    {
        if (!_start.IsEmpty)
        {
            target.AddBytes(_isPrefix ? "prefix" : "start", _start.Span);
        }

        if (!_end.IsEmpty)
        {
            target.AddBytes("end", _end.Span);
        }
    }
}
