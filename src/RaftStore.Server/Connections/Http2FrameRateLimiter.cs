using System.Buffers.Binary;

namespace RaftStore.Server.Connections;

/// <summary>
/// Limits HTTP/2 frames that cause work but carry no request, per connection (RFC 9113 §10.5). Frames without a request
/// bypass the request limits, and Kestrel does not limit them. This class reads only the frame headers; Kestrel
/// validates the frames.
/// </summary>
/// <remarks>
/// Three things are counted per second: waste, which is frames that no ordinary client needs; streams that are reset as
/// soon as they are opened; and streams that never become a valid request. Resets, window updates and priorities are
/// called replies. They are waste only beyond an allowance, which grows with the streams and the bytes sent. A frame
/// header is:
/// <code>
///  0  u24  bytes after this header, big-endian
///  3  u8   type
///  4  u8   flags
///  5  u32  stream, big-endian
/// </code>
/// </remarks>
/// <param name="maxStreams">How many streams the connection may have open.</param>
internal sealed class Http2FrameRateLimiter(int maxStreams)
{
    /// <summary>
    /// How many unnecessary frames, such as empty DATA frames, a client may send per second. Ordinary clients send only
    /// a few unnecessary frames.
    /// </summary>
    public const int WastePerSecond = 1000;

    /// <summary>Memory is checked between reads. With the longest headers, this many streams take 4 MiB.</summary>
    public const int MaxStreamsPerRead = 32;

    private const int PrefaceBytes = 24;
    private const int HeaderBytes = 9;
    private const int TypeOffset = 3;
    private const int FlagsOffset = 4;
    private const int StreamOffset = 5;
    private const byte EndStreamFlag = 1;
    private const byte PaddedFlag = 8;
    private const int MaxPaddingBytes = 256;

    /// <summary>
    /// The size of a SETTINGS frame that contains every setting. A longer SETTINGS frame must contain duplicate
    /// settings, so it counts as several frames.
    /// </summary>
    private const int MaxSettingsBytes = 64;

    /// <summary>
    /// The control frames that a client may always send per stream: a priority, a window update and a reset.
    /// </summary>
    private const int RepliesPerStream = 3;

    /// <summary>
    /// The client may send one control frame for every this many bytes that the server sends. At this ratio, the client
    /// may send two window updates even for the smallest DATA frame (10 bytes).
    /// </summary>
    private const int SentBytesPerReply = 5;

    // The next header, how much of it has arrived, and how many bytes of payload or preface still come before it.
    private readonly byte[] _header = new byte[HeaderBytes];
    private int _headerBytes;
    private long _skipBytes = PrefaceBytes;
    private int _lastStream;
    private int _lastStreamBeforeRead;
    private bool _readHasPing;

    // The client's control frames so far, minus the allowance for its streams.
    private long _replies;

    // The current second, and the three counts that start again with each second.
    private long _second;
    private int _waste;
    private int _rapidResets;
    private int _unservedStreams;

    // The valid requests since the last read.
    private int _requests;
    private volatile bool _isGrpcClient;

    private enum FrameType : byte
    {
        Data = 0,
        Headers = 1,
        Priority = 2,
        Reset = 3,
        Settings = 4,
        Ping = 6,
        WindowUpdate = 8,
    }

    /// <summary>
    /// True if the frames in the current second exceed the rate limit. For a gRPC client, stream resets and streams
    /// without a valid request do not count against the limit. A call to <see cref="NoteGrpcCall"/> can make this
    /// property false again.
    /// </summary>
    /// <remarks>The rate limit is high enough for a client to open all of its allowed streams at once.</remarks>
    public bool IsFlood =>
        _isGrpcClient
            ? _waste > WastePerSecond
            : _waste + _rapidResets > WastePerSecond || _unservedStreams > maxStreams + WastePerSecond;

    /// <summary>How many streams the last bytes have opened.</summary>
    public int NewStreams { get; private set; }

