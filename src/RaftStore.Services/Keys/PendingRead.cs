using System.Runtime.CompilerServices;
using RaftStore.Node;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;
using RaftStore.Services.Fairness;

namespace RaftStore.Services.Keys;

/// <summary>A read in progress. Await the read exactly once to get its <see cref="ReadOutcome"/>.</summary>
/// <remarks>This struct is used instead of an async method, which would allocate memory for each read.</remarks>
internal readonly struct PendingRead
{
    private readonly KvService? _store;
    private readonly Problem? _refused;
    private readonly ServiceCallContext _call;
    private readonly ReadConstraints _constraints;
    private readonly ValueTask<RefusalReason> _recent;
    private readonly AdmissionTicket _admission;

    /// <summary>A read that waits for this node to catch up.</summary>
    /// <param name="store">Provides the state to read from.</param>
    /// <param name="call">The context of the call.</param>
    /// <param name="constraints">How recent the state must be.</param>
    /// <param name="recent">Completes when this node has caught up far enough, or has failed to catch up.</param>
    /// <param name="admission">The read's fair queuing ticket, which is held while the read waits for this node to catch up.</param>
    public PendingRead(
        KvService store, in ServiceCallContext call, in ReadConstraints constraints, ValueTask<RefusalReason> recent, in AdmissionTicket admission)
    {
        _store = store;
        _call = call;
        _constraints = constraints;
        _recent = recent;
        _admission = admission;
    }

    /// <summary>A refused read.</summary>
    public PendingRead(Problem refused) => _refused = refused;

    /// <summary>Called by <c>await</c>.</summary>
    public Awaiter GetAwaiter() => new(this);

    /// <summary>Used by <c>await</c>.</summary>
    internal readonly struct Awaiter(PendingRead read) : ICriticalNotifyCompletion
    {
        private readonly PendingRead _read = read;

        /// <summary>True if the read has completed.</summary>
        public bool IsCompleted => _read._recent.IsCompleted;

        public ReadOutcome GetResult()
        {
#pragma warning disable VSTHRD002 // This is the awaiter: "await" calls it when there is a result.
            RefusalReason refusal = _read._recent.GetAwaiter().GetResult();
#pragma warning restore VSTHRD002
            return (_read._refused ?? _read._admission.End(refusal == RefusalReason.None)) is { } refused
                ? ReadOutcome.Refused(refused) : _read._store!.EndRead(_read._call, _read._constraints, refusal);
        }

        /// <inheritdoc/>
        public void OnCompleted(Action continuation) => _read._recent.GetAwaiter().OnCompleted(continuation);

        /// <inheritdoc/>
        public void UnsafeOnCompleted(Action continuation) => _read._recent.GetAwaiter().UnsafeOnCompleted(continuation);
    }
}
