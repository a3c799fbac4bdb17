using System.Buffers;
using System.Buffers.Binary;
using System.Net.Sockets;
using System.Text;
using RaftStore.Etcd;

namespace RaftStore.Benchmarks.Support;

/// <summary>
/// Repeats one gRPC call on a connection of its own. A real client would add its allocations to those of the servers,
/// so this one sends prepared HTTP/2 frames (RFC 9113).
/// </summary>
internal sealed class RawGrpcCall : IDisposable
{
    private const int HeaderBytes = 9;
    private const int StreamAt = 5;

    // Types of frames.
    private const byte Data = 0;
    private const byte Headers = 1;
    private const byte Settings = 4;
    private const byte WindowUpdate = 8;

    // Their flags.
    private const byte EndStream = 1;
    private const byte EndHeaders = 4;

    private readonly TcpClient _connection;
    private readonly NetworkStream _socket;
    private readonly byte[] _request;
    private readonly int _dataAt;
    private readonly byte[] _received = new byte[16 << 10];
    private int _stream = 1;

    private RawGrpcCall(Uri node, string path, byte[] message)
    {
        byte[] fields =
        [
            .. Field(":method", "POST"),
            .. Field(":scheme", "http"),
            .. Field(":authority", node.Authority),
            .. Field(":path", path),
            .. Field("content-type", "application/grpc"),
        ];
        _request =
        [
            .. Frame(Headers, EndHeaders, fields),
            .. Frame(Data, EndStream, [0, .. BigEndian(message.Length), .. message]),
        ];
        _dataAt = HeaderBytes + fields.Length;
        _connection = new TcpClient(node.Host, node.Port) { NoDelay = true, ReceiveTimeout = 10_000 };
        _socket = _connection.GetStream();
        _socket.Write([
            .. "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8,
            .. Frame(Settings, 0, []),
            .. Frame(WindowUpdate, 0, BigEndian(2_000_000_000)),
        ]);
    }

    /// <summary>Connects to a node, for a method of etcd's service KV.</summary>
    public static RawGrpcCall Open<T>(Uri node, string method, T request)
        where T : class, new() =>
        new(node, $"/etcdserverpb.KV/{method}", EtcdMarshaller<T>.Encode(request, new ArrayBufferWriter<byte>()));

    public void Send(int calls)
    {
        for (int i = 0; i < calls; i++)
        {
            BinaryPrimitives.WriteInt32BigEndian(_request.AsSpan(StreamAt), _stream);
            BinaryPrimitives.WriteInt32BigEndian(_request.AsSpan(_dataAt + StreamAt), _stream);
            _socket.Write(_request);
            _stream += 2;
        }
    }

    /// <exception cref="IOException">A call has failed, which shows as a response without a message.</exception>
    public void Receive(int calls)
    {
        int messages = 0;
        int ended = 0;
        while (ended < calls)
        {
            _socket.ReadExactly(_received, 0, HeaderBytes);
            messages += _received[3] == Data ? 1 : 0;
            ended += _received[3] == Headers && (_received[4] & EndStream) != 0 ? 1 : 0;
            _socket.ReadExactly(_received, 0, BinaryPrimitives.ReadInt32BigEndian(_received) >> 8);
        }

        if (messages < calls)
        {
            throw new IOException($"{calls - messages} of {calls} calls have failed.");
        }
    }

    public void Dispose() => _connection.Dispose();

    private static byte[] Frame(byte type, byte flags, byte[] payload) =>
        [.. BigEndian((payload.Length << 8) | type), flags, .. BigEndian(0), .. payload];

    private static byte[] Field(string name, string value) =>
        [0, (byte)name.Length, .. Encoding.ASCII.GetBytes(name), (byte)value.Length, .. Encoding.ASCII.GetBytes(value)];

    private static byte[] BigEndian(int number)
    {
        byte[] bytes = new byte[sizeof(int)];
        BinaryPrimitives.WriteInt32BigEndian(bytes, number);
        return bytes;
    }
}
