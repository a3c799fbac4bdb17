namespace RaftStore.Simulation.Network;

/// <summary>How unreliable the network is, drawn once per run. The rates are per thousand frames.</summary>
/// <param name="LossPerMille">The rate of frames that never arrive.</param>
/// <param name="ReplayPerMille">The rate of frames that are delivered a second time.</param>
/// <param name="MaxDelayUs">The longest normal delay, in microseconds.</param>
/// <param name="SlowPerMille">
/// The rate of frames that are delayed by up to half a second, so that others overtake them.
/// </param>
/// <param name="IsOrdered">
/// Whether the frames of a connection arrive in the order they were sent, as with TCP. Even in an ordered network,
/// duplicate frames and frames of an older connection can arrive out of order.
/// </param>
public sealed record NetworkFaults(
    int LossPerMille,
    int ReplayPerMille,
    long MaxDelayUs,
    int SlowPerMille,
    bool IsOrdered = false
)
{
    /// <summary>A network without faults.</summary>
    public static readonly NetworkFaults None = new(0, 0, 300, 0);
}
