using RaftStore.Node.Watches;

namespace RaftStore.Services.Watches;

/// <summary>Finds the groups that watch a changed key, in O(log n) per group found. Not thread-safe.</summary>
/// <remarks>
/// This is an interval tree: groups are ordered by range start, and each node stores the highest range end in its
/// subtree. Random priorities keep the tree balanced (a treap), whichever ranges clients watch.
/// </remarks>
internal sealed class WatchIndex
{
    private IntervalNode? _root;

    /// <summary>True if the index is empty.</summary>
    public bool IsEmpty => _root is null;

    /// <summary>The group for the given query, or null.</summary>
    public WatchGroup? Get(WatchQuery query)
    {
        IntervalNode? node = _root;
        while (node is not null)
        {
            int order = WatchQuery.Compare(query, node.Query);
            if (order == 0)
            {
                return node.Group;
            }

            node = order < 0 ? node.Left : node.Right;
        }

        return null;
    }

    /// <summary>Adds a group with a new query.</summary>
    public void Add(WatchGroup group) => _root = Insert(_root, new IntervalNode(group));

    public void Remove(WatchGroup group)
    {
        (IntervalNode? before, IntervalNode? after) = Split(_root, group.Query);
        _root = Join(before, after);
    }

    /// <summary>Finds the groups whose key range includes the key.</summary>
    public void Find(ReadOnlySpan<byte> key, List<WatchGroup> into) => Find(_root, key, into);

    /// <summary>
    /// True if the range of any group includes the key. O(log n), however many groups there are for that key.
    /// </summary>
    public bool Covers(ReadOnlySpan<byte> key)
    {
        // If a range on the left ends after the key but does not include it, then it starts after the key, and so do
        // all ranges on the right.
        IntervalNode? node = _root;
        while (node is not null && !node.Query.Keys.Contains(key))
        {
            node = node.Left?.Reaches(key) == true ? node.Left : node.Right;
        }

        return node is not null;
    }

    /// <summary>Calls an action for every group.</summary>
    public void ForEach(Action<WatchGroup> action) => ForEach(_root, action);

    private static void Find(IntervalNode? node, ReadOnlySpan<byte> key, List<WatchGroup> into)
    {
        for (; node is not null && node.Reaches(key); node = node.Right)
        {
            Find(node.Left, key, into);
            if (key.SequenceCompareTo(node.Query.Keys.Start.Span) < 0)
            {
                return;
            }

            if (node.Query.Keys.Contains(key))
            {
                into.Add(node.Group);
            }
        }
    }

    private static void ForEach(IntervalNode? node, Action<WatchGroup> action)
    {
        for (; node is not null; node = node.Right)
        {
            ForEach(node.Left, action);
            action(node.Group);
        }
    }

    /// <summary>
    /// Descends to the depth that the new node's priority gives it. Only the small subtree there is split.
    /// </summary>
    private static IntervalNode Insert(IntervalNode? node, IntervalNode added)
    {
        if (node is null || added.Priority > node.Priority)
        {
            (IntervalNode? before, IntervalNode? after) = Split(node, added.Query);
            return added.Adopt(before, after);
        }

        return WatchQuery.Compare(added.Query, node.Query) < 0
            ? node.Extend(Insert(node.Left, added), node.Right, added)
            : node.Extend(node.Left, Insert(node.Right, added), added);
    }

    /// <summary>
    /// Splits a tree into the groups that sort before a query and those that sort after it. The group that has exactly
    /// the given query is left out of both trees.
    /// </summary>
    private static (IntervalNode? Before, IntervalNode? After) Split(IntervalNode? node, WatchQuery query)
    {
        int order = node is null ? 0 : WatchQuery.Compare(query, node.Query);
        if (node is null || order == 0)
        {
            return (node?.Left, node?.Right);
        }

        (IntervalNode? before, IntervalNode? after) = Split(order < 0 ? node.Left : node.Right, query);
        return order < 0 ? (before, node.Adopt(after, node.Right)) : (node.Adopt(node.Left, before), after);
    }

    private static IntervalNode? Join(IntervalNode? before, IntervalNode? after)
    {
        if (before is null || after is null)
        {
            return before ?? after;
        }

        if (before.Priority > after.Priority)
        {
            return before.Adopt(before.Left, Join(before.Right, after));
        }

        return after.Adopt(Join(before, after.Left), after.Right);
    }

    private sealed class IntervalNode(WatchGroup group)
    {
        /// <summary>The query with the highest range end in this subtree.</summary>
        private WatchQuery _furthest = group.Query;

        public WatchGroup Group => group;

        public WatchQuery Query => group.Query;

        public int Priority { get; } = Random.Shared.Next();

        public IntervalNode? Left { get; private set; }

        public IntervalNode? Right { get; private set; }

        /// <summary>False if every key range in this subtree ends before the key.</summary>
        public bool Reaches(ReadOnlySpan<byte> key) =>
            _furthest.Keys.End is not { } end || key.SequenceCompareTo(end.Span) < 0;

        /// <summary>Replaces this node's children, and returns this node.</summary>
        public IntervalNode Adopt(IntervalNode? left, IntervalNode? right)
        {
            Left = left;
            Right = right;
            _furthest = Further(Further(Query, left), right);
            return this;
        }

        /// <summary>Like <see cref="Adopt"/>, but cheaper, for children that have only gained one node.</summary>
        public IntervalNode Extend(IntervalNode? left, IntervalNode? right, IntervalNode added)
        {
            Left = left;
            Right = right;
            _furthest = Further(_furthest, added);
            return this;
        }

        /// <summary>Of a query and those in a subtree, the one with the highest range end.</summary>
        private static WatchQuery Further(WatchQuery query, IntervalNode? child) =>
            query.Keys.End is { } end && child is not null && child.Reaches(end.Span) ? child._furthest : query;
    }
}
