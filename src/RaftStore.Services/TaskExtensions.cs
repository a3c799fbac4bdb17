using System.Runtime.CompilerServices;

namespace RaftStore.Services;

/// <summary>Ways to await a task that keep the caller's <see cref="SynchronizationContext"/>. A server has none, but the simulator needs it.</summary>
internal static class TaskExtensions
{
    /// <summary>Awaits a task, and ignores its failure or cancellation.</summary>
    public static ConfiguredTaskAwaitable SuppressThrowing(this Task task) =>
        task.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
}
