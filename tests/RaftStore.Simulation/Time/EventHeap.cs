using System.Runtime.CompilerServices;

namespace RaftStore.Simulation.Time;

/// <summary>
/// Future events, ordered by virtual time. Events at the same time come in random order, so that a run does not depend
/// on the order in which they were scheduled.
/// </summary>
public sealed class EventHeap
{
    /// <summary>
    /// Four children per node: the heap is half as deep as a binary heap, and siblings are adjacent in memory.
    /// </summary>
    private const int Children = 4;

    private readonly RandomStream _tieBreaks;

    // The events' delegates are stored in a separate array. Heap entries hold no object references, so moving an entry
    // needs no GC write barrier.
    private ScheduledEvent[] _heap = new ScheduledEvent[64];
    private Action?[] _happenings = new Action?[64];
    private int[] _freePlaces = new int[64];
    private int _placesUsed;
    private long _sequence;

    /// <summary>An empty heap at time 0.</summary>
    public EventHeap(ulong seed) => _tieBreaks = new RandomStream(seed, "order of events");

    /// <summary>Virtual time in microseconds.</summary>
    public long NowUs { get; private set; }

    /// <summary>Virtual time in milliseconds.</summary>
    public long NowMs => NowUs / 1000;

    /// <summary>The number of scheduled events.</summary>
    public int Count { get; private set; }

    /// <summary>Schedules an event. If the time is in the past, the event is scheduled for now.</summary>
    public void At(long timeUs, Action happen)
    {
        if (Count == _heap.Length)
        {
            Array.Resize(ref _heap, 2 * Count);
            Array.Resize(ref _happenings, 2 * Count);
            Array.Resize(ref _freePlaces, 2 * Count);
        }

        int happening = Count < _placesUsed ? _freePlaces[_placesUsed - Count - 1] : _placesUsed++;
        _happenings[happening] = happen;
        ScheduledEvent planned = new(Math.Max(timeUs, NowUs), _tieBreaks.NextBits(), ++_sequence, happening);
        int place = Count++;
        while (place > 0 && planned.IsBefore(_heap[(place - 1) / Children]))
        {
            _heap[place] = _heap[(place - 1) / Children];
            place = (place - 1) / Children;
        }

        _heap[place] = planned;
    }

    /// <summary>Schedules an event <paramref name="delayUs"/> from now.</summary>
    public void After(long delayUs, Action happen) => At(NowUs + delayUs, happen);

    /// <summary>Advances to the next event's time and runs the event.</summary>
    /// <returns>False if no event is scheduled.</returns>
    public bool Step()
    {
        if (Count == 0)
        {
            return false;
        }

        ScheduledEvent next = _heap[0];
        RemoveFirst();
        NowUs = next.TimeUs;
        Action happen = _happenings[next.Happening]!;
        _happenings[next.Happening] = null;
        _freePlaces[_placesUsed - Count - 1] = next.Happening;
        happen();
        return true;
    }

    private void RemoveFirst()
    {
        ScheduledEvent last = _heap[--Count];
        _heap[Count] = default;
        int place = 0;
        for (int child = 1; child < Count; child = (place * Children) + 1)
        {
            int end = Math.Min(child + Children, Count);
            int least = child;
            for (int other = child + 1; other < end; other++)
            {
                least = _heap[other].IsBefore(_heap[least]) ? other : least;
            }

            if (!_heap[least].IsBefore(last))
            {
                break;
            }

            _heap[place] = _heap[least];
            place = least;
        }

        if (Count > 0)
        {
            _heap[place] = last;
        }
    }

    private readonly record struct ScheduledEvent(long TimeUs, ulong TieBreak, long Sequence, int Happening)
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        public bool IsBefore(in ScheduledEvent other)
        {
            if (TimeUs != other.TimeUs)
            {
                return TimeUs < other.TimeUs;
            }

            return TieBreak != other.TieBreak ? TieBreak < other.TieBreak : Sequence < other.Sequence;
        }
    }
}
