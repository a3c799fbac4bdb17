using System.Runtime.CompilerServices;
using RaftStore.Kv.Memory;

namespace RaftStore.Kv.Mvcc;

/// <summary>Whether a version is live, a tombstone, or superseded.</summary>
internal enum VersionState
{
    /// <summary>The version is a tombstone, and is the newest version of its key.</summary>
    Deleted,

    /// <summary>The newest version of an existing key.</summary>
    Live,

    /// <summary>A newer version follows.</summary>
    Superseded,
}

/// <summary>An entry of the index: the address of a version, and its state.</summary>
internal readonly struct IndexSlot(long address, VersionState state)
{
    private const int StateBits = 2;
    private const long StateMask = (1 << StateBits) - 1;

    private readonly long _bits = (address << StateBits) | (long)state;

    internal long Address => _bits >> StateBits;

    internal VersionState State => (VersionState)(_bits & StateMask);

    /// <summary>
    /// 1 if the slot is live, otherwise 0. Of the three states, only <c>Live</c> has its lowest bit set.
    /// </summary>
    internal int LiveCount => (int)(_bits & (long)VersionState.Live);
}

/// <summary>A node of <see cref="VersionIndex"/>.</summary>
internal abstract class IndexNode
{
    /// <summary>Maximum number of slots in a leaf, or of children in an inner node.</summary>
    internal const int Capacity = 128;

    /// <summary>
    /// The approximate number of bytes that this base class's fields take at the start of a node object.
    /// </summary>
    internal const int HeadBytes = (Capacity * sizeof(uint)) + 96;

    private AbbreviatedKeys _heads = new();

    internal InnerNode? Parent { get; set; }

    /// <summary>The abbreviated key of each slot or separator.</summary>
    internal ref AbbreviatedKeys Heads => ref _heads;

    /// <summary>The number of slots or children.</summary>
    internal abstract int Count { get; }

    /// <summary>The number of slots in this subtree.</summary>
    internal long Versions { get; set; }

    /// <summary>The number of live slots in this subtree.</summary>
    internal long LiveKeys { get; set; }

    /// <summary>No slot in this subtree was added or superseded after this revision.</summary>
    internal long LastRevision { get; set; }

    /// <summary>No slot in this subtree created or deleted its key after this revision.</summary>
    internal long LastCountRevision { get; set; }

    /// <summary>The last leaf of this subtree.</summary>
    internal LeafNode LastLeaf => this is InnerNode inner ? inner.Children[^1].LastLeaf : (LeafNode)this;

    /// <summary>
    /// Finds the nearest leaf beyond this subtree that has changed since a point in history; null if there is none.
    /// O(log n).
    /// </summary>
    /// <param name="direction">1 to search forwards, -1 to search backwards.</param>
    /// <param name="orLive">True to stop at a leaf with a live key too.</param>
    internal LeafNode? NextChangedLeaf(ChangeId since, int direction, bool orLive) =>
        Parent?.FindChangedLeaf(Parent.PositionOf(this) + direction, since, direction, orLive)
        ?? Parent?.NextChangedLeaf(since, direction, orLive);

    /// <summary>
    /// Finds the next leaf beyond this subtree in which a key was created or deleted since a point in history; null if
    /// there is none. O(log n).
    /// </summary>
    internal LeafNode? NextRecountedLeaf(ChangeId since) =>
        Parent?.FindRecountedLeaf(Parent.PositionOf(this) + 1, since) ?? Parent?.NextRecountedLeaf(since);

    /// <summary>True if no slot in this subtree created or deleted its key after the given point in history.</summary>
    internal bool HasSameKeysSince(ChangeId id) => !ChangeId.EndOf(LastCountRevision).IsAfter(id);

    /// <summary>True if no slot in this subtree was added or superseded after the given point in history.</summary>
    internal bool IsUnchangedSince(ChangeId id) => !ChangeId.EndOf(LastRevision).IsAfter(id);

    /// <summary>Recomputes <c>Versions</c> and <c>LiveKeys</c> from the node's slots or children.</summary>
    internal abstract void Recount();

    /// <summary>Prefetches the data that a search reads beyond the node's first <see cref="HeadBytes"/>.</summary>
    internal abstract void PrefetchParts();
}

