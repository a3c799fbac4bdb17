using System.Diagnostics;

namespace RaftStore.Node;

/// <summary>
/// Receives the measurements of a node's work, for metrics and traces. The methods run on the event loop, so they must
/// not block or throw.
/// </summary>
public interface INodeObserver
{
    /// <summary>
    /// The source of the node's spans; null for none. A request gets spans if its caller's
    /// <see cref="Activity.Current"/> is sampled.
    /// </summary>
    ActivitySource? Tracing { get; }

    /// <summary>Called after each write to the log, with the duration of the write and its sync.</summary>
    void LogSynced(TimeSpan duration);

    /// <summary>
    /// Called on the leader once for each group of writes proposed together, with the time from proposal to commit.
    /// </summary>
    void Committed(TimeSpan duration);

    /// <summary>Called whenever applied entries become visible to readers, with the time spent applying them.</summary>
    void Applied(TimeSpan duration);

    /// <summary>Called when a single entry has taken a second or more to apply.</summary>
    /// <param name="index">The entry's index.</param>
    /// <param name="account">The name of the user or token that sent it; null if there is none.</param>
    /// <param name="duration">How long later entries had to wait.</param>
    void SlowEntryApplied(long index, string? account, TimeSpan duration);

    /// <summary>
    /// Called with a member's name and the round-trip time of a status request to it. A leader polls every voter once a
    /// second.
    /// </summary>
    void PeerResponded(string peer, TimeSpan roundTrip);

    /// <summary>
    /// Called with the member's name whenever a frame is dropped because the connection is down or the send queue is
    /// full.
    /// </summary>
    void PeerSendFailed(string peer);
}
