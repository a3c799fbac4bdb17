namespace RaftStore.Node.Bootstrap;

/// <summary>
/// The bootstrap state of one other initial member. Each time the peer restarts, this node sends it a new random
/// number, called the challenge. Only messages that echo the challenge are trusted. A delayed message from before the
/// peer's restart cannot echo the new challenge.
/// </summary>
internal sealed class BootstrapPeer(Member member)
{
    private ulong _incarnation;
    private long _lastSequence;

    /// <summary>The peer's entry in the initial cluster.</summary>
    public Member Member { get; } = member;

    /// <summary>The challenge that the peer must echo to be trusted; 0 until its first message arrives.</summary>
    public ulong Challenge { get; private set; }

    /// <summary>The peer's challenge, which this node must echo.</summary>
    public ulong Echo { get; private set; }

    /// <summary>The peer's latest verified message; null if no message has echoed the current challenge.</summary>
    public BootstrapStatus? Verified { get; private set; }

    /// <summary>When the peer's last message arrived, in monotonic milliseconds; -1 for never.</summary>
    public long LastHeardMs { get; private set; } = -1;

    /// <summary>Why the peer is unreachable, for status messages; null if no error is known.</summary>
    public string? Error { get; set; }

    /// <summary>Handles a message from the peer.</summary>
    /// <returns>True if the peer's state changed, or if the peer sent a new challenge for this node to echo.</returns>
    public bool Receive(BootstrapStatus status, long nowMs, Func<ulong> random)
    {
        bool isNewIncarnation = status.Incarnation != _incarnation || Challenge == 0;
        if (isNewIncarnation)
        {
            _incarnation = status.Incarnation;
            _lastSequence = long.MinValue;
            Challenge = NextNonZero(random);
            Verified = null;
        }
        else if (status.Sequence <= _lastSequence)
        {
            return false;
        }

        _lastSequence = status.Sequence;
        LastHeardMs = nowMs;
        Error = null;
        bool hasNewEcho = Echo != status.Challenge;
        Echo = status.Challenge;
        if (status.Echo != Challenge)
        {
            return isNewIncarnation || hasNewEcho;
        }

        BootstrapStatus? before = Verified;
        Verified = status;
        return isNewIncarnation || hasNewEcho || before is null || Differs(before, status);
    }

    private static bool Differs(BootstrapStatus before, BootstrapStatus now) =>
        before.Cluster != now.Cluster
        || before.IsFormed != now.IsFormed
        || before.Met.Length != now.Met.Length
        || !InitialCluster.AreEqual(before.InitialMembers, now.InitialMembers);

    /// <summary>Draws a number for a field in which 0 means none.</summary>
    public static ulong NextNonZero(Func<ulong> random)
    {
        ulong value;
        do
        {
            value = random();
        } while (value == 0);
        return value;
    }
}
