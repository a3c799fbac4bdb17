using System.Buffers.Text;
using System.Text;

namespace RaftStore.Kvctl.Bench;

/// <summary>The state of a <see cref="ResponseParser"/> after some bytes.</summary>
internal enum ParseProgress
{
    /// <summary>The answer is not complete yet.</summary>
    NeedMore,

    /// <summary>The answer is complete, and nothing follows it.</summary>
    Complete,

    /// <summary>The bytes are not a valid HTTP/1.1 answer. Close the connection.</summary>
    Malformed,
}

/// <summary>
/// Reads the answers on one connection, one at a time, in pieces of any size. Keeps the status and the start of an error's body, and skips the
/// rest.
/// </summary>
internal sealed class ResponseParser
{
    /// <summary>Enough for the head of any answer from a node or from Kestrel.</summary>
    private const int MaxHeadBytes = 16 * 1024;

    /// <summary>Enough for the body of an error.</summary>
    private const int MaxCaptureBytes = 1024;

    private readonly byte[] _head = new byte[MaxHeadBytes];
    private readonly byte[] _capture = new byte[MaxCaptureBytes];
    private readonly byte[] _chunkLine = new byte[64];
    private State _state;
    private int _headLength;
    private int _captured;
    private int _chunkLineLength;
    private long _bodyLeft;

    private enum State
    {
        Head,
        Body,
        ChunkSize,
        ChunkData,
        ChunkEnd,
        Trailers,
        Done,
    }

    /// <summary>The status; valid once the head is complete.</summary>
    public int Status { get; private set; }

    /// <summary>Whether the server closes the connection after this answer.</summary>
    public bool Closes { get; private set; }

    /// <summary>The start of an error's body; empty for a success.</summary>
    public ReadOnlySpan<byte> ErrorFront => _capture.AsSpan(0, _captured);

    /// <summary>Prepares for the next answer.</summary>
    public void Reset()
    {
        _state = State.Head;
        _headLength = 0;
        _captured = 0;
        _chunkLineLength = 0;
        Status = 0;
        Closes = false;
    }

    /// <summary>Processes the next bytes.</summary>
    public ParseProgress Feed(ReadOnlySpan<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            int taken = _state switch
            {
                State.Head => TakeHead(bytes),
                State.Body => TakeBody(bytes, State.Done),
                State.ChunkData => TakeBody(bytes, State.ChunkEnd),
                State.ChunkSize or State.ChunkEnd or State.Trailers => TakeChunkLine(bytes),
                State.Done => -1,
                _ => throw new InvalidOperationException($"state {_state}"),
            };
            if (taken < 0)
            {
                return ParseProgress.Malformed;
            }

            bytes = bytes[taken..];
        }

