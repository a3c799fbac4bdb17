using System.Buffers.Binary;
using System.Text;

namespace RaftStore.TestKit;

internal enum Http2FrameType : byte
{
    Data = 0,
    Headers = 1,
    Reset = 3,
    Settings = 4,
    GoAway = 7,
    WindowUpdate = 8,
}

/// <summary>A frame of HTTP/2 (RFC 9113), for tests that must do what no client library would.</summary>
internal sealed record Http2Frame(Http2FrameType Type, byte Flags, int Stream, byte[] Payload)
{
    public const byte EndStream = 1;
    public const byte Ack = 1;
    public const byte EndHeaders = 4;
    public const int MaxPayloadBytes = 16_384;
    public const int DefaultWindowBytes = 65_535;

    private const byte InitialWindowSetting = 4;
    private const int CancelCode = 8;

    public static ReadOnlySpan<byte> Preface => "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8;

    public bool EndsStream =>
        Type == Http2FrameType.Reset
        || (Type is Http2FrameType.Data or Http2FrameType.Headers && (Flags & EndStream) != 0);

    /// <summary>The window of new streams that this SETTINGS frame announces.</summary>
    public int InitialWindowBytes =>
        Payload
            .Chunk(6)
            .Where(setting => setting[1] == InitialWindowSetting)
            .Select(setting => BinaryPrimitives.ReadInt32BigEndian(setting.AsSpan(2)))
            .LastOrDefault(DefaultWindowBytes);

    public static async Task<Http2Frame> ReadAsync(Stream wire, CancellationToken cancel = default)
    {
        byte[] header = new byte[9];
        await wire.ReadExactlyAsync(header, cancel);
        byte[] payload = new byte[BinaryPrimitives.ReadInt32BigEndian(header) >>> 8];
        await wire.ReadExactlyAsync(payload, cancel);
        return new Http2Frame(
            (Http2FrameType)header[3],
            header[4],
            BinaryPrimitives.ReadInt32BigEndian(header.AsSpan(5)),
            payload
        );
    }

    public static byte[] Headers(int stream, IEnumerable<(string Name, string Value)> fields, bool ends)
    {
        byte flags = ends ? (byte)(EndHeaders | EndStream) : EndHeaders;
        return Encode(
            Http2FrameType.Headers,
            flags,
            stream,
            [.. fields.SelectMany(field => Literal(field.Name, field.Value))]
        );
    }

    public static byte[] Data(int stream, ReadOnlySpan<byte> data, bool ends) =>
        Encode(Http2FrameType.Data, ends ? EndStream : default, stream, data);

    public static byte[] Cancel(int stream) => Encode(Http2FrameType.Reset, 0, stream, BigEndian(CancelCode));

    public static byte[] InitialWindow(int bytes) =>
        Encode(Http2FrameType.Settings, 0, 0, [0, InitialWindowSetting, .. BigEndian(bytes)]);

    public static byte[] SettingsAck() => Encode(Http2FrameType.Settings, Ack, 0, []);

    public static byte[] WindowUpdate(int stream, int bytes) =>
        Encode(Http2FrameType.WindowUpdate, 0, stream, BigEndian(bytes));

    public static byte[] GoAway() => Encode(Http2FrameType.GoAway, 0, 0, new byte[8]);

    public static byte[] BigEndian(int value) => BitConverter.GetBytes(BinaryPrimitives.ReverseEndianness(value));

    private static byte[] Encode(Http2FrameType type, byte flags, int stream, ReadOnlySpan<byte> payload) =>
        [.. BigEndian(payload.Length)[1..], (byte)type, flags, .. BigEndian(stream), .. payload];

    /// <summary>A literal field of HPACK.</summary>
    private static byte[] Literal(string name, string value) => [0, .. Text(name), .. Text(value)];

    /// <summary>A string of HPACK. A length above 126 continues in groups of seven bits (RFC 7541 §5.1).</summary>
    private static List<byte> Text(string text)
    {
        List<byte> bytes = [(byte)Math.Min(text.Length, 127)];
        int rest = text.Length - 127;
        for (; rest >= 128; rest >>= 7)
        {
            bytes.Add((byte)(128 | (rest & 127)));
        }

        if (rest >= 0)
        {
            bytes.Add((byte)rest);
        }

        return [.. bytes, .. Encoding.ASCII.GetBytes(text)];
    }
}
