using RaftStore.Cluster.Settings;
using RaftStore.Cluster.Transport;

namespace RaftStore.Cluster.Hosting;

/// <summary>What the management of members needs from a node, beyond its replica. Thread-safe.</summary>
internal abstract class MemberHost(ServerSettings settings, TimeProvider? time, int processors)
    : ReplicaHost(settings, time, processors)
{
    /// <summary>Probes a peer address to learn which node listens on it.</summary>
    /// <param name="peer">The address, as host:port.</param>
    /// <param name="timeoutMs">Timeout in milliseconds.</param>
    public abstract Task<PeerProbeResult> ProbeAsync(string peer, int timeoutMs);
}