    /// <summary>The stream id in the current header, without the reserved top bit.</summary>
    private int Stream => BinaryPrimitives.ReadInt32BigEndian(_header.AsSpan(StreamOffset)) & int.MaxValue;

    /// <summary>
    /// Records a valid request. Kestrel does not report malformed streams. Every new stream counts against the rate
    /// limit until this method reports that its request is valid. Thread-safe.
    /// </summary>
    public void NoteRequest() => Interlocked.Increment(ref _requests);

    /// <summary>
    /// Records that a gRPC call was admitted. Once the server has admitted one gRPC call on a connection, the client
    /// may cancel any number of calls. A cancelled call costs no more than a completed call, and closing the connection
    /// would fail all the client's other calls. Thread-safe.
    /// </summary>
    public void NoteGrpcCall() => _isGrpcClient = true;

    /// <summary>
    /// Counts the frames in the next bytes from the client. The bytes may begin or end in the middle of a frame.
    /// </summary>
    /// <param name="read">Bytes that arrived together.</param>
    /// <param name="sentBytes">How many bytes the server has sent so far.</param>
    /// <param name="nowMs">A monotonic time.</param>
    /// <returns>
    /// How many bytes were counted. Counting stops after <see cref="MaxStreamsPerRead"/> new streams.
    /// </returns>
    public long Take(in ReadOnlySequence<byte> read, long sentBytes, long nowMs)
    {
        if (nowMs / 1000 != _second)
        {
            _second = nowMs / 1000;
            _waste = 0;
            _rapidResets = 0;
            _unservedStreams = 0;
        }

        _unservedStreams -= Interlocked.Exchange(ref _requests, 0);
        _lastStreamBeforeRead = _lastStream;
        _readHasPing = false;
        NewStreams = 0;
        SequenceReader<byte> reader = new(read);
        while (NewStreams < MaxStreamsPerRead && TryReadHeader(ref reader))
        {
            // The length of the payload is the first 24 bits of the header.
            _skipBytes = BinaryPrimitives.ReadUInt32BigEndian(_header) >> 8;
            _waste += IsWaste(lengthBytes: _skipBytes, sentBytes) ? 1 : 0;
            _waste += (FrameType)_header[TypeOffset] == FrameType.Settings ? (int)_skipBytes / MaxSettingsBytes : 0;
        }

        return reader.Consumed;
    }

    private bool TryReadHeader(ref SequenceReader<byte> reader)
    {
        long skipped = Math.Min(_skipBytes, reader.Remaining);
        reader.Advance(skipped);
        _skipBytes -= skipped;
        while (reader.TryRead(out _header[_headerBytes]))
        {
            if (++_headerBytes == HeaderBytes)
            {
                _headerBytes = 0;
                return true;
            }
        }

        return false;
    }

    /// <summary>Counts the current frame, and returns true if it is unnecessary.</summary>
    private bool IsWaste(long lengthBytes, long sentBytes)
    {
        int stream = Stream;
        switch ((FrameType)_header[TypeOffset])
        {
            case FrameType.Data:
                // A DATA frame is waste if it may hold nothing but padding, and does not end its stream.
                return lengthBytes <= ((_header[FlagsOffset] & PaddedFlag) == 0 ? 0 : MaxPaddingBytes)
                    && (_header[FlagsOffset] & EndStreamFlag) == 0;
            case FrameType.Headers when stream > _lastStream:
                _lastStream = stream;
                _replies -= RepliesPerStream;
                _unservedStreams++;
                NewStreams++;
                return false;
            case FrameType.Ping when !_readHasPing:
                // Allow one PING frame per read from the socket. A gRPC client sends thousands of pings a second to
                // measure the link, but waits for each response.
                _readHasPing = true;
                return false;
            case FrameType.Reset when stream > _lastStreamBeforeRead:
                // Rapid reset (CVE-2023-44487): the client reset the stream right after opening it.
                _rapidResets++;
                return false;
            case FrameType.Reset or FrameType.WindowUpdate or FrameType.Priority:
                return ++_replies > sentBytes / SentBytesPerReply;
            default:
                return true;
        }
    }
}
