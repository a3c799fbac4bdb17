using System.Collections;
using System.Collections.Immutable;

namespace RaftStore.Kv.Tables;

/// <summary>
/// An immutable set of keys in byte order. To avoid an object per key, the keys are packed into pages. Each key has an
/// i32 length prefix. Adding or removing a key copies only one page.
/// </summary>
internal sealed class PackedKeySet : IReadOnlyCollection<byte[]>
{
    internal static readonly PackedKeySet Empty = new([], count: 0, bytes: 0);

    /// <summary>A page with more bytes than this is split, if it has several keys.</summary>
    private const int PageBytes = 1024;

    private static readonly Comparer<byte[]> ByFirstKey = Comparer<byte[]>.Create(
        (left, right) => KeyAt(left, 0).SequenceCompareTo(KeyAt(right, 0))
    );

    private readonly ImmutableList<byte[]> _pages;

    /// <summary>
    /// The last ranges that were found to contain all keys, or null. Only a cache, so any thread may replace it.
    /// </summary>
    private RangeSet? _within;

    private PackedKeySet(ImmutableList<byte[]> pages, int count, long bytes)
    {
        _pages = pages;
        Count = count;
        Bytes = bytes;
    }

    /// <inheritdoc/>
    public int Count { get; }

    /// <summary>Bytes of all pages.</summary>
    internal long Bytes { get; }

    /// <summary>
    /// True if the ranges contain every key. Takes one search for each range that has keys, however many keys that
    /// range has.
    /// </summary>
    internal bool IsWithin(RangeSet ranges)
    {
        if (Count == 0 || _within == ranges)
        {
            return true;
        }

        for (ReadOnlySpan<byte> key = KeyAt(_pages[0], 0); !key.IsEmpty; )
        {
            if (ranges.Find(key) is not { } range || !range.Contains(key))
            {
                return false;
            }

            key = range.End is { } end ? FirstFrom(end) : default;
        }

        _within = ranges;
        return true;
    }

    /// <summary>Returns a copy with the key added. The key must not be in the set yet.</summary>
    internal PackedKeySet Add(ReadOnlySpan<byte> key)
    {
        byte[] added = Pack(key);
        if (Count == 0)
        {
            return new PackedKeySet([added], 1, added.Length);
        }

        (int number, byte[] page, int offset) = Find(added);
        page = [.. page.AsSpan(0, offset), .. added, .. page.AsSpan(offset)];

        // Where to split: the first key boundary from the middle on, with at least one key on each side.
        int half = NextOffset(page, 0);
        while (half < page.Length / 2 && NextOffset(page, half) < page.Length)
        {
            half = NextOffset(page, half);
        }

        ImmutableList<byte[]> pages =
            page.Length <= PageBytes
                ? _pages.SetItem(number, page)
                : _pages.SetItem(number, page[..half]).Insert(number + 1, page[half..]);
        return new PackedKeySet(pages, Count + 1, Bytes + added.Length)
        {
            _within = _within is { } ranges && ranges.Contains(key) ? ranges : null,
        };
    }

    /// <summary>Returns a copy with the key removed. The key must be in the set.</summary>
    internal PackedKeySet Remove(ReadOnlySpan<byte> key)
    {
        (int number, byte[] page, int offset) = Find(Pack(key));
        KvInvariant.Check(
            offset < page.Length && KeyAt(page, offset).SequenceEqual(key),
            "a lease lacks one of its keys"
        );
        byte[] rest = [.. page.AsSpan(0, offset), .. page.AsSpan(NextOffset(page, offset))];
        ImmutableList<byte[]> pages = WithShrunkPage(number, rest);
        return new PackedKeySet(pages, Count - 1, Bytes - sizeof(int) - key.Length) { _within = _within };
    }

    /// <summary>Enumerates copies of the keys.</summary>
    public IEnumerator<byte[]> GetEnumerator() => _pages.SelectMany(KeysOf).GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    private static byte[] Pack(ReadOnlySpan<byte> key)
    {
        byte[] packed = [0, 0, 0, 0, .. key];
        BinaryPrimitives.WriteInt32LittleEndian(packed, key.Length);
        return packed;
    }

    private static ReadOnlySpan<byte> KeyAt(byte[] page, int offset) =>
        page.AsSpan((offset + sizeof(int))..NextOffset(page, offset));

    private static int NextOffset(byte[] page, int offset) =>
        offset + sizeof(int) + BinaryPrimitives.ReadInt32LittleEndian(page.AsSpan(offset));

    private static IEnumerable<byte[]> KeysOf(byte[] page)
    {
        for (int offset = 0; offset < page.Length; offset = NextOffset(page, offset))
        {
            yield return KeyAt(page, offset).ToArray();
        }
    }

    /// <summary>Replaces a page. An empty page is removed, and a small one is merged into the page before it.</summary>
    private ImmutableList<byte[]> WithShrunkPage(int number, byte[] page)
    {
        if (page.Length == 0)
        {
            return _pages.RemoveAt(number);
        }

        if (number > 0 && _pages[number - 1].Length + page.Length <= PageBytes / 2)
        {
            return _pages.SetItem(number - 1, [.. _pages[number - 1], .. page]).RemoveAt(number);
        }

        return _pages.SetItem(number, page);
    }

    /// <summary>The first key at or after <paramref name="start"/>; empty if there is none.</summary>
    private ReadOnlySpan<byte> FirstFrom(ReadOnlyMemory<byte> start)
    {
        (int number, byte[] page, int offset) = Find(Pack(start.Span));
        if (offset < page.Length)
        {
            return KeyAt(page, offset);
        }

        return number + 1 < _pages.Count ? KeyAt(_pages[number + 1], 0) : default;
    }

    /// <summary>The position of a packed key, or the position at which to insert it.</summary>
    private (int Number, byte[] Page, int Offset) Find(byte[] packed)
    {
        int found = _pages.BinarySearch(packed, ByFirstKey);
        int number = found >= 0 ? found : Math.Max(0, ~found - 1);
        byte[] page = _pages[number];
        int offset = 0;
        while (offset < page.Length && KeyAt(page, offset).SequenceCompareTo(KeyAt(packed, 0)) < 0)
        {
            offset = NextOffset(page, offset);
        }

        return (number, page, offset);
    }
}
