namespace RaftStore.Node.Bootstrap;

/// <summary>
/// Bootstraps exactly one cluster from initial members with empty disks. This class is a pure state machine: the caller
/// sends the messages, writes the identities and supplies the time. Not thread-safe.
/// </summary>
/// <remarks>
/// <para>
/// An initial member goes through three states: <i>empty</i>, <i>forming</i> and <i>formed</i>. The forming and formed
/// states are recorded in the member's identity on disk, with the cluster id. The first initial member by name is the
/// coordinator. Every initial member repeatedly sends its <see cref="BootstrapStatus"/> to every other. A status is
/// <i>verified</i> if it echoes the receiver's random <i>challenge</i>, which proves that it is not from before the
/// sender's last restart. A node has <i>met</i> a member whose verified status has the same list and is not formed.
/// </para>
/// <list type="number">
/// <item>The coordinator waits until all initial members have met each other and report the same member list, and none
/// of them is formed. The coordinator then picks a random cluster id, c, and persists the state "forming c".</item>
/// <item>An initial member that receives cluster id c from the coordinator persists "forming c". The member confirms
/// the cluster id to the coordinator in its next status message.</item>
/// <item>Once every initial member has confirmed the cluster id, the coordinator persists the state "formed".</item>
/// <item>A member in the "forming" state moves to "formed" when it hears from any formed member of the same cluster.
/// One formed member is proof enough, because no node becomes formed until all members have confirmed the cluster
/// id.</item>
/// </list>
/// <para>
/// Only a formed node votes. <b>Why no node votes in two clusters:</b> suppose that two clusters, c and d, are both
/// formed. For cluster d to form, each of its initial members must have persisted the state "forming d". A member never
/// leaves the "formed" state, so a member formed in cluster c cannot later persist "forming d". A member that has moved
/// on to forming cluster d cannot return to cluster c. Only a message sent before the coordinator restarted could still
/// carry the old cluster id, and members ignore such stale messages (<see cref="BootstrapPeer"/>). In either order, a
/// member cannot both confirm cluster d and become formed in cluster c.
/// </para>
/// <para>
/// <b>Why the same members never form two clusters:</b> suppose that the coordinator of cluster c is also an initial
/// member of cluster d. The coordinator of cluster c is formed before any other member of c. A formed coordinator can
/// confirm a second cluster's id only after losing its disk. Suppose that the coordinator loses its disk. If only the
/// coordinator was formed before the disk loss, cluster c had just one node that could vote, which is not a quorum. If
/// another member of both clusters was already formed in c, that member's status prevents cluster d from forming. Two
/// different member lists that overlap can still produce two clusters. For two clusters to form, the members that the
/// lists share must be restarted with the second list while they are not yet formed. The shared members then vote only
/// in the second cluster.
/// </para>
/// <para>
/// <b>Crashes:</b> a coordinator that restarts while forming keeps the same cluster id. Each member list has one
/// coordinator, so only one cluster id is ever chosen for a list, unless a disk is lost. If the coordinator restarts
/// with a different member list, it picks a new cluster id. The safety proofs above cover a new cluster id, because
/// they treat it as a second cluster.
/// </para>
/// <para>
/// <b>Lost disks:</b> a bootstrapping node stops if another cluster is already formed and lists the node's name as a
/// member. Stopping is necessary because the node may have voted in that cluster before losing its disk.
/// </para>
/// </remarks>
public sealed class BootstrapProtocol
{
    private readonly string _name;
    private readonly Configuration _initialMembers;
    private readonly Func<ulong> _random;

    // A random number for this start of the process.
    private readonly ulong _incarnation;
    private readonly ImmutableArray<BootstrapPeer> _others;
    private readonly Member _coordinator;

    // The identity that is durable, and the one that the caller has been asked to write.
    private NodeIdentity? _identity;
    private NodeIdentity? _writing;
    private long _sequence;

    /// <summary>Initializes the protocol from the identity on disk.</summary>
    /// <param name="name">This node's name, which must be in <paramref name="initialMembers"/>.</param>
    /// <param name="initialMembers">The initial cluster, made by <see cref="InitialCluster.Create"/>.</param>
    /// <param name="identity">The identity on disk; null if the disk is empty.</param>
    /// <param name="random">Returns unpredictable random numbers.</param>
    /// <exception cref="ArgumentException">
    /// This node is not among the initial members, or the identity on disk belongs to another node.
    /// </exception>
    public BootstrapProtocol(string name, Configuration initialMembers, NodeIdentity? identity, Func<ulong> random)
    {
        if (initialMembers.FindByName(name) is null)
        {
            throw new ArgumentException($"{name} is not one of the initial members.", nameof(initialMembers));
        }

        if (identity is not null && identity.Name != name)
        {
            throw new ArgumentException($"The identity belongs to {identity.Name}, not to {name}.", nameof(identity));
        }

        _name = name;
        _initialMembers = initialMembers;
        _identity = identity;
        _random = random;
        _incarnation = random();
        _coordinator = initialMembers.Voters[0];
        _others =
        [
            .. initialMembers.Voters.Where(member => !IsMe(member.Name)).Select(member => new BootstrapPeer(member)),
        ];
    }

