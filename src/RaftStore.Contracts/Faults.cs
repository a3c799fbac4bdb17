namespace RaftStore.Contracts;

/// <summary>The body of <c>POST /v1/faults</c>. Omitted fields keep their values.</summary>
/// <param name="To">
/// The names or ids of members. The fault affects the messages that this node sends to these members.
/// </param>
/// <param name="From">
/// The names or ids of members. The fault affects the messages that this node receives from these members.
/// </param>
/// <param name="Drop">
/// Whether the affected messages are dropped. To stop both dropping and delaying messages, set this field to false and
/// omit the delay.
/// </param>
/// <param name="DelayMs">How long to delay the affected messages, from 0 to 60,000 ms.</param>
/// <param name="StallLogMs">How long to delay each log write, from 0 to 600,000 ms.</param>
/// <param name="TickFactor">The speed of the node's clock, 0.1 to 10; 1 is normal.</param>
/// <param name="Reset">
/// The names or ids of members. This node closes its current connections to the listed members, which may then
/// reconnect.
/// </param>
public sealed record FaultsRequest(
    IReadOnlyList<string>? To = null,
    IReadOnlyList<string>? From = null,
    bool? Drop = null,
    int? DelayMs = null,
    int? StallLogMs = null,
    double? TickFactor = null,
    IReadOnlyList<string>? Reset = null
);

/// <summary>The injected faults of one node; see <see cref="FaultsRequest"/>.</summary>
/// <param name="FramesDropped">Messages dropped on purpose since the node started.</param>
/// <param name="FramesDelayed">Messages delayed on purpose since the node started.</param>
public sealed record NodeFaults(
    IReadOnlyList<PeerFault> To,
    IReadOnlyList<PeerFault> From,
    int StallLogMs = 0,
    double TickFactor = 1,
    long FramesDropped = 0,
    long FramesDelayed = 0
);

/// <summary>A fault on the messages to or from the member named <paramref name="Peer"/>.</summary>
public sealed record PeerFault(string Peer, bool Drop, int DelayMs);