/// <summary>
/// A leaf of sorted slots. The slots hold no object references, so the garbage collector does not scan them.
/// </summary>
internal sealed class LeafNode : IndexNode
{
    /// <summary>
    /// The bytes of memory that a leaf uses, including its separator and its entry in the parent node.
    /// </summary>
    internal const int Bytes = (Capacity * (sizeof(long) + sizeof(uint))) + 224;

    private IndexSlotArray _slots;
    private int _count;

    internal override int Count => _count;

    internal Span<IndexSlot> Slots => ((Span<IndexSlot>)_slots)[.._count];

    internal LeafNode? Previous { get; set; }

    internal LeafNode? Next { get; set; }

    internal override void Recount()
    {
        Versions = _count;
        LiveKeys = CountLive(_count);
    }

    internal override void PrefetchParts()
    {
        Heads.PrefetchPrefix();
        NativeSegment.Prefetch(this, HeadBytes + (_count * sizeof(long)));
    }

    /// <summary>The number of live slots before a position.</summary>
    internal int CountLive(int end)
    {
        int live = 0;
        foreach (IndexSlot slot in Slots[..end])
        {
            live += slot.LiveCount;
        }

        return live;
    }

    /// <summary>
    /// Replaces <paramref name="removed"/> slots, starting at <paramref name="position"/>, with the slots in
    /// <paramref name="added"/>.
    /// </summary>
    internal void Splice(int position, int removed, params ReadOnlySpan<IndexSlot> added)
    {
        Span<IndexSlot> all = _slots;
        all[(position + removed).._count].CopyTo(all[(position + added.Length)..]);
        added.CopyTo(all[position..]);
        _count += added.Length - removed;
    }

    [InlineArray(Capacity)]
    private struct IndexSlotArray
    {
        private IndexSlot _first;
    }
}

/// <summary>
/// A node above the leaves. All versions in <c>Children[i]</c> sort before <c>Separators[i]</c>. All versions in
/// <c>Children[i + 1]</c> sort at or after <c>Separators[i]</c>.
/// </summary>
internal sealed class InnerNode : IndexNode
{
    internal override int Count => Children.Count;

    /// <summary>
    /// Which children have live keys, so that a scan need not touch the others. Every change below this node resets it
    /// to null. Readers may race to fill it, with the same result.
    /// </summary>
    internal bool[]? LiveChildren { get; set; }

    internal List<IndexNode> Children { get; } = [];

    /// <summary>
    /// A separator is usually the shortest prefix that separates two keys. If one key's versions span two children, the
    /// separator between those children is the whole key plus a change id.
    /// </summary>
    internal List<(byte[] Key, ChangeId Id)> Separators { get; } = [];

    internal override void PrefetchParts()
    {
        Heads.PrefetchPrefix();
        NativeSegment.Prefetch(Children, 1);
        NativeSegment.Prefetch(Separators, 1);
    }

    /// <summary>Finds a child's position by comparing references, so that no child node's memory is read.</summary>
    internal int PositionOf(IndexNode child)
    {
        int position = 0;
        while (Children[position] != child)
        {
            position++;
        }

        return position;
    }

    /// <summary>
    /// Like <see cref="IndexNode.NextChangedLeaf"/>, but searches this node's children, beginning with the one at a
    /// position.
    /// </summary>
    internal LeafNode? FindChangedLeaf(int position, ChangeId since, int direction, bool orLive)
    {
        for (; position >= 0 && position < Count; position += direction)
        {
            IndexNode child = Children[position];
            if (child.IsUnchangedSince(since) && (!orLive || child.LiveKeys == 0))
            {
                if (orLive && IsUnchangedSince(since))
                {
                    // Nothing below this node has changed, so jump to the next live child. The loop adds the direction
                    // again.
                    position = NextLiveChild(position, direction) - direction;
                }

                continue;
            }

            if (child is not InnerNode inner)
            {
                return (LeafNode)child;
            }

            // The changed leaf of a subtree may have been removed since.
            if (inner.FindChangedLeaf(direction > 0 ? 0 : inner.Count - 1, since, direction, orLive) is { } leaf)
            {
                return leaf;
            }
        }

        return null;
    }

