using System.Runtime.InteropServices;

namespace RaftStore.Kv.Commands;

/// <summary>
/// The keys that a transaction changes. In the HTTP API, a transaction must not put a key twice, or both put and delete
/// it. Deletes may overlap each other. The two branches may change the same key, because only one branch is executed.
/// </summary>
internal sealed class ChangedKeys(int expectedPuts)
{
    /// <summary>How much of a key an error message quotes.</summary>
    private const int MaxQuotedBytes = 100;

    private readonly List<(ReadOnlyMemory<byte> Key, TransactionBranchNode Branch)> _puts = new(expectedPuts);
    private readonly List<(KvRange Range, TransactionBranchNode Branch)> _deletes = [];

    /// <summary>
    /// Returns the error, or null. The check takes O(n log n) time for n operations, unless many of them use the same
    /// key.
    /// </summary>
    internal static string? Check(TransactionPlan plan)
    {
        ChangedKeys keys = new(plan.Success.Length + plan.Failure.Length);
        keys.Add(plan, parent: null);
        return keys.FindConflict() is { } key
            ? $"a transaction changes the key '{Encoding.UTF8.GetString(key.Span[..Math.Min(key.Length, MaxQuotedBytes)])}' twice"
            : null;
    }

    /// <summary>
    /// A fast path for the usual case: keys with distinct hashes are distinct, so no sorting is needed.
    /// </summary>
    private static bool HaveDistinctHashes(ReadOnlySpan<(ReadOnlyMemory<byte> Key, TransactionBranchNode Branch)> puts)
    {
        Span<ulong> hashes = stackalloc ulong[puts.Length];
        for (int i = 0; i < puts.Length; i++)
        {
            hashes[i] = unchecked((ulong)Hash128.Of(puts[i].Key.Span));
            if (hashes[..i].Contains(hashes[i]))
            {
                return false;
            }
        }

        return true;
    }

    private void Add(TransactionPlan plan, TransactionBranchNode? parent)
    {
        Add(plan.Success, new TransactionBranchNode(plan, parent));
        Add(plan.Failure, new TransactionBranchNode(plan, parent));
    }

    private void Add(PlannedOperation[] operations, TransactionBranchNode branch)
    {
        foreach ((ReadOnlyMemory<byte> command, TransactionPlan? nested) in operations)
        {
            if (nested is not null)
            {
                Add(nested, branch);
            }
            else if (command.Span[0] == PutCommand.Kind)
            {
                _puts.Add((PutCommand.KeyOf(command), branch));
            }
            else if (CommandLayout.TryRead(command.Span, out DeleteCommand delete))
            {
                _deletes.Add((KvRange.Only(delete.Key.ToArray()), branch));
            }
            else if (CommandLayout.TryRead(command.Span, out DeleteRangeCommand deleteRange))
            {
                _deletes.Add((deleteRange.Range, branch));
            }
        }
    }

    private ReadOnlyMemory<byte>? FindConflict()
    {
        Span<(ReadOnlyMemory<byte> Key, TransactionBranchNode Branch)> puts = CollectionsMarshal.AsSpan(_puts);
        if (_deletes.Count == 0 && HaveDistinctHashes(puts))
        {
            return null;
        }

        // Once sorted, equal keys are adjacent, and each delete can find its keys by a binary search.
        puts.Sort(static (left, right) => left.Key.Span.SequenceCompareTo(right.Key.Span));
        for (int i = 0; i < puts.Length; i++)
        {
            for (
                int other = i + 1;
                other < puts.Length && puts[other].Key.Span.SequenceEqual(puts[i].Key.Span);
                other++
            )
            {
                if (!puts[i].Branch.Excludes(puts[other].Branch))
                {
                    return puts[i].Key;
                }
            }
        }

        foreach ((KvRange range, TransactionBranchNode branch) in _deletes)
        {
            // The search never finds a match, so it returns the complement of the insertion point.
            int first = ~puts.BinarySearch(new RangeStartComparable(range));
            for (int i = first; i < puts.Length && range.Contains(puts[i].Key.Span); i++)
            {
                if (!branch.Excludes(puts[i].Branch))
                {
                    return puts[i].Key;
                }
            }
        }

        return null;
    }

    /// <summary>Makes a binary search find the first key at or after the start of a range.</summary>
    private readonly struct RangeStartComparable(KvRange range)
        : IComparable<(ReadOnlyMemory<byte> Key, TransactionBranchNode Branch)>
    {
        public int CompareTo((ReadOnlyMemory<byte> Key, TransactionBranchNode Branch) other) =>
            range.Start.Span.SequenceCompareTo(other.Key.Span) > 0 ? 1 : -1;
    }

    /// <summary>One of the two branches of a transaction.</summary>
    private sealed class TransactionBranchNode(TransactionPlan plan, TransactionBranchNode? parent)
    {
        private TransactionPlan Plan => plan;

        private TransactionBranchNode? Parent => parent;

        private int Depth { get; } = (parent?.Depth ?? 0) + 1;

        /// <summary>
        /// True if the two branches are mutually exclusive: on the way up to their common ancestor, they pass through
        /// the two different branches of one transaction.
        /// </summary>
        internal bool Excludes(TransactionBranchNode other)
        {
            TransactionBranchNode own = this;
            while (own != other)
            {
                if (ReferenceEquals(own.Plan, other.Plan))
                {
                    return true;
                }

                if (own.Depth > other.Depth)
                {
                    own = own.Parent!;
                }
                else
                {
                    other = other.Parent!;
                }
            }

            return false;
        }
    }
}