    /// <summary>The initial members other than this node, sorted by name.</summary>
    public IEnumerable<Member> Others => _others.Select(other => other.Member);

    /// <summary>True if another initial member reports that its cluster is formed.</summary>
    public bool HasMetFormed => _others.Any(other => other.Verified is { IsFormed: true });

    /// <summary>The status to send to an initial member now.</summary>
    public BootstrapStatus StatusFor(string peer) =>
        MakeStatus(peer, Find(peer)?.Challenge ?? 0, Find(peer)?.Echo ?? 0);

    /// <summary>
    /// Handles a status from another node. The status is ignored unless the sender is an initial member.
    /// </summary>
    /// <returns>True if this node should send its status to the other initial members at once.</returns>
    public bool Receive(BootstrapStatus status, long nowMs) =>
        status.To == _name && Find(status.From) is { } peer && peer.Receive(status, nowMs, _random);

    /// <summary>
    /// Builds the response to a status message. Even a sender that is not an initial member gets a response, so that
    /// the sender can compare the two member lists.
    /// </summary>
    public BootstrapStatus ResponseTo(BootstrapStatus status) =>
        Find(status.From) is null ? MakeStatus(status.From, challenge: 0, status.Challenge) : StatusFor(status.From);

    /// <summary>Records why an initial member cannot be reached. Only <see cref="Describe"/> uses this.</summary>
    public void RecordError(string peer, string error)
    {
        if (Find(peer) is { } known)
        {
            known.Error = error;
        }
    }

    /// <summary>
    /// The next step. Call this after every <see cref="Receive"/> that returned true, and after
    /// <see cref="IdentitySynced"/>.
    /// </summary>
    public BootstrapStep Next()
    {
        if (_writing is not null)
        {
            return new BootstrapStep(BootstrapAction.WriteIdentity, _writing);
        }

        if (_identity is { State: BootstrapPhase.Formed })
        {
            return new BootstrapStep(BootstrapAction.Formed, _identity);
        }

        _writing = JoinFormed() ?? (IsMe(_coordinator.Name) ? Coordinate() : FollowCoordinator());
        if (_writing is not null)
        {
            return new BootstrapStep(BootstrapAction.WriteIdentity, _writing);
        }

        return FindReasonToStop() is { } reason
            ? new BootstrapStep(BootstrapAction.Stop, Reason: reason)
            : new BootstrapStep(BootstrapAction.Wait);
    }

    /// <summary>
    /// Call this after completing a <see cref="BootstrapAction.WriteIdentity"/> step, once the identity is durable.
    /// </summary>
    public void IdentitySynced()
    {
        Invariant.Check(_writing is not null, $"an identity of {_name} was synced without a request");
        _identity = _writing;
        _writing = null;
    }

    /// <summary>Takes protocol steps until this node has to wait, is formed, or has to stop.</summary>
    /// <param name="makeDurable">
    /// Writes an identity and returns once it is durable. The node must send no messages while the identity is being
    /// written. If the callback throws, the identity may or may not be durable, and the node must stop.
    /// </param>
    /// <returns>
    /// The next step, which is never <see cref="BootstrapAction.WriteIdentity"/> because this method writes identities
    /// itself.
    /// </returns>
    public BootstrapStep Advance(Action<NodeIdentity> makeDurable)
    {
        BootstrapStep step = Next();
        while (step.Action == BootstrapAction.WriteIdentity)
        {
            makeDurable(step.Identity!);
            IdentitySynced();
            step = Next();
        }

        return step;
    }

    /// <summary>What this node is waiting for, in one sentence.</summary>
    public string Describe(long nowMs) => BootstrapReport.Describe(_name, _initialMembers, _others, _identity, nowMs);

    private BootstrapStatus MakeStatus(string to, ulong challenge, ulong echo) =>
        new()
        {
            From = _name,
            To = to,
            Incarnation = _incarnation,
            Sequence = ++_sequence,
            Challenge = challenge,
            Echo = echo,
            InitialMembers = _identity is { State: BootstrapPhase.Formed } ? _identity.InitialMembers : _initialMembers,
            Cluster = _identity is { State: BootstrapPhase.Formed } ? _identity.Cluster : ConfirmedCluster,
            IsFormed = _identity is { State: BootstrapPhase.Formed },
            Met = [.. _others.Where(IsMet).Select(other => other.Member.Name)],
        };

