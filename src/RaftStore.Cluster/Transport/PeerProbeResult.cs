using System.Net.Sockets;
using RaftStore.Node.Messages;

namespace RaftStore.Cluster.Transport;

/// <summary>The result of probing an address.</summary>
/// <param name="Node">The node that responded; null if no compatible node responded.</param>
/// <param name="Error">Why the probe failed; empty if it succeeded.</param>
internal readonly record struct PeerProbeResult(PeerInfo? Node, string Error)
{
    /// <summary>True if a node responded, but has no version in common with this one.</summary>
    public bool IsOtherVersion { get; init; }

    /// <inheritdoc cref="ProbeResult.IsRefused"/>
    public bool IsRefused { get; init; }

    /// <summary>
    /// Probes an address. Returns after about <paramref name="timeoutMs"/>, even if the resolver hangs.
    /// </summary>
    public static async Task<PeerProbeResult> AskAsync(
        PeerIdentity asker,
        string address,
        int timeoutMs,
        PeerSockets sockets
    )
    {
        Task<PeerProbeResult> asking = Offload.RunBlockingAsync(() => Ask(asker, address, timeoutMs, sockets));
        try
        {
            return await asking.WaitAsync(TimeSpan.FromMilliseconds(timeoutMs + 200));
        }
        catch (TimeoutException)
        {
            return new PeerProbeResult(null, $"no response within {timeoutMs} ms");
        }
    }

    /// <summary>Probes an address synchronously.</summary>
    public static PeerProbeResult Ask(PeerIdentity asker, string address, int timeoutMs, PeerSockets sockets)
    {
        try
        {
            return new PeerProbeResult(ProbeClient.Ask(asker, address, timeoutMs, sockets), "");
        }
        catch (Exception e)
            when (e is SocketException or HandshakeException or FormatException or ObjectDisposedException)
        {
            return new PeerProbeResult(null, e.Message)
            {
                IsOtherVersion = e is HandshakeException { Refusal: HandshakeRefusal.Version },
                IsRefused = e is SocketException { SocketErrorCode: SocketError.ConnectionRefused },
            };
        }
    }
}
