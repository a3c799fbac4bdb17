using System.ComponentModel;
using System.Diagnostics;

namespace RaftStore.Kvctl.Bench;

/// <summary>Drives a closed loop: each client sends its next request as soon as it has a response.</summary>
internal sealed class BenchRun(BenchOptions options, TextWriter progress, CancellationToken cancellationToken)
{
    /// <summary>The number of clients that preload the keys. More clients would not speed up the preload.</summary>
    private const int PreloadClients = 64;

    private const int MaxPreloadErrors = 1000;

    private static readonly TimeSpan ProgressPeriod = TimeSpan.FromSeconds(1);

    /// <summary>How long to wait for outstanding responses after the measurement.</summary>
    private static readonly TimeSpan GracePeriod = TimeSpan.FromSeconds(6);

    /// <summary>The user and system CPU time that a local process has used; null if there is no such process.</summary>
    public static TimeSpan? CpuTime(int pid)
    {
        try
        {
            using Process process = Process.GetProcessById(pid);
            return process.TotalProcessorTime;
        }
        catch (Exception e) when (e is ArgumentException or InvalidOperationException or Win32Exception)
        {
            return null;
        }
    }

    /// <summary>
    /// Writes the keys that will be read, and retries each write until it is acknowledged. Gives up after many
    /// failures.
    /// </summary>
    public async Task<BenchStats> PreloadAsync()
    {
        var stats = new BenchStats(from: 0, until: long.MaxValue);
        using var abort = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        int count = (int)Math.Min(PreloadClients, options.Keys);
        var keys = new KeyNumberAllocator(0, options.Keys);
        Task clients = RunClientsAsync(
            options with
            {
                Workload = BenchWorkload.Put,
            },
            count,
            keys,
            stats,
            until: long.MaxValue,
            abort.Token
        );
        while (await Task.WhenAny(clients, Task.Delay(ProgressPeriod, CancellationToken.None)) != clients)
        {
            progress.WriteLine($"preload: {stats.Succeeded} of {options.Keys} keys");
            if (stats.Failed > MaxPreloadErrors)
            {
                await abort.CancelAsync();
            }
        }

        await clients;
        cancellationToken.ThrowIfCancellationRequested();
        string errors = string.Join(", ", stats.Errors.Select(error => $"{error.Key} × {error.Value}"));
        progress.WriteLine(
            $"preload: {stats.Succeeded} of {options.Keys} keys written{(errors.Length > 0 ? "; " + errors : "")}"
        );
        return stats;
    }

    /// <summary>Warms up, then measures the workload with the given number of clients.</summary>
    public async Task<BenchResult> RunAsync(int count)
    {
        long from = Stopwatch.GetTimestamp() + (long)(options.Warmup.TotalSeconds * Stopwatch.Frequency);
        long until = from + (long)(options.Duration.TotalSeconds * Stopwatch.Frequency);
        var stats = new BenchStats(from, until);
        using var abort = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        abort.CancelAfter(options.Warmup + options.Duration + GracePeriod);

        // Without a fixed number of keys, every write creates a new key.
        KeyNumberAllocator? newKeys = options.Keys == 0 ? KeyNumberAllocator.Unused() : null;
        Task clients = RunClientsAsync(options, count, newKeys, stats, until, abort.Token);

        await ShowProgressAsync(from, stats, count, "warm-up");
        (TimeSpan?[] serversBefore, TimeSpan generatorBefore) = SampleCpu();
        await ShowProgressAsync(until, stats, count, "measuring");
        (TimeSpan?[] serversAfter, TimeSpan generatorAfter) = SampleCpu();
        while (await Task.WhenAny(clients, Task.Delay(ProgressPeriod, CancellationToken.None)) != clients)
        {
            progress.WriteLine("waiting for the last responses");
        }

        await clients;
        cancellationToken.ThrowIfCancellationRequested();
        (int Pid, TimeSpan? Used)[] servers =
        [
            .. options.Pids.Select((pid, i) => (pid, serversAfter[i] - serversBefore[i])),
        ];
        return new BenchResult(count, options.Duration, stats, servers, generatorAfter - generatorBefore);
    }

    /// <param name="sequence">The keys to write, each until it is acknowledged; null to choose keys at random.</param>
    /// <param name="until">The <see cref="Stopwatch"/> time after which no request is sent.</param>
    /// <param name="abort">Also cancels outstanding requests.</param>
    private static async Task RunClientsAsync(
        BenchOptions options,
        int count,
        KeyNumberAllocator? sequence,
        BenchStats stats,
        long until,
        CancellationToken abort
    )
    {
        BenchConnection[] connections = BenchConnection.Create(options, count);
        try
        {
            await Task.WhenAll(
                Enumerable
                    .Range(0, count)
                    .Select(client => Task.Run(() => RunClientAsync(client), CancellationToken.None))
            );
        }
        finally
        {
            Array.ForEach(connections, connection => connection.Dispose());
        }

        async Task RunClientAsync(int client)
        {
            var source = new RequestGenerator(options, client, sequence);
            while (!abort.IsCancellationRequested && source.Next() is { } request)
            {
                long began = Stopwatch.GetTimestamp();
                if (began >= until)
                {
                    break;
                }

                string? error = await connections[client % connections.Length].SendAsync(request, abort);
                stats.Record(isWrite: request.Value is not null, began, error);
                if (error is null)
                {
                    source.Acknowledge();
                }
            }
        }
    }

    private (TimeSpan?[] Servers, TimeSpan Generator) SampleCpu() =>
        ([.. options.Pids.Select(CpuTime)], Environment.CpuUsage.TotalTime);

    /// <summary>
    /// Prints the rate every second. Stops at the given <see cref="Stopwatch"/> timestamp, or when the user interrupts
    /// the run.
    /// </summary>
    private async Task ShowProgressAsync(long until, BenchStats stats, int clients, string phase)
    {
        while (!cancellationToken.IsCancellationRequested)
        {
            long began = Stopwatch.GetTimestamp();
            if (began >= until)
            {
                break;
            }

            long succeeded = stats.Succeeded;
            double delayMs = Math.Min(
                Stopwatch.GetElapsedTime(began, until).TotalMilliseconds,
                ProgressPeriod.TotalMilliseconds
            );
            await Task.Delay((int)Math.Ceiling(delayMs), cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            TimeSpan elapsed = Stopwatch.GetElapsedTime(began);

            // The last period of a phase may be too short for a meaningful rate.
            if (elapsed > ProgressPeriod / 2)
            {
                double rate = (stats.Succeeded - succeeded) / elapsed.TotalSeconds;
                progress.WriteLine($"{clients, 5} clients  {phase}  {rate, 9:0} ops/s  {stats.Failed} errors");
            }
        }
    }
}
