using System.Collections.Immutable;
using RaftStore.Node;

namespace RaftStore.Cluster.Faults;

/// <summary>The fault applied to frames between this node and one peer, in one direction.</summary>
/// <param name="Drops">True to drop the frames.</param>
/// <param name="DelayMs">
/// Delay of frames that are not dropped, in milliseconds. Delayed frames keep their order.
/// </param>
internal readonly record struct LinkFault(bool Drops, int DelayMs)
{
    /// <summary>True if frames are neither dropped nor delayed.</summary>
    public bool IsNone => !Drops && DelayMs == 0;
}

/// <summary>All faults on one node. Immutable.</summary>
internal sealed record FaultPlan
{
    /// <summary>The longest delay of a frame, in milliseconds.</summary>
    public const int MaxDelayMs = 60_000;

    /// <summary>The longest delay of a log write, in milliseconds.</summary>
    public const int MaxLogStallMs = 600_000;

    private static readonly ImmutableSortedDictionary<string, LinkFault> NoFaults = ImmutableSortedDictionary.Create<
        string,
        LinkFault
    >(StringComparer.Ordinal);

    public static readonly FaultPlan None = new();

    /// <summary>Faults for frames that this node sends, by the receiver's name.</summary>
    public ImmutableSortedDictionary<string, LinkFault> To { get; private init; } = NoFaults;

    /// <summary>Faults for frames that this node receives, by the sender's name.</summary>
    public ImmutableSortedDictionary<string, LinkFault> From { get; private init; } = NoFaults;

    /// <summary>Delay of each log write, in milliseconds.</summary>
    public int LogStallMs { get; private init; }

    /// <summary>The speed of this node's clock, relative to the machine's.</summary>
    public double TickFactor { get; private init; } = 1;

    public bool IsNone => To.IsEmpty && From.IsEmpty && LogStallMs == 0 && TickFactor == 1;

    /// <summary>Returns this plan with a change applied. Faults that the change does not mention are kept.</summary>
    public FaultPlan With(FaultChange change) =>
        new()
        {
            To = With(To, change.To, change.Fault),
            From = With(From, change.From, change.Fault),
            LogStallMs = change.LogStallMs ?? LogStallMs,
            TickFactor = change.TickFactor ?? TickFactor,
        };

    /// <summary>One line for the log, in the format of <c>/v1/faults</c>.</summary>
    public override string ToString() =>
        IsNone
            ? "none"
            : FormattableString.Invariant(
                $$"""{"to":[{{Describe(To)}}],"from":[{{Describe(From)}}],"stallLogMs":{{LogStallMs}},"tickFactor":{{TickFactor}}}"""
            );

    private static string Describe(ImmutableSortedDictionary<string, LinkFault> faults) =>
        string.Join(
            ',',
            faults.Select(fault =>
                $$"""{"peer":"{{fault.Key}}","drop":{{(fault.Value.Drops ? "true" : "false")}},"delayMs":{{fault.Value.DelayMs}}}"""
            )
        );

    private static ImmutableSortedDictionary<string, LinkFault> With(
        ImmutableSortedDictionary<string, LinkFault> faults,
        IReadOnlyList<string> peers,
        LinkFault fault
    )
    {
        foreach (string peer in peers)
        {
            faults = fault.IsNone ? faults.Remove(peer) : faults.SetItem(peer, fault);
        }

        return faults;
    }
}

/// <summary>One request to change the faults.</summary>
/// <param name="To">Receivers, by name.</param>
/// <param name="From">Senders, by name.</param>
/// <param name="Fault">
/// The fault to apply to the frames of the listed receivers and senders. To clear a fault, pass one that neither drops
/// nor delays frames.
/// </param>
/// <param name="LogStallMs">Delay of log writes, in milliseconds; null for no change.</param>
/// <param name="TickFactor">
/// The clock's speed, from <see cref="NodeClock.MinFactor"/> to <see cref="NodeClock.MaxFactor"/>; null for no change.
/// </param>
internal sealed record FaultChange(
    IReadOnlyList<string> To,
    IReadOnlyList<string> From,
    LinkFault Fault,
    int? LogStallMs,
    double? TickFactor
)
{
    /// <summary>
    /// The members whose connections are to be closed. The connections are closed only once, so the fault plan does not
    /// store this list.
    /// </summary>
    public IReadOnlyList<string> Reset { get; init; } = [];
}
