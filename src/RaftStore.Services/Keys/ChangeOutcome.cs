using RaftStore.Kv;
using RaftStore.Kv.Reads;
using RaftStore.Services.Errors;

namespace RaftStore.Services.Keys;

/// <summary>The outcome of a write.</summary>
/// <param name="Result">The store's response; empty if the write did not reach it.</param>
/// <param name="Problem">Null if the write was applied. Otherwise why not; <see cref="ProblemType.LeavesOutcomeUnknown"/> says if it may have been.</param>
internal readonly record struct ChangeOutcome(KvResult Result, Problem? Problem) : IDisposable
{
    /// <summary>Reads what the result has <see cref="KvResult.Deferred"/>; null if there is nothing of that kind.</summary>
    public KvReader? Reader { get; init; }

    /// <inheritdoc/>
    public void Dispose() => Reader?.Dispose();
}
