using System.Runtime.InteropServices;
using RaftStore.Kv.Memory;

namespace RaftStore.Kv.Mvcc;

/// <summary>
/// A B+tree of all versions, ordered by key and then by <see cref="ChangeId"/>, with counts in its nodes. The tree is
/// updated in place. Not thread-safe.
/// </summary>
/// <remarks>
/// A leaf has one <i>slot</i> for each version. A node also has a <i>head</i> for each slot or separator: four bytes of
/// its key, which narrow a search (<see cref="AbbreviatedKeys"/>). A version takes twelve bytes in the index; its key
/// stays in the arena. Only the root may be an empty leaf.
/// </remarks>
internal sealed class VersionIndex(Arena arena)
{
    /// <summary>
    /// A node with fewer entries than this is merged with a neighbour. The merge happens only if the merged node would
    /// still have this many free slots.
    /// </summary>
    private const int MinCount = IndexNode.Capacity / 4;

    private const int NearlyFullCount = IndexNode.Capacity / 8 * 7;

    /// <summary>How many slots are tried one by one before a search from the root.</summary>
    private const int NearSlots = 6;

    private const int PrefetchSlots = 8;

    private long _leaves = 1;

    internal IndexNode Root { get; private set; } = new LeafNode();

    /// <summary>A counter that changes whenever existing cursors become invalid.</summary>
    internal long Generation { get; private set; }

    /// <summary>The approximate memory of the index, in bytes.</summary>
    internal long MemoryBytes => _leaves * LeafNode.Bytes;

    /// <summary>The position after the last slot.</summary>
    internal IndexCursor End
    {
        get
        {
            LeafNode last = Root.LastLeaf;
            return new IndexCursor(last, last.Count);
        }
    }

    /// <summary>
    /// Finds the position of the first version that sorts after this key and <c>id</c>. The returned cursor may point
    /// just past the last slot of a leaf.
    /// </summary>
    /// <param name="id">To find the position before the key's oldest version, omit this argument.</param>
    internal IndexCursor Seek(ReadOnlySpan<byte> key, ChangeId id = default)
    {
        IndexNode node = Root;
        while (node is InnerNode inner)
        {
            node = inner.Children[ChildFor(inner, key, id)];
        }

        return SeekIn((LeafNode)node, key, id);
    }

    /// <summary>
    /// Finds the leaf into which each key's next version would be inserted. The searches for all keys descend in
    /// lockstep, so that their cache misses overlap (Chen and others, "Improving hash join performance through
    /// prefetching", ICDE 2004).
    /// </summary>
    internal IndexNode[] FindLeaves(ReadOnlyMemory<byte>[] keys)
    {
        IndexNode[] nodes = new IndexNode[keys.Length];
        Array.Fill(nodes, Root);
        while (nodes[0] is InnerNode)
        {
            for (int i = 0; i < nodes.Length; i++)
            {
                InnerNode inner = (InnerNode)nodes[i];
                nodes[i] = inner.Children[ChildFor(inner, keys[i].Span, ChangeId.Latest)];
                NativeSegment.Prefetch(nodes[i], IndexNode.HeadBytes);
            }

            Array.ForEach(nodes, node => node.PrefetchParts());
        }

        return nodes;
    }

    /// <summary><see cref="Seek"/> within one leaf.</summary>
    internal IndexCursor SeekIn(LeafNode leaf, ReadOnlySpan<byte> key, ChangeId id)
    {
        ReadOnlySpan<IndexSlot> slots = leaf.Slots;
        (int low, int high) = leaf.Heads.Narrow(key);
        while (low < high)
        {
            int middle = (low + high) >> 1;
            if (IsAfter(slots[middle], key, id))
            {
                high = middle;
            }
            else
            {
                low = middle + 1;
            }
        }

        return new IndexCursor(leaf, low);
    }

    /// <summary>
    /// A faster <see cref="Seek"/> for a target that is at or shortly after <paramref name="from"/>. Both the starting
    /// cursor and the returned cursor must point at a slot, or at the end of the whole index.
    /// </summary>
    internal IndexCursor SeekFrom(IndexCursor from, ReadOnlySpan<byte> key, ChangeId id)
    {
        for (int i = 0; i < NearSlots; i++, from = from.Next)
        {
            if (!from.HasSlot || IsAfter(from.Slot, key, id))
            {
                return from;
            }
        }

        return Seek(key, id).Normalized;
    }

    /// <summary>
    /// Finds a key's newest version at a point in history. The slots' states tell where the key's versions end, so no
    /// key is compared unless there are many.
    /// </summary>
    /// <param name="from">A slot of the key; earlier ones are ignored.</param>
    /// <returns>Null if that slot is too new already.</returns>
    internal IndexCursor? FindVersion(IndexCursor from, ReadOnlySpan<byte> key, ChangeId asOf)
    {
        IndexCursor? found = null;
        for (int i = 0; i < NearSlots; i++)
        {
            if (KeyVersion.IdAt(arena, from.Slot.Address).IsAfter(asOf))
            {
                return found;
            }

            if (from.Slot.State != VersionState.Superseded)
            {
                return from;
            }

            found = from;
            from = from.Next;
        }

        return Seek(key, asOf).Previous;
    }

