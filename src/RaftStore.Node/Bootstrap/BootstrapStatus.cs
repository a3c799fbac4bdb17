namespace RaftStore.Node.Bootstrap;

/// <summary>
/// The only message of the bootstrap protocol. The status is sent periodically, so losses and duplicates are harmless.
/// </summary>
public sealed record BootstrapStatus
{
    /// <summary>The sender's name.</summary>
    public required string From { get; init; }

    /// <summary>The receiver's name.</summary>
    public required string To { get; init; }

    /// <summary>
    /// A random number that changes each time the sender starts. Receivers use this number to detect that the sender
    /// has restarted, and may therefore have lost its disk.
    /// </summary>
    public required ulong Incarnation { get; init; }

    /// <summary>Increases with every message of one <see cref="Incarnation"/>.</summary>
    public required long Sequence { get; init; }

    /// <summary>
    /// The challenge that the receiver must echo. The sender trusts only messages that echo this challenge.
    /// </summary>
    public required ulong Challenge { get; init; }

    /// <summary>The receiver's most recent challenge, which the sender echoes back.</summary>
    public required ulong Echo { get; init; }

    /// <summary>The sender's initial cluster, or the members of its cluster if <see cref="IsFormed"/>.</summary>
    public required Configuration InitialMembers { get; init; }

    /// <summary>
    /// The cluster id that the sender has persisted for exactly these <see cref="InitialMembers"/>; none if no id is
    /// persisted.
    /// </summary>
    public required ClusterId Cluster { get; init; }

    /// <summary>True if the sender's cluster is formed.</summary>
    public required bool IsFormed { get; init; }

    /// <summary>
    /// The initial members that the sender has verified. A member is verified if it is alive, has the same member list
    /// as the sender, and is still bootstrapping.
    /// </summary>
    public required ImmutableArray<string> Met { get; init; }
}
