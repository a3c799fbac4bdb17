namespace RaftStore.Node.Waiters;

/// <summary>
/// The deadlines of all waiters, in slots of 16 ms. Adding and removing take constant time, however many waiters there
/// are. A deadline never fires early. A deadline may fire late by up to one slot plus one event loop tick. Event loop
/// only.
/// </summary>
internal sealed class TimerWheel
{
    /// <summary>The base-2 logarithm of a slot's length in milliseconds.</summary>
    private const int SlotShift = 4;

    /// <summary>
    /// One turn of 512 slots takes 8 s, longer than the usual request timeout. A deadline that is more than one turn
    /// away stays in its slot for several turns of the wheel.
    /// </summary>
    private const int SlotCount = 512;

    // The two ends of each slot's linked list of waiters.
    private readonly Waiter?[] _first = new Waiter?[SlotCount];
    private readonly Waiter?[] _last = new Waiter?[SlotCount];

    // The time of the last advance, in slot lengths. Its remainder by SlotCount is the current slot.
    private long _slotNumber;

    /// <summary>Creates an empty wheel at <paramref name="nowMs"/>.</summary>
    public TimerWheel(long nowMs) => _slotNumber = nowMs >> SlotShift;

    public int Count { get; private set; }

    public void Add(Waiter waiter)
    {
        Invariant.Check(waiter.WheelSlot < 0, $"a waiter is already in slot {waiter.WheelSlot}");
        int slot = (int)(Math.Max(waiter.DeadlineMs >> SlotShift, _slotNumber) & (SlotCount - 1));
        waiter.WheelSlot = slot;
        waiter.WheelPrevious = _last[slot];
        if (_last[slot] is Waiter last)
        {
            last.WheelNext = waiter;
        }
        else
        {
            _first[slot] = waiter;
        }

        _last[slot] = waiter;
        Count++;
    }

    /// <summary>Removes a waiter if it is in the wheel.</summary>
    public void Remove(Waiter waiter)
    {
        int slot = waiter.WheelSlot;
        if (slot < 0)
        {
            return;
        }

        if (waiter.WheelPrevious is Waiter previous)
        {
            previous.WheelNext = waiter.WheelNext;
        }
        else
        {
            _first[slot] = waiter.WheelNext;
        }

        if (waiter.WheelNext is Waiter next)
        {
            next.WheelPrevious = waiter.WheelPrevious;
        }
        else
        {
            _last[slot] = waiter.WheelPrevious;
        }

        waiter.WheelSlot = -1;
        waiter.WheelNext = null;
        waiter.WheelPrevious = null;
        Count--;
    }

    /// <summary>
    /// Returns a time that is not after the first deadline, and not after <paramref name="limitMs"/>.
    /// </summary>
    public long FirstDueMs(long limitMs)
    {
        for (long slotNumber = _slotNumber; Count > 0 && slotNumber <= limitMs >> SlotShift; slotNumber++)
        {
            if (_first[slotNumber & (SlotCount - 1)] is not null)
            {
                return slotNumber << SlotShift;
            }
        }

        return limitMs;
    }

    /// <summary>Removes all waiters whose deadline has passed by <paramref name="nowMs"/>.</summary>
    public void Advance(long nowMs, List<Waiter> due)
    {
        long slotNumber = nowMs >> SlotShift;
        if (slotNumber < _slotNumber || Count == 0)
        {
            _slotNumber = Math.Max(_slotNumber, slotNumber);
            return;
        }

        // Revisit the last slot that the previous call checked, because that slot may hold waiters that were not due
        // yet.
        long steps = Math.Min(slotNumber - _slotNumber, SlotCount - 1);
        for (long step = 0; step <= steps; step++)
        {
            TakeDue((int)((_slotNumber + step) & (SlotCount - 1)), nowMs, due);
        }

        _slotNumber = slotNumber;
    }

    private void TakeDue(int slot, long nowMs, List<Waiter> due)
    {
        for (Waiter? waiter = _first[slot]; waiter is not null; )
        {
            Waiter? next = waiter.WheelNext;
            if (waiter.DeadlineMs <= nowMs)
            {
                Remove(waiter);
                due.Add(waiter);
            }

            waiter = next;
        }
    }
}