    /// <summary>Prefetches the version a few slots ahead, for a forward scan.</summary>
    internal void PrefetchAfter(IndexCursor at)
    {
        LeafNode? leaf = at.Leaf;
        int position = at.Position + PrefetchSlots;
        if (position >= leaf.Count)
        {
            position -= leaf.Count;
            leaf = leaf.Next;
        }

        if (leaf is not null && position < leaf.Count)
        {
            arena.Prefetch(leaf.Slots[position].Address);
        }
    }

    /// <summary>Adds a slot at a position from <see cref="Seek"/> or <see cref="End"/>.</summary>
    /// <param name="createsOrDeletes">False if the version only replaces the value of its key.</param>
    internal void Insert(IndexCursor at, IndexSlot slot, long revision, bool createsOrDeletes)
    {
        LeafNode leaf = at.Leaf;
        leaf.Splice(at.Position, 0, slot);
        AddHead(leaf, at.Position);
        AddToCounts(leaf, versions: 1, slot.LiveCount, revision, createsOrDeletes ? revision : 0);
        Generation++;
        if (leaf.Count == IndexNode.Capacity)
        {
            // If keys arrive in order, the left node gets no more inserts, so leave it nearly full.
            bool isAppend = at.Position == leaf.Count - 1;
            Split(leaf, isAppend ? NearlyFullCount : leaf.Count / 2);
        }
    }

    /// <summary>Adds a leaf of another index, whose versions all sort after those of this one.</summary>
    internal void Append(LeafNode leaf)
    {
        LeafNode last = Root.LastLeaf;
        leaf.Parent = null;
        leaf.Next = null;
        Generation++;
        if (last.Count == 0)
        {
            Root = leaf;
            return;
        }

        last.Next = leaf;
        leaf.Previous = last;
        _leaves++;

        // Count the new slots as the last leaf's, and then proceed as if that leaf had been split.
        AddToCounts(last, leaf.Count, (int)leaf.LiveKeys, leaf.LastRevision, leaf.LastCountRevision);
        AddSibling(last, leaf, SeparatorOf(last, leaf));
    }

    /// <summary>Changes a slot. Cursors stay valid.</summary>
    /// <param name="revision">
    /// If the slot is being marked as superseded, the revision that superseded it; otherwise 0.
    /// </param>
    internal static void Replace(IndexCursor at, IndexSlot slot, long revision = 0)
    {
        AddToCounts(at.Leaf, versions: 0, slot.LiveCount - at.Slot.LiveCount, revision);
        at.Leaf.Slots[at.Position] = slot;
    }

    internal void Remove(IndexCursor at)
    {
        AddToCounts(at.Leaf, versions: -1, -at.Slot.LiveCount, revision: 0);
        at.Leaf.Splice(at.Position, 1);
        at.Leaf.Heads.Remove(at.Position);
        Generation++;

        // Going up, remove empty nodes and merge sparse ones with their left or right neighbour.
        for (IndexNode node = at.Leaf; node.Count < MinCount && node.Parent is { } parent; node = parent)
        {
            int position = parent.PositionOf(node);
            if (node.Count == 0)
            {
                RemoveChild(parent, position);
            }
            else if (!TryMerge(parent, position - 1) && !TryMerge(parent, position))
            {
                break;
            }
        }

        while (Root is InnerNode { Children: [var only] })
        {
            Root = only;
            only.Parent = null;
        }
    }

    private static int ChildFor(InnerNode inner, ReadOnlySpan<byte> key, ChangeId id)
    {
        ReadOnlySpan<(byte[] Key, ChangeId Id)> separators = CollectionsMarshal.AsSpan(inner.Separators);
        (int low, int high) = inner.Heads.Narrow(key);
        while (low < high)
        {
            int middle = (low + high) >> 1;
            int order = separators[middle].Key.AsSpan().SequenceCompareTo(key);
            if (order > 0 || (order == 0 && separators[middle].Id.IsAfter(id)))
            {
                high = middle;
            }
            else
            {
                low = middle + 1;
            }
        }

        return low;
    }

    private static void AddToCounts(IndexNode leaf, int versions, int liveKeys, long revision, long countRevision = 0)
    {
        for (IndexNode? node = leaf; node is not null; node = node.Parent)
        {
            node.Versions += versions;
            node.LiveKeys += liveKeys;
            node.Parent?.LiveChildren = null;
            node.LastRevision = Math.Max(node.LastRevision, revision);
            node.LastCountRevision = Math.Max(node.LastCountRevision, countRevision);
        }
    }

    private bool IsAfter(IndexSlot slot, ReadOnlySpan<byte> key, ChangeId id)
    {
        int order = KeyVersion.KeyAt(arena, slot.Address).SequenceCompareTo(key);

        // No version is after ChangeId.Latest, so a search for that id need not decode the slot's.
        return order > 0
            || (order == 0 && id.Revision != long.MaxValue && KeyVersion.IdAt(arena, slot.Address).IsAfter(id));
    }

