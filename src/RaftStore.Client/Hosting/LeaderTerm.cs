namespace RaftStore.Client.Hosting;

/// <summary>
/// The period of leadership during which a leader-elected service runs. The service and its scoped dependencies can
/// take the term as a constructor parameter.
/// </summary>
public sealed class LeaderTerm
{
    private ILockHandle? _leadership;

    /// <summary>
    /// Creates an instance for testing a service without a host. Pass the handle that you got by acquiring a lock or
    /// winning an election.
    /// </summary>
    public LeaderTerm(ILockHandle leadership) =>
        _leadership = leadership ?? throw new ArgumentNullException(nameof(leadership));

    internal LeaderTerm() { }

    /// <summary>
    /// The proof of leadership to send with every write. The store refuses a fenced write once its sender is no longer
    /// the leader, even if the sender was paused and has not noticed. The fencing token increases with each term, so
    /// other systems can also use it to reject a former leader.
    /// </summary>
    public Fence Fence => Leadership.Fence;

    /// <summary>
    /// The id of the lease that keeps this instance the leader. Keys attached to this lease are deleted when the term
    /// ends.
    /// </summary>
    public long Lease => Leadership.Lease;

    /// <summary>
    /// A token that is cancelled before another instance can become the leader. Read this property again before each
    /// action that cannot be fenced. Each read of this property checks whether the lease has expired. The service's
    /// stopping token makes no such check, so it may be cancelled later if the process was paused.
    /// </summary>
    public CancellationToken Lost => Leadership.Lost;

    private ILockHandle Leadership =>
        _leadership
        ?? throw new InvalidOperationException(
            "This scope is not the scope of a leader-elected service. Take LeaderTerm in the service's constructor, and pass it on."
        );

    internal void Begin(ILockHandle leadership) => _leadership = leadership;
}