        return _state == State.Done ? ParseProgress.Complete : ParseProgress.NeedMore;
    }

    private int TakeHead(ReadOnlySpan<byte> bytes)
    {
        if (_headLength == 0)
        {
            int end = bytes.IndexOf("\r\n\r\n"u8);
            if (end >= 0)
            {
                return ReadHead(bytes[..(end + 2)]) ? end + 4 : -1;
            }
        }

        // The end of the head may be split between two reads, so search from three bytes before the new ones.
        int room = Math.Min(bytes.Length, MaxHeadBytes - _headLength);
        bytes[..room].CopyTo(_head.AsSpan(_headLength));
        int from = Math.Max(0, _headLength - 3);
        int found = _head.AsSpan(from, _headLength + room - from).IndexOf("\r\n\r\n"u8);
        if (found < 0)
        {
            _headLength += room;
            return _headLength == MaxHeadBytes ? -1 : room;
        }

        int length = from + found + 4;
        int taken = length - _headLength;
        return ReadHead(_head.AsSpan(0, length - 2)) ? taken : -1;
    }

    /// <summary>Reads a head whose lines end in CR LF, and decides where the body ends. False if that is not known.</summary>
    private bool ReadHead(ReadOnlySpan<byte> head)
    {
        _headLength = 0;
        if (head.Length < 14 || !head.StartsWith("HTTP/1.1 "u8) || !Utf8Parser.TryParse(head.Slice(9, 3), out int status, out int digits) || digits != 3)
        {
            return false;
        }

        if (status is >= 100 and < 200)
        {
            // An interim answer; the real one follows.
            return status != 101;
        }

        Status = status;
        long? length = null;
        bool isChunked = false;
        head = head[(head.IndexOf("\r\n"u8) + 2)..];
        while (!head.IsEmpty)
        {
            int end = head.IndexOf("\r\n"u8);
            ReadOnlySpan<byte> line = head[..end];
            head = head[(end + 2)..];
            if (ValueOf(line, "content-length"u8) is { IsEmpty: false } lengthText)
            {
                if (!Utf8Parser.TryParse(lengthText, out long value, out int taken) || taken != lengthText.Length || value < 0)
                {
                    return false;
                }

                length = value;
            }
            else if (ValueOf(line, "transfer-encoding"u8) is { IsEmpty: false } encoding)
            {
                isChunked = Ascii.EqualsIgnoreCase(encoding, "chunked"u8);
            }
            else if (ValueOf(line, "connection"u8) is { IsEmpty: false } connection)
            {
                Closes = Ascii.EqualsIgnoreCase(connection, "close"u8);
            }
        }

        return BeginBody(length, isChunked);
    }

    private bool BeginBody(long? length, bool isChunked)
    {
        if (Status is 204 or 304)
        {
            _state = State.Done;
            return true;
        }

        if (isChunked)
        {
            _state = State.ChunkSize;
            return true;
        }

        _bodyLeft = length ?? -1;
        _state = _bodyLeft == 0 ? State.Done : State.Body;
        return _bodyLeft >= 0;
    }

    private static ReadOnlySpan<byte> ValueOf(ReadOnlySpan<byte> line, ReadOnlySpan<byte> name) =>
        line.Length > name.Length && line[name.Length] == (byte)':' && Ascii.EqualsIgnoreCase(line[..name.Length], name)
            ? line[(name.Length + 1)..].Trim(" \t"u8)
            : default;

    private int TakeBody(ReadOnlySpan<byte> bytes, State next)
    {
        int taken = (int)Math.Min(bytes.Length, _bodyLeft);
        if (_captured < MaxCaptureBytes && Status is < 200 or >= 300)
        {
            int copied = Math.Min(taken, MaxCaptureBytes - _captured);
            bytes[..copied].CopyTo(_capture.AsSpan(_captured));
            _captured += copied;
        }

        _bodyLeft -= taken;
        if (_bodyLeft == 0)
        {
            _state = next;
        }

        return taken;
    }

    /// <summary>Collects one line of the chunked encoding, and processes it once complete.</summary>
    private int TakeChunkLine(ReadOnlySpan<byte> bytes)
    {
        int end = bytes.IndexOf((byte)'\n');
        int taken = end < 0 ? bytes.Length : end + 1;
        if (_chunkLineLength + taken > _chunkLine.Length)
        {
            return -1;
        }

        bytes[..taken].CopyTo(_chunkLine.AsSpan(_chunkLineLength));
        _chunkLineLength += taken;
        if (end < 0)
        {
            return taken;
        }

        ReadOnlySpan<byte> line = _chunkLine.AsSpan(0, _chunkLineLength);
        _chunkLineLength = 0;
        return line.EndsWith("\r\n"u8) && ActOnChunkLine(line[..^2]) ? taken : -1;
    }

    private bool ActOnChunkLine(ReadOnlySpan<byte> line)
    {
        switch (_state)
        {
            case State.ChunkEnd:
                _state = State.ChunkSize;
                return line.IsEmpty;
            case State.Trailers:
                _state = line.IsEmpty ? State.Done : State.Trailers;
                return true;
            default:
                int semicolon = line.IndexOf((byte)';');
                ReadOnlySpan<byte> digits = (semicolon < 0 ? line : line[..semicolon]).Trim(" \t"u8);
                if (digits.Length > 8 || !Utf8Parser.TryParse(digits, out long size, out int taken, 'x') || taken != digits.Length)
                {
                    return false;
                }

                _bodyLeft = size;
                _state = size == 0 ? State.Trailers : State.ChunkData;
                return true;
        }
    }
}
