using System.Diagnostics;
using System.Globalization;

namespace RaftStore.Node.Threads;

/// <summary>Samples the number of idle cores. The sampler reports to <see cref="IProcessTuning"/> four times a second, and to
/// <see cref="InlineExecutionPolicy"/> once a second.</summary>
internal sealed class IdleCoreSampler : IDisposable
{
    private const int IntervalMs = 250;

    private const int SamplesPerUpdate = 4;
    private const double SaturatedIdleCores = 0.25;

    /// <summary>Ticks per second in <c>/proc/stat</c>.</summary>
    private const double TicksPerSecond = 100;

    private readonly InlineExecutionPolicy _policy;
    private readonly Func<int> _requests;
    private readonly IProcessTuning? _tuning;
    private readonly PeriodicThread _thread;
    private long _sampledAt = Stopwatch.GetTimestamp();
    private double _idleSeconds = IdleSeconds();
    private double _ownSeconds = OwnSeconds();
    private double _idleCoreSeconds;
    private double _elapsedSeconds;
    private int _samples;
    private volatile bool _isSaturated;

    /// <param name="policy">Receives the number of idle cores once a second.</param>
    /// <param name="requests">Returns the number of pending requests; called on the sampling thread.</param>
    public IdleCoreSampler(InlineExecutionPolicy policy, Func<int> requests, IProcessTuning? tuning)
    {
        _policy = policy;
        _requests = requests;
        _tuning = tuning;
        _thread = new PeriodicThread("raftstore-load", IntervalMs, Sample);
    }

    /// <summary>True if less than a quarter of a core was idle in the last sample; false if the system does not report idle time.</summary>
    public bool IsSaturated => _isSaturated;

    /// <inheritdoc/>
    public void Dispose() => _thread.Dispose();

    /// <summary>Reads the total idle time of all cores since the machine started, from the first line of <c>/proc/stat</c>: user, nice, system, idle,
    /// iowait.</summary>
    /// <exception cref="FormatException">The line is malformed.</exception>
    public static double ParseIdleSeconds(string line)
    {
        string[] fields = line.Split(' ', StringSplitOptions.RemoveEmptyEntries);
        return fields is ["cpu", _, _, _, string idle, string waiting, ..]
            ? (long.Parse(idle, CultureInfo.InvariantCulture) + long.Parse(waiting, CultureInfo.InvariantCulture)) / TicksPerSecond
            : throw new FormatException($"The first line of /proc/stat is not about all cores: {line}");
    }

    /// <summary>Reads the total idle time from <c>/proc/stat</c>, or from a file in the same format.</summary>
    /// <returns>The idle time in seconds, or 0 if the file cannot be read. The file may be missing or inaccessible, or too many files may be open. If the idle
    /// time is unknown, all cores count as busy, and the event loop does not offload work under high load.</returns>
    internal static double IdleSeconds(string path = "/proc/stat")
    {
        try
        {
            return ParseIdleSeconds(File.ReadLines(path).First());
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException or InvalidOperationException or FormatException)
        {
            return 0;
        }
    }

    private static double OwnSeconds() => Environment.CpuUsage.TotalTime.TotalSeconds;

    private void Sample()
    {
        double seconds = Stopwatch.GetElapsedTime(_sampledAt).TotalSeconds;
        _sampledAt = Stopwatch.GetTimestamp();
        double idleSeconds = IdleSeconds();
        double ownSeconds = OwnSeconds();

        // A container may use fewer cores than the machine has.
        double idleCores = Math.Min((idleSeconds - _idleSeconds) / seconds, Environment.ProcessorCount - ((ownSeconds - _ownSeconds) / seconds));
        (_idleSeconds, _ownSeconds) = (idleSeconds, ownSeconds);
        _isSaturated = idleSeconds > 0 && idleCores < SaturatedIdleCores;
        _tuning?.OnLoadSampled(idleCores, _requests());
        _idleCoreSeconds += idleCores * seconds;
        _elapsedSeconds += seconds;
        if (++_samples == SamplesPerUpdate)
        {
            _policy.Update((long)(_elapsedSeconds * 1_000_000), _idleCoreSeconds / _elapsedSeconds);
            (_samples, _idleCoreSeconds, _elapsedSeconds) = (0, 0, 0);
        }
    }
}
