using System.Diagnostics;
using Grpc.Core;

namespace RaftStore.VersusEtcd;

/// <summary>
/// Records the latencies, errors and CPU time of one round, which starts when this is created. Thread-safe.
/// </summary>
internal sealed class Recorder(Cluster cluster)
{
    private readonly List<double> _latenciesMs = [];
    private readonly TimeSpan _serverCpu = cluster.CpuTime;
    private readonly TimeSpan _clientCpu = Environment.CpuUsage.TotalTime;
    private int _errors;

    public long Start { get; } = Stopwatch.GetTimestamp();

    public TimeSpan Elapsed => Stopwatch.GetElapsedTime(Start);

    /// <summary>
    /// Sends a request, and counts its latency from <paramref name="intended"/>, a value of <see cref="Elapsed"/>.
    /// </summary>
    /// <returns>False if it failed.</returns>
    public async Task<bool> RecordAsync(TimeSpan intended, Func<Task> send)
    {
        try
        {
            await send();
            double latencyMs = (Elapsed - intended).TotalMilliseconds;
            lock (_latenciesMs)
            {
                _latenciesMs.Add(latencyMs);
            }

            return true;
        }
        catch (RpcException e)
        {
            if (Interlocked.Increment(ref _errors) == 1)
            {
                Console.Error.WriteLine($"A request to {cluster.Name} failed: {e.StatusCode}, {e.Status.Detail}");
            }

            return false;
        }
    }

    /// <summary>Ends the round. All requests must have completed.</summary>
    public Dictionary<Metric, double> Finish()
    {
        int count =
            _latenciesMs.Count > 0
                ? _latenciesMs.Count
                : throw new IOException($"All {_errors} requests to {cluster.Name} failed.");
        Dictionary<Metric, double> values = new()
        {
            [Metric.OpsPerSecond] = count / Elapsed.TotalSeconds,
            [Metric.ServerCpuMicrosPerOp] = (cluster.CpuTime - _serverCpu).TotalMicroseconds / count,
            [Metric.ClientCpuMicrosPerOp] = (Environment.CpuUsage.TotalTime - _clientCpu).TotalMicroseconds / count,
            [Metric.Errors] = _errors,
        };
        _latenciesMs.Sort();
        foreach (
            (Metric metric, double share) in new[] { (Metric.P50Ms, 0.5), (Metric.P99Ms, 0.99), (Metric.P999Ms, 0.999) }
        )
        {
            values[metric] = _latenciesMs[(int)Math.Ceiling(count * share) - 1];
        }

        return values;
    }
}
