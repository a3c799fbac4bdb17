namespace RaftStore.Kv;

/// <summary>A range of keys in byte order.</summary>
/// <param name="Start">The start of the range, inclusive; empty to start with the first key.</param>
/// <param name="End">
/// The end of the range, exclusive; null for no end. A zero-length end is not the same as null: a zero-length end makes
/// the range empty.
/// </param>
/// <remarks>
/// Prefer <see cref="From"/> and <see cref="Between"/>. Do not pass an expression like <c>c ? end : null</c> as the
/// end. If <c>end</c> is an array or a <c>ReadOnlyMemory</c>, C# implicitly converts the <c>null</c> to an empty
/// <c>ReadOnlyMemory</c>. An empty end makes the range empty instead of unbounded.
/// </remarks>
public readonly record struct KvRange(ReadOnlyMemory<byte> Start, ReadOnlyMemory<byte>? End)
{
    /// <summary>Every key from <paramref name="start"/> onwards.</summary>
    public static KvRange From(ReadOnlyMemory<byte> start) => new(start, null);

    /// <summary>
    /// The keys from <paramref name="start"/> (inclusive) to <paramref name="end"/> (exclusive). The range is empty if
    /// the end is at or before the start.
    /// </summary>
    public static KvRange Between(ReadOnlyMemory<byte> start, ReadOnlyMemory<byte> end) => new(start, end);

    /// <summary>One key.</summary>
    public static KvRange Only(ReadOnlyMemory<byte> key)
    {
        // The next key in byte order is this key followed by a zero byte.
        byte[] next = new byte[key.Length + 1];
        key.CopyTo(next);
        return Between(next.AsMemory(..^1), next);
    }

    /// <summary>Every key that begins with <paramref name="prefix"/>.</summary>
    public static KvRange Prefix(ReadOnlyMemory<byte> prefix)
    {
        // To get the end of the range, increment the last byte of the prefix. Trailing 0xFF bytes cannot be
        // incremented, so they are removed first. If all bytes are 0xFF, the range has no end.
        int kept = prefix.Length;
        while (kept > 0 && prefix.Span[kept - 1] == byte.MaxValue)
        {
            kept--;
        }

        if (kept == 0)
        {
            return From(prefix);
        }

        byte[] end = prefix[..kept].ToArray();
        end[kept - 1]++;
        return Between(prefix, end);
    }

    /// <summary>True if no key can be in the range.</summary>
    public bool IsEmpty => End is { } end && end.Span.SequenceCompareTo(Start.Span) <= 0;

    /// <summary>True if only one key can be in the range; see <see cref="Only"/>.</summary>
    internal bool IsOneKey => End is { Span: [.. var head, 0] } && head.SequenceEqual(Start.Span);

    /// <summary>True if the key is in the range.</summary>
    public bool Contains(ReadOnlySpan<byte> key)
    {
        LockMeter.CountCheck();
        return key.SequenceCompareTo(Start.Span) >= 0 && (End is not { } end || key.SequenceCompareTo(end.Span) < 0);
    }

    /// <summary>True if every key of the other range is in this one.</summary>
    public bool Contains(KvRange other) =>
        other.IsEmpty
        || (
            other.Start.Span.SequenceCompareTo(Start.Span) >= 0
            && (End is not { } end || (other.End is { } last && last.Span.SequenceCompareTo(end.Span) <= 0))
        );

    /// <summary>True if one of the ranges contains the start of the other.</summary>
    public bool Overlaps(KvRange other) => Contains(other.Start.Span) || other.Contains(Start.Span);

    /// <summary>
    /// True if both ranges have the same start and end bytes. The == operator compares memory locations instead.
    /// </summary>
    public bool IsSameAs(KvRange other) =>
        Start.Span.SequenceEqual(other.Start.Span)
        && End.HasValue == other.End.HasValue
        && End.GetValueOrDefault().Span.SequenceEqual(other.End.GetValueOrDefault().Span);
}
