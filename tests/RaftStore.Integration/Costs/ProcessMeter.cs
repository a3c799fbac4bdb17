using System.Globalization;
using System.Runtime.InteropServices;

namespace RaftStore.Integration.Costs;

/// <summary>Reads what the kernel has counted for a process.</summary>
internal sealed partial class ProcessMeter(int processId)
{
    /// <summary>
    /// The CPU time of all its threads. The process's clock counts nanoseconds, while <c>/proc/PID/stat</c> counts in
    /// steps of 10 ms.
    /// </summary>
    public double CpuMs
    {
        get
        {
            Span<long> time = stackalloc long[2];
            Assert.True(
                GetClock(processId, out int clock) == 0 && GetTime(clock, time) == 0,
                $"Process {processId} has ended."
            );
            return (time[0] * 1e3) + (time[1] / 1e6);
        }
    }

    public long ResidentBytes => BytesOf("VmRSS:");

    /// <summary>The most resident memory since <see cref="ResetPeak"/>.</summary>
    public long PeakBytes => BytesOf("VmHWM:");

    public void ResetPeak() => File.WriteAllText($"/proc/{processId}/clear_refs", "5");

    [LibraryImport("libc", EntryPoint = "clock_getcpuclockid")]
    private static partial int GetClock(int processId, out int clock);

    [LibraryImport("libc", EntryPoint = "clock_gettime")]
    private static partial int GetTime(int clock, Span<long> time);

    private long BytesOf(string field) =>
        1024
        * long.Parse(
            File.ReadLines($"/proc/{processId}/status").First(line => line.StartsWith(field))[
                field.Length..^"kB".Length
            ],
            CultureInfo.InvariantCulture
        );
}
