using RaftStore.Node.Messages;

namespace RaftStore.Cluster.Transport;

/// <summary>
/// Accepts only one process for each member. Two processes with copies of one data directory would vote and acknowledge
/// entries independently, and acknowledged writes could be lost. This class opens no connections itself. Thread-safe.
/// </summary>
/// <remarks>
/// The guard remembers the accepted process of each member. When another process shakes hands, the guard probes the
/// address of the accepted one. If a different process than the newcomer responds there, the newcomer is a duplicate,
/// and is refused for good. If nobody responds, but the accepted process is still connected, the newcomer has to try
/// again. Otherwise the member has restarted or moved, and the newcomer takes its place.
/// </remarks>
/// <param name="probe">
/// Asks for a member at an address, and may block. Returns null if the member does not respond there.
/// </param>
/// <param name="disconnect">Closes all connections with a member. Must not block.</param>
internal sealed class DuplicateGuard(
    Func<Member, string, PeerProcess?> probe,
    Action<NodeId> disconnect,
    TimeProvider time,
    ILogger log
)
{
    /// <summary>How many refused processes are remembered: enough for several copies of a whole cluster.</summary>
    private const int MaxRefused = 64;

    /// <summary>
    /// How long a duplicate is reported after its last attempt. It exits once it is refused, and an operator needs time
    /// to look.
    /// </summary>
    private static readonly TimeSpan ReportPeriod = TimeSpan.FromMinutes(5);

    private readonly Lock _gate = new();
    private readonly Dictionary<NodeId, PeerProcess> _accepted = [];

    /// <summary>The members that have exited because of their directories, with the incarnation that said so.</summary>
    private readonly Dictionary<NodeId, ulong> _olderCopies = [];

    /// <summary>The refused processes, in the order of their last attempts.</summary>
    private readonly List<Refusal> _refused = [];

    /// <summary>The duplicates that were refused recently.</summary>
    public IReadOnlyList<DuplicateProcess> Recent
    {
        get
        {
            lock (_gate)
            {
                return
                [
                    .. _refused
                        .Where(refusal => time.GetElapsedTime(refusal.Timestamp) < ReportPeriod)
                        .Select(refusal => refusal.Peer)
                        .Distinct(),
                ];
            }
        }
    }

    /// <summary>
    /// Decides whether a process may act as a member. The call blocks for one probe if another process may still run.
    /// </summary>
    /// <param name="newcomer">The other side of a handshake, whichever side has dialled.</param>
    /// <param name="remote">
    /// Where the connection comes from. It tells two processes apart if both advertise the same address.
    /// </param>
    /// <param name="contact">The connections that this node has with the member.</param>
    /// <exception cref="HandshakeException">The process is refused.</exception>
    public void Admit(Member member, PeerProcess newcomer, string remote, PeerContact contact)
    {
        PeerProcess first;
        lock (_gate)
        {
            // A duplicate lacks what the first process has done since the copy. It must not take over while the first
            // one restarts.
            if (_refused.Find(refusal => refusal.IsOf(member, newcomer)) is { } known)
            {
                throw Refuse(member, newcomer, known.Peer);
            }

            // No probe is needed for the same process, or for a plain restart: the same address, and no connection
            // left.
            first = AcceptedFor(member);
            if (first.IsSame(newcomer) || (contact == PeerContact.None && first.HasAddressOf(newcomer)))
            {
                Accept(member, newcomer);
                return;
            }
        }

        PeerProcess? responder = probe(member, first.Address);
        lock (_gate)
        {
            if (responder is { } running && !running.IsSame(newcomer))
            {
                throw Refuse(
                    member,
                    newcomer,
                    new DuplicateProcess(
                        member.Name,
                        first.Address,
                        first.HasAddressOf(newcomer) ? remote : newcomer.Address
                    )
                );
            }

            // A slow process can miss a probe. It counts as gone only once its connections have ended, or have been
            // silent for too long.
            PeerProcess current = AcceptedFor(member);
            bool mayStillRun =
                responder is null && contact == PeerContact.Incoming && current.IsOtherIncarnation(newcomer);

            // Another handshake may have accepted a third process during the probe.
            bool isOvertaken = current.Incarnation != first.Incarnation && !current.IsSame(newcomer);
            if (mayStillRun || isOvertaken)
            {
                throw new HandshakeException(
                    $"another process of {member.Name}, at {current.Address}, is still connected",
                    HandshakeRefusal.Busy
                );
            }

            Accept(member, newcomer);
        }
    }

    /// <summary>
    /// Records that a member's directory is refused as an older copy, until another process of the member is accepted.
    /// A clone's directory is refused too, so only the accepted process or its successor at the same address is
    /// believed.
    /// </summary>
    public void NoteOlderCopy(Member member, PeerProcess sender, PeerContact contact)
    {
        lock (_gate)
        {
            PeerProcess accepted = AcceptedFor(member);
            if (accepted.IsSame(sender) || (contact != PeerContact.Incoming && accepted.HasAddressOf(sender)))
            {
                _olderCopies[member.Id] = sender.Incarnation;
            }
        }
    }

    /// <summary>True if <see cref="NoteOlderCopy"/> has recorded the member.</summary>
    public bool HasOlderCopy(NodeId member)
    {
        lock (_gate)
        {
            return _olderCopies.ContainsKey(member);
        }
    }

    /// <summary>Forgets a node that is no longer a member.</summary>
    public void Forget(NodeId member)
    {
        lock (_gate)
        {
            _accepted.Remove(member);
            _olderCopies.Remove(member);
        }
    }

    /// <summary>
    /// The process that currently acts as the member. A node that has just started knows no process yet, and prefers
    /// the one at the address in the member list.
    /// </summary>
    private PeerProcess AcceptedFor(Member member) =>
        _accepted.GetValueOrDefault(member.Id, new PeerProcess(Incarnation: 0, member.PeerAddress));

    private void Accept(Member member, PeerProcess newcomer)
    {
        // The previous process may only be frozen. No channel may still lead to it when it wakes up.
        if (AcceptedFor(member).IsOtherIncarnation(newcomer))
        {
            disconnect(member.Id);
        }

        // A handshake of the exiting process may end after its report.
        if (_olderCopies.TryGetValue(member.Id, out ulong exited) && exited != newcomer.Incarnation)
        {
            _olderCopies.Remove(member.Id);
        }

        _accepted[member.Id] = newcomer;
    }

    private HandshakeException Refuse(Member member, PeerProcess process, DuplicateProcess duplicate)
    {
        int earlierRefusals = _refused.RemoveAll(refusal => refusal.IsOf(member, process));
        if (earlierRefusals == 0)
        {
            PeerLog.Duplicate(log, member.Name, member.Id, duplicate.Address, duplicate.RefusedAddress);
        }

        if (_refused.Count == MaxRefused)
        {
            _refused.RemoveAt(0);
        }

        _refused.Add(new Refusal(member.Id, process, duplicate, time.GetTimestamp()));
        return new HandshakeException(
            $"the process at {duplicate.RefusedAddress} claimed to be {member.Name} while {member.Name} ran at {duplicate.Address}",
            HandshakeRefusal.Duplicate
        );
    }

    private sealed record Refusal(NodeId Member, PeerProcess Process, DuplicateProcess Peer, long Timestamp)
    {
        // The incarnations must be equal even if one is unknown. If both are unknown, the addresses decide.
        public bool IsOf(Member member, PeerProcess process) =>
            Member == member.Id && Process.Incarnation == process.Incarnation && Process.IsSame(process);
    }
}

