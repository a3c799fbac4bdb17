using RaftStore.Client;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Applications;

/// <summary>
/// Increments one key from all applications. No increment is lost or counted twice, and each returns its own number.
/// </summary>
internal sealed class CounterWorkload
{
    private const string Key = Application.Prefix + "counter";

    private readonly HashSet<long> _results = [];
    private long _committed;

    /// <summary>The increments that have started, without those reported as not applied.</summary>
    private long _possible;

    public CounterWorkload(CommittedKeys keys) =>
        keys.Changed += change =>
        {
            _committed = change.Key == Key ? long.Parse(change.Value!) : _committed;
            CheckTotal();
        };

    public Task RunAsync(Application app) =>
        app.RepeatAsync(maxPauseMs: 500, () =>
            Task.WhenAll([.. Enumerable.Range(0, (int)app.Random.Between(1, 3)).Select(_ => IncrementAsync(app))])
        );

    private async Task IncrementAsync(Application app)
    {
        long before = _committed;
        _possible++;
        (long result, IRaftStoreFailure? failure) = await app.CallAsync("increment", caller =>
            app.Client.IncrementAsync(Key, cancellationToken: caller)
        );
        _possible -= failure?.Outcome == WriteOutcome.NotApplied ? 1 : 0;
        SimAssert.That(
            failure is not null || (result > before && result <= _committed && _results.Add(result)),
            $"an increment returns {result}, which is taken or was not reached during the call: the counter went from {before} to {_committed}"
        );
        app.Coverage.Hit("counter incremented", failure is null ? 1 : 0);
        CheckTotal();
    }

    private void CheckTotal() =>
        SimAssert.That(_committed <= _possible, $"the counter is at {_committed} after at most {_possible} increments");
}
