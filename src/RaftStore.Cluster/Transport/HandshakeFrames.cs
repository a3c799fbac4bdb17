using System.Buffers.Binary;
using RaftStore.Node.Codec;
using RaftStore.Node.Messages;
using RaftStore.Raft.Log;

namespace RaftStore.Cluster.Transport;

/// <summary>
/// Reads and writes the messages before the first frame. The peer is not trusted yet, so each message's length is
/// checked against a small limit before memory is allocated.
/// </summary>
/// <remarks>
/// Little-endian:
/// <code>
///  0  u32  "RSP1" (0x31505352), to detect anything that is not a peer, such as an HTTP request
///  4  u32  length of the message in bytes
///  8  u32  CRC-32C of the message
/// 12  the message: HandshakeRequest, HandshakeResponse or BootstrapMessage (RaftStore.Node)
/// </code>
/// </remarks>
internal static class HandshakeFrames
{
    public const int HeaderBytes = 12;

    /// <summary>The longest handshake request or response, in bytes; a valid message is under 1,000 bytes.</summary>
    public const int MaxRequestBytes = 4 << 10;

    private const uint Magic = 0x31505352;

    public static byte[] Encode(HandshakeRequest request) => Encode(ProtobufMessages.Encode(request));

    public static byte[] Encode(HandshakeResponse response) => Encode(ProtobufMessages.Encode(response));

    /// <summary>Puts the header in front of a message.</summary>
    public static byte[] Encode(ReadOnlySpan<byte> message)
    {
        byte[] frame = new byte[HeaderBytes + message.Length];
        BinaryPrimitives.WriteUInt32LittleEndian(frame, Magic);
        BinaryPrimitives.WriteUInt32LittleEndian(frame.AsSpan(4), (uint)message.Length);
        BinaryPrimitives.WriteUInt32LittleEndian(frame.AsSpan(8), Crc32C.Compute(message));
        message.CopyTo(frame.AsSpan(HeaderBytes));
        return frame;
    }

    /// <summary>Reads one message.</summary>
    /// <param name="maxLength">The longest message accepted, in bytes.</param>
    /// <param name="timeoutMs">
    /// Timeout for the whole message. Receiving part of the message does not reset the timeout.
    /// </param>
    /// <returns>Null if the other side closed before the first byte.</returns>
    /// <exception cref="HandshakeException">The bytes are not a message, or did not arrive in time.</exception>
    /// <exception cref="System.Net.Sockets.SocketException">The connection broke.</exception>
    public static byte[]? Read(PeerSocket socket, int maxLength, int timeoutMs)
    {
        long deadlineMs = Environment.TickCount64 + timeoutMs;
        byte[] header = new byte[HeaderBytes];
        if (!Fill(socket, header, deadlineMs, mayEnd: true))
        {
            return null;
        }

        if (BinaryPrimitives.ReadUInt32LittleEndian(header) != Magic)
        {
            if (MisdirectedHttpResponder.IsRequestStart(header))
            {
                MisdirectedHttpResponder.Refuse(socket, deadlineMs);
                throw new HandshakeException("an HTTP client used the port for peers");
            }

            throw new HandshakeException("the bytes are not those of a RaftStore peer");
        }

        uint length = BinaryPrimitives.ReadUInt32LittleEndian(header.AsSpan(4));
        if (length > maxLength)
        {
            throw new HandshakeException($"a message of {length} bytes is longer than {maxLength}");
        }

        byte[] message = new byte[length];
        Fill(socket, message, deadlineMs, mayEnd: false);
        if (BinaryPrimitives.ReadUInt32LittleEndian(header.AsSpan(8)) != Crc32C.Compute(message))
        {
            throw new HandshakeException("a message's checksum does not match");
        }

        return message;
    }

    /// <summary>Reads a handshake request.</summary>
    /// <exception cref="HandshakeException">The message is not a handshake request.</exception>
    public static HandshakeRequest? ReadRequest(PeerSocket socket, int timeoutMs) =>
        Read(socket, MaxRequestBytes, timeoutMs) is { } bytes ? Parse<HandshakeRequest>(bytes) : null;

    /// <summary>
    /// Sends a handshake request, and reads its response. The timeout applies to each of the two steps.
    /// </summary>
    /// <exception cref="HandshakeException">
    /// The message is not a response, or the other side closed the connection without responding.
    /// </exception>
    public static HandshakeResponse Ask(
        PeerSocket socket,
        HandshakeRequest request,
        int timeoutMs,
        int maxResponseBytes
    )
    {
        socket.SendAll(Encode(request), timeoutMs);
        return ParseResponse(Read(socket, maxResponseBytes, timeoutMs));
    }

    /// <summary>Parses the result of <see cref="Read"/> as a handshake response.</summary>
    /// <inheritdoc cref="Ask" path="/exception"/>
    public static HandshakeResponse ParseResponse(byte[]? message) =>
        Parse<HandshakeResponse>(
            message ?? throw new HandshakeException("the connection was closed without a response")
        );

    private static T Parse<T>(byte[] bytes)
        where T : class =>
        ProtobufMessages.TryParse<T>(bytes) ?? throw new HandshakeException("the handshake cannot be read");

    /// <summary>Receives until the target is full.</summary>
    /// <returns>False if <paramref name="mayEnd"/> is set, and the connection closed before the first byte.</returns>
    private static bool Fill(PeerSocket socket, Span<byte> target, long deadlineMs, bool mayEnd)
    {
        bool isFirst = true;
        while (!target.IsEmpty)
        {
            long leftMs = deadlineMs - Environment.TickCount64;
            int count = leftMs > 0 ? socket.Receive(target, (int)leftMs) : -1;
            switch (count)
            {
                case 0 when mayEnd && isFirst:
                    return false;
                case 0:
                    throw new HandshakeException("the connection closed in the middle of a message");
                case < 0:
                    throw new HandshakeException("a message did not arrive in time");
                default:
                    target = target[count..];
                    isFirst = false;
                    break;
            }
        }

        return true;
    }
}
