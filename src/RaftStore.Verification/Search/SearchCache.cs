using System.Numerics;

namespace RaftStore.Verification.Search;

/// <summary>
/// The visited positions of a search: which operations are linearized, and the key's state after them. The search never
/// explores a position twice, because a second visit would reach the same dead ends.
/// </summary>
/// <remarks>
/// The set of linearized operations is stored as a bitmap, and the cache compares whole bitmaps rather than only their
/// hashes. Operations are linearized roughly in the order they were sent, so a position's bitmap usually begins with a
/// long run of ones. To save memory, the cache omits a bitmap's leading words if they contain only ones.
/// </remarks>
internal sealed class SearchCache(long maxBytes)
{
    /// <summary>A position is stored as a header of this many words, followed by its part of the bitmap.</summary>
    private const int HeaderWords = 6;

    private const int BlockWords = 1 << 16;

    /// <summary>What one slot counts towards the memory limit.</summary>
    private const long ChargedSlotBytes = 16;

    /// <summary>
    /// The size of the first block, which is small because most keys have few positions. The block size doubles with
    /// each new block, up to a maximum.
    /// </summary>
    private const int FirstBlockWords = 1 << 10;

    /// <summary>The stored positions, one after the other.</summary>
    private readonly List<ulong[]> _blocks = [];

    /// <summary>The header of the position that is being added.</summary>
    private readonly ulong[] _header = new ulong[HeaderWords];

    /// <summary>
    /// A hash table with linear probing, kept at most half full. Blocks are numbered from 1, and 0 marks an empty slot.
    /// </summary>
    private (int Block, int Offset)[] _slots = new (int Block, int Offset)[1024];

    private int _count;
    private int _wordsUsedInLastBlock;
    private long _allocatedWords;

    /// <summary>Whether the cache has reached its memory limit.</summary>
    public bool IsFull { get; private set; }

    /// <summary>Remembers a position.</summary>
    /// <param name="placed">One bit per operation.</param>
    /// <param name="first">The index of the first operation that has not been linearized yet.</param>
    /// <param name="last">The highest index of any linearized operation; -1 if there is none.</param>
    /// <returns>True if the position is new. A full cache stores no further positions.</returns>
    public bool Add(ulong[] placed, int first, int last, in SearchState state, in OptionalWriteCounts use)
    {
        // Only the words from that of the first operation to that of the last are stored. A word has 64 bits.
        int from = first >> 6;
        int length = Math.Max(0, (last >> 6) - from + 1);

        // The header packs everything else that identifies the position.
        _header[0] = ((ulong)(uint)first << 32) | (uint)length;
        _header[1] = unchecked(((ulong)state.Value << 1) | (state.IsBound ? 1UL : 0));
        _header[2] = unchecked((ulong)state.MinRevision);
        _header[3] = ((ulong)(uint)use.Deletes << 32) | (uint)use.Puts;
        _header[4] = ((ulong)(uint)use.PutsIfAbsent << 32) | (uint)use.PutsIfExists;
        _header[5] = unchecked((ulong)state.CompletedAt);
        ReadOnlySpan<ulong> words = placed.AsSpan(from, length);

        int slot = Find(words);
        if (_slots[slot].Block > 0)
        {
            return false;
        }

        // A position that does not fit in a block counts like reaching the memory limit.
        if (
            HeaderWords + length > BlockWords
            || (_allocatedWords * sizeof(ulong)) + (_slots.Length * ChargedSlotBytes) > maxBytes
        )
        {
            IsFull = true;
            return true;
        }

        _slots[slot] = Store(words);
        _count++;
        if (_count * 2 > _slots.Length)
        {
            Grow();
        }

        return true;
    }

    private static ulong Hash(ReadOnlySpan<ulong> header, ReadOnlySpan<ulong> words)
    {
        unchecked
        {
            ulong hash = 0x9E37_79B9_7F4A_7C15;
            foreach (ulong word in header)
            {
                hash = Mix(hash ^ word);
            }

            foreach (ulong word in words)
            {
                hash = Mix(hash ^ word);
            }

            return hash;
        }
    }

    private static ulong Mix(ulong hash)
    {
        unchecked
        {
            hash = (hash ^ (hash >> 32)) * 0xD6E8_FEB8_6659_FD93;
            return BitOperations.RotateLeft(hash, 27) ^ (hash >> 29);
        }
    }

    /// <summary>The slot that holds the position, or else the empty slot for it.</summary>
    private int Find(ReadOnlySpan<ulong> words)
    {
        int slot = (int)(Hash(_header, words) & (ulong)(_slots.Length - 1));
        while (_slots[slot].Block > 0)
        {
            (int block, int offset) = _slots[slot];
            ReadOnlySpan<ulong> kept = _blocks[block - 1].AsSpan(offset);
            if (
                kept[..HeaderWords].SequenceEqual(_header) && kept.Slice(HeaderWords, words.Length).SequenceEqual(words)
            )
            {
                break;
            }

            slot = (slot + 1) & (_slots.Length - 1);
        }

        return slot;
    }

    private (int Block, int Offset) Store(ReadOnlySpan<ulong> words)
    {
        int needed = HeaderWords + words.Length;
        if (_blocks.Count == 0 || _wordsUsedInLastBlock + needed > _blocks[^1].Length)
        {
            int doubled = _blocks.Count == 0 ? FirstBlockWords : Math.Min(2 * _blocks[^1].Length, BlockWords);
            _blocks.Add(new ulong[Math.Max(doubled, needed)]);
            _allocatedWords += _blocks[^1].Length;
            _wordsUsedInLastBlock = 0;
        }

        int offset = _wordsUsedInLastBlock;
        Span<ulong> target = _blocks[^1].AsSpan(offset);
        _header.CopyTo(target);
        words.CopyTo(target[HeaderWords..]);
        _wordsUsedInLastBlock += needed;
        return (_blocks.Count, offset);
    }

    private void Grow()
    {
        (int Block, int Offset)[] old = _slots;
        _slots = new (int Block, int Offset)[old.Length * 2];
        foreach ((int block, int offset) in old)
        {
            if (block == 0)
            {
                continue;
            }

            ReadOnlySpan<ulong> kept = _blocks[block - 1].AsSpan(offset);

            // The low half of the header's first word is the number of bitmap words.
            int length = (int)(kept[0] & uint.MaxValue);
            int slot = (int)(Hash(kept[..HeaderWords], kept.Slice(HeaderWords, length)) & (ulong)(_slots.Length - 1));
            while (_slots[slot].Block > 0)
            {
                slot = (slot + 1) & (_slots.Length - 1);
            }

            _slots[slot] = (block, offset);
        }
    }
}
