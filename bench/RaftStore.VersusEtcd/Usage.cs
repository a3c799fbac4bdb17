using System.Diagnostics;
using System.Runtime.InteropServices;

namespace RaftStore.VersusEtcd;

/// <summary>What the nodes of a cluster used together during some work.</summary>
/// <param name="MemoryKiB">The growth of their resident memory.</param>
/// <param name="WrittenKiB">
/// What the whole machine wrote to its disks. A process's own counter shows dirtied pages of the cache, not writes.
/// </param>
internal readonly record struct Usage(double Seconds, double CpuMs, double MemoryKiB, double WrittenKiB)
{
    public static async Task<Usage> OfAsync(Cluster cluster, Func<Task> work)
    {
        (TimeSpan cpu, long memory, long written, long start) = (
            cluster.CpuTime,
            cluster.MemoryBytes,
            MachineWrittenKiB(),
            Stopwatch.GetTimestamp()
        );
        await work();
        return new(
            Stopwatch.GetElapsedTime(start).TotalSeconds,
            (cluster.CpuTime - cpu).TotalMilliseconds,
            (cluster.MemoryBytes - memory) / 1024.0,
            MachineWrittenKiB() - written
        );
    }

    /// <summary>Writes the machine's dirty pages now, so that they are not charged to the next measurement.</summary>
    [DllImport("libc", EntryPoint = "sync")]
    public static extern void FlushDisks();

    private static long MachineWrittenKiB() =>
        long.Parse(File.ReadLines("/proc/vmstat").First(line => line.StartsWith("pgpgout ")).Split(' ')[1]);
}
