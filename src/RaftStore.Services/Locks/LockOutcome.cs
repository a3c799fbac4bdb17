using RaftStore.Services.Errors;

namespace RaftStore.Services.Locks;

/// <summary>The outcome of a lock request.</summary>
/// <param name="Ticket">The caller's place in the lock's queue; null after an error.</param>
/// <param name="IsHolder">True if the claim holds the lock, and false if it still waits.</param>
/// <param name="Problem">The error, or null.</param>
internal readonly record struct LockOutcome(LockTicket? Ticket, bool IsHolder, Problem? Problem = null)
{
    /// <summary>A request that has failed.</summary>
    public static LockOutcome Refused(Problem problem) => new(Ticket: null, IsHolder: false, problem);
}

/// <summary>One request's share in a claim.</summary>
/// <param name="Claim">The claim as the request found or created it.</param>
/// <param name="Request">The request's <see cref="AcquireLockCommand.RequestOf"/>.</param>
/// <param name="Revision">
/// The revision at which the request created or found the claim. etcd responds to a campaign with it.
/// </param>
internal sealed record LockTicket(LockClaim Claim, long Request, long Revision)
{
    /// <summary>
    /// True once this node has seen a later request share the claim. That request deletes the claim if it gives up.
    /// </summary>
    public bool IsSuperseded { get; set; }
}
