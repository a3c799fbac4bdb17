namespace RaftStore.TestKit;

/// <summary>
/// Waits for conditions. The deadlines are generous: they decide when a test fails, never how long it takes.
/// </summary>
public static class Eventually
{
    /// <summary>
    /// The longest that any change of the cluster may take on a busy machine, next to another cluster.
    /// </summary>
    public static readonly TimeSpan Deadline = TimeSpan.FromMinutes(2);

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(20);

    /// <summary>
    /// A long wait looks less and less often, because each look takes processor time from the nodes that it waits for.
    /// </summary>
    private static readonly TimeSpan MaxInterval = TimeSpan.FromMilliseconds(150);

    /// <summary>Returns once the condition holds.</summary>
    /// <param name="what">The condition in words, for the failure message.</param>
    /// <param name="details">What to add to the message, such as the nodes' logs.</param>
    public static async Task HoldsAsync(
        string what,
        Func<Task<bool>> condition,
        Func<string>? details = null,
        TimeSpan? deadline = null
    )
    {
        using var over = new CancellationTokenSource(deadline ?? Deadline);
        using var ticks = new PeriodicTimer(Interval);
        while (!await condition())
        {
            if (over.IsCancellationRequested)
            {
                Assert.Fail(
                    $"After {(deadline ?? Deadline).TotalSeconds} s this still did not hold: {what}.\n{details?.Invoke()}"
                );
            }

            await ticks.WaitForNextTickAsync();
            ticks.Period = ticks.Period < MaxInterval ? ticks.Period * 1.2 : MaxInterval;
        }
    }

    /// <summary>Returns once a condition holds that needs no request.</summary>
    public static Task HoldsAsync(
        string what,
        Func<bool> condition,
        Func<string>? details = null,
        TimeSpan? deadline = null
    ) => HoldsAsync(what, () => Task.FromResult(condition()), details, deadline);

    /// <summary>Waits until a program has printed a phrase.</summary>
    public static Task PrintsAsync(this Processes.IRunningProgram program, string phrase) =>
        HoldsAsync($"the program prints '{phrase}'", () => program.Output.Contains(phrase), () => program.Output);

    /// <summary>Blocks until a condition on this process's own state holds.</summary>
    public static void True(Func<bool> condition, string expectation) =>
        Assert.True(SpinWait.SpinUntil(condition, Deadline), $"Not within {Deadline.TotalSeconds} s: {expectation}");

    /// <summary>Pauses between the steps of a disturbance. Never use it to wait for something.</summary>
    public static async Task PassAsync(TimeSpan time)
    {
        using var timer = new PeriodicTimer(time);
        await timer.WaitForNextTickAsync();
    }
}