    /// <summary>
    /// The cluster id that this node has durably confirmed for its list of initial members. The confirmed id does not
    /// change until a new identity has become durable.
    /// </summary>
    private ClusterId ConfirmedCluster =>
        _identity is not null && InitialCluster.AreEqual(_identity.InitialMembers, _initialMembers)
            ? _identity.Cluster
            : ClusterId.None;

    /// <summary>Step 4. Returns the identity to write, or null.</summary>
    private NodeIdentity? JoinFormed()
    {
        if (_identity is null)
        {
            return null;
        }

        foreach (BootstrapPeer other in _others)
        {
            if (other.Verified is { IsFormed: true } status && status.Cluster == _identity.Cluster)
            {
                return _identity with { State = BootstrapPhase.Formed };
            }
        }

        return null;
    }

    /// <summary>Steps 1 and 3. Returns the identity to write, or null.</summary>
    private NodeIdentity? Coordinate()
    {
        if (!_others.All(other => IsMet(other) && HasMetEverybody(other.Verified!)))
        {
            return null;
        }

        ClusterId cluster = ConfirmedCluster;
        if (cluster == ClusterId.None)
        {
            return MakeForming(new ClusterId(BootstrapPeer.NextNonZero(_random)));
        }

        return _others.All(other => other.Verified!.Cluster == cluster)
            ? _identity! with
            {
                State = BootstrapPhase.Formed,
            }
            : null;
    }

    /// <summary>Step 2. Returns the identity to write, or null.</summary>
    private NodeIdentity? FollowCoordinator()
    {
        BootstrapPeer coordinator = Find(_coordinator.Name)!;
        bool isProposed =
            IsMet(coordinator)
            && coordinator.Verified!.Cluster != ClusterId.None
            && coordinator.Verified.Cluster != ConfirmedCluster;
        return isProposed ? MakeForming(coordinator.Verified!.Cluster) : null;
    }

    private string? FindReasonToStop()
    {
        foreach (BootstrapPeer other in _others)
        {
            if (other.Verified is { IsFormed: true } status && status.InitialMembers.FindByName(_name) is not null)
            {
                string mine = _identity is null
                    ? "is empty"
                    : $"belongs to cluster {_identity.Cluster}, which was never formed";
                return $"the data directory of this node {mine}, but the formed cluster {status.Cluster} already has a member named {_name}"
                    + $" (says {other.Member.Name}). A node must not come back without its data, because it may have voted. If its disk is just"
                    + " not mounted, mount it and start the node again; never restore an older copy. If the data is lost,"
                    + $" replace {_name} there (kvctl member replace), and start this node again.";
            }
        }

        return null;
    }

    private NodeIdentity MakeForming(ClusterId cluster) =>
        new(cluster, _initialMembers.FindByName(_name)!.Id, _name, BootstrapPhase.Forming, _initialMembers);

    /// <summary>True if the peer has sent a verified status with the same member list, and is not formed.</summary>
    private bool IsMet(BootstrapPeer other) =>
        other.Verified is { IsFormed: false } status && InitialCluster.AreEqual(status.InitialMembers, _initialMembers);

    private bool HasMetEverybody(BootstrapStatus status) =>
        _initialMembers.Voters.All(member => member.Name == status.From || status.Met.Contains(member.Name));

    private bool IsMe(string name) => name == _name;

    private BootstrapPeer? Find(string name) => _others.FirstOrDefault(other => other.Member.Name == name);
}

/// <summary>An initial member's next step.</summary>
public enum BootstrapAction
{
    /// <summary>Keep exchanging statuses with the other initial members.</summary>
    Wait,

    /// <summary>
    /// Make <see cref="BootstrapStep.Identity"/> durable, then call <see cref="BootstrapProtocol.IdentitySynced"/>.
    /// </summary>
    WriteIdentity,

    /// <summary>
    /// The cluster is formed and <see cref="BootstrapStep.Identity"/> is durable. From now on this node may vote.
    /// </summary>
    Formed,

    /// <summary>Stop the node and report <see cref="BootstrapStep.Reason"/> (exit code 3).</summary>
    Stop,
}

/// <summary>A result of <see cref="BootstrapProtocol.Next"/>.</summary>
/// <param name="Identity">
/// The node's identity, if the action is <see cref="BootstrapAction.WriteIdentity"/> or
/// <see cref="BootstrapAction.Formed"/>.
/// </param>
/// <param name="Reason">For <see cref="BootstrapAction.Stop"/>: the last line to print.</param>
public readonly record struct BootstrapStep(
    BootstrapAction Action,
    NodeIdentity? Identity = null,
    string? Reason = null
);
