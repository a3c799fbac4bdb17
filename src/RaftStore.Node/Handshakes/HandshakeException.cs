using RaftStore.Node.Messages;

namespace RaftStore.Node.Handshakes;

/// <summary>The other side of a connection is not the expected node, or does not follow the protocol. The connection is closed; there are no other
/// consequences.</summary>
/// <param name="message">What is wrong.</param>
/// <param name="refusal">If the other side refused: why.</param>
public sealed class HandshakeException(string message, HandshakeRefusal refusal = HandshakeRefusal.None) : Exception(message)
{
    /// <summary>Why the other side refused; none if this side did.</summary>
    public HandshakeRefusal Refusal { get; } = refusal;
}
