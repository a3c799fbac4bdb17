using System.Diagnostics;
using System.Globalization;

namespace RaftStore.Kvctl.Bench;

/// <summary>Runs a benchmark: first writes the keys that will be read, then does one run for each number of clients.</summary>
internal sealed class BenchRun(BenchOptions options, TextWriter progress, CancellationToken cancellationToken)
{
    /// <summary>Connections that write those keys. More would not make the servers faster.</summary>
    private const int PreloadClients = 64;

    /// <summary>The preload stops after this many failures.</summary>
    private const int MaxPreloadErrors = 1000;

    private static readonly TimeSpan ProgressPeriod = TimeSpan.FromSeconds(1);

    private readonly Dialer _dialer = new(options.Endpoints, options.Tls);

    /// <summary>Writes keys 0 to <see cref="BenchOptions.Keys"/> − 1, and retries each until it is acknowledged. Gives up after many failures.</summary>
    public BenchStats Preload()
    {
        var window = BenchWindow.Unbounded();
        using var crew = new BenchWorkers(options with { Workload = BenchWorkload.Put }, (int)Math.Min(PreloadClients, options.Keys), _dialer);
        crew.Start(window, new SharedCounter(0, options.Keys));
        while (!crew.Wait(ProgressPeriod))
        {
            progress.WriteLine(string.Create(CultureInfo.InvariantCulture, $"preload: {crew.Finished} of {options.Keys} keys"));
            if (crew.Failed > MaxPreloadErrors || cancellationToken.IsCancellationRequested)
            {
                window.Cancel();
            }
        }

        cancellationToken.ThrowIfCancellationRequested();
        BenchStats total = crew.Total();
        string errors = string.Join(", ", total.Errors.Select(error => $"{error.Key} × {error.Value}"));
        progress.WriteLine(
            string.Create(CultureInfo.InvariantCulture, $"preload: {crew.Finished} of {options.Keys} keys written{(errors.Length > 0 ? "; " + errors : "")}"));
        return total;
    }

    /// <summary>Runs the workload with one number of clients.</summary>
    public BenchResult Run(int clients)
    {
        SharedCounter? sequence = options.Workload == BenchWorkload.Put && options.Keys == 0 ? SharedCounter.Fresh() : null;
        using var crew = new BenchWorkers(options, clients, _dialer);
        BenchWindow window = BenchWindow.Begin(options.Warmup, options.Duration);
        crew.Start(window, sequence);
        try
        {
            WatchUntil(window.From, crew, clients, "warm-up");
            TimeSpan?[] serversBefore = ServerCpu();
            TimeSpan generatorBefore = Environment.CpuUsage.TotalTime;

            WatchUntil(window.Until, crew, clients, "measuring");
            TimeSpan?[] serversAfter = ServerCpu();
            TimeSpan generatorAfter = Environment.CpuUsage.TotalTime;

            while (!crew.Wait(ProgressPeriod))
            {
                progress.WriteLine("waiting for the last answers");
            }

            (int Pid, TimeSpan? Used)[] used = [.. options.Pids.Select((pid, i) => (pid, serversAfter[i] - serversBefore[i]))];
            return new BenchResult(clients, options.Duration, crew.Total(), used, generatorAfter - generatorBefore);
        }
        finally
        {
            window.Cancel();
            crew.Wait(ProgressPeriod);
        }
    }

    private TimeSpan?[] ServerCpu() => [.. options.Pids.Select(ProcessCpu.Used)];

    /// <summary>Waits until a point in time, and prints the rate every second.</summary>
    private void WatchUntil(long timestamp, BenchWorkers crew, int clients, string phase)
    {
        (long finished, long at) = (crew.Finished, Stopwatch.GetTimestamp());
        while (true)
        {
            long now = Stopwatch.GetTimestamp();
            TimeSpan passed = Stopwatch.GetElapsedTime(at, now);
            if (passed >= ProgressPeriod)
            {
                double rate = (crew.Finished - finished) / passed.TotalSeconds;
                progress.WriteLine(string.Create(CultureInfo.InvariantCulture, $"{clients,5} clients  {phase}  {rate,9:0} ops/s  {crew.Failed} errors"));
                (finished, at, passed) = (crew.Finished, now, TimeSpan.Zero);
            }

            TimeSpan left = Stopwatch.GetElapsedTime(now, timestamp);
            if (left <= TimeSpan.Zero)
            {
                return;
            }

            // Whole milliseconds, rounded up: less than one would not wait at all.
            TimeSpan nap = left < ProgressPeriod - passed ? left : ProgressPeriod - passed;
            cancellationToken.WaitHandle.WaitOne((int)Math.Ceiling(nap.TotalMilliseconds));
            cancellationToken.ThrowIfCancellationRequested();
        }
    }
}
