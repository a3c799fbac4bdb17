using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;

namespace RaftStore.Client.Tests.Fakes;

/// <summary>How <see cref="Http2Server"/> treats a write.</summary>
public enum Http2Reply
{
    Success,
    Close,
    RefusedStream,
    GoAway,
    InternalError,
}

/// <summary>
/// Just enough HTTP/2 without TLS (RFC 9113) to fail a write in each possible way. Every GET gets an empty 200.
/// </summary>
internal sealed class Http2Server : IDisposable
{
    private const byte Data = 0,
        Headers = 1,
        Reset = 3,
        Settings = 4,
        Ping = 6,
        GoAway = 7;
    private const byte EndStream = 1,
        Ack = 1,
        EndHeaders = 4;
    private const byte InternalErrorCode = 2,
        RefusedStreamCode = 7;

    /// <summary>Entries of HPACK's static table (RFC 7541, appendix A).</summary>
    private const byte MethodGet = 0x82,
        Status200 = 0x88;

    private static readonly byte[] Written = [.. """{"revision":7,"version":1,"deleted":1}"""u8];

    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    private readonly Http2Reply _first;
    private int _writes;

    /// <param name="first">What happens as soon as the first write's headers arrive. Later writes succeed.</param>
    public Http2Server(Http2Reply first)
    {
        _first = first;
        _listener.Start();
        Endpoint = new Uri($"http://{_listener.LocalEndpoint}");
        _ = AcceptAsync();
    }

    public Uri Endpoint { get; }

    public int Writes => Volatile.Read(ref _writes);

    public void Dispose() => _listener.Dispose();

    private static byte[] Frame(byte type, byte flags, int stream, params byte[] payload) =>
        [.. BigEndian(payload.Length)[1..], type, flags, .. BigEndian(stream), .. payload];

    private static byte[] BigEndian(int number) =>
        [(byte)(number >> 24), (byte)((number >> 16) & 255), (byte)((number >> 8) & 255), (byte)(number & 255)];

    private async Task AcceptAsync()
    {
        while (true)
        {
            _ = ServeAsync(await _listener.AcceptSocketAsync());
        }
    }

    private async Task ServeAsync(Socket socket)
    {
        await using NetworkStream connection = new(socket, ownsSocket: true);
        await connection.ReadExactlyAsync(new byte[24]);
        await connection.WriteAsync(Frame(Settings, 0, 0));
        for (byte[] header = new byte[9]; ; )
        {
            await connection.ReadExactlyAsync(header);
            byte[] payload = new byte[BinaryPrimitives.ReadInt32BigEndian(header) >> 8];
            await connection.ReadExactlyAsync(payload);
            int stream = BinaryPrimitives.ReadInt32BigEndian(header.AsSpan(5));
            byte[]? reply = (header[3], header[4]) switch
            {
                (Settings, 0) => Frame(Settings, Ack, 0),
                (Ping, 0) => Frame(Ping, Ack, 0, payload),
                (Headers, _) when payload[0] == MethodGet => Frame(Headers, EndHeaders | EndStream, stream, Status200),
                (Headers, _) => ReplyToWrite(stream),
                _ => [],
            };
            if (reply is null)
            {
                return;
            }

            await connection.WriteAsync(reply);
        }
    }

    /// <returns>Null to close the connection.</returns>
    private byte[]? ReplyToWrite(int stream) =>
        (Interlocked.Increment(ref _writes) == 1 ? _first : Http2Reply.Success) switch
        {
            Http2Reply.Success =>
            [
                .. Frame(Headers, EndHeaders, stream, Status200),
                .. Frame(Data, EndStream, stream, Written),
            ],
            Http2Reply.RefusedStream => Frame(Reset, 0, stream, BigEndian(RefusedStreamCode)),
            Http2Reply.InternalError => Frame(Reset, 0, stream, BigEndian(InternalErrorCode)),
            Http2Reply.GoAway => Frame(GoAway, 0, 0, [.. BigEndian(Math.Max(0, stream - 2)), .. BigEndian(0)]),
            _ => null,
        };
}
