using System.Runtime.CompilerServices;
using RaftStore.Kv.Memory;

namespace RaftStore.Kv.Mvcc;

/// <summary>
/// Short forms of the keys in one B+tree node. The keys' common prefix is stored once. The four bytes after the common
/// prefix are called the key's "head" (Graefe and Larson, "B-tree indexes and CPU caches", ICDE 2001). Reading a whole
/// key costs a cache miss, so a search compares the four-byte heads first.
/// </summary>
internal struct AbbreviatedKeys()
{
    private byte[] _prefix = [];
    private int _count;
    private AbbreviatedKeyArray _heads;

    /// <summary>True if all keys share at least two more bytes than the stored common prefix has.</summary>
    internal readonly bool IsPrefixTooShort => (_heads[0] ^ _heads[_count - 1]) <= ushort.MaxValue;

    /// <summary>
    /// Narrows the search for a key to a range of entries, which the caller must then compare by their full keys.
    /// Entries before the returned range are smaller than the key, and entries after the range are larger.
    /// </summary>
    internal readonly (int Start, int End) Narrow(ReadOnlySpan<byte> key)
    {
        if (!key.StartsWith(_prefix))
        {
            return key.SequenceCompareTo(_prefix) < 0 ? (0, 0) : (_count, _count);
        }

        uint head = HeadOf(key);
        ReadOnlySpan<uint> heads = _heads[.._count];
        int firstNotSmaller = heads.IndexOfAnyInRange(head, uint.MaxValue);
        int start = firstNotSmaller >= 0 ? firstNotSmaller : _count;
        int equalCount = heads[start..].IndexOfAnyExcept(head);
        return (start, equalCount >= 0 ? start + equalCount : _count);
    }

    internal readonly void PrefetchPrefix() => NativeSegment.Prefetch(_prefix, 1);

    /// <summary>
    /// Quickly checks whether the key at this position may equal the given key. If this method returns true, the caller
    /// must still compare the full keys.
    /// </summary>
    internal readonly bool MayEqual(int position, ReadOnlySpan<byte> key) =>
        key.Length >= _prefix.Length && _heads[position] == HeadOf(key);

    /// <summary>
    /// Clears the entries, and sets the prefix to the common prefix of <paramref name="first"/> and
    /// <paramref name="last"/>.
    /// </summary>
    internal void Reset(ReadOnlySpan<byte> first, ReadOnlySpan<byte> last)
    {
        ReadOnlySpan<byte> prefix = first[..first.CommonPrefixLength(last)];
        if (!prefix.SequenceEqual(_prefix))
        {
            _prefix = prefix.ToArray();
        }

        _count = 0;
    }

    /// <summary>
    /// Adds an entry. Returns false if the new key does not start with the prefix that the node's keys share.
    /// </summary>
    internal bool TryInsert(int position, ReadOnlySpan<byte> key)
    {
        if (!key.StartsWith(_prefix))
        {
            return false;
        }

        _heads[position.._count].CopyTo(_heads[(position + 1)..]);
        _heads[position] = HeadOf(key);
        _count++;
        return true;
    }

    /// <summary>Moves the entries at and after a position into an empty node.</summary>
    internal void Split(int position, ref AbbreviatedKeys right)
    {
        _heads[position.._count].CopyTo(right._heads);
        right._prefix = _prefix;
        right._count = _count - position;
        _count = position;
    }

    internal void Remove(int position)
    {
        _heads[(position + 1).._count].CopyTo(_heads[position..]);
        _count--;
    }

    private readonly uint HeadOf(ReadOnlySpan<byte> key)
    {
        ReadOnlySpan<byte> rest = key[_prefix.Length..];
        if (BinaryPrimitives.TryReadUInt32BigEndian(rest, out uint head))
        {
            return head;
        }

        // Fewer than four bytes follow the prefix, so pad them with zeros.
        for (int i = 0; i < rest.Length; i++)
        {
            head |= (uint)rest[i] << (24 - (8 * i));
        }

        return head;
    }

    [InlineArray(IndexNode.Capacity)]
    private struct AbbreviatedKeyArray
    {
        private uint _first;
    }
}
