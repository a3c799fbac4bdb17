using RaftStore.Kv;
using RaftStore.Services.Errors;

namespace RaftStore.Services.Keys;

/// <summary>The outcome of a write.</summary>
/// <param name="Result">The store's result; empty if the write did not reach the store.</param>
/// <param name="Problem">
/// Null if the write was applied. After an error, <see cref="ProblemType.LeavesOutcomeUnknown"/> tells whether the
/// write may still have been applied.
/// </param>
internal readonly record struct ChangeOutcome(KvResult Result, Problem? Problem) : IDisposable
{
    /// <summary>Reads the <see cref="KvResult.Deferred"/> parts of the result; null if there are none.</summary>
    public KvReader? Reader { get; init; }

    /// <inheritdoc/>
    public void Dispose() => Reader?.Dispose();
}
