using RaftStore.Cluster.Overload;
using RaftStore.Node.Watches;
using RaftStore.Services.Auth;
using RaftStore.Services.Overload;

namespace RaftStore.Services.Watches;

/// <summary>
/// What all watches of one request have in common. A request may have tens of thousands, so they do not each keep a
/// copy.
/// </summary>
internal sealed class WatchOwner(LocalNode host, WatchHub hub, FairQueuing fairness, ServiceCallContext call)
{
    public LocalNode Host => host;

    public WatchHub Hub => hub;

    /// <summary>Schedules reads from history.</summary>
    public FairQueuing Fairness => fairness;

    /// <summary>A watch ends if this caller loses permission to read its keys.</summary>
    public Caller Caller { get; } = call.Caller;

    /// <summary>The connection that pays for the watches and their messages.</summary>
    public ConnectionMemory Memory { get; } = call.Memory ?? new ConnectionMemory(host.Budget, call.Caller.Client);

    /// <summary>
    /// The memory limit for one read from history, in bytes. A read may exceed the limit if a single revision is larger
    /// than the limit.
    /// </summary>
    public long PieceBytes { get; set; } = WatchHistory.PieceBytes;

    /// <summary>
    /// Whether the watches count as stalled when the node has no leader. If false, they keep waiting for changes, as
    /// etcd's watches do.
    /// </summary>
    public bool NeedsLeader { get; set; } = true;

    /// <summary>
    /// Whether a watch may begin before the history that the store has dropped by itself. Such a watch ends at its
    /// first read, unless its keys provably did not change in the dropped part.
    /// </summary>
    public bool ResumesUnchangedKeys { get; set; }
}
