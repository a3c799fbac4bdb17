using System.Diagnostics;
using System.Runtime.InteropServices;

namespace RaftStore.VersusEtcd;

/// <summary>.NET sleeps whole milliseconds, which is longer than a put takes. This needs libc.</summary>
internal static class PreciseSleep
{
    /// <summary>Blocks until <paramref name="time"/> has passed since the timestamp <paramref name="start"/>.</summary>
    public static void Until(long start, TimeSpan time)
    {
        while ((time - Stopwatch.GetElapsedTime(start)).TotalMicroseconds is > 0 and double early)
        {
            _ = SleepMicroseconds((uint)Math.Ceiling(early));
        }
    }

    [DllImport("libc", EntryPoint = "usleep")]
    private static extern int SleepMicroseconds(uint microseconds);
}
