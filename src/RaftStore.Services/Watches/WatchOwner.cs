using RaftStore.Cluster.Limits;
using RaftStore.Node.Watches;
using RaftStore.Services.Auth;
using RaftStore.Services.Fairness;
using RaftStore.Services.Limits;

namespace RaftStore.Services.Watches;

/// <summary>
/// What all watches of one request have in common. A request may have tens of thousands, so they do not each keep a
/// copy.
/// </summary>
/// <param name="caller">The caller. A watch ends if the caller loses permission to read its keys.</param>
internal sealed class WatchOwner(ReplicaHost host, WatchHub hub, FairQueuing fairness, Caller caller)
{
    public ReplicaHost Host => host;

    public WatchHub Hub => hub;

    /// <summary>Schedules reads from history.</summary>
    public FairQueuing Fairness => fairness;

    public Caller Caller => caller;

    /// <summary>
    /// The caller's <see cref="ClientId"/>, which owns the permits from <see cref="MemoryBudget.Streams"/>.
    /// </summary>
    public object Client { get; } = ClientId.Of(caller);

    /// <summary>
    /// The memory limit for one read from history, in bytes. A read may exceed the limit if a single revision is larger
    /// than the limit.
    /// </summary>
    public long PieceBytes { get; set; } = WatchHistory.PieceBytes;

    /// <summary>
    /// Watches with the same <c>MemoryOwner</c> count as one consumer of the memory budget. If it is null, this request
    /// is the consumer.
    /// </summary>
    public object? MemoryOwner { get; set; }

    /// <summary>
    /// Whether the watches count as stalled when the node has no leader. If false, they keep waiting for changes, as
    /// etcd's watches do.
    /// </summary>
    public bool NeedsLeader { get; set; } = true;
}
