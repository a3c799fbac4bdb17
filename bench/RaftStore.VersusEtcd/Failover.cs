using System.Diagnostics;
using Grpc.Core;
using RaftStore.Etcd;

namespace RaftStore.VersusEtcd;

/// <summary>Measures for how long a cluster takes no write after its leader has failed.</summary>
internal static class Failover
{
    public const int Faults = 5;

    /// <summary>A follower may hold a put for the old leader, so the client gives each up after this time.</summary>
    public const int AttemptMs = 50;

    private static readonly TimeSpan MaxGap = TimeSpan.FromMinutes(1);

    /// <summary>
    /// A leader that is back within the election timeout counts as a false alarm, and not as a lost machine (ADR 59).
    /// </summary>
    private static readonly TimeSpan Downtime = TimeSpan.FromSeconds(1);

    /// <param name="signal"><c>KILL</c> for a crash, or <c>STOP</c> for a machine that falls silent.</param>
    /// <param name="calm">How long the cluster runs before each fault.</param>
    public static async Task<Dictionary<Metric, double>> MeasureAsync(Cluster cluster, string signal, TimeSpan calm)
    {
        List<double> gapsMs = [];
        for (int fault = 0; fault < Faults; fault++)
        {
            await Task.Delay(calm);
            await cluster.FindLeaderAsync();
            await PutThroughFollowersAsync(cluster);
            long start = Stopwatch.GetTimestamp();
            await cluster.SignalLeaderAsync(signal);
            await PutThroughFollowersAsync(cluster);
            gapsMs.Add(Stopwatch.GetElapsedTime(start).TotalMilliseconds);
            await Task.Delay(Downtime);
            await cluster.RestartLeaderAsync();
        }

        gapsMs.Sort();
        return new() { [Metric.P50Ms] = gapsMs[Faults / 2] };
    }

    private static async Task PutThroughFollowersAsync(Cluster cluster)
    {
        long start = Stopwatch.GetTimestamp();
        for (int attempt = 0; ; attempt++)
        {
            try
            {
                CallInvoker follower = cluster.Client(1 + (attempt % (Store.NodeCount - 1)));
                await follower.CallAsync(EtcdMethods.Put, Requests.Put(0), timeoutSeconds: AttemptMs / 1000.0);
                return;
            }
            catch (RpcException) when (Stopwatch.GetElapsedTime(start) < MaxGap)
            {
                await Task.Delay(1);
            }
        }
    }
}
