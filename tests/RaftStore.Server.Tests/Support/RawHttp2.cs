using System.Buffers.Binary;
using System.Net.Sockets;
using System.Text;

namespace RaftStore.Server.Tests.Support;

/// <summary>An HTTP/2 client that gives its streams no flow-control window until it is told to. So it gets headers and resets, but no bodies.</summary>
internal sealed class RawHttp2 : IDisposable
{
    private const byte EndStream = 1;
    private const byte EndHeaders = 4;

    private readonly TcpClient _socket;
    private readonly NetworkStream _wire;
    private readonly HashSet<int> _open = [];
    private readonly HashSet<int> _unanswered = [];
    private int _lastStream = -1;

    public RawHttp2(Uri address)
    {
        _socket = new TcpClient(address.Host, address.Port) { NoDelay = true };
        _wire = _socket.GetStream();
        _wire.Write([.. "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8, .. InitialWindow(0)]);
    }

    private enum FrameType : byte
    {
        Data = 0,
        Headers = 1,
        Reset = 3,
        Settings = 4,
        WindowUpdate = 8,
    }

    /// <summary>The streams that the server has not ended, and so still holds.</summary>
    public int OpenStreams => _open.Count;

    /// <summary>The open streams that have no response headers yet.</summary>
    public int UnansweredStreams => _unanswered.Count;

    /// <summary>The bytes of all bodies so far.</summary>
    public long BodyBytes { get; private set; }

    public bool IsClosed { get; private set; }

    /// <summary>Sends a request whose body fits into one frame, and disposes of it.</summary>
    /// <param name="ends">False to leave the body unfinished.</param>
    public async Task SendAsync(HttpRequestMessage request, bool ends = true)
    {
        using HttpRequestMessage owned = request;
        _lastStream += 2;
        _open.Add(_lastStream);
        _unanswered.Add(_lastStream);
        byte[] headers =
        [
            .. Header(":method", request.Method.Method), .. Header(":scheme", "http"),
            .. Header(":path", request.RequestUri!.PathAndQuery), .. Header(":authority", "localhost"),
        ];
        if (request.Content is not { } content)
        {
            await WriteAsync(Frame(FrameType.Headers, EndHeaders | EndStream, _lastStream, headers));
            return;
        }

        byte[] body = await content.ReadAsByteArrayAsync();
        headers = [.. headers, .. Header("content-type", content.Headers.ContentType!.MediaType!)];
        byte flags = ends ? EndStream : default;
        await WriteAsync([.. Frame(FrameType.Headers, EndHeaders, _lastStream, headers), .. Frame(FrameType.Data, flags, _lastStream, body)]);
    }

    /// <summary>Ends the unfinished body of the last request.</summary>
    public Task EndBodyAsync() => WriteAsync(Frame(FrameType.Data, EndStream, _lastStream, []));

    /// <summary>Lets the server send all bodies.</summary>
    public Task OpenWindowsAsync() => WriteAsync([.. InitialWindow(1 << 30), .. Frame(FrameType.WindowUpdate, 0, 0, Number(1 << 30))]);

    /// <summary>Resets all open streams.</summary>
    public Task CancelAllAsync()
    {
        const int Cancel = 8;
        byte[] resets = [.. _open.SelectMany(stream => Frame(FrameType.Reset, 0, stream, Number(Cancel)))];
        _open.Clear();
        _unanswered.Clear();
        return WriteAsync(resets);
    }

    /// <summary>Reads frames until a condition holds, or the server closes the connection.</summary>
    public async Task ReadUntilAsync(Func<bool> isDone)
    {
        try
        {
            while (!IsClosed && !isDone())
            {
                await ReadFrameAsync().WaitAsync(Eventually.Deadline);
            }
        }
        catch (IOException)
        {
            IsClosed = true;
        }
    }

    /// <summary>Reads the frames that have arrived.</summary>
    public Task ReadAvailableAsync() => ReadUntilAsync(() => _socket.Available == 0);

    public void Dispose()
    {
        _wire.Dispose();
        _socket.Dispose();
    }

    private static byte[] Number(int value) => BitConverter.GetBytes(BinaryPrimitives.ReverseEndianness(value));

    private static byte[] InitialWindow(int bytes) => Frame(FrameType.Settings, 0, 0, [0, 4, .. Number(bytes)]);

    private static byte[] Frame(FrameType type, byte flags, int stream, byte[] payload) =>
        [.. Number(payload.Length)[1..], (byte)type, flags, .. Number(stream), .. payload];

    /// <summary>A literal field of HPACK. Both strings must be shorter than 127 characters.</summary>
    private static byte[] Header(string name, string value) =>
        [0, (byte)name.Length, .. Encoding.ASCII.GetBytes(name), (byte)value.Length, .. Encoding.ASCII.GetBytes(value)];

    private async Task WriteAsync(byte[] frames)
    {
        try
        {
            await _wire.WriteAsync(frames);
        }
        catch (IOException)
        {
            IsClosed = true;
        }
    }

    private async Task ReadFrameAsync()
    {
        byte[] header = new byte[9];
        await _wire.ReadExactlyAsync(header);
        int length = BinaryPrimitives.ReadInt32BigEndian(header) >> 8;
        await _wire.ReadExactlyAsync(new byte[length]);
        FrameType type = (FrameType)header[3];
        if (type is not (FrameType.Data or FrameType.Headers or FrameType.Reset))
        {
            return;
        }

        int stream = BinaryPrimitives.ReadInt32BigEndian(header.AsSpan(5));
        _unanswered.Remove(stream);
        BodyBytes += type == FrameType.Data ? length : 0;
        if (type == FrameType.Reset || (header[4] & EndStream) != 0)
        {
            _open.Remove(stream);
        }
    }
}
