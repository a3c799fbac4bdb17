using System.Diagnostics;
using System.Runtime.CompilerServices;

namespace RaftStore.Core.Tests;

/// <summary>
/// Lets these tests use the processor time that the other assemblies leave. Their tests wait for real timers and round
/// trips, which take many times as long next to a process that only computes.
/// </summary>
internal static class LowPriority
{
    /// <summary>Runs before any test thread starts, because on Linux a thread inherits its priority.</summary>
    [ModuleInitializer]
    internal static void Set()
    {
        using Process process = Process.GetCurrentProcess();
        if (process.PriorityClass == ProcessPriorityClass.Normal)
        {
            process.PriorityClass = ProcessPriorityClass.BelowNormal;
        }
    }
}
