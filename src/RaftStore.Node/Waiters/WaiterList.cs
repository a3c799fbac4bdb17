namespace RaftStore.Node.Waiters;

/// <summary>Waiters in order of arrival; any of them can be removed in constant time. Event loop only.</summary>
internal sealed class WaiterList<T>
    where T : Waiter
{
    private Waiter? _first;
    private Waiter? _last;

    public int Count { get; private set; }

    public T? First => (T?)_first;

    public void Add(T waiter)
    {
        Invariant.Check(waiter.List is null, $"a waiter is in two lists; this one has {Count}");
        waiter.List = this;
        waiter.ListPrevious = _last;
        if (_last is null)
        {
            _first = waiter;
        }
        else
        {
            _last.ListNext = waiter;
        }

        _last = waiter;
        Count++;
    }

    public void Remove(T waiter)
    {
        Invariant.Check(ReferenceEquals(waiter.List, this), $"a waiter leaves a list of {Count} that does not hold it");
        if (waiter.ListPrevious is null)
        {
            _first = waiter.ListNext;
        }
        else
        {
            waiter.ListPrevious.ListNext = waiter.ListNext;
        }

        if (waiter.ListNext is null)
        {
            _last = waiter.ListPrevious;
        }
        else
        {
            waiter.ListNext.ListPrevious = waiter.ListPrevious;
        }

        waiter.List = null;
        waiter.ListNext = null;
        waiter.ListPrevious = null;
        Count--;
    }

    public T? RemoveFirst()
    {
        T? first = First;
        if (first is not null)
        {
            Remove(first);
        }

        return first;
    }

    public static T? After(T waiter) => (T?)waiter.ListNext;
}
