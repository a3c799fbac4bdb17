using System.Net.Sockets;
using RaftStore.Node.Bootstrap;
using RaftStore.Node.Handshakes;

namespace RaftStore.Cluster.Transport;

/// <summary>Asks the node at an address who it is: one connection, one question, one answer. It blocks.</summary>
internal static class PeerInquiry
{
    /// <summary>The longest answer, in bytes: room for <see cref="BootstrapCodec.MaxInitialMembers"/> founders with the longest names and addresses.</summary>
    public const int MaxAnswerBytes = 16 << 10;

    /// <summary>Asks.</summary>
    /// <param name="asker">This node.</param>
    /// <param name="address">host:port.</param>
    /// <param name="timeoutMs">Time limit for connecting, and again for the answer, in milliseconds. The time to resolve the name is extra.</param>
    /// <param name="sockets">Opens connections.</param>
    /// <exception cref="SocketException">Nobody answers there, or the name is unknown.</exception>
    /// <exception cref="HandshakeException">The answer is not from a node, or from one that this version does not understand.</exception>
    /// <exception cref="FormatException">The address is malformed.</exception>
    public static PeerInfo Ask(PeerIdentity asker, string address, int timeoutMs, PeerSockets sockets)
    {
        using PeerSocket socket = sockets.Connect(address, timeoutMs);
        socket.SendAll(HandshakeFrames.Encode(HandshakeRules.CreateProbe(asker)), timeoutMs);
        PeerInfo node = ProbeResponse.Parse(HandshakeFrames.ReadWelcome(socket, timeoutMs, MaxAnswerBytes));
        bool needsStatedHost = !socket.IsOf(node.Name, address) && socket.IsOf(node.Name, node.PeerAddress);
        socket.CheckIsOf(node.Name, needsStatedHost && LeadsTo(node.PeerAddress, address) ? node.PeerAddress : address);
        return node;
    }

    /// <summary>Discovery calls IP addresses, and certificates name hosts. The host that a node states counts only if DNS agrees.</summary>
    private static bool LeadsTo(string stated, string called) => PeerAddress.Parse(stated).Resolve().Intersect(PeerAddress.Parse(called).Resolve()).Any();
}
