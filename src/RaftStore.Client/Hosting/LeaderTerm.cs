namespace RaftStore.Client.Hosting;

/// <summary>The term in which a leader-elected service runs. The service and its scoped dependencies can take the term as a constructor parameter.</summary>
public sealed class LeaderTerm
{
    private ILockHandle? _leadership;

    /// <summary>Creates an instance for testing a service without a host. Pass the handle of a lock that you hold or an election that you won.</summary>
    public LeaderTerm(ILockHandle leadership) => _leadership = leadership ?? throw new ArgumentNullException(nameof(leadership));

    internal LeaderTerm()
    {
    }

    /// <summary>The fence to send with every write. The store then refuses the writes of a former leader, even one whose process was paused. The fencing token
    /// increases with each term, so other systems can also use it to reject a former leader.</summary>
    public Fence Fence => Leadership.Fence;

    /// <summary>The id of the lease that holds the leadership. Keys attached to this lease are deleted when the term ends.</summary>
    public long Lease => Leadership.Lease;

    /// <summary>Cancelled before another instance can become the leader. Read this property again before each action that cannot be fenced. Each read of this
    /// property checks the clock. After a process pause, this property reports an expired lease sooner than the service's stopping token does.</summary>
    public CancellationToken Lost => Leadership.Lost;

    private ILockHandle Leadership => _leadership ?? throw new InvalidOperationException(
        "This scope is not the scope of a leader-elected service. Take LeaderTerm in the service's constructor, and pass it on.");

    internal void Begin(ILockHandle leadership) => _leadership = leadership;
}
