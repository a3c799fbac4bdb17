using System.Runtime.CompilerServices;
using RaftStore.Kv;
using RaftStore.Node;
using RaftStore.Services.Audit;
using RaftStore.Services.Errors;
using RaftStore.Services.Fairness;

namespace RaftStore.Services.Keys;

/// <summary>A write in progress. Await the write exactly once to get its <see cref="ChangeOutcome"/>.</summary>
/// <param name="written">The task that completes when the replica reports the write's outcome.</param>
/// <param name="refused">The error if the write was rejected before it was proposed; otherwise null.</param>
/// <param name="audit">The audit entry that records the revision, or null.</param>
/// <param name="admission">The write's fair queuing ticket, which is held until the write completes.</param>
/// <remarks>This struct is used instead of an async method, which would allocate memory for each write.</remarks>
internal readonly struct WriteAwaitable(ValueTask<WriteOutcome> written, Problem? refused = null, AuditEntry? audit = null, AdmissionTicket admission = default)
{
    /// <summary>Called by <c>await</c>.</summary>
    public Awaiter GetAwaiter() => new(written.GetAwaiter(), refused, audit, admission);

    /// <summary>Used by <c>await</c>.</summary>
    internal readonly struct Awaiter(ValueTaskAwaiter<WriteOutcome> written, Problem? refused, AuditEntry? audit, AdmissionTicket admission)
        : ICriticalNotifyCompletion
    {
        /// <summary>True if the write has completed.</summary>
        public bool IsCompleted => written.IsCompleted;

        public ChangeOutcome GetResult()
        {
            WriteOutcome outcome;
            try
            {
#pragma warning disable VSTHRD002 // This is the awaiter: "await" calls it when there is a result.
                outcome = written.GetResult();
#pragma warning restore VSTHRD002
            }
            catch
            {
                admission.End(hasSucceeded: false);
                throw;
            }

            Problem? rejected = admission.End(outcome.Certainty == WriteCertainty.Applied, admission.Queued is null ? 0 : RequestCost.Extra(outcome.Result));
            audit?.NoteRevision(outcome.Result.Revision);
            return new ChangeOutcome(outcome.Result, refused ?? rejected ?? OutcomeMapper.OfWrite(outcome));
        }

        /// <inheritdoc/>
        public void OnCompleted(Action continuation) => written.OnCompleted(continuation);

        /// <inheritdoc/>
        public void UnsafeOnCompleted(Action continuation) => written.UnsafeOnCompleted(continuation);
    }
}

/// <summary>The outcome of a write.</summary>
/// <param name="Result">The store's result; empty if the write did not reach the store.</param>
/// <param name="Problem">Null if the write was applied. After an error, <see cref="ProblemType.LeavesOutcomeUnknown"/> tells whether the write may still have
/// been applied.</param>
internal readonly record struct ChangeOutcome(KvResult Result, Problem? Problem) : IDisposable
{
    /// <summary>Reads the <see cref="KvResult.Deferred"/> parts of the result; null if there are none.</summary>
    public KvReader? Reader { get; init; }

    /// <inheritdoc/>
    public void Dispose() => Reader?.Dispose();
}
