using RaftStore.Raft.Membership;

namespace RaftStore.Node.Bootstrap;

/// <summary>What one initial member knows about another. It believes only messages from the other's current run: they must echo a challenge that was drawn
/// after that run was first heard of. Messages from an earlier run, however late they arrive, echo an older challenge.</summary>
internal sealed class BootstrapPeer(Member member)
{
    private ulong _incarnation;
    private long _lastSequence;

    /// <summary>Its entry in the initial cluster.</summary>
    public Member Member { get; } = member;

    /// <summary>The challenge that it must echo to be trusted; 0 until it is first heard.</summary>
    public ulong Challenge { get; private set; }

    /// <summary>Its challenge to this node, which this node must echo.</summary>
    public ulong Echo { get; private set; }

    /// <summary>The latest of its messages that is trusted, or null.</summary>
    public BootstrapStatus? Verified { get; private set; }

    /// <summary>When it was last heard, in monotonic milliseconds; -1 for never.</summary>
    public long LastHeardMs { get; private set; } = -1;

    /// <summary>Why it cannot be reached now, for people to read; null if nothing is known to be wrong.</summary>
    public string? Error { get; set; }

    /// <summary>Handles one of its messages.</summary>
    /// <returns>True if this changed what is known about it, or what it must be told.</returns>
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
        before.Cluster != now.Cluster || before.IsFormed != now.IsFormed || before.Met.Length != now.Met.Length
        || !InitialCluster.AreEqual(before.InitialMembers, now.InitialMembers);

    private static ulong NextNonZero(Func<ulong> random)
    {
        ulong value;
        do
        {
            value = random();
        }
        while (value == 0);
        return value;
    }
}
