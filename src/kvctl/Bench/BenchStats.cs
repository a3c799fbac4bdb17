namespace RaftStore.Kvctl.Bench;

/// <summary>The results of the clients of one thread or connection.</summary>
/// <remarks>Several threads may count at once. While they run, others may only read <see cref="Finished"/> and <see cref="Failed"/>.</remarks>
internal sealed class BenchStats
{
    private readonly Lock _gate = new();
    private long _finished;
    private long _failed;

    /// <summary>Successful requests since the start, warm-up included. For showing progress.</summary>
    public long Finished => Volatile.Read(ref _finished);

    /// <summary>Failed requests since the start, warm-up included.</summary>
    public long Failed => Volatile.Read(ref _failed);

    /// <summary>Latencies of successful reads that began during the measurement.</summary>
    public LatencyHistogram Reads { get; } = new();

    /// <summary>Latencies of successful writes that began during the measurement.</summary>
    public LatencyHistogram Writes { get; } = new();

    /// <summary>Successful requests answered during the measurement. The rate is computed from these.</summary>
    public long AnsweredInTime { get; private set; }

    /// <summary>Failures during the measurement, by kind.</summary>
    public SortedDictionary<string, long> Errors { get; } = new(StringComparer.Ordinal);

    /// <summary>Whether a request failed because the user is not logged in or lacks a permission.</summary>
    public bool IsDenied => Errors.Keys.Any(label => label.Split(' ')[0] is "401" or "403" or "Unauthenticated" or "PermissionDenied");

    public void Answered(bool isWrite, long nanoseconds, bool beganInTime, bool endedInTime)
    {
        lock (_gate)
        {
            _finished++;
            AnsweredInTime += endedInTime ? 1 : 0;
            if (beganInTime)
            {
                (isWrite ? Writes : Reads).Record(nanoseconds);
            }
        }
    }

    public void Error(string label, bool isInTime)
    {
        lock (_gate)
        {
            _failed++;
            if (isInTime)
            {
                Errors[label] = Errors.GetValueOrDefault(label) + 1;
            }
        }
    }

    /// <summary>Adds the results of a thread that has ended.</summary>
    public void Add(BenchStats other)
    {
        Reads.Add(other.Reads);
        Writes.Add(other.Writes);
        AnsweredInTime += other.AnsweredInTime;
        _finished += other.Finished;
        _failed += other.Failed;
        foreach ((string label, long count) in other.Errors)
        {
            Errors[label] = Errors.GetValueOrDefault(label) + count;
        }
    }
}
