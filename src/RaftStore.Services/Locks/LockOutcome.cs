using RaftStore.Services.Errors;

namespace RaftStore.Services.Locks;

/// <summary>The outcome of a lock request.</summary>
/// <param name="Claim">The caller's place in the lock's queue; null after an error.</param>
/// <param name="IsHolder">True if the claim holds the lock, and false if it still waits.</param>
/// <param name="Problem">The error, or null.</param>
internal readonly record struct LockOutcome(LockClaim? Claim, bool IsHolder, Problem? Problem = null)
{
    /// <summary>True if the request found an earlier request's claim, instead of creating one.</summary>
    public bool IsRepeated { get; init; }

    /// <summary>A request that has failed.</summary>
    public static LockOutcome Refused(Problem problem) => new(Claim: null, IsHolder: false, problem);
}