/// <summary>A process that was refused because the member already ran at <paramref name="Address"/>.</summary>
internal sealed record DuplicateProcess(string Name, string Address, string RefusedAddress);

/// <summary>One run of a member's program.</summary>
/// <param name="Incarnation">
/// See <see cref="HandshakeResponse.Incarnation"/>; 0 if unknown, as for a member that has not connected yet.
/// </param>
/// <param name="Address">The peer address that the process advertised, or at which it was reached.</param>
internal readonly record struct PeerProcess(ulong Incarnation, string Address)
{
    /// <summary>Compares the incarnations if both are known, and otherwise the addresses.</summary>
    public bool IsSame(PeerProcess other) =>
        Incarnation != 0 && other.Incarnation != 0 ? Incarnation == other.Incarnation : HasAddressOf(other);

    /// <summary>True if both incarnations are known, and differ.</summary>
    public bool IsOtherIncarnation(PeerProcess other) =>
        Incarnation != 0 && other.Incarnation != 0 && Incarnation != other.Incarnation;

    public bool HasAddressOf(PeerProcess other) =>
        string.Equals(Address, other.Address, StringComparison.OrdinalIgnoreCase);
}

/// <summary>Which connections a node has with a peer.</summary>
internal enum PeerContact
{
    /// <summary>No connection is open.</summary>
    None,

    /// <summary>
    /// Only this node's own connection is open. Such a connection stays open even if the peer is frozen.
    /// </summary>
    Outgoing,

    /// <summary>
    /// A connection from the peer is open, so the peer has sent something within
    /// <see cref="PeerLimits.SilenceTimeoutMs"/>.
    /// </summary>
    Incoming,
}
