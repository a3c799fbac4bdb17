using System.Runtime.CompilerServices;

namespace RaftStore.Services;

/// <summary>
/// Ways to await and to cancel that keep the caller's <see cref="SynchronizationContext"/>. A server has none, but the
/// simulator needs it.
/// </summary>
internal static class TaskExtensions
{
    /// <summary>Awaits a task, and ignores its failure or cancellation.</summary>
    public static ConfiguredTaskAwaitable SuppressThrowing(this Task task) =>
        task.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);

    /// <summary>
    /// Cancels a token. Its callbacks run on the thread pool, or at once if the caller has a context.
    /// </summary>
    public static Task CancelOnContextAsync(this CancellationTokenSource source)
    {
        if (SynchronizationContext.Current is null)
        {
#pragma warning disable RS0030 // The simulator always has a context.
            return source.CancelAsync();
#pragma warning restore RS0030
        }

        source.Cancel();
        return Task.CompletedTask;
    }
}
