namespace RaftStore.TestKit;

/// <summary>
/// The context of a UI thread that is busy with a synchronous call: nothing that is posted to it ever runs.
/// </summary>
public sealed class BlockedContext : SynchronizationContext
{
    /// <exception cref="TimeoutException">The action deadlocked.</exception>
    public static Task RunAsync(Action action) =>
        Task
            .Factory.StartNew(
                () =>
                {
                    SetSynchronizationContext(new BlockedContext());
                    action();
                },
                CancellationToken.None,
                TaskCreationOptions.LongRunning,
                TaskScheduler.Default
            )
            .WaitAsync(Eventually.Deadline);

    public override void Post(SendOrPostCallback d, object? state) { }
}
