using System.Runtime.InteropServices;
using RaftStore.Node;

namespace RaftStore.Daemon;

/// <summary>
/// Tunes a process that runs only one node. This class forces a garbage collection before a snapshot is loaded, and
/// chooses the threads' scheduling policy on Linux.
/// </summary>
/// <remarks>
/// Under SCHED_BATCH a thread that wakes up does not preempt a running thread. If all cores are busy, requests
/// accumulate while the woken thread waits for a core, and the thread then handles them as a batch. Batching requests
/// saves up to half of the CPU time. With a single client, the default scheduling policy gives lower latency. See ADR
/// 18.
/// </remarks>
internal sealed partial class ProcessTuning : IProcessTuning
{
    /// <summary>
    /// Batching saves CPU time from four active clients on. The threshold is lower, because a moving average only
    /// approaches a steady value.
    /// </summary>
    private const double StartBatchingClients = 3.5;

    /// <summary>
    /// The default policy returns below this average. The gap to <see cref="StartBatchingClients"/> prevents flapping.
    /// A lone client counts as two while any watch is open, because the watches share one waiting request.
    /// </summary>
    private const double StopBatchingClients = 2.5;

    /// <summary>
    /// The most that one sample counts, so that a single burst neither switches the policy nor holds it for long.
    /// </summary>
    private const int MaxSample = 8;

    private const int OtherPolicy = 0;
    private const int BatchPolicy = 3;

    private const string OwnThreads = "/proc/self/task";

    // Do not override a scheduling policy that the operator has set.
    private readonly bool _mayChoose =
        OperatingSystem.IsLinux() && Directory.Exists(OwnThreads) && GetPolicy(0) == OtherPolicy;

    /// <summary>The moving average of the active clients. Each new sample has a weight of one quarter.</summary>
    private double _averageClients;

    /// <summary>True while the load is high enough to benefit from SCHED_BATCH.</summary>
    public bool IsBatch { get; private set; }

    // Free the old copy of the store now, because there may not be enough memory for both the old and the new copy.
    public void CollectGarbage() =>
        GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);

    public void OnLoadSampled(int activeClients)
    {
        _averageClients += (Math.Min(activeClients, MaxSample) - _averageClients) / 4;
        bool isBatch = _averageClients >= (IsBatch ? StopBatchingClients : StartBatchingClients);
        if (isBatch == IsBatch)
        {
            return;
        }

        try
        {
            // Threads that start later inherit the policy from the thread that starts them.
            foreach (string thread in _mayChoose ? Directory.EnumerateDirectories(OwnThreads) : [])
            {
                // Ignore failures: changing the policy may be forbidden, or the thread may have just ended.
                int priority = 0;
                _ = SetPolicy(int.Parse(Path.GetFileName(thread)), isBatch ? BatchPolicy : OtherPolicy, ref priority);
            }

            IsBatch = isBatch;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            // Too many files are open. The next call tries again to set the scheduling policy.
        }
    }

    /// <param name="thread">The thread's id; 0 for the calling thread.</param>
    [LibraryImport("libc", EntryPoint = "sched_getscheduler")]
    private static partial int GetPolicy(int thread);

    /// <param name="thread">The thread's id.</param>
    /// <param name="policy">The policy.</param>
    /// <param name="priority">The only field of <c>struct sched_param</c>; 0 for SCHED_OTHER and SCHED_BATCH.</param>
    [LibraryImport("libc", EntryPoint = "sched_setscheduler")]
    private static partial int SetPolicy(int thread, int policy, ref int priority);
}
