using System.Buffers;
using System.Buffers.Binary;
using System.Net.Sockets;
using RaftStore.Server.Connections;
using RaftStore.Server.Tests.Support;

namespace RaftStore.Server.Tests.Connections;

/// <summary>Floods of HTTP/2 frames, and busy clients that must not be taken for one.</summary>
public sealed class Http2FrameRateLimiterTests
{
    private const byte Data = 0,
        Headers = 1,
        Priority = 2,
        Reset = 3,
        Settings = 4,
        Ping = 6,
        WindowUpdate = 8,
        Continuation = 9,
        Unknown = 99;

    private const int MaxStreams = 2048;

    private static readonly byte[] Preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8.ToArray();

    private readonly Http2FrameRateLimiter _budget = new(MaxStreams);

    public Http2FrameRateLimiterTests() => Take(Preface);

    [Theory]
    [InlineData(Data, 0)]
    [InlineData(Headers, 0)]
    [InlineData(Priority, 5)]
    [InlineData(Reset, 4)]
    [InlineData(Settings, 6)]
    [InlineData(Ping, 8)]
    [InlineData(WindowUpdate, 4)]
    [InlineData(Continuation, 0)]
    [InlineData(Unknown, 100)]
    public void Frames_ThatAskForNothing_AreLimited(byte type, int length)
    {
        Assert.True(Take(Many(Http2FrameRateLimiter.WastePerSecond, _ => Frame(type, 1, length))));
        Assert.True(Take(Many(Http2FrameRateLimiter.WastePerSecond, _ => Frame(type, 1, length)), nowMs: 1000));
        Assert.False(Take(Many(10, _ => Frame(type, 1, length)), nowMs: 1999));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Streams_ResetAtOnceOrMalformed_AreLimited(bool isReset)
    {
        int count = 0;
        for (
            ;
            count < 5000
                && Take([.. Frame(Headers, (2 * count) + 1, 20), .. isReset ? Frame(Reset, (2 * count) + 1, 4) : []]);
            count++
        )
        {
            if (isReset)
            {
                _budget.NoteRequest();
            }
        }

        Assert.Equal(Http2FrameRateLimiter.WastePerSecond + (isReset ? 0 : MaxStreams), count);
    }

    [Fact]
    public void GrpcClient_CancelsEveryCallAtOnce_IsNotLimited()
    {
        _budget.NoteGrpcCall();

        Assert.True(
            Take(
                Many(50_000, stream =>
                    [.. Frame(Headers, stream, 20), .. Frame(Data, stream, 30), .. Frame(Reset, stream, 4)]
                )
            )
        );
        Assert.False(Take(Many(Http2FrameRateLimiter.WastePerSecond + 1, _ => Frame(Settings, 0, 6))));
    }

    [Fact]
    public void GrpcClient_CancelsBeforeItsFirstCallIsAdmitted_IsNoFloodAfterwards()
    {
        Assert.False(Take(Many(5000, stream => [.. Frame(Headers, stream, 20), .. Frame(Reset, stream, 4)])));

        _budget.NoteGrpcCall();

        Assert.False(_budget.IsFlood);
    }

    [Fact]
    public void Settings_FewButLong_AreLimited() => Assert.False(Take(Many(5, _ => Frame(Settings, 0, 16_380))));

    [Fact]
    public void Data_OnlyPadding_IsLimited() =>
        Assert.False(Take(Many(Http2FrameRateLimiter.WastePerSecond + 1, _ => [0, 0, 1, Data, 8, 0, 0, 0, 1, 0])));

    [Fact]
    public void BusyClient_PingsAndCancelsAfterEachResponse_IsNotLimited()
    {
        for (int stream = 1; stream < 20_000; stream += 2)
        {
            Assert.True(Take([.. Frame(Headers, stream, 20), .. Frame(Data, stream, 300)]));
            _budget.NoteRequest();
            Assert.True(Take([.. Frame(WindowUpdate, 0, 4), .. Frame(Ping, 0, 8), .. Frame(Reset, stream, 4)]));
        }
    }

    [Fact]
    public void WindowUpdates_ForWhatWasSent_AreNotLimited() =>
        Assert.True(Take(Many(20_000, _ => Frame(WindowUpdate, 0, 4)), sentBytes: 100_000));

    [Fact]
    public void Frames_CutAtEveryByte_CountTheSame()
    {
        Assert.All(
            Many(Http2FrameRateLimiter.WastePerSecond, _ => [.. Frame(Data, 1, 30), .. Frame(Settings, 0, 6)]),
            one => Assert.True(Take([one]))
        );
        Assert.False(Take(Frame(Settings, 0, 0)));
    }

    [Fact]
    public async Task Server_FloodOfPings_ClosesTheConnection()
    {
        await using TestServer server = TestServer.Start([]);
        using TcpClient connection = new("127.0.0.1", server.BaseAddress.Port);

        await AssertFloodIsClosedAsync(connection.GetStream());
    }

    /// <summary>
    /// Sends pings and reads the responses, so that nothing else gives the server a reason to close the connection.
    /// </summary>
    internal static async Task AssertFloodIsClosedAsync(Stream connection)
    {
        byte[] pings = Many(100, _ => Frame(Ping, 0, 8));
        await connection.WriteAsync((byte[])[.. Preface, .. Frame(Settings, 0, 0)]);
        await ExchangeAsync(rounds: 5);

        await Assert.ThrowsAnyAsync<IOException>(() => ExchangeAsync(rounds: 5000));

        async Task ExchangeAsync(int rounds)
        {
            for (int i = 0; i < rounds; i++)
            {
                await connection.WriteAsync(pings);
                await connection.ReadExactlyAsync(new byte[pings.Length]);
            }
        }
    }

    private static byte[] Many(int count, Func<int, byte[]> ofStream) =>
        [.. Enumerable.Range(0, count).SelectMany(i => ofStream((2 * i) + 1))];

    private static byte[] Frame(byte type, int stream, int length)
    {
        byte[] frame = new byte[9 + length];
        BinaryPrimitives.WriteInt32BigEndian(frame, (length << 8) | type);
        BinaryPrimitives.WriteInt32BigEndian(frame.AsSpan(5), stream);
        return frame;
    }

    /// <returns>False if the client floods the connection.</returns>
    private bool Take(byte[] bytes, long sentBytes = 0, long nowMs = 0)
    {
        ReadOnlySequence<byte> left = new(bytes);
        while (!left.IsEmpty)
        {
            left = left.Slice(_budget.Take(left, sentBytes, nowMs));
            Assert.InRange(_budget.NewStreams, 0, Http2FrameRateLimiter.MaxStreamsPerRead);
        }

        return !_budget.IsFlood;
    }
}
