using System.Net.Sockets;

namespace RaftStore.Server.Tests.Support;

/// <summary>
/// An HTTP/2 client that gives its streams no flow-control window until it is told to. So it gets headers and resets,
/// but no bodies.
/// </summary>
internal sealed class RawHttp2 : IDisposable
{
    private readonly TcpClient _socket;
    private readonly NetworkStream _wire;
    private readonly HashSet<int> _open = [];
    private readonly HashSet<int> _unanswered = [];
    private int _lastStream = -1;

    public RawHttp2(Uri address)
    {
        _socket = new TcpClient(address.Host, address.Port) { NoDelay = true };
        _wire = _socket.GetStream();
        _wire.Write([.. Http2Frame.Preface, .. Http2Frame.InitialWindow(0)]);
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
        (string, string)[] headers =
        [
            (":method", request.Method.Method),
            (":scheme", "http"),
            (":path", request.RequestUri!.PathAndQuery),
            (":authority", "localhost"),
            .. request.Headers.Select(header => (header.Key.ToLowerInvariant(), header.Value.Single())),
        ];
        if (request.Content is not { } content)
        {
            await WriteAsync(Http2Frame.Headers(_lastStream, headers, ends: true));
            return;
        }

        byte[] body = await content.ReadAsByteArrayAsync();
        headers = [.. headers, ("content-type", content.Headers.ContentType!.MediaType!)];
        await WriteAsync([
            .. Http2Frame.Headers(_lastStream, headers, ends: false),
            .. Http2Frame.Data(_lastStream, body, ends),
        ]);
    }

    /// <summary>Ends the unfinished body of the last request.</summary>
    public Task EndBodyAsync() => WriteAsync(Http2Frame.Data(_lastStream, [], ends: true));

    /// <summary>Lets the server send all bodies.</summary>
    public Task OpenWindowsAsync() =>
        WriteAsync([.. Http2Frame.InitialWindow(1 << 30), .. Http2Frame.WindowUpdate(0, 1 << 30)]);

    /// <summary>Resets all open streams.</summary>
    public Task CancelAllAsync()
    {
        byte[] resets = [.. _open.SelectMany(Http2Frame.Cancel)];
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
        Http2Frame frame = await Http2Frame.ReadAsync(_wire);
        if (frame.Type is not (Http2FrameType.Data or Http2FrameType.Headers or Http2FrameType.Reset))
        {
            return;
        }

        _unanswered.Remove(frame.Stream);
        BodyBytes += frame.Type == Http2FrameType.Data ? frame.Payload.Length : 0;
        if (frame.EndsStream)
        {
            _open.Remove(frame.Stream);
        }
    }
}
