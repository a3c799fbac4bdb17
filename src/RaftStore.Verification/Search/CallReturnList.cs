namespace RaftStore.Verification.Search;

/// <summary>
/// The starts and ends of all operations, ordered by time. Linearizing an operation removes its start and end from the
/// list. Backtracking restores the removed items in reverse order (Lowe's undo list). An operation may be linearized
/// next if it starts before any remaining operation ends.
/// </summary>
internal sealed class CallReturnList
{
    // A circular, doubly linked list. Node i is the start of operation i, and node _count + i is its end.
    // Node 2 * _count is the list's head.
    private readonly int[] _next;
    private readonly int[] _previous;
    private readonly int _count;

    /// <summary>Adds all operations.</summary>
    /// <param name="operations">Ordered by start.</param>
    public CallReturnList(RequiredOperation[] operations)
    {
        _count = operations.Length;
        int head = 2 * _count;
        _next = new int[head + 1];
        _previous = new int[head + 1];
        int[] byEnd = [.. Enumerable.Range(0, _count)];
        Array.Sort(Array.ConvertAll(operations, operation => operation.To), byEnd);
        int last = head;
        int begun = 0;
        int ended = 0;
        while (ended < _count)
        {
            // At equal times, starts come before ends: an operation that starts exactly when another ends is concurrent
            // with it.
            bool isBeginning = begun < _count && operations[begun].From <= operations[byEnd[ended]].To;
            int node = isBeginning ? begun++ : _count + byEnd[ended++];
            _next[last] = node;
            _previous[node] = last;
            last = node;
        }

        _next[last] = head;
        _previous[head] = last;
    }

    /// <summary>The remaining operation that starts first; -1 if all are linearized.</summary>
    public int First => After(2 * _count);

    /// <summary>The next operation that may be linearized, after the given candidate.</summary>
    /// <returns>The next candidate, or -1 if it starts only after another remaining operation has ended.</returns>
    public int After(int operation)
    {
        int node = _next[operation];
        return node < _count ? node : -1;
    }

    /// <summary>The remaining operation that ends first.</summary>
    public int FirstEnd()
    {
        int node = _next[2 * _count];
        while (node < _count)
        {
            node = _next[node];
        }

        return node - _count;
    }

    /// <summary>Removes an operation.</summary>
    public void Lift(int operation)
    {
        Unlink(operation);
        Unlink(operation + _count);
    }

    /// <summary>Puts back the operation that was removed last.</summary>
    public void Unlift(int operation)
    {
        Link(operation + _count);
        Link(operation);
    }

    private void Unlink(int node)
    {
        _next[_previous[node]] = _next[node];
        _previous[_next[node]] = _previous[node];
    }

    private void Link(int node)
    {
        _next[_previous[node]] = node;
        _previous[_next[node]] = node;
    }
}