    /// <summary>Like <see cref="IndexNode.NextRecountedLeaf"/>, but searches the children from a position on.</summary>
    internal LeafNode? FindRecountedLeaf(int position, ChangeId since) =>
        Children
            .Skip(position)
            .Where(child => !child.HasSameKeysSince(since))
            .Select(child => child is InnerNode inner ? inner.FindRecountedLeaf(0, since) : (LeafNode)child)
            .FirstOrDefault(leaf => leaf is not null);

    /// <returns>The position of the nearest child with live keys, or -1.</returns>
    private int NextLiveChild(int position, int direction)
    {
        bool[] isLive = LiveChildren ??= [.. Children.Select(child => child.LiveKeys > 0)];
        return direction > 0 ? Array.IndexOf(isLive, true, position) : Array.LastIndexOf(isLive, true, position);
    }

    /// <summary>Recomputes the counts, and sets each child's parent to this node.</summary>
    internal override void Recount()
    {
        Versions = 0;
        LiveKeys = 0;
        LiveChildren = null;
        foreach (IndexNode child in Children)
        {
            child.Parent = this;
            Versions += child.Versions;
            LiveKeys += child.LiveKeys;
            LastRevision = Math.Max(LastRevision, child.LastRevision);
            LastCountRevision = Math.Max(LastCountRevision, child.LastCountRevision);
        }
    }
}

/// <summary>
/// A position in the index: before a slot, or at the end of a leaf. A cursor is valid until a slot is added or removed.
/// </summary>
internal readonly record struct IndexCursor(LeafNode Leaf, int Position)
{
    /// <summary>
    /// If this cursor is at the end of a leaf and another leaf follows, returns the start of that leaf. Otherwise
    /// returns this cursor.
    /// </summary>
    internal IndexCursor Normalized => Position == Leaf.Count && Leaf.Next is { } next ? new(next, 0) : this;

    /// <summary>True if the cursor points at a slot; false at the end of a leaf.</summary>
    internal bool HasSlot => Position < Leaf.Count;

    internal IndexSlot Slot => Leaf.Slots[Position];

    /// <summary>
    /// The cursor for the next slot. The position after a leaf's last slot is the start of the next leaf, if there is
    /// one.
    /// </summary>
    internal IndexCursor Next => new IndexCursor(Leaf, Position + 1).Normalized;

    /// <summary>The slot before this position; null at the start of the index.</summary>
    internal IndexCursor? Previous
    {
        get
        {
            if (Position > 0)
            {
                return new(Leaf, Position - 1);
            }

            return Leaf.Previous is { } previous ? new(previous, previous.Count - 1) : null;
        }
    }

    /// <summary>How many versions and how many live keys come before this position. O(log n).</summary>
    internal (long Versions, long LiveKeys) Rank()
    {
        long versions = Position;
        long live = Leaf.CountLive(Position);
        for (IndexNode node = Leaf; node.Parent is { } parent; node = parent)
        {
            for (int i = 0; parent.Children[i] != node; i++)
            {
                versions += parent.Children[i].Versions;
                live += parent.Children[i].LiveKeys;
            }
        }

        return (versions, live);
    }

    /// <summary>
    /// The nearest slot, beginning with this one, that may have been live at a point in history; null if there is none.
    /// Reads no version, and takes O(log n) however many it skips. As of <see cref="ChangeId.Latest"/>, the slot is
    /// live.
    /// </summary>
    /// <param name="direction">1 to search forwards, -1 to search backwards.</param>
    internal IndexCursor? SkipDead(ChangeId asOf, int direction)
    {
        // The slots' states are those of that time only if the leaf has not changed since.
        if (!Leaf.IsUnchangedSince(asOf) && HasSlot)
        {
            return this;
        }

        ReadOnlySpan<IndexSlot> slots = Leaf.Slots;
        for (int position = Position; position >= 0 && position < slots.Length; position += direction)
        {
            if (slots[position].State == VersionState.Live)
            {
                return new IndexCursor(Leaf, position);
            }
        }

        if (Leaf.NextChangedLeaf(asOf, direction, orLive: true) is not { } next)
        {
            return null;
        }

        return new IndexCursor(next, direction > 0 ? 0 : next.Count - 1).SkipDead(asOf, direction);
    }
}
