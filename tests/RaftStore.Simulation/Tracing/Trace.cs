using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Tracing;

/// <summary>
/// Records a run as a hash of all events, and keeps the last trace lines for failure messages. Identical runs have the
/// same hash in any process.
/// </summary>
public sealed class Trace(EventHeap events, Action<string>? listener)
{
    private const int MaxLines = 120;

    private readonly Queue<string> _lines = new();
    private ulong _hash = 14695981039346656037UL;

    /// <summary>The hash of everything recorded so far, as 16 hexadecimal digits.</summary>
    public string Hash => _hash.ToString("x16");

    /// <summary>The last lines of the trace.</summary>
    public IReadOnlyCollection<string> LastLines => _lines;

    /// <summary>Adds a number and the current virtual time to the trace's hash.</summary>
    public void Note(long fact)
    {
        // FNV-1a, eight bytes at a time.
        unchecked
        {
            _hash = (_hash ^ (ulong)events.NowUs) * 1099511628211UL;
            _hash = (_hash ^ (ulong)fact) * 1099511628211UL;
        }
    }

    /// <summary>Adds a line to the trace, and to the hash.</summary>
    public void Print(string line)
    {
        foreach (char letter in line)
        {
            Note(letter);
        }

        string timed = $"{events.NowUs / 1000.0, 10:F3} ms  {line}";
        listener?.Invoke(timed);
        _lines.Enqueue(timed);
        if (_lines.Count > MaxLines)
        {
            _lines.Dequeue();
        }
    }
}
