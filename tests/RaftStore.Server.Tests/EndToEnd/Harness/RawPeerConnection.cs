using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using System.Numerics;
using System.Text;

namespace RaftStore.EndToEnd.Tests.Harness;

/// <summary>
/// A connection to a node's peer port from a program that knows the cluster's id and writes whatever it likes. It makes
/// the bytes by hand, because the product's codec would not send them.
/// </summary>
internal sealed class RawPeerConnection : IDisposable
{
    public const byte Control = 1;
    public const byte Bulk = 2;

    private readonly Socket _socket = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
    private readonly ulong _cluster;
    private readonly uint _sender;
    private readonly uint _target;

    private RawPeerConnection(ulong cluster, uint sender, uint target) =>
        (_cluster, _sender, _target) = (cluster, sender, target);

    /// <summary>
    /// Shakes hands. A node accepts everybody who names its cluster, because it may not know every member yet.
    /// </summary>
    /// <param name="target">The node.</param>
    /// <param name="targetId">Its id.</param>
    /// <param name="cluster">The cluster's id, as <c>GET /v1/cluster</c> shows it.</param>
    /// <param name="sender">The id to claim.</param>
    /// <param name="name">The name to claim.</param>
    /// <param name="channel"><see cref="Control"/> or <see cref="Bulk"/>.</param>
    /// <param name="port">The peer port to claim.</param>
    public static async Task<RawPeerConnection> ConnectAsync(
        TestNode target,
        uint targetId,
        ulong cluster,
        uint sender,
        string name,
        byte channel,
        int port = 1
    )
    {
        var connection = new RawPeerConnection(cluster, sender, targetId);
        await connection._socket.ConnectAsync(IPAddress.Loopback, target.PeerPort);
        byte[] id = new byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(id, cluster);
        const byte Version = (byte)Kv.RulesVersion.Latest;
        byte[] hello =
        [
            0x08,
            Version,
            0x10,
            Version,
            0x19,
            .. id,
            0x20,
            .. Varint(sender),
            .. Text(0x2a, name),
            0x30,
            .. Varint(targetId),
            .. Text(0x3a, target.Name),
            0x40,
            channel,
            .. Text(0x52, $"127.0.0.1:{port}"),
        ];
        byte[] header = new byte[12];
        "RSP1"u8.CopyTo(header);
        BinaryPrimitives.WriteInt32LittleEndian(header.AsSpan(4), hello.Length);
        BinaryPrimitives.WriteUInt32LittleEndian(header.AsSpan(8), Crc32C(hello));
        await connection._socket.SendAsync((byte[])[.. header, .. hello]);

        // The response starts in the same way; in a refusal, its first field would be set.
        byte[] handshake = new byte[4096];
        int count = await connection._socket.ReceiveAsync(handshake);
        Assert.True(
            count > 12 && handshake[12] != 0x08,
            $"{target.Name} refuses {name}: {Encoding.UTF8.GetString(handshake, 0, count)}"
        );
        return connection;
    }

    /// <summary>Sends a whole message.</summary>
    /// <param name="kind">The kind, as numbered in WIRE.md.</param>
    /// <param name="term">The term in the message.</param>
    /// <param name="fields">What follows the term.</param>
    public async Task SendAsync(byte kind, long term, params long[] fields)
    {
        byte[] frame = new byte[40 + (fields.Length * sizeof(long))];
        BinaryPrimitives.WriteInt32LittleEndian(frame, frame.Length);
        BinaryPrimitives.WriteInt32LittleEndian(frame.AsSpan(4), frame.Length);
        frame[12] = kind;
        frame[13] = 1;
        BinaryPrimitives.WriteUInt64LittleEndian(frame.AsSpan(16), _cluster);
        BinaryPrimitives.WriteUInt32LittleEndian(frame.AsSpan(24), _sender);
        BinaryPrimitives.WriteUInt32LittleEndian(frame.AsSpan(28), _target);
        BinaryPrimitives.WriteInt64LittleEndian(frame.AsSpan(32), term);
        for (int i = 0; i < fields.Length; i++)
        {
            BinaryPrimitives.WriteInt64LittleEndian(frame.AsSpan(40 + (i * sizeof(long))), fields[i]);
        }

        // A VoteRequest ends with one byte: whether a leader asked for it.
        const byte voteRequest = 3;
        frame = kind == voteRequest ? [.. frame, 1] : frame;
        BinaryPrimitives.WriteInt32LittleEndian(frame, frame.Length);
        BinaryPrimitives.WriteInt32LittleEndian(frame.AsSpan(4), frame.Length);
        BinaryPrimitives.WriteUInt32LittleEndian(frame.AsSpan(8), Crc32C([.. frame[12..], .. frame[..8]]));
        await _socket.SendAsync(frame);
    }

    /// <summary>Announces a frame of that length, and sends nothing more.</summary>
    public async Task AnnounceAsync(int lengthBytes)
    {
        byte[] start = new byte[sizeof(int)];
        BinaryPrimitives.WriteInt32LittleEndian(start, lengthBytes);
        await _socket.SendAsync(start);
    }

    public void Dispose() => _socket.Dispose();

    private static byte[] Varint(uint value) =>
        value < 0x80 ? [(byte)value] : [(byte)(value | 0x80), .. Varint(value >> 7)];

    private static byte[] Text(byte tag, string text) => [tag, (byte)text.Length, .. Encoding.ASCII.GetBytes(text)];

    private static uint Crc32C(ReadOnlySpan<byte> bytes)
    {
        uint crc = uint.MaxValue;
        foreach (byte one in bytes)
        {
            crc = BitOperations.Crc32C(crc, one);
        }

        return ~crc;
    }
}