    private ReadOnlySpan<byte> KeyAt(IndexNode node, int position) =>
        node is LeafNode leaf
            ? KeyVersion.KeyAt(arena, leaf.Slots[position].Address)
            : ((InnerNode)node).Separators[position].Key;

    /// <summary>Abbreviates the key of a new slot or separator.</summary>
    private void AddHead(IndexNode node, int position)
    {
        if (!node.Heads.TryInsert(position, KeyAt(node, position)))
        {
            RebuildHeads(node);
        }
    }

    private void RebuildHeads(IndexNode node)
    {
        int count = node is LeafNode ? node.Count : node.Count - 1;
        node.Heads.Reset(KeyAt(node, 0), KeyAt(node, count - 1));
        for (int i = 0; i < count; i++)
        {
            // This cannot fail: every key has the prefix that the first and the last key share.
            _ = node.Heads.TryInsert(i, KeyAt(node, i));
        }
    }

    private void Split(LeafNode left, int position)
    {
        LeafNode right = new()
        {
            Previous = left,
            Next = left.Next,
            LastRevision = left.LastRevision,
            LastCountRevision = left.LastCountRevision,
        };
        left.Next?.Previous = right;
        left.Next = right;
        _leaves++;
        right.Splice(0, 0, left.Slots[position..]);
        left.Splice(position, right.Count);
        left.Heads.Split(position, ref right.Heads);
        foreach (LeafNode half in (ReadOnlySpan<LeafNode>)[left, right])
        {
            if (half.Heads.IsPrefixTooShort)
            {
                RebuildHeads(half);
            }
        }

        AddSibling(left, right, SeparatorOf(left, right));
    }

    /// <summary>
    /// The shortest prefix that tells two neighbours apart. If one key's versions span both, it is that key with a
    /// change id.
    /// </summary>
    private (byte[] Key, ChangeId Id) SeparatorOf(LeafNode left, LeafNode right)
    {
        KeyVersion first = new(arena, right.Slots[0].Address);
        int common = KeyVersion.KeyAt(arena, left.Slots[^1].Address).CommonPrefixLength(first.Key);
        if (common < first.Key.Length)
        {
            return (first.Key[..(common + 1)].ToArray(), default);
        }

        return (first.Key.ToArray(), first.Stamp.Id);
    }

    /// <summary>
    /// Inserts the right half of a split after the left half, and splits the parent too if it is then full.
    /// </summary>
    private void AddSibling(IndexNode left, IndexNode right, (byte[], ChangeId) separator)
    {
        if (left.Parent is not { } parent)
        {
            parent = new InnerNode { Children = { left } };
            Root = parent;
            parent.Recount();
        }

        left.Recount();
        right.Recount();
        int position = parent.PositionOf(left);
        right.Parent = parent;
        parent.Children.Insert(position + 1, right);
        parent.Separators.Insert(position, separator);
        AddHead(parent, position);
        if (parent.Count == IndexNode.Capacity)
        {
            const int Half = IndexNode.Capacity / 2;
            InnerNode sibling = new();
            (byte[], ChangeId) middle = parent.Separators[Half - 1];
            sibling.Children.AddRange(parent.Children[Half..]);
            sibling.Separators.AddRange(parent.Separators[Half..]);
            parent.Children.RemoveRange(Half, Half);
            parent.Separators.RemoveRange(Half - 1, Half);
            RebuildHeads(parent);
            RebuildHeads(sibling);
            AddSibling(parent, sibling, middle);
        }
    }

    /// <summary>Merges the child at a position with the next one, if both exist and are sparse.</summary>
    private bool TryMerge(InnerNode parent, int position)
    {
        if (
            position < 0
            || position + 1 >= parent.Count
            || parent.Children[position].Count + parent.Children[position + 1].Count > IndexNode.Capacity - MinCount
        )
        {
            return false;
        }

        switch (parent.Children[position], parent.Children[position + 1])
        {
            case (LeafNode left, LeafNode right):
                left.Splice(left.Count, 0, right.Slots);
                left.LastRevision = Math.Max(left.LastRevision, right.LastRevision);
                left.LastCountRevision = Math.Max(left.LastCountRevision, right.LastCountRevision);
                break;
            case (InnerNode left, InnerNode right):
                left.Separators.AddRange([parent.Separators[position], .. right.Separators]);
                left.Children.AddRange(right.Children);
                break;
        }

        parent.Children[position].Recount();
        RebuildHeads(parent.Children[position]);
        RemoveChild(parent, position + 1);
        return true;
    }

    private void RemoveChild(InnerNode parent, int position)
    {
        if (parent.Children[position] is LeafNode leaf)
        {
            leaf.Previous?.Next = leaf.Next;
            leaf.Next?.Previous = leaf.Previous;
            _leaves--;

            // Clear the removed leaf, because a caller may still pass it as the starting point of a lookup.
            leaf.Splice(0, leaf.Count);
        }

        parent.Children.RemoveAt(position);
        if (parent.Count > 0)
        {
            parent.Separators.RemoveAt(Math.Max(0, position - 1));
            parent.Heads.Remove(Math.Max(0, position - 1));
        }
    }
}
