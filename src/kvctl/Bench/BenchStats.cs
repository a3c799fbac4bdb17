using System.Diagnostics;

namespace RaftStore.Kvctl.Bench;

/// <summary>
/// Counts the responses of a benchmark run. The measurement lasts from the <see cref="Stopwatch"/> timestamp
/// <paramref name="from"/> to the timestamp <paramref name="until"/>.
/// </summary>
/// <remarks>
/// Recording is thread-safe. While clients run, read only <see cref="Succeeded"/> and <see cref="Failed"/>.
/// </remarks>
internal sealed class BenchStats(long from, long until)
{
    private readonly Lock _gate = new();
    private long _succeeded;
    private long _failed;

    /// <summary>Successful requests, including the warm-up.</summary>
    public long Succeeded => Volatile.Read(ref _succeeded);

    /// <summary>Failed requests, including the warm-up.</summary>
    public long Failed => Volatile.Read(ref _failed);

    /// <summary>Latencies of successful reads that began during the measurement.</summary>
    public LatencyHistogram Reads { get; } = new();

    /// <summary>Latencies of successful writes that began during the measurement.</summary>
    public LatencyHistogram Writes { get; } = new();

    /// <summary>
    /// Successful requests that ended during the measurement. The throughput is computed from these.
    /// </summary>
    public long Operations { get; private set; }

    /// <summary>Failed requests that began during the measurement, by label.</summary>
    public SortedDictionary<string, long> Errors { get; } = new(StringComparer.Ordinal);

    /// <summary>Whether a request failed because the user is not authenticated or lacks a permission.</summary>
    public bool IsDenied =>
        Errors.Keys.Any(label => label.Split(' ')[0] is "401" or "403" or "Unauthenticated" or "PermissionDenied");

    /// <summary>Records a request that has just ended.</summary>
    /// <param name="began">The <see cref="Stopwatch"/> timestamp at which the request was sent.</param>
    /// <param name="error">
    /// The failure's label, which begins with its HTTP or gRPC status if it has one; null on success.
    /// </param>
    public void Record(bool isWrite, long began, string? error)
    {
        long ended = Stopwatch.GetTimestamp();
        lock (_gate)
        {
            if (error is null)
            {
                _succeeded++;
                Operations += IsMeasured(ended) ? 1 : 0;
                if (IsMeasured(began))
                {
                    (isWrite ? Writes : Reads).Record((long)Stopwatch.GetElapsedTime(began, ended).TotalNanoseconds);
                }

                return;
            }

            _failed++;
            if (IsMeasured(began))
            {
                Errors[error] = Errors.GetValueOrDefault(error) + 1;
            }
        }
    }

    private bool IsMeasured(long timestamp) => timestamp >= from && timestamp < until;
}

/// <summary>The result of one run.</summary>
/// <param name="Measured">How long the measurement took.</param>
/// <param name="ServerCpu">
/// The CPU time that each server process used; null for a process that did not run the whole time.
/// </param>
/// <param name="GeneratorCpu">The CPU time that this process used.</param>
internal sealed record BenchResult(
    int Clients,
    TimeSpan Measured,
    BenchStats Stats,
    IReadOnlyList<(int Pid, TimeSpan? Used)> ServerCpu,
    TimeSpan GeneratorCpu
)
{
    public double PerSecond => Stats.Operations / Measured.TotalSeconds;

    public long ErrorCount => Stats.Errors.Values.Sum();

    /// <summary>All latencies, reads and writes.</summary>
    public LatencyHistogram Latencies
    {
        get
        {
            var all = new LatencyHistogram();
            all.Add(Stats.Reads);
            all.Add(Stats.Writes);
            return all;
        }
    }

    /// <summary>CPU microseconds per operation; null if no operation succeeded or the CPU time is unknown.</summary>
    public double? PerOperation(TimeSpan? used) =>
        used is { } time && Stats.Operations > 0 ? time.TotalMicroseconds / Stats.Operations : null;

    /// <summary>
    /// CPU microseconds of all server processes per operation; null if the CPU time of any server process is unknown.
    /// </summary>
    public double? ServerPerOperation =>
        ServerCpu.Count > 0 && ServerCpu.All(process => process.Used is not null)
            ? PerOperation(ServerCpu.Aggregate(TimeSpan.Zero, (sum, process) => sum + process.Used!.Value))
            : null;
}
